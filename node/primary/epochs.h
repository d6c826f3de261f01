// Epochs fence a primary that has been replaced without knowing it. The election (election.h) relies
// on failure detection, so two nodes can both act as the primary. Epochs ensure that only one of them
// gets results confirmed, however long a node is paused or a message is delayed.
//
// The *voters* are the partition's replicas in the primary's region. The primary *claims* a number
// above all that it has heard of, and each voter answers with a promise (promises.h) and its clock.
// The epoch *opens* when the primary has all writes of a majority that has promised it. A result of
// that epoch is *confirmed* when a majority has reported the writes behind it, each voter before it
// promised a higher epoch. Any two majorities intersect, so every later epoch opens with those writes.
//
// An epoch *closes* if this node stops being the primary, if the voters change, or if one of them has
// promised a higher epoch. It then takes no new commands, but its results can still be confirmed.
// See docs/design/write-path.md. Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "node/coordinator/router.h"
#include "node/primary/election.h"
#include "node/primary/promises.h"
#include "node/ring/quorum.h"

namespace kv {

class Epochs {
 public:
  // All arguments must outlive this object.
  Epochs(const PeerStates& peer_states, const Replicas& replicas, Router& router,
         Election& election, Promises& promises)
      : peer_states_(peer_states),
        replicas_(replicas),
        router_(router),
        election_(election),
        promises_(promises),
        ring_version_(peer_states.ring.version()) {}

  // ---- Opening ----

  // Returns this node's open epoch. If there is none, it works towards one and returns 0; the caller
  // tries again in later turns. This node must be the primary. While a command `is_half_done`, a
  // closed epoch is not replaced, because that command still needs it.
  Epoch open(Step& step, Partition partition, bool is_half_done);
  // Returns true while an epoch is being opened, for which the replica may need its peers' writes.
  bool is_opening(Partition partition) const;

  // ---- Confirming ----

  // The writes that a result depends on, and the epoch in which it was computed.
  struct Result {
    Partition partition{};
    Epoch epoch = 0;
    Clock dots{};
    Durability durability = Durability::kOs;
  };
  enum class Verdict : std::uint8_t {
    kConfirmed,
    kPending,
    kDeposed,  // The epoch has ended, so the result will never be confirmed.
  };
  Verdict judge(const Result& result) const;
  // Has the voters asked for their clocks from time to time, until release() is called for the
  // pending result. If its dots `were_pushed` just now, their acknowledgements are awaited first.
  void await(Instant now, const Result& result, bool were_pushed);
  void release(Instant now, const Result& result);
  // Returns true for a short time after an epoch has closed with pending results. A successor that
  // claimed the next epoch now would leave their outcome unknown.
  bool is_finishing(Instant now, Partition partition) const;
  // Returns true if a voter has recently said that it is being repaired, which delays its confirmations.
  bool awaits_repair(Instant now, Partition partition) const;

  // ---- Events, each of which may change what judge() returns ----

  void on_claim(Step& step, NodeIndex from, Partition partition, const election::Claim& claim);
  void on_promise(Step& step, NodeIndex from, Partition partition, const election::Promise& promise,
                  const Clock& has);
  void on_acknowledged(Instant now, NodeIndex from, Partition partition, const Ack& ack);
  void on_peer_up(Step& step, NodeIndex peer);
  void on_peer_down();
  void on_new_ring(Instant now);

  // Follows the election, and sends the claims that are due. Call this when a turn ends.
  void tick(Step& step);
  Instant next_deadline() const;

 private:
  struct Voter {
    std::optional<Clock> promised_with{};  // Its clock, once it has promised the epoch.
    bool is_in_sync = true;
    bool follows_another = false;  // It has declined, because it reaches another primary.
    bool has_moved_on = false;     // It has promised a higher epoch.
    // The dots that it reported before it moved on, and those of them that were on its disk.
    Clock applied{};
    Clock durable{};
  };
  enum class Stage : std::uint8_t { kClaimed, kOpen, kClosed };
  // This node's epoch in one partition, from its claim to its end.
  struct Tenure {
    Epoch epoch;
    RegionalMajority majority;  // According to the current topology.
    // The replicas of all regions while it was claimed or open: one set, or two during a move.
    std::set<std::set<NodeIndex>> replica_sets;
    Stage stage = Stage::kClaimed;
    std::map<NodeIndex, Voter> voters{};
    std::size_t pending = 0;          // The results between await() and release().
    std::size_t pending_on_disk = 0;  // Those of them with Durability::kDisk.
    Instant wanted_at{};              // When open() was last called before the epoch opened.
    Instant closed_at{};
    Instant awaits_repair_until{};
    Instant ask_at = kNever;  // When the claim is sent next.
    int attempts = 0;         // The claims sent since a result was last released.
  };

  void claim(Step& step, Partition partition);
  void open_if_ready(Partition partition, Tenure& tenure);
  static void close(Instant now, Tenure& tenure);
  void ask_voters(Step& step, Partition partition, Tenure& tenure);
  void ask(Step& step, NodeIndex voter, Partition partition, const Tenure& tenure);
  // Counts `dots` for a voter that held them while `promised` was its highest promise. This may end
  // the partition's tenure.
  void note_report(Instant now, NodeIndex from, Partition partition, Epoch promised,
                   const Clock& dots, bool is_durable);
  // Returns true if some voter has `flag` set, and the reachable voters without it are no majority.
  bool is_blocked_by(const Tenure& tenure, bool Voter::*flag) const;

  const PeerStates& peer_states_;
  const Replicas& replicas_;
  Router& router_;
  Election& election_;
  Promises& promises_;
  std::uint64_t ring_version_;
  std::map<Partition, Tenure> tenures_;
  std::map<Partition, Epoch> highest_;  // The highest promise that another voter has reported.
};

}  // namespace kv
