// What users with a rate limit owe for the time that their commands have taken at this shard.
//
// A user pays at the node that it asked, once the reply is there (node/service/auth/rate.h). By
// then that node may have admitted many more scripts, on other connections. So the shard keeps
// count too, and begins none of them until the time is paid for.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "node/base/time.h"
#include "node/messages/payer.h"
#include "node/redis/scripts.h"

namespace kv {

class TimeDebts {
 public:
  // The CPU time of the calling thread, in microseconds. Null: no command takes any.
  using CpuClock = std::function<std::int64_t()>;
  explicit TimeDebts(CpuClock cpu_clock) : cpu_clock_(std::move(cpu_clock)) {}

  // An error if the payer may not begin a script or a transaction now; else null.
  RedisReply check(const Payer& payer, Instant now) const;

  // Calls `work`, which is a turn of one command. If it has a payer, the time is added to its
  // `busy_us`, and charged.
  template <typename Work>
  auto timed(const Payer& payer, Instant now, std::uint32_t& busy_us, const Work& work) {
    if (payer.id == 0 || cpu_clock_ == nullptr) return work();
    began_us_ = cpu_clock_();
    auto result = work();
    charge(payer, now, busy_us);
    return result;
  }

  // As `run`, but it fails once a timed turn has taken as long as one script may: a transaction is
  // admitted as a whole, however many scripts it has. This object outlives the result.
  redis::RunScript limited(redis::RunScript run) const;

  std::size_t size() const { return paid_until_.size(); }

 private:
  void charge(const Payer& payer, Instant now, std::uint32_t& busy_us);

  const CpuClock cpu_clock_;
  std::optional<std::int64_t> began_us_;         // of the turn that is being timed
  std::map<std::uint64_t, Instant> paid_until_;  // by payer; only those who took long lately
};

}  // namespace kv
