#include "node/service/auth/rate.h"

#include <random>

namespace kv::auth {
namespace {

std::uint64_t new_payer_id() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device() | 1;
}

}  // namespace

Rate::Rate(std::uint32_t per_s) : payer_{new_payer_id(), per_s}, each_ns_(kSecondNs / per_s) {}

void Rate::charge_for_time(std::uint32_t requests, Instant now) {
  for (std::atomic<std::int64_t>* const until_ns : {&spent_until_ns_, &time_paid_until_ns_}) {
    std::int64_t spent = *until_ns;
    while (!until_ns->compare_exchange_weak(
        spent, std::max(spent, now.us * 1000 - kSecondNs) + each_ns_ * requests)) {
    }
  }
}

std::uint64_t Rate::wait_for_time_ms(Instant now) const {
  const std::int64_t until_ns = time_paid_until_ns_;
  return until_ns > now.us * 1000 ? whole_ms(until_ns - now.us * 1000) : 0;
}

}  // namespace kv::auth
