// The receiving side of atomic repair: fetches the pages of peers' snapshots (snapshot_sender.h), and
// has them installed once all have arrived (snapshot_installer.h). Until then the replica is unchanged.
//
// A partition has at most two transfers, one from this region and one from another, so that a local
// repair never waits for the link. A transfer survives reconnects. It is dropped if its source loses the
// snapshot, if the source is silent while another peer could help, or if the disk is low.
// Not thread-safe: one shard owns it.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "node/base/pace.h"
#include "node/base/rng.h"
#include "node/replica/peer_states.h"
#include "node/replication/atomic/repair_space.h"
#include "node/replication/atomic/snapshot_installer.h"
#include "node/replication/options.h"

namespace kv {

class PushReceiver;

class SnapshotReceiver {
 public:
  // All references outlive this object. `replicas` are already loaded.
  SnapshotReceiver(const ReplicationOptions& options, const PeerStates& peer_states,
                   Replicas& replicas, const PushReceiver& pushes, const RepairSpace& space,
                   Rng rng);

  // Starts a transfer from the peer, unless one is making progress or the replica cannot take it.
  // It is meant to be called repeatedly for as long as the replica lacks dots of the peer.
  void want(Step& step, NodeIndex peer, const Replica& replica);
  // Handles a page that has `snapshot` set. Returns true if it was new and has been staged.
  bool on_page(Step& step, NodeIndex from, Replica& replica, const SyncPage& page);
  // Asks the peer again for the pages that were lost with the last connection.
  void on_peer_up(NodeIndex peer, Instant now);
  // Drops the partition's transfers. An installation that has begun goes on.
  void forget(Partition partition);

  // True if the replica is installing, or a transfer to it is making progress.
  bool is_repairing(const Replica& replica) const;
  // True if the disk has room to stage a snapshot of the partition.
  bool has_room(Partition partition) const {
    return space_.allows(partition) && !exceeds_reserve_.contains(partition);
  }
  // Returns the approximate size of the pages that have arrived for unfinished transfers.
  std::uint64_t staged_bytes() const;

  struct Progress {
    std::vector<Partition> begun;        // Their installation began in this step.
    std::vector<Partition> rolled_back;  // Those among them that undo writes.
    std::vector<Partition> ended;        // Their installation ended in this step.
  };
  // Sends requests, and advances installations. Call it once at the end of each group of events.
  Progress flush(Step& step, bool has_clients);
  Instant next_wake() const { return next_wake_; }

 private:
  // What the first page says about its snapshot.
  struct Source {
    std::uint64_t snapshot;
    Clock clock;
    Clock stable;
    bool is_full;
    bool is_in_sync;
    bool has_lost_data;
  };
  struct Incoming {
    NodeIndex peer;
    std::uint64_t id;
    Actor actor;  // The local one. A new actor must catch up with a snapshot that is newer than it.
    std::optional<Rollback> rollback;
    Instant progress_at;
    std::size_t page_bytes;  // The expected size of a page.
    std::optional<Source> source{};
    std::uint64_t next_page = 0;               // The first that has not been asked for.
    std::uint64_t pages = UINT64_MAX;          // Known once the last page has arrived.
    std::map<std::uint64_t, Instant> asked{};  // The awaited pages, with the time of their request.
    Instant retry_at = kNever;
    int retries = 0;                   // Since the last progress.
    Instant contested_since = kNever;  // When another peer first offered to replace a silent one.
    std::uint64_t staged_bytes = 0;
    bool is_peer_busy = false;
    bool asks_for_full = false;

    bool is_complete() const { return asked.empty() && next_page >= pages; }
  };
  struct Name {
    Partition partition;
    bool is_near;  // The peer is in this region.
    auto operator<=>(const Name&) const = default;
  };
  // Delays the next attempt after staged pages may have filled the disk.
  struct Backoff {
    std::int64_t ms = 0;
    Instant until{};
  };
  using All = std::map<Name, Incoming>;
  // A completed transfer, until its installation ends.
  struct Installed {
    NodeIndex peer;
    Actor actor;
    Source source;
  };

  Incoming& start(NodeIndex peer, const Replica& replica, Instant now);
  void back_off(Step& step, Partition partition, const Incoming& transfer);
  bool is_progressing(const Incoming& transfer) const;
  // True if a silent transfer should give way to another peer now.
  bool gives_way(Incoming& transfer, Instant now) const;
  // True if the transfer can no longer be used.
  bool is_obsolete(const Name& name, const Incoming& transfer, Instant now) const;
  // Returns true if the transfer is over: it is not needed any more, or its installation has begun.
  bool try_finish(Step& step, Replica& replica, const Incoming& transfer, Progress& progress);
  All::iterator drop(All::iterator it);

  void ask(Step& step, const Replica& replica, Incoming& transfer, bool has_clients);
  bool may_ask_more(const Incoming& transfer, bool yields);
  static void send_request(Step& step, const Replica& replica, Incoming& transfer,
                           std::uint64_t page);
  std::size_t awaited_bytes(NodeIndex peer) const;
  Pace& pace_of(NodeIndex peer);

  const ReplicationOptions& options_;
  const PeerStates& peer_states_;
  Replicas& replicas_;
  const PushReceiver& pushes_;
  const RepairSpace& space_;
  Rng rng_;
  SnapshotInstaller installer_;
  All transfers_;
  std::map<Partition, Installed> installed_;
  std::map<NodeIndex, Pace> paces_;      // For peers in other regions.
  std::set<Partition> short_of_room_;    // A warning has said that these stay behind.
  std::set<Partition> exceeds_reserve_;  // Their essential repair was too large for the low disk.
  std::map<Partition, Backoff> backoffs_;
  Instant next_wake_ = kNever;
};

}  // namespace kv
