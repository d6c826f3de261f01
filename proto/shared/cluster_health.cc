#include "proto/shared/cluster_health.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <utility>

namespace kv {
namespace {

using Node = ClusterFacts::Node;
using Names = std::vector<std::string>;

constexpr std::uint64_t kMiB = 1024 * 1024;
// As in docs/alerts.yml and docs/operating.md.
constexpr std::uint64_t kDiskNearlyFull = 1'000'000'000;
constexpr std::uint64_t kDiskFull = 64 * kMiB;
constexpr std::uint64_t kClockOffMs = 100;
constexpr std::uint64_t kManyWrites = 100'000;
constexpr std::uint64_t kLongLagMs = 30'000;
constexpr std::size_t kMostVoters = 9;  // about the members, as in node/base/limits.h

std::string counted(std::uint64_t count, const std::string& one, const std::string& many) {
  return std::to_string(count) + " " + (count == 1 ? one : many);
}

// "4 min": rounded down, as people say it.
std::string duration(std::uint64_t ms) {
  const std::uint64_t seconds = ms / 1000;
  if (seconds < 60) return std::to_string(std::max<std::uint64_t>(seconds, 1)) + " s";
  if (seconds < 3600) return std::to_string(seconds / 60) + " min";
  if (seconds < 48 * 3600) return std::to_string(seconds / 3600) + " h";
  return std::to_string(seconds / 86'400) + " days";
}

// "n1", "n1 and n2", "n1, n2 and 5 more"
std::string listed(Names names) {
  constexpr std::size_t kShown = 3;
  if (names.size() > kShown) {
    const std::size_t more = names.size() - kShown + 1;
    names.resize(kShown - 1);
    names.push_back(std::to_string(more) + " more");
  }
  std::string text;
  for (std::size_t i = 0; i < names.size(); ++i)
    text += (i == 0 ? "" : i + 1 < names.size() ? ", " : " and ") + names[i];
  return text;
}

bool is_silent(const Node& node) { return !node.is_reachable; }

bool has_less_space(const Node& node, std::uint64_t than) {
  return node.is_reachable && node.disk_free_bytes.has_value() && *node.disk_free_bytes < than;
}
bool has_full_disk(const Node& node) { return has_less_space(node, kDiskFull); }

struct Region {
  Names nodes;
  std::uint64_t silent = 0;
  // The replicas of one key in it. They differ between keys if the regions cannot have equal shares.
  std::uint64_t fewest = 0;
  std::uint64_t most = 0;

  bool is_away() const { return silent == nodes.size(); }
};
using Regions = std::map<std::string, Region>;

// Empty, unless there are several and each node is in one.
Regions regions_of(const ClusterFacts& cluster, std::uint64_t replicas) {
  Regions regions;
  for (const Node& node : cluster.nodes) {
    regions[node.region].nodes.push_back(node.name);
    regions[node.region].silent += is_silent(node) ? 1U : 0U;
  }
  if (regions.size() < 2 || regions.contains("")) return {};
  // Replicas are dealt out in rounds, to each region that has a node left.
  for (std::uint64_t dealt = 0; dealt < replicas;) {
    for (auto& [name, region] : regions) {
      if (region.most == region.nodes.size()) continue;
      ++region.most;
      ++dealt;
    }
    if (dealt <= replicas)
      for (auto& [name, region] : regions) region.fewest = region.most;
  }
  return regions;
}

// What is wrong comes first, then what clients notice of it, then what may become wrong, then what is no trouble.
class Report {
 public:
  explicit Report(const ClusterFacts& cluster)
      : cluster_(cluster),
        replicas_(std::min<std::uint64_t>(cluster.replicas, cluster.nodes.size())),
        regions_(regions_of(cluster, replicas_)) {}

  ClusterHealth take() {
    const Names silent = names_of(is_silent);
    if (silent.size() == cluster_.nodes.size())
      return {Severity::kCritical, "no node can be reached"};
    // While replicas move, those under way are copies beyond the usual number.
    const Names unfit = names_of([this](const Node& node) {
      return node.is_reachable && (node.replicas_damaged > 0 ||
                                   (node.replicas_filling > 0 && cluster_.partitions_moving == 0));
    });
    const Names full = names_of(has_full_disk);
    add_silent(silent);
    if (!unfit.empty()) warn(listed(unfit) + are(unfit) + " rebuilding from other nodes");
    if (!full.empty()) warn("disk of " + listed(full) + " is full");
    add_effects(silent_copies(silent.size()) + unfit.size(), full.size(), !unfit.empty());
    add_local_effects();
    if (const std::string votes = advice_on_votes(cluster_); !votes.empty()) warn(votes);
    add_concerns();
    if (health_.severity == Severity::kHealthy)
      say("healthy: " + counted(cluster_.nodes.size(), "node", "nodes") +
          (regions_.empty() ? "" : " in " + counted(regions_.size(), "region", "regions")) +
          ", every key has " + counted(replicas_, "copy", "copies"));
    add_remarks();
    return std::move(health_);
  }

 private:
  template <typename Is>
  Names names_of(const Is& is) const {
    Names names;
    for (const Node& node : cluster_.nodes)
      if (is(node)) names.push_back(node.name);
    return names;
  }
  static std::string are(const Names& names) { return names.size() == 1 ? " is" : " are"; }

  void say(const std::string& clause) {
    health_.sentence += (health_.sentence.empty() ? "" : "; ") + clause;
  }
  void warn(const std::string& clause, Severity severity = Severity::kWarning) {
    health_.severity = std::max(health_.severity, severity);
    say(clause);
  }

  void add_silent(Names silent) {
    for (const auto& [name, region] : regions_) {
      if (!region.is_away()) continue;
      warn("region " + name + " is unreachable");
      for (const std::string& node : region.nodes) std::erase(silent, node);
    }
    if (silent.empty()) return;
    const auto first = std::ranges::find(cluster_.nodes, silent.front(), &Node::name);
    if (silent.size() == 1 && first->unreachable_ms > 0)
      return warn(first->name + " has been unreachable for " + duration(first->unreachable_ms));
    warn(listed(silent) + are(silent) + " unreachable");
  }

  // However many nodes of a region are silent, a key loses only the replicas that it has there.
  std::uint64_t silent_copies(std::uint64_t silent) const {
    for (const auto& [name, region] : regions_)
      silent -= region.silent - std::min(region.silent, region.most);
    return silent;
  }

  void add_local_effects() {
    for (const auto& [name, region] : regions_)
      if (region.silent > 0 && !region.is_away() && 2 * region.silent >= region.fewest)
        warn("reads and writes at LOCAL may fail in " + name, Severity::kCritical);
  }

  // For the keys that are hit worst: those with a replica on each of these nodes.
  void add_effects(std::uint64_t without_copy, std::uint64_t full, bool is_partly) {
    const std::uint64_t readable = replicas_ - std::min(replicas_, without_copy);
    const std::uint64_t writable = replicas_ - std::min(replicas_, without_copy + full);
    if (writable == replicas_) return;
    const bool is_every_key = replicas_ == cluster_.nodes.size() && !is_partly;
    if (readable == 0)
      say("some keys may have no copy that can be reached");
    else if (readable < replicas_)
      say(std::string("every key still has ") + (is_every_key ? "" : "at least ") +
          counted(readable, "copy", "copies"));
    const std::uint64_t quorum = replicas_ / 2 + 1;
    const bool quorum_fails = writable < quorum;
    const bool reads_fail = readable < (quorum_fails ? quorum : replicas_);
    warn(std::string(reads_fail ? "reads and writes" : "writes") +
             (quorum_fails ? " at QUORUM fail" : " at ALL fail") +
             (is_every_key ? "" : " for some keys"),
         quorum_fails ? Severity::kCritical : Severity::kWarning);
  }

  void add_concerns() {
    const Names nearly = names_of([](const Node& node) {
      return has_less_space(node, kDiskNearlyFull) && !has_full_disk(node);
    });
    if (!nearly.empty()) warn("disk of " + listed(nearly) + " is nearly full");
    add_cuts();
    for (const auto& [ends, lag_ms] : cluster_.lag_ms)
      if (lag_ms >= kLongLagMs)
        warn("region " + ends.second + " lags " + duration(lag_ms) + " behind " + ends.first);
    for (const Node& node : cluster_.nodes) {
      if (!node.is_reachable) continue;
      const auto off = static_cast<std::uint64_t>(std::abs(node.clock_skew_ms));
      if (node.is_skewed || off > kClockOffMs)
        warn("clock of " + node.name + " is " +
             (off < 1000 ? std::to_string(off) + " ms" : duration(off)) + " off" +
             (node.is_skewed ? ", so it orders no writes" : ""));
      if (node.lacks > kManyWrites)
        warn(node.name + " lacks " + std::to_string(node.lacks) + " writes");
    }
    if (cluster_.keys_different > 0)
      warn(counted(cluster_.keys_different, "key", "keys") + " differed between replicas");
    if (cluster_.merges_broken > 0) warn("a merge function violates a law");
  }

  using Cuts = std::map<std::string, std::set<std::string>>;

  // Takes the cuts between the two regions out, if no node of one reaches a node of the other.
  static bool take_link(const Region& one, const Region& other, Cuts& cuts) {
    std::uint64_t cut = 0;
    for (const std::string& a : one.nodes)
      for (const std::string& b : other.nodes) cut += cuts[a].count(b);
    if (cut == 0 || cut < (one.nodes.size() - one.silent) * (other.nodes.size() - other.silent))
      return false;
    for (const std::string& a : one.nodes)
      for (const std::string& b : other.nodes) {
        cuts[a].erase(b);
        cuts[b].erase(a);
      }
    return true;
  }

  // A node that none of the others reaches is named once, not once by each.
  void add_cuts() {
    Cuts cuts;
    for (const Node& node : cluster_.nodes)
      for (const std::string& other : node.cut_off_from) {
        cuts[node.name].insert(other);
        cuts[other].insert(node.name);
      }
    for (auto one = regions_.begin(); one != regions_.end(); ++one)
      for (auto other = std::next(one); other != regions_.end(); ++other)
        if (take_link(one->second, other->second, cuts))
          warn("the link between " + one->first + " and " + other->first + " is down");
    while (!cuts.empty()) {
      const auto worst = std::max_element(
          cuts.begin(), cuts.end(),
          [](const auto& a, const auto& b) { return a.second.size() < b.second.size(); });
      const auto [name, others] = *worst;
      if (!others.empty())
        warn(name + " has no connection to " + listed({others.begin(), others.end()}));
      for (const std::string& other : others) cuts[other].erase(name);
      cuts.erase(name);
    }
  }

  void add_remarks() {
    const auto plan = [this](const Names& names, const std::string& verb) {
      if (!names.empty()) say(listed(names) + are(names) + verb);
    };
    plan(cluster_.joining, " joining");
    plan(cluster_.leaving, " leaving");
    if (cluster_.partitions_moving > 0)
      say(counted(cluster_.partitions_moving, "partition is", "partitions are") + " moving");
    if (cluster_.lost_writes > 0)
      say(counted(cluster_.lost_writes, "concurrent write was", "concurrent writes were") +
          " lost in 24 h");
  }

  const ClusterFacts& cluster_;
  const std::uint64_t replicas_;  // of each key
  const Regions regions_;
  ClusterHealth health_;
};

}  // namespace

ClusterHealth health_of(const ClusterFacts& cluster) { return Report(cluster).take(); }

std::string advice_on_votes(const ClusterFacts& cluster) {
  Names silent;
  Names waiting;
  bool hits_keys = false;
  for (const Node& node : cluster.nodes) {
    if (is_silent(node) || node.strict_waiting > 0 || node.is_membership_waiting)
      (is_silent(node) ? silent : waiting).push_back(node.name);
    hits_keys |= !is_silent(node) && node.strict_waiting > 0;
  }
  if (silent.empty() || waiting.empty()) return "";
  const std::string until = listed(waiting) + " cannot vote until " + listed(silent) +
                            (silent.size() == 1 ? " is back" : " are back");
  const std::string effect = ", so reads and writes of strict keys may fail";
  // Giving a node up is a change of the members, about which those that wait may not vote either.
  const std::size_t voters = std::min(cluster.nodes.size(), kMostVoters);
  // With a majority that votes, a recovery of the vote about the members ends by itself.
  if (2 * (silent.size() + waiting.size()) < voters)
    return hits_keys ? until + " or given up" + effect : "";
  const auto may_fail = [&](const std::string& what) {
    return until + (hits_keys ? effect + ", and so may " + what : ", so " + what + " may fail");
  };
  if (silent.size() > 1) return may_fail("a change of the members");
  return may_fail("a plan to remove " + silent.front()) + ": if the disk of " + silent.front() +
         " is lost, start it with an empty data directory";
}

const char* name_of(Severity severity) {
  switch (severity) {
    case Severity::kHealthy:
      return "healthy";
    case Severity::kWarning:
      return "warning";
    case Severity::kCritical:
      break;
  }
  return "critical";
}

}  // namespace kv
