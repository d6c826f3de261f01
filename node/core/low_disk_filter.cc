#include "node/core/low_disk_filter.h"

#include <algorithm>
#include <string_view>
#include <variant>

#include "node/base/simulation.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/layout/ttl_record.h"
#include "node/messages/group_codec.h"
#include "node/redis/streams/stream.h"
#include "node/storage/collections.h"

namespace kv {

bool LowDiskFilter::accepts_while_low(const Message& message, Instant now) {
  const auto* delta = std::get_if<Delta>(&message.body);
  const bool is_repair = std::holds_alternative<SyncPage>(message.body) ||
                         std::holds_alternative<Repair>(message.body);
  if (is_full(now)) {
    if (const auto* ask = std::get_if<StrictPrepare>(&message.body)) return ask->ballot == Hlc{};
    return delta == nullptr && !is_repair && !std::holds_alternative<StrictAccept>(message.body) &&
           !std::holds_alternative<RecoveryReply>(message.body) &&
           !std::holds_alternative<Retraction>(message.body);
  }
  // The catalog is small, and a revoked permission must take effect here too.
  if (message.partition == ring_.catalog()) return true;
  return delta == nullptr ? !is_repair : is_part_of_removal(*delta);
}

std::vector<Group> LowDiskFilter::accepted_commands(Partition partition, const Group& group,
                                                    Instant now) {
  if (is_full(now)) return {};
  if (partition == ring_.catalog()) return {group};
  std::vector<Group> accepted;
  for (Group& command : commands_in(group)) {
    const std::vector<Delta> deltas = deltas_in(command);
    if (KV_PLANTED(kLowDiskSplitsCommand)) {
      command.writes.clear();
      for (const Delta& delta : deltas)
        if (is_part_of_removal(delta)) add_write(command, delta);
      accepted.push_back(command);
      continue;
    }
    if (std::ranges::all_of(deltas, [&](const Delta& each) { return is_part_of_removal(each); }))
      accepted.push_back(std::move(command));
  }
  return accepted;
}

// Some removals write a small value: a lazy delete, the TTL record of a deleted key, and XTRIM and
// XDEL, which rewrite the stream's summary.
// XADD writes the summary too, but directly after the new entry.
bool LowDiskFilter::is_part_of_removal(const Delta& delta) {
  if (!is_value(delta.version) || layout::is_lazy_delete(delta.key)) return true;
  if (!layout::is_redis(delta.key)) return false;
  if (layout::is_ttl(delta.key))  // This includes PERSIST, which removes a TTL.
    return decode_ttl_record(delta.version.value.value_or("")).value_or(TtlRecord{}).deadline_ms ==
           0;
  const std::string_view key = storage::collection_prefix(delta.key);
  const Dot dot = delta.version.dot;
  if (delta.key.starts_with(layout::ordered_prefix(key, layout::kStreamEntries)))
    after_skipped_entry_ = {dot.actor, dot.counter + 1};
  return delta.key.starts_with(redis::summary_prefix(key)) && dot != after_skipped_entry_;
}

}  // namespace kv
