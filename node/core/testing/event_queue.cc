#include "node/core/testing/event_queue.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "node/base/check.h"
#include "node/base/hash.h"

namespace kv::sim {
namespace {

constexpr auto kLater = [](const auto& a, const auto& b) {
  return std::tie(a.at, a.sequence) > std::tie(b.at, b.sequence);
};

}  // namespace

void EventQueue::at(Instant when, Task task) {
  KV_CHECK(when >= now_, "nothing happens in the past");
  if (free_.empty()) free_.push_back(&tasks_.emplace_back());
  Task* const place = free_.back();
  free_.pop_back();
  *place = std::move(task);
  events_.push_back({when, sequence_++, place});
  std::push_heap(events_.begin(), events_.end(), kLater);
}

void EventQueue::bring_forward(Instant latest, const std::function<bool(const Task&)>& which) {
  for (Happening& event : events_)
    if (which(*event.task)) event.at = std::min(event.at, latest);
  std::make_heap(events_.begin(), events_.end(), kLater);
}

void EventQueue::step() {
  ++happened_;
  KV_CHECK(happened_ <= events_limit_, "a run ends within its limit of events");
  std::pop_heap(events_.begin(), events_.end(), kLater);
  const Happening next = events_.back();
  events_.pop_back();
  now_ = next.at;
  (*next.task)();
  free_.push_back(next.task);
}

void EventQueue::run_for(std::int64_t ms) {
  const Instant end = after_ms(now_, ms);
  while (!events_.empty() && events_.front().at <= end) step();
  now_ = end;
}

bool EventQueue::run_until(const std::function<bool()>& condition, std::int64_t within_ms) {
  const Instant end = after_ms(now_, within_ms);
  while (!condition()) {
    if (events_.empty() || events_.front().at > end) return false;
    step();
  }
  return true;
}

void EventQueue::note(std::string_view what) {
  trace_ = (trace_ ^ stable_hash(what) ^ static_cast<std::uint64_t>(now_.us)) * 0x9e3779b97f4a7c15;
  trace_ ^= trace_ >> 29;
}

}  // namespace kv::sim
