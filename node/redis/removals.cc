#include "node/redis/removals.h"

#include <string_view>

#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/layout/ttl_record.h"
#include "node/redis/streams/stream.h"
#include "node/storage/collections.h"

namespace kv::redis {

// Some removals write a small value: a lazy delete, the TTL record of a deleted key, and XTRIM and
// XDEL, which rewrite the stream's summary.
// XADD writes the summary too, but directly after the new entry.
bool Removals::is_part_of_removal(const Delta& delta) {
  if (!is_value(delta.version) || layout::is_lazy_delete(delta.key)) return true;
  if (!layout::is_redis(delta.key)) return false;
  if (layout::is_ttl(delta.key))  // This includes PERSIST, which removes a TTL.
    return decode_ttl_record(delta.version.value.value_or("")).value_or(TtlRecord{}).deadline_ms ==
           0;
  const std::string_view key = storage::collection_prefix(delta.key);
  const Dot dot = delta.version.dot;
  if (delta.key.starts_with(layout::ordered_prefix(key, layout::kStreamEntries)))
    after_skipped_entry_ = {dot.actor, dot.counter + 1};
  return delta.key.starts_with(summary_prefix(key)) && dot != after_skipped_entry_;
}

}  // namespace kv::redis
