// For how long a holder may believe in its lock. Whoever asks says what time it is. Not thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <ctime>

namespace kv::client {

// Unlike std::chrono::steady_clock, it goes on while the machine sleeps.
inline std::chrono::milliseconds since_boot() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::milliseconds(now.tv_sec * 1000 + now.tv_nsec / 1'000'000);
}

class Lease {
 public:
  using Time = std::chrono::milliseconds;

  // `sent`: before the request that took it, because the node may have begun to count at any moment from then on.
  Lease(Time ttl, Time sent) : ttl_(ttl), sent_(sent) {}

  // For how long the key is stored. It outlasts the lease by a second or more: the clocks of two nodes may differ by that much.
  static Time stored_for(Time ttl) { return ttl + std::max(Time(1000) - ttl / 10, Time(0)); }

  Time left(Time now) const {
    return is_ended_ ? Time(0) : std::max(sent_ + ttl_ - ttl_ / 10 - now, Time(0));
  }
  Time until_renewal(Time now) const { return std::max(sent_ + ttl_ / 3 - now, Time(0)); }

  // False: the answer comes too late, since the holder may have been told that it is over.
  bool renew(Time sent, Time now) {
    if (left(now) == Time(0)) return false;
    sent_ = sent;
    return true;
  }
  void end() { is_ended_ = true; }

 private:
  Time ttl_;
  Time sent_;
  bool is_ended_ = false;
};

}  // namespace kv::client
