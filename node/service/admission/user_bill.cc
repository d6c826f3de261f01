#include "node/service/admission/user_bill.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "node/runtime/shard/clock.h"
#include "node/service/auth/time_of_parts.h"

namespace kv {
namespace {

// The rate at which long requests get a tenth of a shard. Scans get that share at any lower rate
// too, or a page would cost more time than clients wait, and no export could finish.
constexpr std::uint32_t kLeastRateOfScans = 1000;

class UserBill final : public TimeBill {
 public:
  UserBill(auth::Authorizer& authorizer, auth::Caller caller, std::uint32_t requests)
      : authorizer_(authorizer), caller_(std::move(caller)) {
    parts_.begin(requests);
  }

  void charge(std::int64_t cpu_us) override {
    if (cpu_us > 0) pay(parts_.add(static_cast<std::uint64_t>(cpu_us), rate()));
  }

  void add_to_page(std::int64_t cpu_us) override {
    if (cpu_us > 0) pages_us_ += static_cast<std::uint64_t>(cpu_us);
  }

  void charge_page() override {
    const std::uint32_t priced_as = std::max(rate(), kLeastRateOfScans);
    const auto all = static_cast<std::uint32_t>(
        std::uint64_t{requests_for_time(pages_us_, priced_as)} * rate() / priced_as);
    pay(all - paid_for_pages_.exchange(all));
  }

  v1::Failure check() override { return authorizer_.check_time(caller_); }

  std::int64_t paid_in_ms() const override {
    return static_cast<std::int64_t>(caller_.account->rate->wait_for_time_ms(monotonic_now()));
  }

 private:
  std::uint32_t rate() const { return caller_.payer().requests_per_s; }
  void pay(std::uint32_t requests) {
    if (requests > 0) authorizer_.charge_for_time(caller_, requests);
  }

  auth::Authorizer& authorizer_;
  const auth::Caller caller_;
  TimeOfParts parts_;
  std::atomic<std::uint64_t> pages_us_{0};
  std::atomic<std::uint32_t> paid_for_pages_{0};  // one page ends at a time
};

}  // namespace

Bill bill_of(auth::Authorizer* authorizer, const auth::Caller& caller, std::uint32_t requests) {
  if (caller.payer().id == 0) return nullptr;
  return std::make_shared<UserBill>(*authorizer, caller, requests);
}

}  // namespace kv
