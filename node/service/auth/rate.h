// So many requests a second, of which those of one second may come at once. Thread-safe, without a lock.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "node/base/time.h"
#include "node/messages/payer.h"

namespace kv::auth {

class Rate {
 public:
  explicit Rate(std::uint32_t per_s);  // more than 0

  const Payer& payer() const { return payer_; }

  // 0: they are taken. Else none is, and this is how many milliseconds to wait. If there is room for one, all are taken and later ones
  // wait for that: or a batch that is larger than the rate would never pass.
  std::uint64_t take(std::uint32_t requests, Instant now) {
    const std::int64_t now_ns = now.us * 1000;
    std::int64_t spent = spent_until_ns_;
    for (;;) {
      const std::int64_t from = std::max(spent, now_ns - kSecondNs);
      if (const std::int64_t wait_ns = from + each_ns_ - now_ns; wait_ns > 0)
        return whole_ms(wait_ns);
      if (spent_until_ns_.compare_exchange_weak(spent, from + each_ns_ * requests)) return 0;
    }
  }

  // Takes them whether or not there is room: a command has taken that long.
  void charge_for_time(std::uint32_t requests, Instant now);
  // Until those alone are paid for; 0: they are.
  std::uint64_t wait_for_time_ms(Instant now) const;

 private:
  static constexpr std::int64_t kSecondNs = 1'000'000'000;
  static std::uint64_t whole_ms(std::int64_t ns) {
    return static_cast<std::uint64_t>((ns + 999'999) / 1'000'000);
  }

  const Payer payer_;
  const std::int64_t each_ns_;
  std::atomic<std::int64_t> spent_until_ns_{INT64_MIN};
  std::atomic<std::int64_t> time_paid_until_ns_{INT64_MIN};
};

}  // namespace kv::auth
