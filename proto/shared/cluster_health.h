// How a cluster is, in one sentence: for the nodes' own page and for `kv status`, so that both say the same. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace kv {

// What is known of a cluster. Whatever is left out counts as being well.
struct ClusterFacts {
  struct Node {
    std::string name{};  // its id, or its address
    bool is_reachable = true;
    std::uint64_t unreachable_ms = 0;  // for how long; 0: not known
    // Nodes that answer, and that this one has no connection to. One side's word is enough.
    std::vector<std::string> cut_off_from{};
    std::optional<std::uint64_t> disk_free_bytes{};
    std::int64_t clock_skew_ms = 0;
    bool is_skewed = false;  // by so much that it orders no writes
    std::uint64_t replicas_damaged = 0;
    std::uint64_t replicas_filling =
        0;                    // began empty or were discarded; also those that a plan moves here
    std::uint64_t lacks = 0;  // writes that a node of its region has and it is not known to have
    std::uint64_t strict_waiting = 0;    // replicas that do not vote on strict keys yet
    bool is_membership_waiting = false;  // it does not vote on changes of the members yet
    std::string region{};
  };

  std::vector<Node> nodes{};   // all members
  std::uint64_t replicas = 3;  // of each key, as far as there are nodes
  std::uint64_t partitions_moving = 0;
  std::vector<std::string> joining{};
  std::vector<std::string> leaving{};
  std::uint64_t merges_broken = 0;   // by merge functions that violate a law
  std::uint64_t keys_different = 0;  // found in replicas that should have been equal
  std::uint64_t lost_writes = 0;     // to concurrent ones, in the last 24 hours
  // By regions (from, to): for how long the second has lacked a write of the first.
  std::map<std::pair<std::string, std::string>, std::uint64_t> lag_ms{};
};

enum class Severity {
  kHealthy,
  kWarning,   // clients at the usual level, QUORUM, are served; something needs attention
  kCritical,  // some of their requests fail
};

struct ClusterHealth {
  Severity severity = Severity::kHealthy;
  std::string sentence{};  // "healthy: 3 nodes, every key has 3 copies"
};

ClusterHealth health_of(const ClusterFacts& cluster);

// Which nodes cannot vote while others are unreachable, and what ends that. Empty: there are none.
std::string advice_on_votes(const ClusterFacts& cluster);

// "healthy", "warning", "critical"
const char* name_of(Severity severity);

}  // namespace kv
