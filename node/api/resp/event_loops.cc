#include "node/api/resp/event_loops.h"

#include <pthread.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <ctime>
#include <numeric>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/shard/thread_name.h"

namespace kv {
namespace {

// Returns 0 for a thread that has ended.
std::int64_t cpu_us_of(std::thread& thread) {
  clockid_t clock{};
  timespec time{};
  if (pthread_getcpuclockid(thread.native_handle(), &clock) == 0) clock_gettime(clock, &time);
  return std::int64_t{time.tv_sec} * 1'000'000 + time.tv_nsec / 1000;
}

}  // namespace

std::size_t active_loops_for(std::span<const double> loads, std::size_t active) {
  // The gap between these two keeps a steady load from moving back and forth.
  constexpr double kHighLoad = 0.75;
  constexpr double kLowLoad = 0.6;
  const std::span<const double> of_active = loads.first(active);
  if (std::ranges::max(of_active) > kHighLoad) return std::min(2 * active, loads.size());
  const std::size_t half = (active + 1) / 2;
  const double total = std::accumulate(of_active.begin(), of_active.end(), 0.0);
  return total < kLowLoad * static_cast<double>(half) ? half : active;
}

// The first loop goes first, because its handlers may refer to the others.
EventLoops::~EventLoops() { loops_.pop_front(); }

void EventLoops::grow_to(std::size_t count) {
  while (loops_.size() < count) loops_.emplace_back();
}

void EventLoops::start() {
  for (std::size_t i = 0; i < loops_.size(); ++i) threads_.emplace_back([this, i] { serve(i); });
  cpu_us_.resize(loops_.size());
  if (loops_.size() > 1) boost::asio::post(first().io, [this] { rebalance(); });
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
    const Shard::Turn turn(length);
    if (!loop.poller.has_waits()) loop.io.run_one();
    for (int i = 0; i < kMostAtOnce && loop.io.poll_one() > 0;) ++i;
    loop.poller.check();
  }
}

void EventLoops::rebalance() {
  constexpr std::chrono::milliseconds kRebalancePeriod{200};
  const Instant now = monotonic_now();
  const auto period_us = static_cast<double>(elapsed_us(std::exchange(measured_at_, now), now));
  std::vector<double> loads(threads_.size());
  for (std::size_t i = 0; i < loads.size(); ++i) {
    const std::int64_t before = std::exchange(cpu_us_[i], cpu_us_of(threads_[i]));
    loads[i] = static_cast<double>(cpu_us_[i] - before) / period_us;
  }
  active_ = active_loops_for(loads, active_);
  const auto timer = std::make_shared<boost::asio::steady_timer>(first().io, kRebalancePeriod);
  timer->async_wait([this, timer](const boost::system::error_code&) { rebalance(); });
}

}  // namespace kv
