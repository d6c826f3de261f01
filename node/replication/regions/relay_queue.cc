#include "node/replication/regions/relay_queue.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/messages/group_codec.h"

namespace kv {
namespace {

constexpr std::int64_t kPushQueueingMs = 200;
constexpr std::int64_t kShortestPauseMs = 250;
constexpr std::int64_t kLongestPauseMs = 8000;
// An overflow so soon after a pause has the same cause.
constexpr std::int64_t kSameCauseMs = 5000;

}  // namespace

RelayQueue::RelayQueue(std::size_t max_bytes)
    : max_bytes_(max_bytes), pace_(max_bytes, kPushQueueingMs) {}

void RelayQueue::note_sent(Partition partition, Dot last, std::size_t bytes, Instant now) {
  std::deque<Sent>& sent = sent_[partition];
  if (sent.empty() || sent.back().at != now || sent.back().bytes >= kGroupBytes)
    sent.push_back({last, 0, now});
  sent.back().last = last;
  sent.back().bytes += bytes;
  sent_bytes_ += bytes;
}

void RelayQueue::enqueue(Partition partition, Dot last, const std::optional<Clock>& predecessors,
                         Instant now, absl::FunctionRef<void(Group&)> add) {
  pause_if_overflowing(now);
  if (now < paused_until_) return;
  KV_MARK(kRelayQueued);
  if (queue_.empty() || queue_.back().partition != partition ||
      !can_append(queue_.back().group, queue_.back().last, predecessors)) {
    queue_.push_back({partition, form(), last, now});
    queue_.back().group.predecessors = predecessors;
  }
  Queued& queued = queue_.back();
  const std::size_t before = queued.group.writes.size();
  add(queued.group);
  queued.last = last;
  queued_bytes_ += queued.group.writes.size() - before;
}

void RelayQueue::pause_if_overflowing(Instant now) {
  if (queue_.empty()) return;
  const bool is_full = queue_.size() > 1 && queued_bytes_ > max_bytes_;
  if (!is_full && now < after_ms(queue_.front().at, kMaxWaitMs)) return;
  KV_MARK(kPushPaused);
  queue_.clear();
  queued_bytes_ = 0;
  if (now > after_ms(paused_until_, kSameCauseMs)) pause_ms_ = 0;
  pause_ms_ = std::clamp(2 * pause_ms_, kShortestPauseMs, kLongestPauseMs);
  paused_until_ = after_ms(now, pause_ms_);
}

std::optional<std::pair<Partition, Group>> RelayQueue::release(Instant now) {
  pause_if_overflowing(now);
  if (queue_.empty() || sent_bytes_ >= pace_.window()) return std::nullopt;
  Queued next = std::move(queue_.front());
  queue_.pop_front();
  queued_bytes_ -= next.group.writes.size();
  note_sent(next.partition, next.last, next.group.writes.size(), now);
  return std::pair(next.partition, std::move(next.group));
}

void RelayQueue::acknowledge(Partition partition, const Clock& dots, Instant now, bool is_prompt) {
  const auto found = sent_.find(partition);
  if (found == sent_.end() || dots.empty()) return;
  std::deque<Sent>& sent = found->second;
  const Clock::Run& latest = dots.runs().back();
  const std::size_t under_way = sent_bytes_ + queued_bytes_;
  for (auto it = sent.begin(); it != sent.end();) {
    if (it->last.actor == latest.actor && it->last.counter > latest.last) break;
    if (!dots.contains(it->last)) {
      ++it;
      continue;
    }
    if (is_prompt) pace_.on_delivered(it->bytes, elapsed_us(it->at, now), under_way);
    sent_bytes_ -= it->bytes;
    it = sent.erase(it);
  }
  if (sent.empty()) sent_.erase(found);
}

Instant RelayQueue::oldest_sent() const {
  Instant oldest = kNever;
  for (const auto& [partition, sent] : sent_) oldest = std::min(oldest, sent.front().at);
  return oldest;
}

bool RelayQueue::give_up_until(Instant sent_at) {
  const std::size_t before = sent_bytes_;
  for (auto& [partition, sent] : sent_)
    for (; !sent.empty() && sent.front().at <= sent_at; sent.pop_front())
      sent_bytes_ -= sent.front().bytes;
  std::erase_if(sent_, [](const auto& each) { return each.second.empty(); });
  return sent_bytes_ < before;
}

void RelayQueue::forget(Partition partition) {
  if (const auto gone = sent_.extract(partition); !gone.empty())
    for (const Sent& sent : gone.mapped()) sent_bytes_ -= sent.bytes;
  std::erase_if(queue_, [&](const Queued& queued) {
    if (queued.partition == partition) queued_bytes_ -= queued.group.writes.size();
    return queued.partition == partition;
  });
}

}  // namespace kv
