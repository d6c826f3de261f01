// The core of one shard: every replica, request and exchange of the shard's partitions, without I/O.
//
// Core builds the shard's components, routes each event to those that it concerns, and fixes the order
// in which they run. Its caller (the node, a simulator or a test) feeds events one at a time with
// step(), ends a *group* of them with flush(), and executes the effects in their order
// (node/messages/effects.h). The core reads no clock, starts no thread, and draws randomness only from
// the generator that it was given, so the same events give the same effects.
//
// Messages and requests are routed to shards by their partition, so shards share nothing.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>

#include "absl/status/status.h"
#include "node/coordinator/reads.h"
#include "node/coordinator/writes.h"
#include "node/core/clock_skew_log.h"
#include "node/core/events.h"
#include "node/core/held_writes.h"
#include "node/core/journal_writer.h"
#include "node/core/local_replicas.h"
#include "node/core/low_disk_filter.h"
#include "node/core/maintenance.h"
#include "node/core/options.h"
#include "node/core/peer_debts.h"
#include "node/core/quarantine.h"
#include "node/core/replica_inbox.h"
#include "node/core/replica_inspector.h"
#include "node/core/status.h"
#include "node/core/sync_scheduler.h"
#include "node/core/topology/membership.h"
#include "node/core/topology/topology_fence.h"
#include "node/redis/redis_layer.h"
#include "node/replication/replication.h"
#include "node/replication/scrub.h"
#include "node/strict/strict_keys.h"

namespace kv {

class PushReceiver;
class PushSender;

// The current use of the resources that CoreOptions limits. The simulator checks the limits with it.
struct ResourceUse {
  // The requests in progress. `max_pending` limits each kind.
  std::size_t writes = 0;
  std::size_t reads = 0;
  std::size_t strict = 0;
  // The forwarded requests that the router remembers, up to `max_remembered`.
  std::size_t remembered = 0;
  // The most unacknowledged bytes for one peer: up to `max_in_flight_bytes`, or a single delta.
  std::size_t window_bytes = 0;
  // The most anti-entropy sessions with one peer: up to `max_sessions_per_peer`, plus the catalog's.
  std::size_t exchanges = 0;
  // The pushed commands that wait for their predecessors, up to `max_waiting_bytes`.
  std::size_t waiting_bytes = 0;
};

class Core final : private RedisLayer::Host {
 public:
  // Copies `ring`; later versions arrive as NewTopology events. `engine` outlives the core, and
  // nobody else changes the keys of the core's partitions.
  Core(const CoreOptions& options, const Ring& ring, NodeIndex self, storage::Engine& engine,
       Rng rng);
  ~Core();

  // Syncs the engine and loads the replicas. Call it once, before the first step. Returns DATA_LOSS
  // if a replica's record is corrupt.
  //
  // Pass `keep_actors` only if no write of this node can have been lost (identity.h). Otherwise every
  // replica durably takes a new actor, because a dot must never name two writes. `is_same_disk` is
  // false if the disk was replaced or restored from a copy.
  absl::Status recover(bool keep_actors, bool is_same_disk = true);

  // Handles one event. Its effects accumulate until the next flush().
  void step(Event&& event, Now now);

  // Ends the group: runs timeouts and maintenance, and returns the effects of all its steps. The
  // caller executes them before the next step, which clears them, and may move from them.
  Effects& flush(Now now);

  // ---- State ----

  // Returns the version of the topology that the shard has adopted.
  const Ring& ring() const { return ring_; }
  // Returns the disk format that may be written now. The directory is durably marked with it.
  std::uint32_t format() const { return local_.format(); }
  ReplicaInspector inspect() const { return {peer_states_, replicas_, engine_}; }
  // Returns true if this shard votes on the topology and knows all of its earlier votes.
  bool remembers_votes() const { return membership_.has_value() && membership_->remembers_votes(); }
  // Returns true while this shard works on a change of the topology.
  bool is_changing_ring() const { return membership_.has_value() && membership_->is_changing(); }
  // Returns true if this node's wall clock is too far from the majority's to order writes.
  bool is_skewed(Now now) const { return peer_states_.clocks.is_off(now); }
  // Returns what the core knows of the peers' clocks. A core that replaces this one in a running node
  // must be given that knowledge.
  SkewGuard& clocks() { return peer_states_.clocks; }
  const ClockVerdict& clock_verdict() const { return peer_states_.clocks.verdict(); }
  // Returns the key cache, which the node shrinks to stay within its memory budget.
  KeyCache& key_cache() { return local_.key_cache(); }
  // Returns the record of the last pub/sub messages. A core that replaces this one in a
  // running node must take it over before its first PeerUp.
  LastPublished& last_published() { return redis_->last_published(); }

  // ---- Statistics ----

