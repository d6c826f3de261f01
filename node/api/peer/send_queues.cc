#include "node/api/peer/send_queues.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace kv {

void SendQueues::Queue::add(std::size_t bytes) {
  largest_ = bytes_ == 0 ? bytes : std::max(largest_.load(), bytes);
  bytes_ += bytes;
  all_.bytes_ += bytes;
}

void SendQueues::Queue::remove(std::size_t bytes) {
  bytes_ -= bytes;
  all_.bytes_ -= bytes;
}

std::shared_ptr<SendQueues::Queue> SendQueues::open(Cut cut) {
  auto queue = std::make_shared<Queue>(*this, std::move(cut));
  const MutexLock lock(mutex_);
  std::erase_if(queues_, [](const auto& each) { return each.expired(); });
  queues_.push_back(queue);
  return queue;
}

void SendQueues::enforce() {
  if (bytes_ <= limit_) return;
  std::shared_ptr<Queue> longest;
  {
    const MutexLock lock(mutex_);
    for (const auto& each : queues_)
      if (auto queue = each.lock(); queue && (!longest || queue->bytes() > longest->bytes()))
        longest = std::move(queue);
  }
  if (longest == nullptr) return;
  const std::size_t waiting = longest->bytes();
  if (bytes_ <= limit_ + std::min(waiting, longest->largest_.load())) return;
  longest->cut_(absl::StrCat("it takes too little of what it is sent: ", waiting >> 20,
                             " MiB waited for it, and memory_bytes allows ", limit_ >> 20,
                             " MiB for all peers. Check that node and the network"));
}

}  // namespace kv
