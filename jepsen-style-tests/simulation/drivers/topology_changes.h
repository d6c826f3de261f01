// TopologyChanges asks for changes of the topology as operators do: nodes join and leave, and the disk format is upgraded.
//
// A change may be requested at any moment, also while another one is under way.
#pragma once

#include <cstddef>
#include <cstdint>

#include "jepsen-style-tests/simulation/drivers/command_clients.h"
#include "jepsen-style-tests/simulation/drivers/node_control.h"
#include "jepsen-style-tests/simulation/plan.h"
#include "jepsen-style-tests/simulation/run_log.h"
#include "node/core/testing/cluster.h"

namespace kv::sim {

class TopologyChanges {
 public:
  TopologyChanges(const Plan& plan, Cluster& cluster, CommandClients& commands,
                  NodeControl& control, RunLog& log)
      : plan_(plan), cluster_(cluster), commands_(commands), control_(control), log_(log) {}

  // Both return false if the action does not apply to the cluster as it is.
  bool reform(const Action& action);
  bool upgrade(const Action& action);

  void on_reply(const ClientChangeReply& reply);

 private:
  MemberChange fitted_to_regions(MemberChange change) const;
  bool is_last_of_region(std::size_t node) const;
  MemberChange chosen_change(std::uint64_t choice) const;
  std::size_t fewest_members() const;
  void give_up(std::size_t node, ClientChange& asked);

  const Plan& plan_;
  Cluster& cluster_;
  CommandClients& commands_;
  NodeControl& control_;
  RunLog& log_;
};

}  // namespace kv::sim
