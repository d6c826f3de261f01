// Nodes that join and leave, as operators have them do it: at any moment, and two at once.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/run.h"

namespace kv::sim {

std::size_t Run::fewest_members() const {
  const auto& offered = cluster_.ring().topology().bucket_n;
  // Who judges the clients' history takes the number of replicas for fixed.
  return std::max<std::size_t>(offered.empty() ? 1 : *offered.rbegin(),
                               plan_.history || strict_.has_value() ? plan_.cluster.n : 1);
}

// What may be asked of the cluster as it is: by `choice`, a node to be added, removed, or both.
MemberChange Run::chosen_change(std::uint64_t choice) const {
  std::vector<std::size_t> members;
  std::vector<std::size_t> others;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    (cluster_.is_member(node) ? members : others).push_back(node);
  const std::size_t fewest = fewest_members();
  MemberChange change;
  const bool adds = !others.empty() && (choice % 3 != 0 || members.size() <= fewest);
  const bool removes = members.size() + (adds ? 1 : 0) > fewest && (choice % 3 != 1 || !adds);
  if (adds) change.adds.push_back({absl::StrCat("n", others[choice / 3 % others.size()] + 1), ""});
  if (removes)
    change.removes.push_back(absl::StrCat("n", members[choice / 31 % members.size()] + 1));
  return change;
}

std::string Run::described(const Topology& topology) {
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

// Why a move does not end.
std::string Run::stuck() const {
  const Topology& topology = cluster_.ring().topology();
  std::string why = absl::StrCat("the members do not get on with ", described(topology));
  for (const Move& move : topology.moves) {
    const Partition partition{move.partition};
    for (const NodeIndex node : cluster_.ring().holders(partition))
      if (!cluster_.is_up(node.value) || !cluster_.is_fit(node.value, partition))
        absl::StrAppend(&why, "; ", partition.value, " is not fit at n", node.value + 1,
                        ", which has ", to_string(cluster_.replica(node.value, partition).clock));
  }
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.is_up(node))
      absl::StrAppend(&why, "; n", node + 1, " is at ", cluster_.version(node),
                      cluster_.remembers_votes(node) ? "" : " and does not vote");
  return why;
}

void Run::check_version(std::size_t node, const Ring& shown) {
  const auto [known, is_new] = digests_.try_emplace(shown.version(), shown.digest());
  if (!is_new && known->second != shown.digest())
    violate(Check::kOneTopology, absl::StrCat("n", node + 1, " shows another version ",
                                              shown.version(), " than others do"));
}

// Somebody says that it will not return: so it had better not come back with what it has.
void Run::give_up(std::size_t node, ClientChange& asked) {
  asked.lost.push_back(absl::StrCat("n", node + 1));
  given_up_.insert(node);
  replace_disk(node);
  crash(node, Disk::kWiped);
}

bool Run::reform(const Action& action) {
  if (!cluster_.is_up(action.node)) return false;
  const auto choice = static_cast<std::uint64_t>(action.amount);
  const Topology& now = cluster_.ring().topology();
  ClientChange asked;
  asked.deadline = after_ms(cluster_.now(), 500 + action.amount % 3000);
  if (now.plan.state == kv::Plan::State::kRunning) {
    asked.kind = ClientChange::Kind::kAbort;
    std::size_t staying = 0;
    for (const Member& member : now.members) staying += member.leaves ? 0U : 1U;
    for (std::size_t node = 0; choice % 7 == 1 && node < cluster_.size(); ++node) {
      if (cluster_.is_up(node) || !cluster_.is_member(node) || !may_lose_disk(node)) continue;
      const bool stays = !cluster_.ring().member(index_of(node))->leaves;
      if (stays && (staying <= fewest_members() || is_last_of_region(node))) continue;
      asked.kind = ClientChange::Kind::kCommit;
      asked.version = now.version;
      give_up(node, asked);
      break;
    }
    if (choice % 7 != 0 && asked.lost.empty()) return false;
  } else if (now.plan.state == kv::Plan::State::kPlanned && choice % 11 != 0) {
    asked.kind = ClientChange::Kind::kCommit;
    asked.version = now.version;
    for (const std::string& id : now.plan.removes) {
      const std::size_t node = cluster_.ring().find(id)->value;
      if (cluster_.is_up(node) || choice % 2 == 0 || !may_lose_disk(node)) continue;
      give_up(node, asked);
    }
  } else {
    asked.change = fitted_to_regions(chosen_change(choice));
  }
  cluster_.change(action.node, std::move(asked));
  return true;
}

}  // namespace kv::sim
