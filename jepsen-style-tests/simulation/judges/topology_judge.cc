#include "jepsen-style-tests/simulation/judges/topology_judge.h"

#include "absl/strings/str_cat.h"

namespace kv::sim {

void TopologyJudge::check_version(std::size_t node, const Ring& shown) {
  const auto [known, is_new] = digests_.try_emplace(shown.version(), shown.digest());
  if (!is_new && known->second != shown.digest())
    log_.violate(Check::kOneTopology, absl::StrCat("n", node + 1, " shows another version ",
                                                   shown.version(), " than others do"));
}

std::string version_and_moves(const Topology& topology) {
  std::string out = absl::StrCat("version ", topology.version);
  const auto name = [&](const Places& places) {
    std::string ids;
    for (const std::uint16_t place : places)
      absl::StrAppend(&ids, ids.empty() ? "" : " ", topology.members[place].id);
    return ids;
  };
  for (const Move& move : topology.moves) {
    const char* phase = move.phase == Phase::kCopying   ? "copied from "
                        : move.phase == Phase::kJoining ? "joined from "
                                                        : "read, and taken from ";
    absl::StrAppend(&out, "; partition ", move.partition, " is ", phase,
                    name(topology.replicas[move.partition]), " to ", name(move.to));
  }
  return out;
}

}  // namespace kv::sim
