#include "client/src/stream/node_stream.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

namespace kv::client {
namespace {

// The node's limit, less room for the tag and the timeout.
constexpr std::size_t kMaxStreamedRequestBytes = 64 * 1024 - 16;
// How often to try a node that has not greeted, such as one of an older version.
constexpr std::chrono::seconds kReopenEvery{5};

}  // namespace

bool NodeStream::submit(Exchange& exchange) {
  const std::size_t bytes = exchange.request.ByteSizeLong();
  if (bytes > kMaxStreamedRequestBytes) return false;
  const Clock::time_point now = Clock::now();
  renew(now);
  return current_ != nullptr && current_->submit(exchange, bytes, now);
}

void NodeStream::renew(Clock::time_point now) {
  if (successor_ != nullptr) {
    if (successor_->is_opening()) return;
    if (successor_->is_open()) {
      if (current_ != nullptr) current_->retire();
      current_ = successor_;
      next_opening_ = now;
    }
    successor_ = nullptr;
  }
  const bool is_open = current_ != nullptr && current_->is_open();
  if ((is_open && !current_->needs_successor(now)) || now < next_opening_) return;
  reap();
  // Only an open call shows that the connection still works.
  if (!is_open) connection_ = node_->separate_connection();
  calls_.push_back(std::make_unique<MultiplexCall>(*connection_, queue_, completions_));
  successor_ = calls_.back().get();
  next_opening_ = now + kReopenEvery;
}

void NodeStream::flush() {
  if (current_ != nullptr) current_->flush();
}

bool NodeStream::abandon(const Exchange& exchange) {
  return std::any_of(calls_.begin(), calls_.end(),
                     [&](const auto& call) { return call->abandon(exchange); });
}

void NodeStream::retire() {
  for (const auto& call : calls_) call->retire();
}

void NodeStream::cancel() {
  for (const auto& call : calls_) call->reset("the client is closing");
}

bool NodeStream::reap() {
  if (current_ != nullptr && current_->is_finished()) current_ = nullptr;
  if (successor_ != nullptr && successor_->is_finished()) successor_ = nullptr;
  std::erase_if(calls_, [](const auto& call) { return call->is_finished(); });
  if (calls_.empty()) connection_ = nullptr;
  return calls_.empty();
}

}  // namespace kv::client
