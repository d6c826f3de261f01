#include "node/redis/hashes/hash_accessor.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"

namespace kv::redis {

std::optional<HashAccessor::Field> HashAccessor::get(const Place& place) {
  std::optional<std::string> stored = read_value(view_, place);
  if (!stored.has_value()) return std::nullopt;
  const std::int64_t at = view_.field_expiry(view_.field_expiry_leaf(place.path).name);
  if (view_.has_expired(at)) return std::nullopt;
  return Field{*std::move(stored), at};
}

HashAccessor::Names HashAccessor::names() {
  const Order& all = orders_.of(layout::kHashField);
  return {all, expired_fields_in(all, view_.cutoff_ms())};
}

void HashAccessor::set(const Place& place, std::string value, std::int64_t expires_ms) {
  writes_.assign(place, std::move(value));
  set_expiry(place, expires_ms);
}

void HashAccessor::set_expiry(const Place& place, std::int64_t ms) {
  const Replica& replica = view_.keyspace().replica();
  if (ms != 0 && replica.voted_format() < 2 && view_.status().ok())
    view_.record_error(absl::InvalidArgumentError(
        replica.expects_format_vote()
            ? "field TTLs need disk format 2, which a new cluster adopts once all its nodes have "
              "met: start them all, and try again. If some ran an earlier release, run `kv cluster "
              "upgrade`. Nothing was changed"
            : "field TTLs need disk format 2, because a node of an earlier release would ignore "
              "them: upgrade all nodes, and run `kv cluster upgrade`. Nothing was changed"));
  const layout::LeafName leaf = view_.field_expiry_leaf(place.path);
  if (ms != 0)
    writes_.put(leaf, std::to_string(std::min(ms, kMaxExpiresMs)));
  else if (!writes_.is_cleared() && view_.has_value(leaf))
    writes_.put(leaf, std::nullopt);
}

void HashAccessor::remove_expired(const Place& place) {
  if (!view_.is_expired() && view_.has_value(view_.field_expiry_leaf(place.path)))
    remove_with_expiry(place);
}

void HashAccessor::remove(const std::vector<Place>& places) {
  if (places.empty()) return;
  if (writes_.must_clear_when_empty() && places.size() == names().size())
    return writes_.clear_key();
  for (const Place& place : places) remove_with_expiry(place);
}

void HashAccessor::remove_with_expiry(const Place& place) {
  writes_.remove(place);
  set_expiry(place, 0);
}

}  // namespace kv::redis
