#include "node/replica/offered_clock.h"

#include "node/storage/keys.h"

namespace kv {

Clock withheld_dots(const Replica& replica) {
  if (const auto& rollback = replica.transactional().rollback(); rollback.has_value())
    return replica.clock().minus(rollback->source_has);
  const auto& installation = replica.state().installation;
  if (!installation.has_value() || !installation->rolled_back.has_value()) return {};
  return replica.clock().minus(installation->clock);
}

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
