// The faults of a plan, applied to the cluster as it is at that moment.
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/run.h"

namespace kv::sim {

bool Run::apply(const Action& action) {
  if (action.kind == Kind::kReform) return reform(action);
  if (action.kind == Kind::kUpgrade) return upgrade(action);
  if (action.kind >= Kind::kCutRegions) return apply_to_regions(action);
  if (action.kind < Kind::kCrash) return apply_to_network(action);
  if (action.kind < Kind::kPowerLoss) return apply_to_process(action);
  if (action.kind < Kind::kClockJump) return apply_to_disk(action);
  return apply_to_clock(action);
}

// The fault comes Action::value events late, and thus in the middle of the commands before it.
bool Run::apply_to_bank(const Action& action) {
  std::uint64_t events = 0;
  cluster_.run_until([&] { return events++ == action.value; }, 5);
  if (action.kind < Kind::kGiveUp) return apply(action);
  if (!cluster_.is_up(action.node)) return false;
  if (action.kind == Kind::kGiveUp) {
    cluster_.give_up(action.node, action.amount);
    paused_until_ = std::max(paused_until_, after_ms(cluster_.now(), action.amount));
  } else if (action.kind == Kind::kLowDisk) {
    low_disks_.insert(action.node);
    cluster_.set_low_disk(action.node, kLowDiskError, action.amount);
  } else if (action.kind == Kind::kPin) {
    cluster_.change(action.node, {.kind = ClientChange::Kind::kPin,
                                  .deadline = after_ms(cluster_.now(), action.amount),
                                  .pin = {"redis0", cluster_.site(action.node)}});
  } else {
    cluster_.crash_after_commit([this, victim = action.node, left = action.amount](
                                    std::size_t node, const Effects& effects) mutable {
      if (node != victim || !changes_objects(effects.batch) || --left > 0) return false;
      say([&] { return absl::StrCat("n", node + 1, " dies after a commit"); });
      return true;
    });
  }
  return true;
}

bool Run::apply_to_network(const Action& action) {
  const std::size_t a = action.node;
  const std::size_t b = action.other;
  switch (action.kind) {
    case Kind::kIsolate:
      cluster_.isolate(a);
      return true;
    case Kind::kHalves:
      for (std::size_t x = 0; x < cluster_.size(); ++x)
        for (std::size_t y = x + 1; y < cluster_.size(); ++y)
          if ((action.other >> x & 1U) != (action.other >> y & 1U)) cluster_.cut(x, y);
      return true;
    case Kind::kSwizzle:
      swizzle(action.other, action.amount);
      return true;
    case Kind::kHeal:
      cluster_.heal_all();
      cluster_.set_faults({});
      cluster_.set_region_bandwidth(0);
      return true;
    default:
      break;
  }
  if (a == b) return false;
  LinkFaults faults;
  switch (action.kind) {
    case Kind::kCut:
      cluster_.cut(a, b);
      return true;
    case Kind::kFlap:
      for (int i = 0; i < 6; ++i) {
        i % 2 == 0 ? cluster_.cut(a, b) : cluster_.heal(a, b);
        cluster_.run_for(action.amount);
      }
      return true;
    case Kind::kOneWay:
      cluster_.block(a, b, true);
      return true;
    case Kind::kClog:
      cluster_.clog(a, b);
      return true;
    case Kind::kUnclog:
      cluster_.unclog(a, b);
      return true;
    case Kind::kSlowLink:
      faults.max_delay_us = action.amount * 1000;
      faults.reordered = action.amount % 2 == 0;
      break;
    case Kind::kLossy:
      faults.lost_permille = static_cast<std::uint32_t>(action.amount);
      faults.repeated_permille = static_cast<std::uint32_t>(400 - action.amount);
      faults.reordered = action.amount % 2 == 0;
      break;
    default:  // kReplay
      faults.replayed_permille = static_cast<std::uint32_t>(action.amount);
      faults.reordered = true;
      faults.max_delay_us = 100 * action.amount;
  }
  cluster_.set_link_faults(a, b, faults);
  return true;
}

// Nodes are cut off one after the other, and come back in another order.
void Run::swizzle(std::uint32_t members, std::int64_t ms) {
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if ((members >> node & 1U) == 0) continue;
    cluster_.isolate(node);
    cluster_.run_for(ms);
  }
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const std::size_t node = (i + members) % cluster_.size();
    if ((members >> node & 1U) == 0) continue;
    for (std::size_t other = 0; other < cluster_.size(); ++other)
      if (other != node) cluster_.heal(node, other);
    cluster_.run_for(ms);
  }
}

