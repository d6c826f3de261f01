// The topology after a change that has come to its end: for tests.
#pragma once

#include <cstdint>
#include <set>

#include "node/ring/plan.h"

namespace kv {

inline Topology moved(Topology next) {
  while (!next.moves.empty()) {
    std::set<std::uint16_t> ready;
    for (const Move& move : next.moves) ready.insert(move.partition);
    next = advanced(next, ready, 0);
  }
  return next;
}

inline Topology changed(const Topology& now, const MemberChange& change) {
  return moved(committed(*planned(now, change), {}, 0).value());
}

}  // namespace kv
