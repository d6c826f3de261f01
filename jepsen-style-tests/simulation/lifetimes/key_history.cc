#include "jepsen-style-tests/simulation/lifetimes/key_history.h"

namespace kv::sim {

bool IssuedWrite::is_visible_to(Level level, Instant time) const {
  if (!request.has_value() || !acknowledged.has_value() || *acknowledged >= time) return false;
  return level == Level::kAll || request->level == Level::kAll ||
         (level == Level::kQuorum && request->level == Level::kQuorum);
}

bool IssuedWrite::is_visible_to(const IssuedWrite& later) const {
  return later.request.has_value() && is_visible_to(later.request->level, later.sent);
}

}  // namespace kv::sim
