#include "node/service/overview/sums.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "node/service/overview/history.h"
#include "proto/shared/cluster_health.h"

namespace kv {
namespace {

void add_activity(const v1::NodeOverview& node, std::map<std::int64_t, v1::Activity>& spans) {
  for (const v1::Activity& some : node.activity()) {
    v1::Activity& span = spans[some.began_ms()];
    span.set_began_ms(some.began_ms());
    add(some, &span);
  }
}

using ByBucket = std::map<std::pair<std::string, std::string>, v1::Contents>;  // and policy

void add_contents(const v1::NodeOverview& node, ByBucket& all) {
  for (const v1::Contents& some : node.contents()) {
    v1::Contents& contents = all[{some.bucket(), some.policy()}];
    contents.set_bucket(some.bucket());
    contents.set_policy(some.policy());
    contents.set_keys(contents.keys() + some.keys());
    contents.set_bytes(contents.bytes() + some.bytes());
    contents.set_is_estimate(contents.is_estimate() || some.is_estimate());
  }
}

constexpr std::int64_t kDayMs = 24 * 3600 * 1000;

using Dots = std::set<std::tuple<std::string, std::uint64_t, std::uint64_t>>;
using LostByBucket = std::map<std::string, v1::ClusterOverview::LostWrites>;

// Returns how many of them are new and of the last day.
std::uint64_t add_lost(const v1::NodeOverview& node, std::int64_t now_ms, Dots& known,
                       LostByBucket& all) {
  std::uint64_t lately = 0;
  for (const v1::Lost& one : node.lost()) {
    v1::ClusterOverview::LostWrites& lost = all[one.bucket()];
    lost.set_bucket(one.bucket());
    lost.set_last_ms(std::max(lost.last_ms(), one.noted_ms()));
    if (!known.emplace(one.bucket(), one.dot().actor(), one.dot().counter()).second) continue;
    lost.set_writes(lost.writes() + 1);
    lately += one.noted_ms() > now_ms - kDayMs ? 1 : 0;
  }
  return lately;
}

// Each node says for how long it has not reached others, and what it has and they may lack. Several may mean the same writes, so the
// largest number counts.
void add_lacks(v1::ClusterOverview* out) {
  std::map<std::string, v1::ClusterOverview::Node*> by_id;
  for (auto& node : *out->mutable_nodes()) by_id[node.id()] = &node;
  for (const auto& node : out->nodes()) {
    if (node.state() != "up") continue;
    for (const auto& peer : node.overview().status().peers()) {
      const auto found = by_id.find(peer.id());
      if (found == by_id.end()) continue;
      v1::ClusterOverview::Node& behind = *found->second;
      behind.set_unreachable_ms(std::max(behind.unreachable_ms(), peer.unreachable_ms()));
      behind.set_lacks_writes(std::max(behind.lacks_writes(), peer.debt_dots()));
      behind.set_lacks_for_ms(std::max(behind.lacks_for_ms(), peer.debt_age_ms()));
      behind.set_lacks_partitions(std::max(behind.lacks_partitions(), peer.transfers_owed()));
    }
  }
}

ClusterFacts::Node facts_of(const v1::ClusterOverview::Node& node,
                            const std::set<std::string>& answering) {
  ClusterFacts::Node facts{
      .name = node.id(), .unreachable_ms = node.unreachable_ms(), .lacks = node.lacks_writes()};
  facts.is_reachable = node.state() == "up" || node.state() == "older";
  if (node.state() != "up") return facts;
  const v1::StatusResponse& status = node.overview().status();
  for (const auto& peer : status.peers())
    if (!peer.alive() && answering.contains(peer.id())) facts.cut_off_from.push_back(peer.id());
  facts.disk_free_bytes = status.disk_free_bytes();
  facts.clock_skew_ms = status.clock_skew_ms();
  facts.is_skewed = status.skewed();
  facts.strict_waiting = status.strict_waiting();
  facts.is_membership_waiting = status.membership_waiting() > 0;
  facts.replicas_filling = status.replicas_filling();
  facts.replicas_damaged =
      status.replicas_unfit() - std::min(status.replicas_unfit(), status.replicas_filling());
  return facts;
}

void add_health(std::uint64_t lost_writes, v1::ClusterOverview* out) {
  const v1::ClusterResponse& cluster = out->cluster();
  if (!cluster.is_member()) {
    out->set_severity(name_of(Severity::kWarning));
    out->set_health(out->self() +
                    " is not a member of the cluster: look at the page of one that is");
    return;
  }
  ClusterFacts facts{.replicas = cluster.replicas(), .lost_writes = lost_writes};
  std::set<std::string> answering;
  for (const auto& node : out->nodes())
    if (node.state() == "up") answering.insert(node.id());
  std::map<std::string, std::string> regions;
  for (const auto& member : cluster.members()) regions[member.id()] = member.region();
  for (const auto& node : out->nodes()) {
    facts.nodes.push_back(facts_of(node, answering));
    facts.nodes.back().region = regions[node.id()];
    if (node.state() != "up") continue;
    const v1::StatusResponse& status = node.overview().status();
    for (const auto& other : status.regions()) {
      std::uint64_t& lag_ms = facts.lag_ms[{status.region(), other.name()}];
      lag_ms = std::max(lag_ms, other.lag_ms());
    }
    facts.merges_broken += status.merges().broken();
    facts.keys_different += status.scrub().different();
    if (node.id() == out->self()) facts.partitions_moving = status.partitions_moving();
  }
  if (cluster.plan() == "running") {
    facts.joining.assign(cluster.adds().begin(), cluster.adds().end());
    facts.leaving.assign(cluster.removes().begin(), cluster.removes().end());
  }
  const ClusterHealth health = health_of(facts);
  out->set_severity(name_of(health.severity));
  out->set_health(health.sentence);
}

}  // namespace

void add_sums(v1::ClusterOverview* out) {
  std::map<std::int64_t, v1::Activity> spans;
  ByBucket contents;
  Dots dots;
  LostByBucket lost;
  std::uint64_t lost_lately = 0;
  for (auto& node : *out->mutable_nodes()) {
    v1::NodeOverview& said = *node.mutable_overview();
    add_activity(said, spans);
    if (node.state() == "up") add_contents(said, contents);
    lost_lately += add_lost(said, out->now_ms(), dots, lost);
    said.clear_activity();
    said.clear_contents();
    said.clear_lost();
  }
  for (auto& [began_ms, span] : spans) *out->add_activity() = std::move(span);
  for (auto& [key, each] : contents) *out->add_contents() = std::move(each);
  for (auto& [bucket, each] : lost) *out->add_lost() = std::move(each);
  add_lacks(out);
  add_health(lost_lately, out);
}

}  // namespace kv
