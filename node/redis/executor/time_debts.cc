#include "node/redis/executor/time_debts.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"

namespace kv {
namespace {

constexpr std::int64_t kMostUsOfTransaction = 1'000'000;

}  // namespace

RedisReply TimeDebts::check(const Payer& payer, Instant now) const {
  const auto it = paid_until_.find(payer.id);
  if (it == paid_until_.end() || it->second <= now || payer.requests_per_s == 0) return {};
  return failed(RedisFailure::kThrottled,
                absl::StrCat("THROTTLED long commands have used up this user's rate limit of ",
                             payer.requests_per_s, " requests per second; try again in ",
                             (elapsed_us(now, it->second) + 999) / 1000, " ms"));
}

void TimeDebts::charge(const Payer& payer, Instant now, std::uint32_t& busy_us) {
  const std::int64_t took_us = cpu_clock_() - began_us_.value();
  began_us_.reset();
  const std::uint32_t before = requests_for_time(busy_us, payer.requests_per_s);
  busy_us =
      static_cast<std::uint32_t>(std::clamp<std::int64_t>(busy_us + took_us, busy_us, UINT32_MAX));
  const std::int64_t requests = requests_for_time(busy_us, payer.requests_per_s) - before;
  if (requests == 0) return;
  const Instant burst_from = after_ms(now, -1000);
  std::erase_if(paid_until_, [&](const auto& each) { return each.second <= burst_from; });
  Instant& until = paid_until_.try_emplace(payer.id, burst_from).first->second;
  until.us += requests * 1'000'000 / payer.requests_per_s;
}

redis::RunScript TimeDebts::limited(redis::RunScript run) const {
  if (run == nullptr) return nullptr;
  return [this, run = std::move(run)](const std::string& source, const redis::Args& keys,
                                      const redis::Args& arguments, const redis::RunCommand& call) {
    if (!began_us_.has_value() || cpu_clock_() - *began_us_ < kMostUsOfTransaction)
      return run(source, keys, arguments, call);
    return RedisReply::error(
        "THROTTLED the script was not run: its transaction has taken over 1 s, the limit for a "
        "user with a rate limit; send it by itself");
  };
}

}  // namespace kv
