#include "jepsen-style-tests/simulation/judges/format_judge.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "node/storage/record_codec.h"

namespace kv::sim {

// Whatever was written after the vote counts as a new form, so no form can be overlooked. A node
// that has not heard of the vote must not have one even in a marked directory: it would pass it on.
void FormatJudge::check_format(std::size_t node, const storage::WriteBatch& batch) {
  for (const auto& [key, change] : batch.changes()) {
    if (key.first != storage::Family::kObjects || !change.value.has_value()) continue;
    const auto object = storage::decode_object(*change.value);
    if (!object.ok()) continue;  // for the oracle to report
    const Partition partition = partition_at_start(key.second);
    const std::uint32_t voted = cluster_.nodes().shown_by(node, partition).format();
    // A writer does not store a version that it replaces in the same commit, but its peers may.
    const auto of_writer = [&](Actor actor) {
      for (const NodeIndex other : cluster_.ring().replicas(partition))
        if (other.value != node && cluster_.nodes().is_up(other.value) &&
            cluster_.inspect().replica(other.value, partition).actor == actor)
          return std::min(voted, cluster_.nodes().shown_by(other.value, partition).format());
      return voted;
    };
    for (const Version& version : object->versions) {
      const auto [known, is_new] = formats_.try_emplace({partition, version.dot});
      if (is_new) known->second = of_writer(version.dot.actor);
      const std::uint32_t written = known->second;
      if (written > std::min(voted, cluster_.disks().format(node)))
        log_.violate(
            Check::kFormatMarked,
            absl::StrCat("n", node + 1, " stores ", to_string(version.dot), " of format ", written,
                         " in a directory of format ", cluster_.disks().format(node),
                         ", and knows of a vote on format ", voted));
    }
  }
}

}  // namespace kv::sim
