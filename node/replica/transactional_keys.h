// What a replica keeps for its *transactional keys*: those that must change only by whole commands, in
// causal order. The replica's owner says which keys they are, and a plain bucket has none.
//
// This class holds their state: the predecessors of the next write, the installation of a peer's
// snapshot, a pending rollback, and the writes that a low disk has skipped. It changes no object; the
// replica does. What must survive a restart is in the replica record. Not thread-safe.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/base/flat_map.h"
#include "node/messages/message.h"
#include "node/replica/dirty_mark.h"
#include "node/replica/peer_clock.h"
#include "node/replica/predecessors.h"
#include "node/replica/replica_owner.h"
#include "node/storage/record_codec.h"

namespace kv {

// Asks anti-entropy to undo local writes, by replacing transactional objects with those of a peer.
struct Rollback {
  NodeIndex source;
  Clock dots{};                     // The writes to undo. Their dots stay in the clock and the log.
  Clock source_has{};               // The source's snapshot must cover these dots.
  std::vector<std::string> keys{};  // The keys that the writes changed.
  bool is_full = false;             // The keys are too many to name, so all objects are replaced.
  bool operator==(const Rollback&) const = default;
};

class TransactionalKeys {
 public:
  // The arguments are members of the replica, which also owns this object.
  TransactionalKeys(storage::ReplicaState& state, const FlatMap<NodeIndex, PeerClock>& peers,
                    DirtyMark& dirty)
      : state_(state), peers_(peers), dirty_(dirty) {}
  TransactionalKeys(const TransactionalKeys&) = delete;
  TransactionalKeys& operator=(const TransactionalKeys&) = delete;

  // ---- Which keys they are ----

  // No key is transactional until the cluster has voted for format 3.
  bool contains(std::string_view key) const {
    return owner_ != nullptr && owner_->is_transactional(key);
  }
  // True if the partition holds such keys, or did so recently. It is then repaired in one page or from a snapshot.
  bool are_present() const { return state_.is_transactional; }
  void mark_present();
  // Returns to repair page by page. Preconditions: the replica stores no transactional key and no
  // staged page, and all writes of such keys are stable.
  void mark_absent();
  // Returns whether such a key was written, or mark_present() was called, since the last call.
  bool take_use() { return std::exchange(was_used_, false); }

  // Returns the deltas of Replica::clean_up(), which the caller must push.
  std::vector<Delta> take_clean_ups() { return std::exchange(clean_ups_, {}); }

  // ---- Atomic repair ----

  // Starts to join a peer's snapshot, all of whose pages are staged on disk. Replica::install() joins
  // them. The progress is part of the replica record, so the installation resumes after a crash.
  void begin_installation(storage::Installation installation);
  // During an installation the transactional keys show parts of commands, so they are *paused*: they
  // must not be read, and their writes return UNAVAILABLE. Other keys are served as usual.
  bool is_installing() const { return state_.installation.has_value(); }
  bool is_paused(std::string_view key) const { return is_installing() && contains(key); }

  // True while the pages of a snapshot keep arriving from a peer of this region.
  bool is_staging_nearby() const { return is_staging_nearby_; }
  void set_staging_nearby(bool is_staging) { is_staging_nearby_ = is_staging; }

  // ---- Rollback ----

  // While a rollback is pending, the replica takes no other repair. It is cleared when its
  // installation begins, and cancelled by a local write of a transactional key. It is not stored.
  const std::optional<Rollback>& rollback() const { return rollback_; }
  void set_rollback(std::optional<Rollback> rollback) { rollback_ = std::move(rollback); }
  // Returns whether the installation of a rollback has begun since the last call.
  bool take_rolled_back() { return std::exchange(has_rolled_back_, false); }

  // ---- Skipped writes ----

  // On a low disk, deletes are applied without their predecessors. skipped() returns those, and the
  // replica is *incomplete* until its clock covers them.
  const Clock& skipped() const { return state_.skipped; }
  void set_skipped(Clock dots);
  // Drops the skipped dots that no replica has any more. Call it periodically.
  void forget_lost_predecessors();
  bool is_incomplete() const {
    return !state_.skipped.empty() && !state_.clock.covers(state_.skipped);
  }

  // ---- Only the replica calls the following ----

  // `owner` says which keys are transactional. With null, none is.
  void set_owner(const ReplicaOwner* owner) { owner_ = owner; }
  // Returns the predecessors of a new local write, and cancels a pending rollback.
  Clock begin_local_write() {
    rollback_.reset();
    return predecessors_.take(state_.clock);
  }
  // Records that the replica has processed a write of a transactional key, which may be its own.
  void on_processed(Dot dot) {
    was_used_ = true;
    predecessors_.add(dot);
  }
  // Records that the replica clock has grown by dots whose keys are not known.
  void on_unknown_dots() { predecessors_.reset(); }
  void add_clean_up(Delta delta) { clean_ups_.push_back(std::move(delta)); }
  // Adds the dots that the sender of an anti-entropy page has skipped.
  void inherit_skipped(const Clock& dots);
  // Ends the installation, and returns it.
  storage::Installation end_installation();
  // Forgets what belonged to the data of a replica that has been discarded.
  void on_discard();

 private:
  storage::ReplicaState& state_;
  const FlatMap<NodeIndex, PeerClock>& peers_;
  DirtyMark& dirty_;
  const ReplicaOwner* owner_ = nullptr;

  bool was_used_ = true;
  bool is_staging_nearby_ = false;
  bool has_rolled_back_ = false;
  Predecessors predecessors_;
  std::vector<Delta> clean_ups_;
  std::optional<Rollback> rollback_;
  std::optional<Clock> clock_after_skip_;  // The clock at some time after skipped() last grew.
};

}  // namespace kv