bool Run::apply_to_process(const Action& action) {
  switch (action.kind) {
    case Kind::kCrash:
      if (!cluster_.is_up(action.node)) return false;
      crash(action.node, Disk::kKept);
      return true;
    case Kind::kCrashAll:
      crash_all(Disk::kKept);
      return true;
    case Kind::kStop:
      if (!cluster_.is_up(action.node)) return false;
      cluster_.engine(action.node).set_faults({});
      cluster_.stop(action.node);
      return true;
    case Kind::kPause:
      if (!cluster_.is_up(action.node)) return false;
      cluster_.pause(action.node, action.amount);
      paused_until_ = std::max(paused_until_, after_ms(cluster_.now(), action.amount));
      return true;
    case Kind::kStart:
      if (cluster_.is_up(action.node) || given_up_.contains(action.node)) return false;
      start_node(action.node);
      return true;
    case Kind::kStartDies:
      if (cluster_.is_up(action.node) || given_up_.contains(action.node)) return false;
      cluster_.engine(action.node).set_faults({});
      if (cluster_.would_found_again(action.node)) return false;
      cluster_.start(action.node,
                     action.amount == 1 ? Cluster::Until::kClaimed : Cluster::Until::kRecovered);
      return true;
    default:  // kStartAll
      start_all();
      return true;
  }
}

// With the disks of a majority the topology goes, and what strict keys promise.
bool Run::may_lose_disk(std::size_t node) {
  const bool counts_voters = plan_.cluster.core.votes && !plan_.one_server;  // one is down at most
  return (!counts_voters || cluster_.may_lose_voter(node)) &&
         (!strict_.has_value() || strict_->may_lose_disk(node));
}

void Run::replace_disk(std::size_t node) {
  oracle_.disk_replaced();
  if (strict_.has_value()) strict_->disk_lost(node);
}

bool Run::apply_to_disk(const Action& action) {
  const std::size_t node = action.node;
  const bool up = cluster_.is_up(node);
  storage::MemoryEngine::Faults faults;
  const bool takes_disk =
      action.kind == Kind::kWipe || action.kind == Kind::kRestore || action.kind == Kind::kRollBack;
  if (takes_disk && oracle_.is_rotten_beside(node)) return false;  // two of one partition's copies
  if ((takes_disk || action.kind == Kind::kRot) && !may_lose_disk(node)) return false;
  switch (action.kind) {
    case Kind::kRot:
      return rot(node, static_cast<std::size_t>(action.amount));
    case Kind::kPowerLoss:
      if (up) crash(node, Disk::kUnsyncedLost);
      return up;
    case Kind::kPowerLossAll:
      crash_all(Disk::kUnsyncedLost);
      return true;
    case Kind::kWipe:
      replace_disk(node);
      crash(node, Disk::kWiped);
      return true;
    case Kind::kBackup:
      if (oracle_.is_rotten_on(node)) return false;
      cluster_.backup(node);
      backed_up_[node] = true;
      return true;
    case Kind::kRestore:
      if (!backed_up_[node]) return false;
      replace_disk(node);
      if (up) crash(node, Disk::kKept);
      cluster_.restore(node);
      return true;
    case Kind::kRollBack:
      return roll_back(node);
    case Kind::kSwap:
      if (node == action.other || !given_up_.empty()) return false;
      start_swapped(node, action.other);
      return true;
    case Kind::kCopy:
      if (node == action.other || !given_up_.empty()) return false;
      start_on_copy(node, action.other);
      return true;
    case Kind::kSlowDisk:
      cluster_.set_sync_time(node, action.amount * 1000);
      return true;
    case Kind::kDiskWell:
      disks_well();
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
          cluster_.engine(node).disk_bytes() + static_cast<std::uint64_t>(action.amount);
  }
  if (up) cluster_.engine(node).set_faults(faults);
  return up;
}

// Bits rot under one of the keys that the node stores, if the other replicas are to have a chance: they are sound, and have
// everything that its log no longer names, or that it may stop to name before it hears that they have lost it.
bool Run::rot(std::size_t node, std::size_t number) {
  using storage::Family;
  // The sound replica may leave before anybody looks at the damaged one.
  if (plan_.reforms) return false;
  std::vector<std::pair<Family, std::string>> keys;
  for (const Family family : {Family::kObjects, Family::kLog})
    cluster_.engine(node).inspect(family, "", "", [&](std::string_view key, std::string_view) {
      keys.emplace_back(family, key);
      return true;
    });
  if (keys.empty()) return false;
  const auto& [family, key] = keys[number % keys.size()];
  const Partition partition = partition_at_start(key);
  if (cluster_.ring().replicas(partition).size() < 2 || oracle_.is_rotten_beside(node, partition))
    return false;
  const storage::ReplicaState here = cluster_.replica(node, partition);
  for (const NodeIndex other : cluster_.ring().replicas(partition)) {
    const storage::ReplicaState there = cluster_.replica(other.value, partition);
    if (there.rebuilding || !there.clock.covers(here.pruned)) return false;
    if (oracle_.has_lost_some(other.value, partition, here.clock)) return false;
  }
  std::string value;
  cluster_.engine(node).inspect(family, key, "", [&](std::string_view, std::string_view stored) {
    value = stored;
    return false;
  });
  oracle_.rots(node, family, key, value);
  cluster_.engine(node).damage(family, key);
  return true;
}

bool Run::apply_to_clock(const Action& action) {
  oracle_.note_walls();
  if (action.kind == Kind::kClockJump)
    cluster_.set_wall_offset(action.node, action.amount);
  else
    cluster_.set_wall_drift(action.node, action.amount);
  oracle_.note_walls();
  return true;
}

