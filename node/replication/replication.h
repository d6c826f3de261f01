// Replication: deltas pushed to the other replicas as they are written, and anti-entropy for whatever did not arrive.
//
// One mechanism backs the other. A probe says in 16 bytes per partition what this replica holds; a receiver that holds
// something else, or remembers something else, asks for a page (sessions.h), and answers to pages carry both sides' clocks,
// from which each learns what the other has applied and what it has on disk. Probes are sent at random intervals, on
// connecting, when pushing resumes after a pause, and when acknowledgements are overdue.
//
// Filling a replica yields to clients: while a node at either end has some to serve, the receiver takes one page at a time, and rests
// many times as long as the page has cost it.
// Not thread-safe: one shard owns it.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "node/base/counter.h"
#include "node/base/rng.h"
#include "node/replica/neighbours.h"
#include "node/replica/step.h"
#include "node/replication/outbound.h"
#include "node/replication/owed_acks.h"
#include "node/replication/sessions.h"

namespace kv {

struct ReplicationOptions {
  // On average; each is drawn from half to one and a half times this.
  std::int64_t probe_interval_ms = 1000;
  std::int64_t overdue_ms = 5000;  // an acknowledgement or a page
  std::size_t max_in_flight_bytes = 16 * 1024 * 1024;
  std::size_t max_sessions_per_peer = 4;  // and that of the catalog
  PageLimits page;
  bool has_groups = true;  // else it sends and asks for single deltas, as older releases do
};

// Totals since the start of the process (node/base/counter.h). The bytes are counted by whoever encodes.
// clang-format off
#define KV_ANTI_ENTROPY_COUNTERS(X)                                                       \
  X(pages_sent) X(pages_received) X(objects_sent) X(objects_received) X(full_transfers)   \
  X(bytes_sent) X(bytes_received)
// clang-format on
KV_COUNTERS(AntiEntropyCounters, KV_ANTI_ENTROPY_COUNTERS);

class Replication {
 public:
  Replication(const ReplicationOptions& options, Replicas& replicas, Rng rng);

  // The replicas here, or those elsewhere, are others than before. `up`: by NodeIndex, who can be reached.
  void follow(Step& step, const Ring& ring, const std::vector<bool>& up);

  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down(NodeIndex peer);

  // Pushes a delta of this node's replica to the others that are connected.
  // Those of one commit travel together.
  void push(Step& step, Partition partition, const Delta& delta);
  void on_flushed();  // the messages of all steps so far have left

  // From `from`, for a partition that both hold a replica of. A status other than OK: this node could not read its disk; the
  // message has changed nothing and is as good as lost.
  absl::Status on_delta(Step& step, NodeIndex from, Replica& replica, const Delta& delta);
  absl::Status on_group(Step& step, NodeIndex from, Replica& replica, const Group& group,
                        HlcClock& hlc);
  // `version`: of the topology, as the sender knew it.
  absl::Status on_sync_request(Step& step, NodeIndex from, Replica& replica,
                               const SyncRequest& request, std::uint64_t version);
  absl::Status on_sync_page(Step& step, NodeIndex from, Replica& replica, const SyncPage& page,
                            std::uint64_t version);
  void on_probe(Step& step, NodeIndex from, Replica& replica, const Probe& probe,
                std::uint64_t version);

  absl::Status on_repair(Step& step, Replica& replica, const Repair& repair) {
    return replica.apply(step.tx, repair, transfers(replica.partition()));
  }

  // The replica here and that of `node` are known to differ: each asks the other at once for what it lacks.
  void exchange(Step& step, NodeIndex node, Partition partition);

  // Whether this node has clients to serve.
  void set_busy(bool is_busy) { is_busy_ = is_busy; }

  // The replica here has been found damaged: tells the others.
  void announce(Step& step, Partition partition);

  // The replica here holds nothing any more: what was under way to it is off, and everything is asked for.
  void start_over(Partition partition);

  // `peer` has applied these dots.
  void on_acknowledged(Step& step, NodeIndex peer, Replica& replica, const Clock& dots);

  // Everything up to now is on this node's disk: acknowledges what waited for it. `clocks`: by partition, what is durable.
  void on_durable(Step& step, const FlatMap<Partition, Clock>& clocks);

  void tick(Step& step);   // probes, timeouts
  void flush(Step& step);  // the step's acknowledgements and requests; call once at its end
  Instant next_wake() const;

  const AntiEntropyCounters& counters() const { return counters_; }

  // What is held for the peer for which most is: bytes of deltas under way, exchanges under way.
  std::size_t max_window_bytes() const;
  std::size_t max_exchanges() const;

 private:
  struct Peer {
    Outbound outbound;
    Sessions sessions;
    Instant next_probe = kNever;
    std::vector<Partition> shared{};
    bool takes_groups = false;                     // as it has said since it connected
    bool is_distant = false;                       // shares the catalog only
    FlatMap<Partition, OwedAcks> acks{};           // to be sent at the end of this step
    bool acks_awaited = false;                     // somebody waits for one of them
    std::map<Partition, OwedAcks> durable_acks{};  // to be sent once durable
  };

  Probe probe_of(const Replica& replica) const;
  Group& group_for(Step& step, Partition partition, Envelope::Recipients to, const Delta& delta);
  void send_probes(Step& step, NodeIndex node, Peer& peer);
  void note_distant(Instant now);
  void schedule_probe(Peer& peer, Instant now);
  Transfers transfers(Partition partition) const;
  void request_page(Step& step, NodeIndex node, Peer& peer, Partition partition);
  void ask_rested(Step& step);

  const ReplicationOptions options_;
  Replicas& replicas_;
  Rng rng_;
  FlatMap<NodeIndex, Peer> peers_;  // those that share a partition with this node, or did
  Partition catalog_{};
  std::int64_t distant_interval_ms_;  // between probes of a distant one
  AntiEntropyCounters counters_;

  FlatMap<Partition, std::size_t> open_groups_;  // by their places among the messages
  std::size_t messages_seen_ = 0;                // by group_for()

  bool is_busy_ = false;
  std::deque<std::pair<NodeIndex, Partition>> resting_;  // being filled, the next to go on first
  std::optional<Instant> page_taken_at_;                 // in this step
  std::int64_t page_cost_us_ = 0;                        // of the last one
  Instant rest_until_;
};

}  // namespace kv
