// Replication: deltas pushed to the other replicas as they are written, and anti-entropy for whatever did not arrive.
//
// One mechanism backs the other. A probe says in 16 bytes per partition what this replica holds; a receiver that holds
// something else, or remembers something else, asks for a page (sessions.h), and answers to pages carry both sides' clocks,
// from which each learns what the other has applied and what it has on disk. Probes are sent at random intervals, on
// connecting, when pushing resumes after a pause, and when acknowledgements are overdue.
//
// Filling a replica yields to clients: while a node at either end has some to serve, the receiver takes one page at a time, and rests
// many times as long as the page has cost it.
//
// Between regions one copy of each write travels: pushes go through a relay (relays.cc), and one replica of each region fetches what
// the region lacks (far_repair.cc). The catalog is small, and is treated as if all nodes were near.
// Not thread-safe: one shard owns it.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "node/base/counter.h"
#include "node/base/rng.h"
#include "node/replica/anti_entropy.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/replication/fetches.h"
#include "node/replication/lag.h"
#include "node/replication/outbound.h"
#include "node/replication/owed_acks.h"
#include "node/replication/relay_queue.h"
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

// A page of a full transfer between regions may be so many times as large as others.
constexpr std::size_t kMostPagesInOne = 16;

// Totals since the start of the process (node/base/counter.h). The bytes are counted by whoever encodes.
// clang-format off
#define KV_ANTI_ENTROPY_COUNTERS(X)                                                       \
  X(pages_sent) X(pages_received) X(objects_sent) X(objects_received) X(full_transfers)   \
  X(bytes_sent) X(bytes_received)
// clang-format on
KV_COUNTERS(AntiEntropyCounters, KV_ANTI_ENTROPY_COUNTERS);

class Replication {
 public:
  using Push = std::pair<Partition, Delta>;

  // `ring` outlives it.
  Replication(const ReplicationOptions& options, const Ring& ring, NodeIndex self,
              Replicas& replicas, Rng rng);

  // The replicas here, or those elsewhere, are others than before. `up`: by NodeIndex, who can be reached.
  void follow(Step& step, const std::vector<bool>& up);

  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down(NodeIndex peer);

  // Pushes deltas of this node's replicas to the others that are connected.
  // Those of one commit travel together.
  void push(Step& step, std::span<const Push> pushes);
  // A group from another region goes on to the other replicas of this one.
  void pass_on(Step& step, NodeIndex from, Partition partition, const Group& group);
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
  void on_statement(Step& step, NodeIndex from, Replica& replica, const Statement& statement,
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

  // `peer` has applied these dots. `is_prompt`: it says so because they have just been pushed.
  void on_acknowledged(Step& step, NodeIndex peer, Replica& replica, const Clock& dots,
                       bool is_prompt = false);

  // Everything up to now is on this node's disk: acknowledges what waited for it. `clocks`: by partition, what is durable.
  void on_durable(Step& step, const FlatMap<Partition, Clock>& clocks);

  void tick(Step& step);   // probes, timeouts
  void flush(Step& step);  // the step's acknowledgements and requests; call once at its end
  Instant next_wake() const;
  void maintain(Step& step);  // what concerns other regions; a few times a second

  // For how long the region, by its place in Ring::regions(), has lacked a write of the replica here.
  std::int64_t lag_ms(const Replica& replica, std::size_t region, Instant now) const;
  double writes_per_s(Partition partition) const;  // lately; only with regions

  const AntiEntropyCounters& counters() const { return counters_; }

  // What is held for the peer for which most is: bytes of deltas under way, exchanges under way.
  std::size_t max_window_bytes() const;
  std::size_t max_exchanges() const;

 private:
  // What a peer in another region has beside the rest.
  struct Far {
    std::size_t region;  // its place in Ring::regions()
    RelayQueue relayed;
    Fetches fetches;
    std::uint64_t rounds;  // of probes
    struct Probed {
      std::uint64_t digest = 0;  // of both clocks, at the last round
      int changed = 0;  // rounds in a row in which it was new, and those in which it was not
      int still = 0;
      bool is_told = false;
      bool was_unfit = true;    // relays are chosen by it, so a change is told at once
      Instant asks_all_from{};  // see ask_urgently()
    };
    std::map<Partition, Probed> probed{};
    std::set<Partition> urgent{};  // exchanges that somebody waits for
    Instant next_urgent{};
    Instant next_fetch = kNever;                 // beside those of maintain()
    Instant next_question{};                     // about what is overdue
    Instant shunned_until{};                     // as a relay
    std::map<Partition, Instant> walks_since{};  // when the page of a full transfer was asked for
  };
  // What a replica here knows of other regions.
  struct Abroad {
    std::vector<Lag> lags;                // by region
    Instant defers_until{};               // the gateway is fetching
    bool has_fetched = false;             // something that near replicas have not been told of
    std::optional<std::uint64_t> dots{};  // in its clock, at the last maintain()
    double writes_per_s = 0;
  };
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
    std::unique_ptr<Far> far{};                    // null: it is near
  };

