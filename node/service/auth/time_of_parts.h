// Sums the time of a command that has parts, such as KEYS with its pages, for its user's rate limit.
// One command at a time. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "node/messages/payer.h"

namespace kv {

class TimeOfParts {
 public:
  // `requests`: what it has been admitted as.
  void begin(std::size_t requests) {
    admitted_as_ = static_cast<std::uint32_t>(requests);
    busy_us_ = 0;
  }

  // How many requests this part adds. The command counts by its keys or by its time, whichever is
  // more.
  std::uint32_t add(std::uint64_t busy_us, std::uint32_t requests_per_s) {
    const auto count = [&, least = admitted_as_.load()](std::uint64_t us) {
      return std::max(least, 1 + requests_for_time(us, requests_per_s));
    };
    const std::uint64_t before_us = busy_us_.fetch_add(busy_us);
    return count(before_us + busy_us) - count(before_us);
  }

 private:
  std::atomic<std::uint32_t> admitted_as_{0};
  std::atomic<std::uint64_t> busy_us_{0};
};

}  // namespace kv
