#include "client/src/stream/multiplexer.h"

#include <chrono>
#include <iterator>
#include <utility>

namespace kv::client {

Multiplexer::~Multiplexer() {
  if (!thread_.joinable()) return;
  {
    std::unique_lock lock(mutex_);
    is_closing_ = true;
    for (auto& [stubs, stream] : streams_) stream.cancel();
    sweep();
    closed_.wait(lock, [this] { return streams_.empty(); });
  }
  queue_->Shutdown();
  thread_.join();
}

bool Multiplexer::submit(const std::shared_ptr<Node>& node,
                         const std::shared_ptr<Node::Stubs>& stubs, Exchange& exchange) {
  std::unique_lock lock(mutex_);
  if (std::exchange(is_first_operation_, false)) return false;
  if (!thread_.joinable()) {
    queue_.emplace();
    thread_ = std::thread([this] { serve(); });
  }
  NodeStream& stream = streams_.try_emplace(stubs, node, *queue_, completions_).first->second;
  const bool is_accepted = stream.submit(exchange);
  if (is_accepted) ++accepted_;
  stream.flush();
  unlock_and_complete(lock);
  return is_accepted;
}

bool Multiplexer::abandon(const std::shared_ptr<Node::Stubs>& stubs, const Exchange& exchange) {
  std::unique_lock lock(mutex_);
  const bool is_abandoned = streams_.at(stubs).abandon(exchange);
  unlock_and_complete(lock);
  return is_abandoned;
}

void Multiplexer::serve() {
  constexpr std::chrono::seconds kSweepEvery{1};
  Clock::time_point next_sweep = Clock::now() + kSweepEvery;
  while (true) {
    void* event = nullptr;
    bool ok = false;
    const auto next = queue_->AsyncNext(&event, &ok, wall_deadline(next_sweep));
    if (next == grpc::CompletionQueue::SHUTDOWN) return;
    std::unique_lock lock(mutex_);
    if (next == grpc::CompletionQueue::GOT_EVENT) (*static_cast<QueueEvent*>(event))(ok);
    if (const Clock::time_point now = Clock::now(); is_closing_ || now >= next_sweep) {
      sweep();
      next_sweep = now + kSweepEvery;
    }
    unlock_and_complete(lock);
  }
}

void Multiplexer::sweep() {
  for (auto entry = streams_.begin(); entry != streams_.end();) {
    const bool is_obsolete = is_closing_ || entry->first.expired();
    if (is_obsolete) entry->second.retire();
    entry = entry->second.reap() && is_obsolete ? streams_.erase(entry) : std::next(entry);
  }
  if (streams_.empty()) closed_.notify_all();
}

void Multiplexer::unlock_and_complete(std::unique_lock<std::mutex>& lock) {
  const Completions complete = std::exchange(completions_, {});
  lock.unlock();
  for (Exchange* exchange : complete) std::exchange(exchange->on_complete, nullptr)();
}

}  // namespace kv::client
