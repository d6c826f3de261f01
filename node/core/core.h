// The core of one shard: every replica, request and exchange of the partitions that the shard owns,
// with no I/O.
//
// Whoever runs it (the node, a simulator, a test) feeds events one at a time with step(), ends a
// group of them with flush(), and executes the effects in their order (node/messages/effects.h).
// The core reads no clock, starts no thread, and draws randomness only from the generator that it
// was given, so the same events give the same effects.
//
// A partition p belongs to the shard p % shards. Messages and requests are routed by their
// partition, so shards share nothing. Not thread-safe; the engine outlives the core, and only this
// core changes its partitions' keys.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "node/coordinator/reads.h"
#include "node/coordinator/writes.h"
#include "node/core/held_writes.h"
#include "node/core/membership.h"
#include "node/core/status.h"
#include "node/redis/executor/executor.h"
#include "node/redis/executor/strict_commands.h"
#include "node/replication/replication.h"
#include "node/replication/scrub.h"
#include "node/strict/strict_keys.h"

namespace kv {

struct CoreOptions {
  std::uint32_t shard = 0;
  std::uint32_t shards = 1;
  std::int64_t max_clock_skew_ms = 500;
  // What was committed is synced after this time at the latest.
  std::int64_t sync_interval_ms = 100;
  std::int64_t maintenance_interval_ms = 250;  // what nobody needs is looked for so often
  std::int64_t expiry_grace_ms = 0;            // see Replica::Grace; 0: none
  std::int64_t spare_read_after_ms = 50;
  std::int64_t repair_bytes_per_s = Reads::kRepairBytesPerS;  // sent by reads to replicas behind
  std::size_t max_pending = 10'000;         // requests under way, reads and writes each
  std::uint64_t max_log_entries = 250'000;  // of a partition's dot log (Replica::cut_log)
  // Partitions that may have all keys of a database: the log of each may be as large as those of
  // all partitions together.
  std::set<Partition> of_databases{};
  RequestLimits requests;
  // Forwarded requests, against repetition.
  std::size_t max_remembered = Router::kRemembered;
  std::int64_t process_pause_ms = Router::kPauseMs;
  std::size_t resident_bytes = 0;  // of keys that have been used lately, with their indexes
  redis::Orders::Limits orders;    // large keys of Redis clients
  ReplicationOptions replication;
  ScrubOptions scrub;
  redis::RunScript run_script;             // none: scripts are refused
  redis::WantsKeyEvents wants_key_events;  // none: nobody listens
  TimeDebts::CpuClock cpu_clock{};         // none: no time is charged
  ReplyPacing::IsFull are_replies_full{};
  std::size_t read_window_bytes = kReadWindowBytes;
  bool votes = false;  // about the topology, if it is the first shard; else that never changes
  // Replicas that begin empty ask the others before they vote about strict keys
  // (node/strict/acceptor_recovery.h); else there must be none.
  bool recalls = false;
  // The first version of the topology by this node's configuration, which may know more nodes by
  // now; or null.
  std::shared_ptr<const Topology> configured;
  // Where the data is that this node had until it was damaged, for people; empty: it has lost none.
  std::string put_aside{};
  std::uint32_t format = 1;  // of the data directory when the node started; see Core::format()
};

// Events. Requests have been checked; messages have been decoded, and come from a configured node.
struct FromPeer {
  NodeIndex from;
  Message message;
};
struct PeerUp {
  NodeIndex peer;  // connected: messages reach it until PeerDown
};
struct PeerDown {
  NodeIndex peer;
};
struct WallHeard {
  NodeIndex peer;
  WallBounds wall;  // its wall clock, as a heartbeat has just told
};
struct DiskSpaceChanged {
  std::string low_disk;  // why there is hardly any disk space; empty: there is enough
  Instant full_until{};  // a commit has failed for it: so long there is none at all
};
struct NewTopology {
  std::shared_ptr<const Ring> ring;  // as it is from now on; is on the disk
};
// A peer's, as connections bring it (node/api/peer).
struct TopologyHeard {
  std::string document;
};
struct NewSizeLimits {
  redis::SizeLimits limits;  // of all databases, as the catalog has them now
};
struct Synced {};  // the sync that the last effects with `sync` asked for has succeeded
struct Tick {};    // time has passed
using Event = std::variant<ClientWrite, ClientGet, ClientScan, ClientCommand, ClientControl,
                           ClientChange, FromPeer, PeerUp, PeerDown, WallHeard, DiskSpaceChanged,
                           NewTopology, TopologyHeard, NewSizeLimits, Synced, Tick>;

// How much is held now of what has a limit among the options, for whoever watches that it keeps
// within.
struct Held {
  std::size_t writes = 0;        // max_pending
  std::size_t reads = 0;         // max_pending
  std::size_t strict = 0;        // max_pending
  std::size_t remembered = 0;    // max_remembered
  std::size_t window_bytes = 0;  // of one peer: replication.max_in_flight_bytes, or a single delta
  std::size_t exchanges = 0;  // with one peer: replication.max_sessions_per_peer, and the catalog
};

// A replica here, by digests of its clock: equal digests mean that the same writes have been
// processed.
struct ReplicaClocks {
  Partition partition;
  std::uint64_t applied = 0;
  std::uint64_t durable = 0;
};

// What a replica here had processed at some time.
struct HeldClock {
  Partition partition;
  Clock clock;
};

// A write that a replica here has processed.
struct HeldDot {
  Partition partition;
  bool durable = false;
};

class Core {
 public:
  // `keep_actors`: nothing that this node has ever issued can have been lost (identity.h);
  // otherwise every replica takes a new actor, because a dot must never name two writes. `ring`: as
  // it is now; what it shows later is an event of its own (NewTopology). `engine` outlives the
  // core.
  Core(const CoreOptions& options, const Ring& ring, NodeIndex self, storage::Engine& engine,
       Rng rng);

