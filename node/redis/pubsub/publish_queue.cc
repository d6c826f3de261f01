#include "node/redis/pubsub/publish_queue.h"

#include <algorithm>
#include <utility>

namespace kv {
namespace {

constexpr std::size_t kBytesPerReceipt = 8 << 10;

std::size_t queued_size(const Published& message) {
  constexpr std::size_t kOverhead = 128;
  return kOverhead + message.publication.channel.size() + message.publication.payload.size();
}

}  // namespace

void PublishQueue::push(Partition partition, const Published& message, Instant now) {
  if (queued_bytes_ >= kMaxBytes) return note_gap();
  queued_bytes_ += queued_size(message);
  queue_.push_back({partition, message, now});
}

PublishQueue::Entry PublishQueue::pop() {
  Entry entry = std::move(queue_.front());
  queue_.pop_front();
  queued_bytes_ -= queued_size(entry.message);
  return entry;
}

std::optional<PublishQueue::Entry> PublishQueue::release(Instant now) {
  const auto begins_overdue = [now](const auto& all) {
    return !all.empty() && after_ms(all.front().at, kMaxWaitMs) <= now;
  };
  for (; begins_overdue(queue_); pop()) note_gap();
  for (; begins_overdue(awaited_); awaited_.pop_front()) {
    pace_.on_lost(awaited_.front().bytes);
    awaited_bytes_ -= awaited_.front().bytes;
  }
  if (queue_.empty() || awaited_bytes_ >= pace_.window()) return std::nullopt;
  Entry entry = pop();
  unasked_bytes_ += queued_size(entry.message);
  entry.needs_receipt = unasked_bytes_ >= kBytesPerReceipt;
  if (entry.needs_receipt) {
    awaited_bytes_ += unasked_bytes_;
    awaited_.push_back({entry.message.request, std::exchange(unasked_bytes_, 0), now});
  }
  return entry;
}

void PublishQueue::on_receipt(std::uint64_t request, Instant now) {
  const auto last = std::ranges::find(awaited_, request, &Awaited::request);
  if (last == awaited_.end()) return;
  pace_.on_delivered(last->bytes, elapsed_us(last->at, now), awaited_bytes_);
  for (auto each = awaited_.begin(); each <= last; ++each) awaited_bytes_ -= each->bytes;
  awaited_.erase(awaited_.begin(), last + 1);
}

bool PublishQueue::take_gap() { return queue_.empty() && std::exchange(has_gap_, false); }

}  // namespace kv
