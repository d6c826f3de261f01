#include "jepsen-style-tests/simulation/drivers/topology_changes.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace kv::sim {

std::size_t TopologyChanges::fewest_members() const {
  const auto& offered = cluster_.ring().topology().bucket_n;
  // Who judges the clients' history takes the number of replicas for fixed.
  return std::max<std::size_t>(
      offered.empty() ? 1 : *offered.rbegin(),
      plan_.history || commands_.strict() != nullptr ? plan_.cluster.n : 1);
}

// What may be asked of the cluster as it is: by `choice`, a node to be added, removed, or both.
MemberChange TopologyChanges::chosen_change(std::uint64_t choice) const {
  std::vector<std::size_t> members;
  std::vector<std::size_t> others;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    (cluster_.nodes().is_member(node) ? members : others).push_back(node);
  const std::size_t fewest = fewest_members();
  MemberChange change;
  const bool adds = !others.empty() && (choice % 3 != 0 || members.size() <= fewest);
  const bool removes = members.size() + (adds ? 1 : 0) > fewest && (choice % 3 != 1 || !adds);
  if (adds) change.adds.push_back({absl::StrCat("n", others[choice / 3 % others.size()] + 1), ""});
  if (removes)
    change.removes.push_back(absl::StrCat("n", members[choice / 31 % members.size()] + 1));
  return change;
}

// Of the members that are to stay.
bool TopologyChanges::is_last_of_region(std::size_t node) const {
  for (std::size_t other = 0; other < cluster_.size(); ++other)
    if (other != node && cluster_.regions().site(other) == cluster_.regions().site(node) &&
        cluster_.nodes().is_member(other) && !cluster_.ring().member(index_of(other))->leaves &&
        !control_.is_given_up(other))
      return false;
  return plan_.regions;
}

// Every node is given its region, and no region goes.
MemberChange TopologyChanges::fitted_to_regions(MemberChange change) const {
  if (!plan_.regions) return change;
  const auto node_of = [&](const std::string& id) { return cluster_.ring().find(id)->value; };
  for (Member& member : change.adds) member.region = cluster_.regions().site(node_of(member.id));
  for (const Member& member : cluster_.ring().topology().members)
    if (member.region.empty())
      change.regions[member.id] = cluster_.regions().site(node_of(member.id));
  std::erase_if(change.removes,
                [&](const std::string& id) { return is_last_of_region(node_of(id)); });
  return change;
}

void TopologyChanges::give_up(std::size_t node, ClientChange& asked) {
  asked.lost.push_back(absl::StrCat("n", node + 1));
  control_.give_up(node);
}

bool TopologyChanges::reform(const Action& action) {
  if (!cluster_.nodes().is_up(action.node)) return false;
  const auto choice = static_cast<std::uint64_t>(action.amount);
  const Topology& now = cluster_.ring().topology();
  ClientChange asked;
  asked.deadline = after_ms(cluster_.now(), 500 + action.amount % 3000);
  if (now.plan.state == kv::Plan::State::kRunning) {
    asked.kind = ClientChange::Kind::kAbort;
    std::size_t staying = 0;
    for (const Member& member : now.members) staying += member.leaves ? 0U : 1U;
    for (std::size_t node = 0; choice % 7 == 1 && node < cluster_.size(); ++node) {
      if (cluster_.nodes().is_up(node) || !cluster_.nodes().is_member(node) ||
          !control_.may_lose_disk(node))
        continue;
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
      if (cluster_.nodes().is_up(node) || choice % 2 == 0 || !control_.may_lose_disk(node))
        continue;
      give_up(node, asked);
    }
  } else {
    asked.change = fitted_to_regions(chosen_change(choice));
  }
  cluster_.clients().change(action.node, std::move(asked));
  return true;
}

bool TopologyChanges::upgrade(const Action& action) {
  if (!cluster_.nodes().is_up(action.node) || cluster_.ring().format() == kLatestFormat)
    return false;
  ClientChange asked;
  asked.kind = ClientChange::Kind::kUpgrade;
  asked.deadline = after_ms(cluster_.now(), action.amount);
  for (const Member& member : cluster_.ring().topology().members)
    asked.known_formats[member.id] = kLatestFormat;
  cluster_.clients().change(action.node, std::move(asked));
  return true;
}

void TopologyChanges::on_reply(const ClientChangeReply& reply) {
  log_.say([&] {
    return reply.message.empty() ? absl::StrCat("  version ", reply.version)
                                 : absl::StrCat("  refused: ", reply.message);
  });
}

}  // namespace kv::sim
