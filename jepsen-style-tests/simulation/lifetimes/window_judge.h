// Judges one key of policy counter, max or min in a bucket with a TTL. A window is known by its end.
// Concurrent first writes may each begin one.
#pragma once

#include <utility>

#include "jepsen-style-tests/simulation/judges/true_time.h"
#include "jepsen-style-tests/simulation/lifetimes/key_history.h"

namespace kv::sim {

class WindowJudge {
 public:
  WindowJudge(const KeyHistory& history, const Policy& policy, Violate violate)
      : history_(history), policy_(policy), violate_(std::move(violate)) {}

  // `write` is not in the history yet.
  void check_issued(const IssuedWrite& write, const TrueTime& time) const;
  void check_reading(const KeyReading& reading) const;

 private:
  void check_new_window(const IssuedWrite& write, const TrueTime& time) const;
  void check_increment(std::int64_t amount, std::int64_t times, const KeyReading& reading) const;
  void check_extreme(const KeyReading& reading) const;
  bool may_be_deleted(const IssuedWrite& write) const;

  const KeyHistory& history_;
  const Policy& policy_;
  const Violate violate_;
};

}  // namespace kv::sim
