// How background jobs charge their work to a budget, so that one call is bounded in bytes as well as
// in entries. The unit of a budget is the cost of handling one small entry of a log or index.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "node/replica/replica.h"

namespace kv {

// Reading or writing this many bytes costs one unit.
constexpr std::size_t kBytesPerWorkUnit = 4096;

// Takes `cost` from `budget`, which does not fall below 0.
inline void spend_budget(std::size_t& budget, std::size_t cost) {
  budget -= std::min(budget, cost);
}

// When it goes out of scope, charges `budget` for all objects that the replica has read and written
// since its construction. A job declares one in the body of its outermost loop, and stops when the
// budget is 0. The job then exceeds its budget by one iteration at most.
class ByteCharge {
 public:
  ByteCharge(const Replica& replica, std::size_t& budget)
      : replica_(replica), budget_(budget), bytes_before_(replica.object_io_bytes()) {}
  ByteCharge(const ByteCharge&) = delete;
  ByteCharge& operator=(const ByteCharge&) = delete;
  ~ByteCharge() {
    spend_budget(budget_, (replica_.object_io_bytes() - bytes_before_) / kBytesPerWorkUnit);
  }

 private:
  const Replica& replica_;
  std::size_t& budget_;
  const std::uint64_t bytes_before_;
};

}  // namespace kv
