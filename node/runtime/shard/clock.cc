#include "node/runtime/shard/clock.h"

#include <chrono>
#include <ctime>

namespace kv {

Instant monotonic_now() {
  const auto since_start = std::chrono::steady_clock::now().time_since_epoch();
  return Instant{std::chrono::duration_cast<std::chrono::microseconds>(since_start).count()};
}

WallMs wall_now() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return WallMs{std::chrono::duration_cast<std::chrono::milliseconds>(since_epoch).count()};
}

std::int64_t thread_cpu_us() {
  thread_local Instant read_at{};
  thread_local std::int64_t read_us = 0;
  const Instant at = monotonic_now();
  if (at < after_ms(read_at, 1)) return read_us + elapsed_us(read_at, at);
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  read_at = at;
  read_us = std::int64_t{time.tv_sec} * 1'000'000 + time.tv_nsec / 1000;
  return read_us;
}

}  // namespace kv
