// Judges a run in which at most one node's wall clock is ever wrong by the true time, which only a
// simulation knows.
//
// A node *knows the time* once it has heard the clocks of two peers since it started. It must then act
// on the true time, within a tolerance: twice the skew limit, plus the uncertainty of its heartbeats.
// A node that knows fewer clocks may let values live longer, but not shorter. The only exception is the
// node with the wrong clock while it has heard nobody; it is *blind*.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/simulation/violations.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class TrueTime {
 public:
  TrueTime(const Cluster& cluster, std::size_t wrong_node, std::int64_t limit_ms, Violate violate);

  void on_event(std::size_t node, std::size_t shard, const Event& event);
  // An attempt to put this value with a TTL is about to be sent.
  void sent(const std::string& value, std::int64_t ttl_ms);
  // The shard that took the last event has issued this version.
  void issued(const Version& version);
  // Checks the time that each running node acts on.
  void check_nodes() const;

  bool knows_time(std::size_t node) const { return clocks_heard(node) >= 2; }
  bool is_blind(std::size_t node) const { return node == wrong_node_ && clocks_heard(node) == 0; }
  // True if the wrong clock has ever been in use, so that stored timestamps may be wrong.
  bool was_wrong_clock_used() const { return was_wrong_clock_used_; }
  // The bounds of the time that a node may act on if it knows the time.
  WallMs earliest() const { return WallMs{cluster_.clocks().true_wall().ms - tolerance_ms()}; }
  WallMs latest() const { return WallMs{cluster_.clocks().true_wall().ms + tolerance_ms()}; }

 private:
  struct Listener {  // One run of a node's process.
    std::uint64_t incarnation = 0;
    std::vector<std::set<NodeIndex>> heard;      // By shard.
    std::vector<std::set<NodeIndex>> connected;  // By shard.
  };
  struct Put {
    std::int64_t ttl_ms = 0;
    WallMs first_sent;
    std::set<WallMs> expiries;  // A version that is written again keeps its expiry.
  };

  std::size_t clocks_heard(std::size_t node) const;  // By the shard that has heard fewest.
  std::int64_t tolerance_ms() const;

  const Cluster& cluster_;
  const std::size_t wrong_node_;
  const std::int64_t limit_ms_;
  const Violate violate_;
  std::vector<Listener> listeners_;  // By node.
  std::pair<std::size_t, std::size_t>
      stepping_;                     // The node and the shard that took the last event.
  std::int64_t uncertainty_us_ = 0;  // The widest bounds that a node has had for a clock.
  bool was_wrong_clock_used_ = false;
  std::map<std::string, Put> puts_;  // By value.
};

}  // namespace kv::sim
