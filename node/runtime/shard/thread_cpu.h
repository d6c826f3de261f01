// The CPU time of the calling thread.
#pragma once

#include <chrono>
#include <cstdint>
#include <ctime>

namespace kv {

// Up to a millisecond ahead: the exact time takes a system call, which costs as much as a short
// command.
inline std::int64_t thread_cpu_us() {
  thread_local std::chrono::steady_clock::time_point read_at;
  thread_local std::int64_t read_us = 0;
  const auto now = std::chrono::steady_clock::now();
  const auto since = std::chrono::duration_cast<std::chrono::microseconds>(now - read_at);
  if (since < std::chrono::milliseconds(1)) return read_us + since.count();
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  read_at = now;
  read_us = std::int64_t{time.tv_sec} * 1'000'000 + time.tv_nsec / 1000;
  return read_us;
}

}  // namespace kv
