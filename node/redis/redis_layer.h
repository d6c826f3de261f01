// RedisLayer is all that a shard's core knows of Redis. Behind it are the commands, the primaries that
// order them (node/primary/), pub/sub and eviction. executor/executor.h implements it.
//
// The core passes on the requests and messages that belong to Redis, and tells it of each change of the
// cluster, of the disk, and of the stages of a group of events. Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "node/base/byte_budget.h"
#include "node/coordinator/router.h"
#include "node/keyspace/keyspace_events.h"
#include "node/redis/eviction/size_limit.h"
#include "node/redis/key/order.h"
#include "node/redis/key_events.h"
#include "node/redis/pubsub/last_published.h"
#include "node/redis/scripts.h"
#include "node/strict/commands.h"

namespace kv {

struct RedisOptions {
  // The partitions that may hold a whole Redis database. The dot log of each may be as long as
  // those of all partitions together.
  std::set<Partition> database_partitions{};
  redis::Orders::Limits orders{};            // The limits for work on large Redis keys.
  redis::RunScript run_script{};             // If null, scripts are rejected.
  redis::WantsKeyEvents wants_key_events{};  // If null, no keyspace events are published.
  // The CPU time of the calling thread in microseconds. If null, users are not charged for it.
  std::function<std::int64_t()> cpu_clock{};
  // Tells large replies to wait for room in the send buffers. If null, there is always room.
  BuffersAreFull are_replies_full{};
};

struct RedisStatus {
  std::size_t pending_commands = 0;
  std::size_t primaries = 0;             // The partitions whose primary this node is.
  std::uint64_t rolled_back_writes = 0;  // Since the shard started.
  std::map<std::string, redis::DatabaseStatus> databases;  // Those with a size limit, by name.
};

class RedisLayer {
 public:
  // What the layer asks of the core.
  class Host {
   public:
    // Starts a read that a command needs before it can run. The layer takes its reply out of the
    // effects again.
    virtual void start_query(Step& step, ClientGet query) = 0;
    // Drops the commands and pages that have been received but not applied, and asks the peers again.
    virtual void restart_replication(Step& step, Partition partition) = 0;

   protected:
    ~Host() = default;
  };

  // The parts of the shard that the layer works with. They must outlive it.
  struct Shard {
    Host& host;
    const RedisOptions& options;
    const PeerStates& peer_states;
    Replicas& replicas;
    KeyspaceEvents& keyspace_events;
    HlcClock& hlc;
    Router& router;
    std::size_t max_pending;  // Limits the commands in progress and, separately, blocked clients.
    std::size_t page_bytes;   // The size of an anti-entropy page.
    std::uint64_t seed;
  };
  static std::unique_ptr<RedisLayer> make(const Shard& shard);
  virtual ~RedisLayer() = default;

  // Reads what the layer has stored for the loaded replicas, and adds its changes to `batch`.
  // `is_same_disk` is false if the disk was replaced or restored from a copy.
  virtual absl::Status recover(const storage::Engine& engine, bool is_same_disk,
                               storage::WriteBatch& batch) = 0;

  // ---- Requests of clients ----

  // Every request gets exactly one reply.
  virtual void start(Step& step, ClientCommand command) = 0;
  virtual void start(Step& step, ClientControl control) = 0;
  // Returns what runs the commands on strict keys, whose rounds node/strict/ coordinates.
  virtual strict::Commands& strict_commands() = 0;

  // ---- Messages of peers ----

  // Returns false if the message is about something else.
  virtual bool handle(Step& step, NodeIndex from, Message& message) = 0;
  // Returns false if a message of replication brings writes from another timeline, and must be dropped.
  virtual bool admits(NodeIndex from, const Message& message) = 0;
  virtual void on_acknowledged(Step& step, NodeIndex from, Partition partition, const Ack& ack) = 0;
  // Records that `node`, which may be this one, has applied `dots`, and whether they are on its disk.
  virtual void on_confirmed(Step& step, NodeIndex node, Partition partition, const Clock& dots,
                            bool is_durable) = 0;
  // Call this before the replica joins an anti-entropy page that may hold only a part of a command.
  virtual void on_partial_repair(Partition partition) = 0;

  // ---- Changes of the cluster and of this node ----

  virtual void on_peer_up(Step& step, NodeIndex peer) = 0;
  // When a peer is lost, call on_connection_lost() before the router retries any request, and
  // on_peer_down() afterwards.
  virtual void on_connection_lost(NodeIndex peer) = 0;
  virtual void on_peer_down(Step& step, NodeIndex peer) = 0;
  // When the topology changes, call on_new_replicas() as soon as the replicas match it, and
  // on_new_ring() after reads and writes have been told.
  virtual void on_new_replicas(Step& step) = 0;
  virtual void on_new_ring(Step& step) = 0;
  // The shard no longer holds the partition.
  virtual void forget(Partition partition) = 0;
  virtual void set_size_limits(const redis::SizeLimits& limits) = 0;

  // ---- A low disk ----

  // While `why` is not empty, commands that need disk space are rejected with that reason. Before
  // `full_until` not even deletes can be stored, so eviction pauses.
  virtual void set_low_disk(std::string why, Instant full_until) = 0;
  // Returns true if commands depend on a repair of the partition, even if that uses the disk's reserve.
  virtual bool needs_repair(Partition partition) const = 0;
  // Returns true if a pushed write belongs to a command that only frees space. Pass a peer's writes in
  // their order.
  virtual bool is_part_of_removal(const Delta& delta) = 0;

  // ---- What reads, snapshots and maintenance ask ----

  // Returns the partition's primary, and starts an election if one is needed. If this region can have
  // none, returns another region's.
  virtual std::optional<NodeIndex> find_primary(Step& step, Partition partition) = 0;
  // Returns true if this node is the primary and has all writes of the previous one. If another
  // node is the primary, the election tells `asker` so.
  virtual bool is_settled_primary(Step& step, Partition partition, NodeIndex asker) = 0;
  // Returns true while a command that runs in several turns is half written.
  virtual bool is_writing_parts(Partition partition) const = 0;
  // Returns the start time of the oldest such command, or `now` if there is none. Keys that expired later
  // must not be deleted yet.
  virtual WallMs oldest_time_in_use(Partition partition, WallMs now) const = 0;
  // Resolves concurrently assigned strings, as redis::merged_string() does.
  static std::string merge_strings(std::string latest, const std::vector<Version>& concurrent);

  // ---- A group of events, in the order of the calls ----

  // Call this after every event, before its writes are pushed.
  virtual void finish_step(Step& step) = 0;
  // Serves the blocked clients whose keys have changed. Call this if LeafWatch::has_woken().
  virtual void wake_blocked_clients(Step& step) = 0;
  // Continues the commands that had to wait, and answers those past their deadline. Call this once
  // after the group's events, before its writes are pushed.
  virtual void end_turn(Step& step) = 0;
  // Call these around a turn of the maintenance tasks. They publish the expiry of the keys that it deletes.
  virtual void before_maintenance() = 0;
  virtual void after_maintenance(Step& step) = 0;
  // Call this after the group's last change and last message. Returns true if the layer waits for a sync.
  virtual bool flush(Step& step) = 0;
  virtual void on_sync_begun() = 0;
  virtual void on_synced(Step& step) = 0;
  // Returns the time by which another group must run, or kNever.
  virtual Instant next_wake() const = 0;

  // ---- State ----

  virtual RedisStatus status() const = 0;
  // Returns the record of the last pub/sub messages. A layer that replaces this one in a running node
  // must take it over before its first on_peer_up().
  virtual LastPublished& last_published() = 0;
};

}  // namespace kv