  // Syncs the engine and reads the replicas' records; call once, before the first step. New actors
  // are on disk when it returns. DATA_LOSS when a record is damaged. `is_same_disk`: it is the one
  // that this node had, in its latest state.
  absl::Status recover(bool keep_actors, bool is_same_disk = true);

  // Takes an event. Effects accumulate until the next flush().
  void step(Event&& event, Now now);

  // Ends a group of steps: the effects of all of them, to be executed before the next step, which
  // clears them. Whoever executes them may move them away.
  Effects& flush(Now now);

  CoreStatus status(Now now) const;

  // What the replicas here hold, as it has been committed.
  std::vector<ReplicaClocks> clocks() const;
  std::optional<HeldDot> find(Dot dot) const;
  std::vector<HeldClock> held_clocks() const;

  // Whether, without this node, enough replicas of the partition for that level can be reached that
  // have all this.
  bool is_backed(const HeldClock& held, Level level) const;

  std::uint64_t expired_keys() const { return news_.expired_keys; }
  // NOT_FOUND: no replica of the partition is here.
  absl::StatusOr<Object> object(Partition partition, const std::string& key) const;

  // By partition, then the latest first.
  absl::StatusOr<std::vector<NotedConflict>> conflicts() const;

  // There is a replica of the partition here, neither damaged nor being rebuilt.
  bool is_fit(Partition partition) const {
    const auto here = replicas_.find(partition);
    return here != replicas_.end() && here->second.is_fit();
  }
  // Its actor is new, and it has caught up with none of the others since: writes go to them first.
  bool is_catching_up(Partition partition) const {
    const auto here = replicas_.find(partition);
    return here != replicas_.end() && here->second.is_catching_up();
  }

  std::size_t pending() const {
    return writes_.pending() + reads_.pending() + commands_.pending() + strict_.pending();
  }
  bool idle() const { return pending() == 0; }
  const Ring& ring() const { return ring_; }
  // The disk format that may be written now. The directory is durably marked with it.
  std::uint32_t format() const {
    return options_.format > ring_.format() ? options_.format : ring_.format();
  }
  bool remembers_votes() const { return membership_.has_value() && membership_->remembers_votes(); }
  bool is_changing_ring() const { return membership_.has_value() && membership_->is_changing(); }
  Held held() const;
  Residents& residents() { return residents_; }  // for the node's memory budget
  std::size_t large_read_bytes() const { return reads_.held_bytes(); }
  ReadCounters reads() const { return reads_.counters(); }
  bool is_skewed(Now now) const { return neighbours_.clocks.is_off(now); }
  // A core that replaces this one in a running node takes it over, before it hears of its peers.
  LastPublished& last_published() { return router_.last_published(); }

 private:
  Step step_at(Now now);
  void handle(Step& step, ClientWrite& write);
  void handle(Step& step, ClientGet& get);
  void handle(Step& step, ClientScan& scan) { reads_.start(step, std::move(scan)); }
  void handle(Step& step, ClientCommand& command);
  void handle(Step& step, ClientControl& control) { commands_.start(step, std::move(control)); }
  void handle(Step& step, FromPeer& event);
  void take(Step& step, NodeIndex from, Message& message);
  void handle_held(Step& step, NodeIndex from, std::optional<Partition> partition = {});
  bool has_space_for(const Message& message, Instant now);
  bool is_part_of_removal(const Delta& delta);
  void handle(Step& step, PeerUp& event);
  void handle(Step& step, PeerDown& event);
  void handle(Step& step, WallHeard& event);
  void handle(Step&, DiskSpaceChanged& event) {
    is_low_on_disk_ = !event.low_disk.empty();
    full_until_ = event.full_until;
    commands_.set_low_disk(event.low_disk, event.full_until);
    strict_.set_low_disk(event.low_disk, event.full_until);
    writes_.set_low_disk(std::move(event.low_disk));
  }
  void handle(Step& step, ClientChange& change) {
    if (membership_.has_value()) membership_->start(step, std::move(change));
  }
  void handle(Step&, NewTopology& event);
  void handle(Step& step, TopologyHeard& event) {
    if (membership_.has_value()) membership_->hear(step, event.document);
  }
  void handle(Step&, NewSizeLimits& event) { commands_.set_size_limits(event.limits); }
  void handle(Step& step, Synced&);
  void handle(Step&, Tick&) {}

