#include "node/coordinator/offered_clock.h"

#include "node/coordinator/failover/tail_scan.h"
#include "node/storage/keys.h"

namespace kv {

Clock offered_clock(const Replica& replica) {
  Clock clock = replica.clock().minus(withheld_dots(replica));
  if (const auto& installation = replica.state().installation; installation.has_value())
    clock = clock.minus(installation->clock.minus(installation->before));
  return clock;
}

const std::string& clock_query_key(bool is_offered) {
  static const std::string whole = storage::storage_key({PolicyKind::kCounter, "?"}, "whole");
  static const std::string offered = storage::storage_key({PolicyKind::kCounter, "?"}, "offered");
  return is_offered ? offered : whole;
}

}  // namespace kv