  Probe probe_of(const Replica& replica) const;
  void push(Step& step, Partition partition, const Delta& delta);
  void add_to(Group& group, Partition partition, const Delta& delta) const;
  // `form`: a group without writes.
  Group& group_for(Step& step, Partition partition, Envelope::Recipients to, Group form,
                   std::size_t bytes);
  absl::Status take_page(Step& step, Peer& peer, Replica& replica, const SyncPage& page);
  SyncRequest with_fitness(const Replica& replica, SyncRequest request) const;
  void send_probes(Step& step, NodeIndex node, Peer& peer);
  void note_distant(Instant now);
  void schedule_probe(Peer& peer, Instant now);
  Transfers transfers(Partition partition) const;
  void request_page(Step& step, NodeIndex node, Peer& peer, Partition partition);
  void ask_rested(Step& step);

  Far* far_of(const Peer& peer, Partition partition) const {
    return partition == catalog_ ? nullptr : peer.far.get();
  }

  // relays.cc
  void follow_regions();
  std::unique_ptr<Far> make_far(std::size_t region);
  // The replica that speaks for the region, if any can be reached. `now`: it is to be a relay then.
  std::optional<NodeIndex> gateway(const Replica& replica, std::size_t region,
                                   std::optional<Instant> now = {}) const;
  void push_command(Step& step, std::span<const Push> command, std::size_t bytes);
  void relay(Step& step, NodeIndex node, std::span<const Push> command, std::size_t bytes);

  // far_repair.cc
  Statement statement_of(const Replica& replica) const;
  void ask_clocks(Step& step, NodeIndex node, const Replica& replica, bool is_urgent = false);
  void probe_far(Step& step, NodeIndex node, Peer& peer);
  void tell_of_regions(const Replica& replica, Instant now, Probe& probe) const;
  void hear_of_regions(NodeIndex from, const Replica& replica, const Probe& probe,
                       bool is_same_ring, Instant now);
  void note_stated(Far& far, const Replica& replica, Fetches::Stated stated);
  void ask_urgently(Step& step, NodeIndex node, Peer& peer);
  void fetch(Step& step, NodeIndex node, Peer& peer);
  Clock to_fetch(const Far& far, const Replica& replica, Instant now) const;
  Clock comes_otherwise(const Replica& replica) const;
  bool is_walked(const Replica& replica) const;
  absl::Status on_fetched(Step& step, NodeIndex from, Replica& replica, const SyncPage& page,
                          const Clock& asked, std::uint64_t version);
  void ask_about_overdue(Step& step, NodeIndex node, Peer& peer);
  void give_up_before(Peer& peer, Instant asked, Instant now);
  void flush_far(Step& step, NodeIndex node, Peer& peer);
  Clock held_in(const Replica& replica, std::size_t region) const;
  void note_lags(Step& step, const Replica& replica, Abroad& abroad);

  const ReplicationOptions options_;
  const Ring& ring_;
  const NodeIndex self_;
  Replicas& replicas_;
  Rng rng_;
  FlatMap<NodeIndex, Peer> peers_;  // those that share a partition with this node, or did
  Partition catalog_{};
  std::int64_t distant_interval_ms_;  // between probes of a distant one
  AntiEntropyCounters counters_;

  std::vector<std::string> regions_;  // as followed; none: the cluster has no regions
  std::size_t own_region_ = 0;
  std::map<Partition, Abroad> abroad_;
  bool loses_pages_ =
      false;  // of other regions, as with a full disk: none has come since one was lost
  std::optional<Instant> maintained_at_;

  // Their places among the messages, by partition and relay; this node stands for no relay.
  FlatMap<std::pair<Partition, NodeIndex>, std::size_t> open_groups_;
  std::size_t messages_seen_ = 0;  // by group_for()

  bool is_busy_ = false;
  std::deque<std::pair<NodeIndex, Partition>> resting_;  // being filled, the next to go on first
  std::optional<Instant> page_taken_at_;                 // in this step
  std::int64_t page_cost_us_ = 0;                        // of the last one
  Instant rest_until_;
};

}  // namespace kv
