// Anti-entropy between regions (docs/design/anti-entropy.md).
//
// Under steady writes two clocks always differ by what is under way. So far replicas only state their
// clocks, and a dot is fetched when it is still lacking a while later, no near replica has it, and
// nobody has been asked for it. The region's gateway does that; the others wait for it.
//
// A slow link is no reason to ask twice. What is overdue is given up only when the answer to a later
// question has come: a connection keeps its order.
//
// A partition with transactional keys is fetched from a snapshot (snapshot_receiver.h), never dot by dot.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "node/base/rng.h"
#include "node/replica/peer_states.h"
#include "node/replication/regions/fetches.h"
#include "node/replication/regions/lag.h"
#include "node/replication/repair_peer.h"

namespace kv {

class PushSender;
class SnapshotReceiver;

// A page of a full transfer between regions may be so many times as large as others.
constexpr std::size_t kMostPagesInOne = 16;

class FarRepair {
 public:
  // All references outlive this object. It starts and ends the sessions of far peers in `peers`.
  FarRepair(const ReplicationOptions& options, const PeerStates& peer_states, Replicas& replicas,
            RepairPeers& peers, PushSender& sender, SnapshotReceiver& snapshots, Rng& rng)
      : options_(options),
        peer_states_(peer_states),
        ring_(peer_states.ring),
        self_(peer_states.self),
        replicas_(replicas),
        peers_(peers),
        sender_(sender),
        snapshots_(snapshots),
        rng_(rng) {}

  bool is_far(NodeIndex node) const { return far_.contains(node); }
  // The catalog is repaired as if all nodes were near.
  bool is_far(NodeIndex node, Partition partition) const {
    return partition != catalog_ && is_far(node);
  }

  // Adapts to a new topology, which `peers` already reflects.
  void follow_regions();
  // Forgets everything about the peer's connection, which has begun at `now` or has ended.
  void reset(NodeIndex node, Instant now = {});
  // Forgets what is under way for the partition.
  void forget(NodeIndex node, Partition partition);

  // ---- Comparing clocks. Unless stated otherwise, `node` must be far. ----

  // Sends the probes and statements of one probe interval.
  void send_probes(Step& step, NodeIndex node);
  // Sends this replica's clocks, and asks for the peer's.
  static void ask_clocks(Step& step, NodeIndex node, const Replica& replica,
                         bool is_urgent = false);
  // Handles a statement of any peer, which the replica has already noted.
  void on_statement(Step& step, NodeIndex node, const Replica& replica, const Statement& statement);
  // Remembers to fetch what the peer has stated, which the replica has already noted.
  void note_stated(NodeIndex node, const Replica& replica, Fetches::Stated stated);
  // A client waits for an exchange with the peer.
  void hurry(NodeIndex node, Partition partition) { far_.at(node).urgent.insert(partition); }

  // ---- Fetching ----

  // Returns the dots that the page was asked for, as Fetches::take() does.
  std::optional<Clock> take_request(NodeIndex node, Partition partition, const SyncPage& page,
                                    Instant now) {
    return far_.at(node).fetches.take(partition, page, now);
  }
  // The replica has joined such a page.
  void on_fetched(Step& step, NodeIndex node, Replica& replica, const SyncPage& page,
                  const Clock& asked, std::uint64_t version);
  // The page was a refusal, asked for a snapshot, or could not be joined.
  void on_unusable_page(Step& step, NodeIndex node, const Replica& replica, const SyncPage& page);
  // Sizes a session's request for a page of a full transfer, and notes that a session's page was joined.
  void prepare_walk(NodeIndex node, Partition partition, SyncRequest& request, Instant now);
  void on_walked(NodeIndex node, Partition partition, const SyncPage& page, Instant now);

  // Sends the requests that are due. next_wake() tells when that is next the case.
  void flush(Step& step, NodeIndex node);
  Instant next_wake(NodeIndex node) const;
  // Call it a few times a second.
  void maintain(Step& step);

  // ---- What a gateway tells the other replicas of its region in its probes ----

  void tell_of_regions(const Replica& replica, Instant now, Probe& probe) const;
  void hear_of_regions(NodeIndex from, const Replica& replica, const Probe& probe,
                       bool is_same_ring, Instant now);

  // See the functions of the same names in replication.h.
  std::int64_t lag_ms(const Replica& replica, std::size_t region, Instant now) const;
  double writes_per_s(Partition partition) const;

 private:
  // The state of one connection to a peer in another region.
  struct Far {
    std::size_t region;  // its place in Ring::regions()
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
    // The dots that the peer could not supply. They are skipped until all others have been asked for.
    std::map<Partition, Clock> unreadable{};
    Instant connected_at{};
    Instant next_urgent{};
    Instant next_fetch = kNever;                 // beside those of maintain()
    Instant next_question{};                     // about what is overdue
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

  Far make_far(std::size_t region);
  const Far* find(NodeIndex node) const;  // Returns null if the peer is near.
  std::optional<NodeIndex> gateway(const Replica& replica, std::size_t region) const;
  void ask_urgently(Step& step, NodeIndex node);
  void fetch(Step& step, NodeIndex node);
  Clock to_fetch(const Far& far, const Replica& replica, Instant now) const;
  Clock comes_otherwise(const Replica& replica) const;
  bool is_walked(const Replica& replica) const;
  void ask_about_overdue(Step& step, NodeIndex node);
  void give_up_before(NodeIndex node, Instant asked);
  Clock held_in(const Replica& replica, std::size_t region) const;
  void note_lags(Step& step, const Replica& replica, Abroad& abroad);

  const ReplicationOptions& options_;
  const PeerStates& peer_states_;
  const Ring& ring_;
  const NodeIndex self_;
  Replicas& replicas_;
  RepairPeers& peers_;
  PushSender& sender_;
  SnapshotReceiver& snapshots_;
  Rng& rng_;

  Partition catalog_{};
  std::vector<std::string> regions_;  // Empty if the cluster has no regions.
  std::size_t own_region_ = 0;
  std::map<NodeIndex, Far> far_;
  std::map<Partition, Abroad> abroad_;
  bool loses_pages_ = false;  // No page has arrived since one was lost, as happens on a full disk.
  std::optional<Instant> maintained_at_;
};

}  // namespace kv
