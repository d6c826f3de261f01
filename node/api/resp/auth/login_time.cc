// Charges the time that a client's commands take to its user's rate limit.
#include "absl/strings/str_cat.h"
#include "node/api/resp/auth/login.h"

namespace kv {

Payer RedisLogin::payer() const {
  if (is_free()) return {};
  const Known known = caller();
  return known->ok() ? (*known)->payer() : Payer{};
}

void RedisLogin::charge_time(std::uint64_t busy_us, bool is_part) const {
  if (is_free()) return;
  const Known known = caller();
  if (!known->ok()) return;
  const std::uint32_t per_s = (*known)->payer().requests_per_s;
  const std::uint32_t requests =
      is_part ? time_of_parts_.add(busy_us, per_s) : requests_for_time(busy_us, per_s);
  if (requests > 0) authorizer_->charge_for_time(**known, requests);
}

RedisReply RedisLogin::check_time() const {
  const Known known = caller();
  if (authorizer_ == nullptr || !known->ok()) return {};
  const v1::Failure failure = authorizer_->check_time(**known);
  return failure.code() == 0 ? RedisReply{}
                             : RedisReply::error(absl::StrCat("THROTTLED ", failure.message()));
}

void RedisLogin::note_throttled() const {
  const Known known = caller();
  if (known->ok() && (*known)->payer().id != 0) authorizer_->note_limited(**known);
}

}  // namespace kv
