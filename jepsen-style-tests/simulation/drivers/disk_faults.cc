#include "jepsen-style-tests/simulation/drivers/disk_faults.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace kv::sim {

bool DiskFaults::apply(const Action& action) {
  const std::size_t node = action.node;
  const bool up = cluster_.nodes().is_up(node);
  storage::MemoryEngine::Faults faults;
  const bool takes_disk =
      action.kind == Kind::kWipe || action.kind == Kind::kRestore || action.kind == Kind::kRollBack;
  if (takes_disk && oracle_.is_rotten_beside(node)) return false;  // two of one partition's copies
  if ((takes_disk || action.kind == Kind::kRot) && !control_.may_lose_disk(node)) return false;
  switch (action.kind) {
    case Kind::kRot:
      return rot(node, static_cast<std::size_t>(action.amount));
    case Kind::kPowerLoss:
      if (up) control_.crash(node, Disk::kUnsyncedLost);
      return up;
    case Kind::kPowerLossAll:
      control_.crash_all(Disk::kUnsyncedLost);
      return true;
    case Kind::kWipe:
      control_.replace_disk(node);
      control_.crash(node, Disk::kWiped);
      return true;
    case Kind::kBackup:
      if (oracle_.is_rotten_on(node)) return false;
      cluster_.disks().backup(node);
      backed_up_[node] = true;
      return true;
    case Kind::kRestore:
      if (!backed_up_[node]) return false;
      control_.replace_disk(node);
      if (up) control_.crash(node, Disk::kKept);
      cluster_.disks().restore(node);
      return true;
    case Kind::kRollBack:
      return roll_back(node);
    case Kind::kSwap:
      if (node == action.other || control_.has_given_up_any()) return false;
      start_swapped(node, action.other);
      return true;
    case Kind::kCopy:
      if (node == action.other || control_.has_given_up_any()) return false;
      start_on_copy(node, action.other);
      return true;
    case Kind::kSlowDisk:
      cluster_.disks().set_sync_time(node, action.amount * 1000);
      return true;
    case Kind::kDiskWell:
      control_.disks_well();
      return true;
    case Kind::kReadErrors:
      faults.get = faults.scan = absl::UnavailableError("read error");
      break;
    case Kind::kCommitErrors:
      faults.commit = absl::UnavailableError("write error");
      break;
    case Kind::kSyncErrors:
      faults.sync = absl::UnavailableError("sync error");
      break;
    default:  // kDiskFull
      faults.capacity_bytes =
          cluster_.disks().engine(node).disk_bytes() + static_cast<std::uint64_t>(action.amount);
  }
  if (up) cluster_.disks().engine(node).set_faults(faults);
  return up;
}

// Bits rot under one of the keys that the node stores, if the other replicas are to have a chance: they are sound, and have
// everything that its log no longer names, or that it may stop to name before it hears that they have lost it.
bool DiskFaults::rot(std::size_t node, std::size_t number) {
  using storage::Family;
  // The sound replica may leave before anybody looks at the damaged one.
  if (plan_.reforms) return false;
  std::vector<std::pair<Family, std::string>> keys;
  for (const Family family : {Family::kObjects, Family::kLog})
    cluster_.disks().engine(node).inspect(family, "", "",
                                          [&](std::string_view key, std::string_view) {
                                            // A corrupt journal stops the start, as a corrupt record does.
                                            if (!storage::is_journal_key(family, key))
                                              keys.emplace_back(family, key);
                                            return true;
                                          });
  if (keys.empty()) return false;
  const auto& [family, key] = keys[number % keys.size()];
  const Partition partition = partition_at_start(key);
  if (cluster_.ring().replicas(partition).size() < 2 || oracle_.is_rotten_beside(node, partition))
    return false;
  const storage::ReplicaState here = cluster_.inspect().replica(node, partition);
  for (const NodeIndex other : cluster_.ring().replicas(partition)) {
    const storage::ReplicaState there = cluster_.inspect().replica(other.value, partition);
    if (there.rebuilding || !there.clock.covers(here.pruned)) return false;
    if (oracle_.has_lost_some(other.value, partition, here.clock)) return false;
  }
  std::string value;
  cluster_.disks().engine(node).inspect(family, key, "",
                                        [&](std::string_view, std::string_view stored) {
                                          value = stored;
                                          return false;
                                        });
  oracle_.rots(node, family, key, value);
  cluster_.disks().engine(node).damage(family, key);
  return true;
}

// Somebody put the disks into the wrong machines: both nodes must refuse to start.
void DiskFaults::start_swapped(std::size_t a, std::size_t b) {
  for (const std::size_t node : {a, b})
    if (cluster_.nodes().is_up(node)) control_.crash(node, Disk::kKept);
  cluster_.disks().swap_disks(a, b);
  for (const std::size_t node : {a, b}) {
    if (!cluster_.disks().has_owner(node) || !cluster_.processes().start(node)) continue;
    judge_.on_started_on_swapped_disk(node);
    control_.crash(node, Disk::kKept);
  }
  cluster_.disks().swap_disks(a, b);
  for (const std::size_t node : {a, b}) control_.start_node(node);
}

// Somebody copied another node's data directory to this machine: it must refuse to start.
void DiskFaults::start_on_copy(std::size_t node, std::size_t of) {
  if (cluster_.nodes().is_up(node)) control_.crash(node, Disk::kKept);
  cluster_.disks().lend_copy(node, of);
  if (cluster_.disks().has_owner(node) && cluster_.processes().start(node)) {
    judge_.on_started_on_copied_disk(node);
    control_.crash(node, Disk::kKept);
  }
  cluster_.disks().take_copy_back(node);
  control_.start_node(node);
}

// A machine goes back to a snapshot, and nothing on it tells. Its peers can tell, as long as they have all its writes and
// speak to it before it writes; nobody can help a node that is alone.
bool DiskFaults::roll_back(std::size_t node) {
  if (!backed_up_[node] || plan_.cluster.core.votes || commands_.strict() != nullptr) return false;
  cluster_.effects().crash_after_commit(nullptr);
  cluster_.network().set_region_bandwidth(0);
  cluster_.network().heal_all();
  cluster_.network().set_faults({});
  control_.disks_well();
  control_.start_all();
  const ReplicationOptions& options = plan_.cluster.core.replication;
  const std::int64_t settle_ms =
      control_.pause_left_ms() + 2 * (options.overdue_ms + options.probe_interval_ms) + 1000;
  cluster_.run_for(settle_ms);
  if (!is_known_elsewhere(node)) return false;
  oracle_.disk_replaced();
  control_.crash(node, Disk::kKept);
  cluster_.disks().restore(node, true);
  watchers_.start_anew(node);
  control_.start_node(node);
  cluster_.run_for(settle_ms);
  watchers_.start_anew(node);
  return true;
}

bool DiskFaults::is_known_elsewhere(std::size_t node) const {
  for (std::uint32_t p = 0; p < cluster_.ring().all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (!cluster_.inspect().is_replica(node, partition)) continue;
    const auto& replicas = cluster_.ring().replicas(partition);
    if (replicas.size() == 1) return false;
    const Clock here = cluster_.inspect().replica(node, partition).clock;
    for (const NodeIndex other : replicas)
      if (!cluster_.inspect().replica(other.value, partition).clock.covers(here)) return false;
  }
  return true;
}

}  // namespace kv::sim
