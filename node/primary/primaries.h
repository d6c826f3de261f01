// Primaries owns a shard's part of the protocol by which one replica of a partition orders the
// commands of its Redis databases. README.md in this folder is the overview.
//
// Changes of the cluster, messages of the protocol and syncs enter here, and are passed to the parts that
// they concern. For a single command, the executor uses election(), epochs() and timelines() directly:
// where it runs, whether it may run, and whether its result is confirmed. Not thread-safe: one shard owns it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>

#include "node/primary/election.h"
#include "node/primary/epochs.h"
#include "node/primary/failover/timelines.h"
#include "node/primary/primary_balancer.h"
#include "node/primary/promises.h"

namespace kv {

class Primaries {
 public:
  // All arguments that are passed by reference must outlive this object. `database_partitions` may hold
  // a whole Redis database. `max_key_bytes` limits the keys that a rollback asks for by name.
  Primaries(const PeerStates& peer_states, Replicas& replicas, Router& router, PrimaryHost& host,
            const std::set<Partition>& database_partitions, std::size_t max_key_bytes, Rng rng);
  Primaries(const Primaries&) = delete;
  Primaries& operator=(const Primaries&) = delete;

  // Reads the stored timelines of the loaded replicas, as Timelines::load() does.
  absl::Status recover(const storage::Engine& engine, bool is_same_disk,
                       storage::WriteBatch& batch);

  // ---- The parts that commands use ----

  Election& election() { return election_; }
  const Election& election() const { return election_; }
  Epochs& epochs() { return epochs_; }
  const Epochs& epochs() const { return epochs_; }
  Timelines& timelines() { return timelines_; }
  const Timelines& timelines() const { return timelines_; }
  // Records that a sharded or slot database uses the partition, so that its primary is balanced.
  void note_sharded(Partition partition) { balancer_.note_sharded(partition); }

  // ---- Messages of peers ----

  // `takes_writes` says whether the local replica could execute commands. Returns true if the
  // partition's primary may have changed, so that waiting commands must be routed again.
  bool on_message(Step& step, NodeIndex from, Partition partition, const ElectionMessage& message,
                  bool takes_writes);
  // `version` is the version of the sender's topology.
  void on_status(NodeIndex from, Partition partition, TimelineStatus status, std::uint64_t version);
  void on_acknowledged(Instant now, NodeIndex from, Partition partition, const Ack& ack) {
    epochs_.on_acknowledged(now, from, partition, ack);
  }

  // ---- Changes of the cluster and of this node ----

  void on_peer_up(Step& step, NodeIndex peer);
  // A broken connection takes two calls. on_connection_lost() forgets what the peer has reported, and
  // must come before any request is retried. on_peer_down() replaces the peer as a primary.
  void on_connection_lost(NodeIndex peer) { timelines_.on_connection_changed(peer); }
  void on_peer_down(Step& step, NodeIndex peer);
  // A new topology takes two calls, too. on_new_replicas() resets the timelines of partitions whose
  // replicas have changed, and must come before any request is retried. on_new_ring() moves primaries.
  void on_new_replicas(Step& step);
  void on_new_ring(Step& step);
  // The shard no longer holds the partition.
  void forget(Partition partition) { timelines_.forget(partition); }
  // The process was paused, so other nodes may have chosen other primaries.
  void on_resumed(Step& step) { election_.ask_again(step); }
  // Nothing can be stored before `full_until`.
  void set_disk(bool is_low, Instant full_until);

  // ---- The end of a group of events, in the order of the calls ----

  // Advances elections and handovers. Call it before the waiting commands are tried again.
  void elect(Step& step);
  // Sends the claims for epochs that those commands have asked for.
  void claim_epochs(Step& step) { epochs_.tick(step); }
  // Opens timelines, and rolls back what a former primary never had confirmed.
  void fail_over(Step& step) { timelines_.advance(step); }
  // Stores the changed timelines, and marks outgoing writes with their timeline and acknowledgements
  // with the promised epoch. Call it after the group's last change and last message. Returns true if a
  // promise or a timeline waits for a sync.
  bool flush(Step& step);
  Instant next_wake() const {
    return std::min({election_.next_deadline(), epochs_.next_deadline(), timelines_.next_wake()});
  }

  // ---- Syncs ----

  // A claim is granted, and a timeline announced, only after a sync that began after it was stored.
  void on_sync_begun();
  void on_synced(Step& step);

 private:
  const PrimaryHost& host_;
  const std::set<Partition>& database_partitions_;
  Election election_;
  PrimaryBalancer balancer_;
  Promises promises_;
  Epochs epochs_;
  Timelines timelines_;
  bool is_low_on_disk_ = false;
};

}  // namespace kv
