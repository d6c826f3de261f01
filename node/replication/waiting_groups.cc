#include "node/replication/waiting_groups.h"

#include <algorithm>
#include <utility>

#include "node/messages/group_codec.h"

namespace kv {
namespace {

constexpr std::int64_t kLongestPatienceMs = 500;

std::size_t memory_of(const Group& group) {
  constexpr std::size_t kEntryOverhead = 192;
  const std::size_t runs = group.predecessors.has_value() ? group.predecessors->runs().size() : 0;
  return kEntryOverhead + group.writes.size() + runs * sizeof(Clock::Run);
}

}  // namespace

std::vector<WaitingGroups::Origin> WaitingGroups::origins() const {
  std::vector<Origin> all;
  all.reserve(queues_.size());
  for (const auto& [origin, queue] : queues_) all.push_back(origin);
  return all;
}

const WaitingGroups::Entry* WaitingGroups::front(Origin origin) const {
  const auto found = queues_.find(origin);
  return found == queues_.end() ? nullptr : &found->second.entries.begin()->second;
}

bool WaitingGroups::is_closed(Origin origin) const {
  const auto found = queues_.find(origin);
  return found != queues_.end() && found->second.is_closed;
}

void WaitingGroups::add(Partition partition, Entry entry, std::int64_t patience_ms) {
  const Dot first = first_dot(entry.group);
  const std::size_t bytes = memory_of(entry.group);
  Queue& queue = queues_[{partition, first.actor}];
  if (queue.entries.empty()) {
    queue.since = entry.arrived;
    queue.patience_ms = patience_ms;
  }
  if (queue.is_closed && first.counter > queue.entries.rbegin()->first) return;
  if (!queue.entries.try_emplace(first.counter, std::move(entry)).second) return;
  queue.patience_ms = std::min(queue.patience_ms, patience_ms);
  queue.bytes += bytes;
  bytes_ += bytes;
  while (bytes_ > max_bytes_) {
    const auto largest =
        std::ranges::max_element(queues_, {}, [](const auto& each) { return each.second.bytes; });
    largest->second.is_closed = true;
    remove(largest, largest->second.entries.rbegin()->first);
  }
}

void WaitingGroups::close(NodeIndex node) {
  for (auto& [origin, queue] : queues_)
    queue.is_closed |= queue.entries.rbegin()->second.from == node;
}

WaitingGroups::Entry WaitingGroups::pop(Origin origin) {
  const auto queue = queues_.find(origin);
  return remove(queue, queue->second.entries.begin()->first);
}

WaitingGroups::Entry WaitingGroups::remove(Queues::iterator queue, std::uint64_t counter) {
  Entry entry = std::move(queue->second.entries.at(counter));
  queue->second.entries.erase(counter);
  queue->second.bytes -= memory_of(entry.group);
  bytes_ -= memory_of(entry.group);
  if (queue->second.entries.empty()) queues_.erase(queue);
  return entry;
}

void WaitingGroups::drop(absl::FunctionRef<bool(Partition, NodeIndex)> is_dropped) {
  for (const Origin origin : origins()) {
    const auto queue = queues_.find(origin);
    std::vector<std::uint64_t> counters;
    for (const auto& [counter, entry] : queue->second.entries)
      if (is_dropped(origin.partition, entry.from)) counters.push_back(counter);
    for (const std::uint64_t counter : counters) remove(queue, counter);
  }
}

void WaitingGroups::note_progress(Origin origin, Instant now) {
  if (const auto found = queues_.find(origin); found != queues_.end()) found->second.since = now;
}

std::vector<WaitingGroups::Origin> WaitingGroups::take_stalled(Instant now) {
  std::vector<Origin> stalled;
  for (auto& [origin, queue] : queues_) {
    if (now < after_ms(queue.since, queue.patience_ms)) continue;
    stalled.push_back(origin);
    queue.since = now;
    queue.patience_ms = std::min(2 * queue.patience_ms, kLongestPatienceMs);
  }
  return stalled;
}

Instant WaitingGroups::next_stalled() const {
  Instant next = kNever;
  for (const auto& [origin, queue] : queues_)
    next = std::min(next, after_ms(queue.since, queue.patience_ms));
  return next;
}

}  // namespace kv
