// Samples that translate between positions in this node's change log, which mean nothing to other
// nodes, and clocks, which do. They are kept in memory, the older ones ever further apart.
//
// Not thread-safe. The engine outlives it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/feed/cursor.h"
#include "node/feed/journal_follower.h"
#include "node/membership/clock_verdict.h"
#include "node/storage/engine.h"
#include "node/storage/record_codec.h"

namespace kv {

// Such a replica is a poor source: it lacks much, and its clock may be very large.
bool is_catching_up(const storage::ReplicaState& replica);

struct Checkpoint {
  struct Replica {
    Actor actor;
    Clock clock;
    WallMs expired{};  // every expiry up to this time is in the log before `after`
  };
  // Commits go on while it is taken: the clocks are of some moment between these two positions.
  std::uint64_t before = 0;
  std::uint64_t after = 0;
  WallMs wall{};                            // no later expiry is in the log before `before`
  std::map<Partition, Replica> replicas{};  // except those that are catching up
  // Replicas that are catching up, and whose clock is still empty.
  std::map<Partition, Actor> empty_replicas{};
  std::size_t bytes = 0;

  const Replica* find(Partition partition, Actor actor) const;
};

class Checkpoints {
 public:
  static constexpr std::size_t kMaxCount = 64;

  explicit Checkpoints(const storage::Engine& engine) : engine_(engine), journal_(engine) {}

  // `with_expiry` costs a seek for each partition; only the watchers of this node need it.
  void take(absl::FunctionRef<CorrectedTime()> read_time, bool with_expiry);

  // The results may be null, and live until take().
  const Checkpoint* latest() const { return all_.empty() ? nullptr : &all_.back(); }
  // The latest that a reader at this position has passed.
  const Checkpoint* passed_at(std::uint64_t position) const;

  struct Start {
    std::uint64_t position = 0;
    Clock clock;  // of the replica at that position
  };
  // The latest known position before which this replica has logged nothing that the cursor lacks.
  std::optional<Start> start_for(const Cursor& cursor, const storage::ReplicaState& current) const;

  // Returns the replica's record with its current clock, or nullopt if there is none or a read fails.
  std::optional<storage::ReplicaState> read_replica(Partition partition) const;

  std::size_t size() const { return all_.size(); }

 private:
  void read_replicas(Checkpoint& checkpoint) const;
  WallMs expired_until(Partition partition, WallMs known, WallMs wall) const;
  void thin_out();

  const storage::Engine& engine_;
  mutable JournalFollower journal_;  // A cache.
  std::vector<Checkpoint> all_;      // the oldest first
  WallMs highest_wall_{};
};

}  // namespace kv
