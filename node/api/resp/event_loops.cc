#include "node/api/resp/event_loops.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/shard/thread_name.h"

namespace kv {

std::size_t active_loops_for(std::span<const double> loads, std::size_t active) {
  // The gap between these two keeps a steady load from moving back and forth.
  constexpr double kHighLoad = 0.85;
  constexpr double kLowLoad = 0.75;
  if (std::ranges::max(loads.first(active)) > kHighLoad) return std::min(2 * active, loads.size());
  // After halving, each loop would also serve the connections of its partner in the upper half.
  const std::size_t half = (active + 1) / 2;
  for (std::size_t i = half; i < active; ++i)
    if (loads[i - half] + loads[i] > kLowLoad) return active;
  return half;
}

// The first loop goes first, because its handlers may refer to the others.
EventLoops::~EventLoops() { loops_.pop_front(); }

void EventLoops::grow_to(std::size_t count) {
  while (loops_.size() < count) loops_.emplace_back();
}

void EventLoops::start() {
  if (loops_.size() > 1) rebalance();
  for (std::size_t i = 0; i < loops_.size(); ++i) threads_.emplace_back([this, i] { serve(i); });
}

void EventLoops::stop() {
  for (EventLoop& loop : loops_) loop.io.stop();
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

// What all clients have sent by now is executed together, and shares a commit.
void EventLoops::serve(std::size_t index) {
  constexpr int kMostAtOnce = 256;
  name_this_thread(absl::StrCat("redis-", index));
  EventLoop& loop = loops_[index];
  // With several shards, a script must not hold up this thread's clients of the other ones.
  const auto length = loops_.size() == 1 ? Shard::Turn::Length::kAny : Shard::Turn::Length::kBrief;
  while (!loop.io.stopped()) {
    Instant woken;
    {
      const Shard::Turn turn(length);
      if (!loop.poller.has_waits()) loop.io.run_one();
      woken = monotonic_now();
      for (int i = 0; i < kMostAtOnce && loop.io.poll_one() > 0;) ++i;
      loop.poller.check();
    }
    loop.busy_us += elapsed_us(woken, monotonic_now());
  }
}

void EventLoops::rebalance() {
  constexpr std::chrono::milliseconds kRebalancePeriod{200};
  const Instant now = monotonic_now();
  const auto period_us = static_cast<double>(elapsed_us(std::exchange(measured_at_, now), now));
  std::vector<double> loads(loops_.size());
  for (std::size_t i = 0; i < loads.size(); ++i)
    loads[i] = static_cast<double>(loops_[i].busy_us.exchange(0)) / period_us;
  active_ = active_loops_for(loads, active_);
  first().timer.expires_after(kRebalancePeriod);
  first().timer.async_wait([this](const boost::system::error_code&) { rebalance(); });
}

}  // namespace kv
