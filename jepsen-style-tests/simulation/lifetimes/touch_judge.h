// Judges one key of policy lww that clients put, delete and touch. Each put has another value.
#pragma once

#include <utility>

#include "jepsen-style-tests/simulation/judges/true_time.h"
#include "jepsen-style-tests/simulation/lifetimes/key_history.h"

namespace kv::sim {

class TouchJudge {
 public:
  TouchJudge(const KeyHistory& history, Violate violate)
      : history_(history), violate_(std::move(violate)) {}

  // `write` is not in the history yet.
  void check_issued(const IssuedWrite& write, const TrueTime& time) const;
  void check_reading(const KeyReading& reading) const;
  // `held` is stored by a replica with the clock `processed`.
  void check_stored(const Version& held, const Clock& processed) const;
  void check_conflict(const storage::Conflict& conflict) const;

 private:
  // True if `write` is a put or delete that wins against every put of the version's value.
  bool replaces(const IssuedWrite& write, const Version& version) const;

  const KeyHistory& history_;
  const Violate violate_;
};

}  // namespace kv::sim