  // Returns the figures that are kept in memory. It leaves `maintenance_backlog` empty.
  CoreStatus status(Now now) const;
  // Returns the backlog of each maintenance task. It may read a bounded number of index entries.
  MaintenanceBacklog maintenance_backlog(Now now) const;
  ResourceUse resource_use() const;
  ReadCounters reads() const { return reads_.counters(); }
  // Returns the bytes that large reads in progress hold.
  std::size_t large_read_bytes() const { return reads_.held_bytes(); }
  // Returns how many expired Redis keys garbage collection has deleted in total.
  std::uint64_t expired_keys() const { return local_.keyspace_events().expired_keys; }

 private:
  // Returns the context for one step, and starts a new group if the last one was flushed. This is the
  // one place where a wrong wall clock is corrected for all parts of the core.
  Step step_at(Now machine);

  // ---- One handler for each kind of event ----

  void handle(Step& step, ClientWrite& write);
  void handle(Step& step, ClientGet& get);
  void handle(Step& step, ClientScan& scan);
  void handle(Step& step, ClientCommand& command);
  void handle(Step& step, ClientControl& control);
  void handle(Step& step, ClientChange& change);
  void handle(Step& step, FromPeer& event);
  void handle(Step& step, PeerUp& event);
  void handle(Step& step, PeerDown& event);
  void handle(Step& step, WallHeard& event);
  void handle(Step& step, DiskSpaceChanged& event);
  void handle(Step& step, NewTopology& event);
  void handle(Step& step, TopologyHeard& event);
  void handle(Step& step, NewSizeLimits& event);
  void handle(Step& step, Synced& event);
  void handle(Step&, Tick&) {}

  // ---- Messages of peers ----

  // Routes a message that nothing holds back any more.
  void deliver(Step& step, NodeIndex from, Message& message);
  // Delivers the peer's writes in `held_writes_`: those for `partition`, or else all.
  void deliver_held(Step& step, NodeIndex from, std::optional<Partition> partition = {});
  // Routes a message that belongs to a client's request. Returns false for any other message.
  bool deliver_to_coordinator(Step& step, NodeIndex from, Message& message);

  // ---- Work that one component leaves to another ----

  // These two implement RedisLayer::Host.
  void start_query(Step& step, ClientGet query) override;
  void restart_replication(Step& step, Partition partition) override;
  // Does all of the following, and serves the clients that waited for the step's changes.
  void finish_step(Step& step);
  // Sends the deltas in the step's outbox, and then its messages.
  void push_writes(Step& step);
  // Applies the read repairs in the step's outbox, and starts its anti-entropy sessions.
  void start_repairs(Step& step);

  // ---- The start and the end of a group ----

  // Switches all components to `next_ring_`, unless old data must be erased first.
  void adopt_next_ring(Step& step);
  // Returns false if old data must be erased before `next` is adopted. Until then the node counts
  // itself as unreachable.
  bool prepare_for(Step& step, const Ring& next);
  // Tells pushes and anti-entropy that the replicas or their peers have changed.
  void follow_replicas(Step& step);
  // Drops what the components remember about replicas that have been released.
  void forget(const std::set<Partition>& released);
  // Runs a turn of the maintenance tasks and the periodic checks, each if it is due. Returns true if
  // the periodic checks ran.
  bool maintain(Step& step);
  // Discards the corrupt replicas that peers can restore, and starts to rebuild them.
  void discard_corrupt(Step& step);
  // Adds the changes of the replicas to the batch. `is_periodic` says that the periodic checks ran.
  void store_replicas(Step& step, bool is_periodic);
  // Asks for a sync if one is due.
  void schedule_sync(Step& step);

  const CoreOptions options_;
  Ring ring_;
  std::shared_ptr<const Ring> next_ring_;  // The topology to adopt when the next group starts.
  storage::Engine& engine_;
  Rng rng_;
  HlcClock hlc_;
  PeerStates peer_states_;
  LocalReplicas local_;
  Replicas& replicas_;  // `local_` owns them.

  // These serve requests.
  Router router_;
  Writes writes_;
  Reads reads_;
  const std::unique_ptr<RedisLayer> redis_;
  StrictKeys strict_;

  // These work in the background.
  Scrub scrub_;
  std::unique_ptr<PushSender> sender_;      // recover() creates it.
  std::unique_ptr<PushReceiver> receiver_;  // recover() creates it.
  std::optional<Replication> replication_;  // recover() creates it.
  std::optional<Membership> membership_;    // recover() creates it in the shard that votes.
  MaintenanceScheduler maintenance_;
  JournalWriter journal_;
  SyncScheduler syncs_;
  Quarantine quarantine_;
  PeerDebts peer_debts_;
  ClockSkewLog skew_log_;

  // A peer's message passes these in order before it is handled.
  TopologyFence fence_;
  HeldWrites held_writes_;
  LowDiskFilter disk_filter_;
  std::optional<ReplicaInbox> inbox_;  // recover() creates it.

  Effects effects_;
  bool is_flushed_ = true;  // `effects_` has been handed out, so the next step starts a group.
  std::uint64_t client_events_ = 0;  // The events caused by clients since the last periodic checks.
  Instant next_maintenance_ = kNever;  // When the periodic checks are due.
  Instant next_replication_tick_;
};

}  // namespace kv
