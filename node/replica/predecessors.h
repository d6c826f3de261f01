// Tracks which dots a replica's next write to a transactional key must name as its predecessors.
//
// A clock that has a transactional dot also has all predecessors of that dot. So a write only names the
// latest transactional dot of each actor that the replica has processed since its previous such write,
// including that write itself. Naming more is always correct, so nothing is stored: when in doubt,
// as after a restart, the write names the whole replica clock. Not thread-safe.
#pragma once

#include <algorithm>
#include <utility>
#include <vector>

#include "node/causality/clock.h"

namespace kv {

class Predecessors {
 public:
  // Records that the replica has processed a dot of a transactional key, which may be its own.
  void add(Dot dot) {
    for (Dot& latest : latest_) {
      if (latest.actor != dot.actor) continue;
      latest.counter = std::max(latest.counter, dot.counter);
      return;
    }
    latest_.push_back(dot);
  }

  // Records that the replica clock has changed by dots whose keys are not known.
  void reset() { names_whole_clock_ = true; }

  // Returns the predecessors of a new write, whose dot must be add()ed next. `clock` is the replica
  // clock without that dot.
  Clock take(const Clock& clock) {
    Clock dots;
    if (std::exchange(names_whole_clock_, false)) {
      dots = clock;
    } else {
      for (const Dot dot : latest_) dots.add(dot);
    }
    latest_.clear();
    return dots;
  }

 private:
  std::vector<Dot> latest_;  // At most one for each actor.
  bool names_whole_clock_ = true;
};

}  // namespace kv
