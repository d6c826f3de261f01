#include "node/core/low_disk_filter.h"

#include <algorithm>
#include <variant>

#include "node/base/simulation.h"
#include "node/messages/group_codec.h"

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
  return delta == nullptr ? !is_repair : redis_.is_part_of_removal(*delta);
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
        if (redis_.is_part_of_removal(delta)) add_write(command, delta);
      accepted.push_back(command);
      continue;
    }
    if (std::ranges::all_of(deltas,
                            [&](const Delta& each) { return redis_.is_part_of_removal(each); }))
      accepted.push_back(std::move(command));
  }
  return accepted;
}

}  // namespace kv
