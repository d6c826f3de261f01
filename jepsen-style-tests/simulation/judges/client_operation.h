// One operation of a key-value client, with the state of the cluster that its answer is judged by.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/simulation/judges/client_session.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

// Replicas of a partition that are not to be read: node, its incarnation, and what is wrong. One that is damaged takes a new
// actor to be rebuilt, and one that has been rebuilt under an actor is fit until it is damaged: so who is in this twice has
// been unfit meanwhile.
struct UnfitReplica {
  std::size_t node = 0;
  std::uint64_t incarnation = 0;
  Actor actor;
  bool rebuilding = false;
  auto operator<=>(const UnfitReplica&) const = default;
};
using UnfitReplicas = std::set<UnfitReplica>;

UnfitReplicas unfit_replicas(const Cluster& cluster, Partition partition);

struct ClientOperation {
  Action action;
  std::string key;  // storage key
  Partition partition;
  std::string value;
  std::optional<Token> token;
  std::vector<Dot> seen;  // The versions shown by the read that returned `token`.
  bool is_conditional = false;
  bool must_be_refused = false;
  Instant began;
  std::size_t acknowledged_before = 0;
  Instant deadline;
  std::uint64_t incarnation = 0;
  WallMs least_time;    // of the node that was asked
  UnfitReplicas unfit;  // when it was asked
  ClientSession::Before before;
  bool is_clock_unchecked = false;  // The node had heard no peer's clock when it was asked.
  bool is_late_retry = false;       // The window of its request id had ended.
};

// Returns the time and dot of the item's greatest version, or nothing if it has none.
std::optional<std::pair<Hlc, Dot>> greatest_version(const ReadItem& item);

std::string in_words(const WriteResult& result);

}  // namespace kv::sim
