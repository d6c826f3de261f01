// NodeControl crashes and starts nodes, and remembers what faults have left behind on them: pauses, low disks, and nodes that were given up.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/judges/process_judge.h"
#include "jepsen-style-tests/simulation/oracle.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class NodeControl {
 public:
  NodeControl(const Plan& plan, Cluster& cluster, Oracle& oracle, CommandClients& commands,
              ProcessJudge& judge)
      : plan_(plan), cluster_(cluster), oracle_(oracle), commands_(commands), judge_(judge) {}

  // Crashes and starts also end the injected errors of the node's disk.
  void crash(std::size_t node, Disk disk);
  void crash_all(Disk disk);
  void start_node(std::size_t node);
  void start_all();  // Starts the nodes that are down and have not been given up.

  // Notes that some node is paused or dropped by its peers for the next `ms`.
  void note_pause(std::int64_t ms) {
    paused_until_ = std::max(paused_until_, after_ms(cluster_.now(), ms));
  }
  bool has_ever_paused() const { return paused_until_ != Instant{}; }
  std::int64_t pause_left_ms() const {
    return std::max<std::int64_t>(0, elapsed_us(cluster_.now(), paused_until_) / 1000);
  }

  // Returns whether the cluster's promises survive the loss of this disk now.
  bool may_lose_disk(std::size_t node);
  // Tells the judges that the node's disk is about to be wiped or restored.
  void replace_disk(std::size_t node);
  // Wipes the node, and keeps it down until allow_all_back().
  void give_up(std::size_t node);
  bool is_given_up(std::size_t node) const { return given_up_.contains(node); }
  bool has_given_up_any() const { return !given_up_.empty(); }
  void allow_all_back() { given_up_.clear(); }

  // The disk stays low, also across restarts, until free_disk_space(). For `full_ms` it has no space at all.
  void make_disk_low(std::size_t node, std::int64_t full_ms);
  bool has_low_disk(std::size_t node) const { return low_disks_.contains(node); }
  void free_disk_space(std::size_t node);
  void disks_well();  // Ends the errors, lack of space and slowness of all disks.

 private:
  const Plan& plan_;
  Cluster& cluster_;
  Oracle& oracle_;
  CommandClients& commands_;
  ProcessJudge& judge_;
  std::set<std::size_t> low_disks_;
  std::set<std::size_t> given_up_;
  Instant paused_until_;
};

}  // namespace kv::sim