  // Other versions of the topology (core_ring.cc).
  bool is_topology_message(Step& step, FromPeer& event);
  void exchange_topology(Step& step, const FromPeer& event);
  bool is_enough_for_reads(const Message& message) const;
  bool is_early(FromPeer& event);
  bool is_ahead(Event& event);
  void show_next(Step& step);
  bool is_ready_for(Step& step, const Ring& next);
  std::vector<NodeIndex> others_holding(Partition partition) const;
  std::set<Partition> follow_ring(Step& step, const Ring& before);
  bool has_record(Partition partition) const;
  void hold_anew(Step& step, Partition partition, const std::vector<NodeIndex>& others);
  void release(Partition partition);
  void erase_released(Step& step);
  void fetch_moving(Step& step);
  NodeIndex driver() const;
  void report_moves(Step& step);
  bool handle_for_coordinator(Step& step, NodeIndex from, Message& message);
  absl::Status handle_for_replica(Step& step, NodeIndex from, Replica& replica, Message& message);
  void guard_actor(Step& step, Replica& replica, const Clock& claims);
  void forget_votes(Replica& replica) const;
  void start_query(Step& step, std::optional<ClientGet> query);
  void pass_queries_on(Step& step);
  void push_writes(Step& step);
  void exchange_wanted(Step& step);
  void on_repair(Step& step, Partition partition, const Repair& repair);
  void confirm_known(Step& step, NodeIndex peer, const Replica& replica, const Clock& stated);
  void confirm_here(Step& step, const FlatMap<Partition, Clock>& clocks);
  void decide_sync(Step& step);
  bool maintain(Step& step);  // false: it is not time yet
  void note_debts(Instant now);
  RegionStatus region_status(std::size_t region, Instant now) const;
  std::uint64_t max_log_entries(Partition partition) const;
  void tell_damage(Step& step);
  void tell_clock(Step& step);
  void discard_damaged(Step& step);
  bool may_discard(Step& step, const Replica& replica) const;
  void keep_up(Step& step);
  // Returns how many entries it has looked at; at least `limit`: there may be more.
  std::size_t keep_up(Step& step, Replica& replica, std::size_t limit);

  const CoreOptions options_;
  Ring ring_;
  std::shared_ptr<const Ring> next_ring_;  // to be shown from the next group on
  storage::Engine& engine_;
  Rng rng_;
  HlcClock hlc_;
  Neighbours neighbours_;
  ReplicaNews news_;     // of all in replicas_
  Residents residents_;  // likewise
  Replicas replicas_;
  Router router_;
  Writes writes_;
  Reads reads_;
  TimeDebts time_debts_;
  CommandExecutor commands_;
  StrictCommands strict_commands_;
  StrictKeys strict_;
  Scrub scrub_;
  std::optional<Replication> replication_;  // made by recover()
  std::optional<Membership> membership_;    // likewise, in one shard of a node
  std::set<Partition> released_;            // to be erased at the end of the group
  std::vector<FromPeer> early_;             // of peers that know a later version
  HeldWrites held_;
  std::vector<Event> ahead_;  // requests about partitions that only the next version has
  // When a peer was last told that it is behind, and when a region was asked for a later version.
  std::map<NodeIndex, Instant> told_at_;
  std::map<std::string, Instant> asked_at_;

  Effects effects_;
  std::size_t replies_seen_ = 0;  // of those, by pass_queries_on()
  std::uint64_t served_ = 0;      // requests of clients, or for them, since the last upkeep
  bool is_low_on_disk_ = false;   // on the disk
  Instant full_until_{};
  Dot after_skipped_entry_{};     // follows the last stream entry that there was no disk space for
  bool is_flushed_ = true;        // what is in effects_ has been executed
  std::set<Partition> unsynced_;  // changed since the last sync began
  FlatMap<Partition, Clock> syncing_;  // what the sync under way makes durable
  bool sync_under_way_ = false;
  bool sync_wanted_ = false;    // somebody waits for the disk
  Instant next_sync_ = kNever;  // when unsynced_ is not empty
  Instant next_maintenance_ = kNever;
  std::set<Partition> to_keep_up_;  // where there may be something to forget
  Partition kept_up_{};             // the last one looked at
  Instant next_keep_up_;            // while there are any
  Instant next_tick_;               // of replication_
  bool told_off_ = false;           // the log's latest word on the wall clock
  // What a peer lacked at some time, and still lacks a part of.
  struct Debt {
    Instant since;
    std::vector<std::pair<Partition, Clock>> clocks;
  };
  std::map<NodeIndex, Debt> debts_;
  std::map<Partition, Instant> damaged_since_;  // replicas that wait to be discarded
  std::uint64_t discarded_ = 0;
};

}  // namespace kv
