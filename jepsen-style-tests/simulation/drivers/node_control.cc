#include "jepsen-style-tests/simulation/drivers/node_control.h"

namespace kv::sim {

void NodeControl::crash(std::size_t node, Disk disk) {
  cluster_.disks().engine(node).set_faults({});
  cluster_.processes().crash(node, disk);
}

void NodeControl::crash_all(Disk disk) {
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.nodes().is_up(node)) crash(node, disk);
}

void NodeControl::start_node(std::size_t node) {
  cluster_.disks().engine(node).set_faults({});
  // The operator has given a sole founder --join, so it does not start until a member answers
  // (docs/design/membership.md#a-node-that-started-alone).
  if (cluster_.processes().would_found_again(node)) return;
  judge_.check_started(node, cluster_.processes().start(node));
  if (low_disks_.contains(node)) cluster_.nodes().set_low_disk(node, kLowDiskError);
}

// The second pass starts a founder that had to wait for another member.
void NodeControl::start_all() {
  for (int pass = 0; pass < 2; ++pass)
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (!cluster_.nodes().is_up(node) && !given_up_.contains(node)) start_node(node);
}

// With the disks of a majority the topology goes, and what strict keys promise.
bool NodeControl::may_lose_disk(std::size_t node) {
  const bool counts_voters = plan_.cluster.core.votes && !plan_.one_server;  // one is down at most
  return (!counts_voters || cluster_.inspect().may_lose_voter(node)) &&
         (commands_.strict() == nullptr || commands_.strict()->may_lose_disk(node));
}

void NodeControl::replace_disk(std::size_t node) {
  oracle_.disk_replaced();
  if (commands_.strict() != nullptr) commands_.strict()->disk_lost(node);
}

// Somebody says that it will not return: so it had better not come back with what it has.
void NodeControl::give_up(std::size_t node) {
  given_up_.insert(node);
  replace_disk(node);
  crash(node, Disk::kWiped);
}

void NodeControl::make_disk_low(std::size_t node, std::int64_t full_ms) {
  low_disks_.insert(node);
  cluster_.nodes().set_low_disk(node, kLowDiskError, full_ms);
}

void NodeControl::free_disk_space(std::size_t node) {
  if (low_disks_.erase(node) > 0) cluster_.nodes().set_low_disk(node, "");
}

void NodeControl::disks_well() {
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    cluster_.disks().engine(node).set_faults({});
    free_disk_space(node);
    cluster_.disks().set_sync_time(node, plan_.cluster.max_sync_us);
  }
}

}  // namespace kv::sim
