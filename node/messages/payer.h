// The user with a rate limit who pays for the time that a Redis command takes, and the price.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kv {

struct Payer {
  std::uint64_t id = 0;  // of the user's limit at the node that it asked; 0: nobody pays
  std::uint32_t requests_per_s = 0;  // 0: the command runs again, and no debt may stop it now
  bool operator==(const Payer&) const = default;
};

// How many requests a command counts as, beside itself, if it has kept a shard busy for so long.
// The first millisecond is free, and no command costs more than a minute of the user's rate.
constexpr std::uint32_t requests_for_time(std::uint64_t busy_us, std::uint32_t requests_per_s) {
  constexpr std::uint64_t kFreeUs = 1000;
  constexpr std::uint64_t kUsPerRequest = 100;
  if (busy_us <= kFreeUs) return 0;
  return static_cast<std::uint32_t>(
      std::min({(busy_us - kFreeUs) / kUsPerRequest, 60 * std::uint64_t{requests_per_s},
                std::uint64_t{INT32_MAX}}));
}

}  // namespace kv
