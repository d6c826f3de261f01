#include "client/cli/commands/cluster/health.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "client/cli/commands/cluster/status_regions.h"
#include "client/src/survey/strangers.h"

namespace kv::cli {
namespace {

using client::NodeReport;
using client::NodeStatus;

// 0 from a node that is too old to tell it.
std::uint64_t reported(const NodeReport& report, const std::string& name) {
  const auto found = std::ranges::find(report.numbers, name, &NodeReport::Number::name);
  return found == report.numbers.end() ? 0 : static_cast<std::uint64_t>(found->value);
}

// What the others say of a node.
void add_peers(const std::vector<NodeStatus>& nodes, ClusterFacts::Node& node) {
  for (const NodeStatus& other : nodes) {
    if (!other.report.has_value()) continue;
    for (const NodeReport::Peer& peer : other.report->peers) {
      if (peer.id != node.name) continue;
      if (!is_far(*other.report, peer)) node.lacks = std::max(node.lacks, peer.debt_dots);
      if (!node.is_reachable)
        node.unreachable_ms = std::max(node.unreachable_ms, peer.unreachable_ms);
      else if (!peer.alive)
        node.cut_off_from.push_back(other.id);
    }
  }
}

void add_plan(const client::ClusterState& state, ClusterFacts& facts) {
  for (const client::ClusterState::Member& member : state.members) {
    if (member.state == "joins") facts.joining.push_back(member.id);
    if (member.state == "leaves") facts.leaving.push_back(member.id);
  }
}

std::uint64_t count_lost(const client::ConflictList& list) {
  constexpr std::chrono::hours kLately{24};
  const std::chrono::milliseconds since = std::chrono::duration_cast<std::chrono::milliseconds>(
                                              std::chrono::system_clock::now().time_since_epoch()) -
                                          kLately;
  return static_cast<std::uint64_t>(
      std::count_if(list.conflicts.begin(), list.conflicts.end(),
                    [&](const client::Conflict& each) { return each.noted_ms > since.count(); }));
}

}  // namespace

std::uint64_t owed(const NodeReport& report) {
  std::uint64_t dots = 0;
  for (const NodeReport::Peer& peer : report.peers)
    if (!is_far(report, peer)) dots += peer.debt_dots;
  return dots;
}

ClusterFacts facts_of(const std::vector<NodeStatus>& nodes) {
  ClusterFacts facts;
  std::map<std::string, std::string> regions = regions_by_node(nodes);
  for (const auto& [ends, link] : links_of(nodes)) facts.lag_ms[ends] = link.lag_ms;
  for (const NodeStatus& status : nodes) {
    ClusterFacts::Node node{.name = status.id.empty() ? status.address : status.id,
                            .is_reachable = status.report.has_value()};
    node.region = regions[status.id];
    add_peers(nodes, node);
    if (status.report.has_value()) {
      const NodeReport& report = *status.report;
      // Nodes of version 0.1.0 do not tell it.
      if (!report.version.empty()) node.disk_free_bytes = report.disk_free_bytes;
      node.clock_skew_ms = report.clock_skew_ms;
      node.is_skewed = report.skewed;
      node.replicas_filling = report.replicas_filling;
      node.replicas_damaged = report.replicas_unfit - report.replicas_filling;
      node.strict_waiting = reported(report, "strict_waiting");
      node.is_membership_waiting = reported(report, "membership_waiting") > 0;
      if (report.n > 0) facts.replicas = report.n;
      facts.partitions_moving = std::max(facts.partitions_moving, report.partitions_moving);
      facts.keys_different += report.scrub.different;
      facts.merges_broken += report.merges.broken;
    }
    facts.nodes.push_back(std::move(node));
  }
  return facts;
}

std::vector<std::string> rejoin_warnings(const std::vector<NodeStatus>& nodes) {
  std::vector<std::string> lines;
  for (const NodeStatus& node : nodes)
    if (node.report.has_value() && reported(*node.report, "cannot_rejoin") > 0)
      lines.push_back(absl::StrCat(
          "if ", node.id,
          " lost its disk, it would not find this cluster again, and might give out locks that are "
          "held: its configuration names no other member. Add `expect_data = true` under [storage] "
          "there, or the [[node]] sections of the others, and restart it"));
  return lines;
}

std::string health_line(std::vector<NodeStatus> nodes, client::Client& client,
                        std::chrono::milliseconds timeout) {
  std::string strangers;
  for (const std::string& address : client::take_strangers(nodes))
    absl::StrAppend(&strangers, "; ", address, " does not answer, and no member names it");
  ClusterFacts facts = facts_of(nodes);
  const bool all_answer = std::all_of(
      nodes.begin(), nodes.end(), [](const NodeStatus& node) { return node.report.has_value(); });
  if (facts.partitions_moving > 0)
    if (const auto state = client.cluster(timeout); state.ok()) add_plan(*state, facts);
  // One that hangs has cost its time already.
  if (all_answer)
    if (const auto lost = client.conflicts({.timeout = timeout}); lost.ok())
      facts.lost_writes = count_lost(*lost);
  return absl::StrCat(health_of(facts).sentence, strangers, "\n");
}

}  // namespace kv::cli
