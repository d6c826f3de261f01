// The vote on the disk format in the middle of a run, and what must not be stored before it.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/run.h"
#include "node/storage/record_codec.h"

namespace kv::sim {

bool Run::upgrade(const Action& action) {
  if (!cluster_.is_up(action.node) || cluster_.ring().format() == kLatestFormat) return false;
  ClientChange asked;
  asked.kind = ClientChange::Kind::kUpgrade;
  asked.deadline = after_ms(cluster_.now(), action.amount);
  for (const Member& member : cluster_.ring().topology().members)
    asked.known_formats[member.id] = kLatestFormat;
  cluster_.change(action.node, std::move(asked));
  return true;
}

// Whatever was written after the vote counts as a new form, so no form can be overlooked. A node
// that has not heard of the vote must not have one even in a marked directory: it would pass it on.
void Run::check_format(std::size_t node, const storage::WriteBatch& batch) {
  for (const auto& [key, change] : batch.changes()) {
    if (key.first != storage::Family::kObjects || !change.value.has_value()) continue;
    const auto object = storage::decode_object(*change.value);
    if (!object.ok()) continue;  // for the oracle to report
    const Partition partition = partition_at_start(key.second);
    const std::uint32_t voted = cluster_.shown_by(node, partition).format();
    // A writer does not store a version that it replaces in the same commit, but its peers may.
    const auto of_writer = [&](Actor actor) {
      for (const NodeIndex other : cluster_.ring().replicas(partition))
        if (other.value != node && cluster_.is_up(other.value) &&
            cluster_.replica(other.value, partition).actor == actor)
          return std::min(voted, cluster_.shown_by(other.value, partition).format());
      return voted;
    };
    for (const Version& version : object->versions) {
      const auto [known, is_new] = formats_.try_emplace({partition, version.dot});
      if (is_new) known->second = of_writer(version.dot.actor);
      const std::uint32_t written = known->second;
      if (written > std::min(voted, cluster_.format(node)))
        violate(Check::kFormatMarked,
                absl::StrCat("n", node + 1, " stores ", to_string(version.dot), " of format ",
                             written, " in a directory of format ", cluster_.format(node),
                             ", and knows of a vote on format ", voted));
    }
  }
}

}  // namespace kv::sim