// All clocks agree again. One wrong clock is set to the true time. Otherwise all come to the latest time that any node has
// used, so that markers from the future are due. That is also needed if the wrong clock has made timestamps while its node knew no better.
void Run::mend_clocks() {
  if (strict_.has_value()) strict_->clocks_are_set();
  oracle_.note_walls();
  constexpr std::int64_t kPassesSoonMs = 15'000;
  std::int64_t latest_ms = oracle_.greatest().wall_ms();
  if (latest_ms > cluster_.true_wall().ms + kPassesSoonMs) oracle_.stop_judging_by_true_time();
  latest_ms = oracle_.true_time() != nullptr ? cluster_.true_wall().ms
                                             : std::max(latest_ms, oracle_.greatest_wall_ms());
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    cluster_.set_wall(node, WallMs{latest_ms});
  oracle_.note_walls();
}

void Run::crash(std::size_t node, Disk disk) {
  cluster_.engine(node).set_faults({});
  cluster_.crash(node, disk);
}

void Run::crash_all(Disk disk) {
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.is_up(node)) crash(node, disk);
}

void Run::start_node(std::size_t node) {
  cluster_.engine(node).set_faults({});
  // The operator has given a sole founder --join, so it does not start until a member answers
  // (docs/design/membership.md#a-node-that-started-alone).
  if (cluster_.would_found_again(node)) return;
  if (!cluster_.start(node))
    violate(Check::kLiveness,
            absl::StrCat("n", node + 1, " does not start on a disk that is well"));
  if (low_disks_.contains(node)) cluster_.set_low_disk(node, kLowDiskError);
}

// The second pass starts a founder that had to wait for another member.
void Run::start_all() {
  for (int pass = 0; pass < 2; ++pass)
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (!cluster_.is_up(node) && !given_up_.contains(node)) start_node(node);
}

// Somebody put the disks into the wrong machines: both nodes must refuse to start.
void Run::start_swapped(std::size_t a, std::size_t b) {
  for (const std::size_t node : {a, b})
    if (cluster_.is_up(node)) crash(node, Disk::kKept);
  cluster_.swap_disks(a, b);
  for (const std::size_t node : {a, b}) {
    if (!cluster_.has_owner(node) || !cluster_.start(node)) continue;
    violate(Check::kDirectoryGuarded,
            absl::StrCat("n", node + 1, " started on another node's disk"));
    crash(node, Disk::kKept);
  }
  cluster_.swap_disks(a, b);
  for (const std::size_t node : {a, b}) start_node(node);
}

// Somebody copied another node's data directory to this machine: it must refuse to start.
void Run::start_on_copy(std::size_t node, std::size_t of) {
  if (cluster_.is_up(node)) crash(node, Disk::kKept);
  cluster_.lend_copy(node, of);
  if (cluster_.has_owner(node) && cluster_.start(node)) {
    violate(Check::kDirectoryGuarded,
            absl::StrCat("n", node + 1, " started on a copy of another node's disk"));
    crash(node, Disk::kKept);
  }
  cluster_.take_copy_back(node);
  start_node(node);
}

// A machine goes back to a snapshot, and nothing on it tells. Its peers can tell, as long as they have all its writes and
// speak to it before it writes; nobody can help a node that is alone.
bool Run::roll_back(std::size_t node) {
  if (!backed_up_[node] || plan_.cluster.core.votes || strict_.has_value()) return false;
  cluster_.crash_after_commit(nullptr);
  cluster_.set_region_bandwidth(0);
  cluster_.heal_all();
  cluster_.set_faults({});
  disks_well();
  start_all();
  const ReplicationOptions& options = plan_.cluster.core.replication;
  const std::int64_t settle_ms =
      pause_left_ms() + 2 * (options.overdue_ms + options.probe_interval_ms) + 1000;
  cluster_.run_for(settle_ms);
  if (!is_known_elsewhere(node)) return false;
  oracle_.disk_replaced();
  crash(node, Disk::kKept);
  cluster_.restore(node, true);
  watchers_.start_anew(node);
  start_node(node);
  cluster_.run_for(settle_ms);
  watchers_.start_anew(node);
  return true;
}

bool Run::is_known_elsewhere(std::size_t node) const {
  for (std::uint32_t p = 0; p < cluster_.ring().all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    if (!cluster_.is_replica(node, partition)) continue;
    const auto& replicas = cluster_.ring().replicas(partition);
    if (replicas.size() == 1) return false;
    const Clock here = cluster_.replica(node, partition).clock;
    for (const NodeIndex other : replicas)
      if (!cluster_.replica(other.value, partition).clock.covers(here)) return false;
  }
  return true;
}

void Run::free_disk_space(std::size_t node) {
  if (low_disks_.erase(node) > 0) cluster_.set_low_disk(node, "");
}

void Run::disks_well() {
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    cluster_.engine(node).set_faults({});
    free_disk_space(node);
    cluster_.set_sync_time(node, plan_.cluster.max_sync_us);
  }
}

}  // namespace kv::sim
