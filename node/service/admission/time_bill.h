// What one request of a user with a rate limit pays for its CPU time. Admission makes it, and
// operations that may take long add to it. Thread-safe.
#pragma once

#include <cstdint>
#include <memory>

#include "kv/v1/kv.pb.h"

namespace kv {

class TimeBill {
 public:
  virtual ~TimeBill() = default;

  virtual void charge(std::int64_t cpu_us) = 0;  // at once

  // A page is charged when it is whole, so that its first part does not throttle the rest.
  virtual void add_to_page(std::int64_t cpu_us) = 0;
  virtual void charge_page() = 0;

  // Whether long work may begin: a failure while the user owes time, also for other requests.
  virtual v1::Failure check() = 0;
  virtual std::int64_t paid_in_ms() const = 0;
};

using Bill = std::shared_ptr<TimeBill>;  // null: nobody pays

}  // namespace kv
