// Makes the writes by which garbage collection deletes hidden leaves and orphaned segments, and
// collects their deltas for replication. A *sweep* is one pass over the leaves that a lazy delete
// (lazy_delete.h) may hide. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/deletes/lazy_delete.h"
#include "node/keyspace/leaf_watch.h"
#include "node/replica/replica.h"
#include "node/replica/work_budget.h"

namespace kv {

// Deleting a leaf or seeking one costs this many units of a work budget (work_budget.h).
constexpr std::size_t kLeafCost = 4;

// The writer of a final lazy delete or flush cleans up after it. Other replicas do so after this
// delay, in case that node is gone.
constexpr std::int64_t kPeersCleanUpAfterMs = 600'000;

// How far a sweep has come. It is not stored, so a sweep starts again after a restart.
struct SweepProgress {
  std::string next{};  // The storage key at which it resumes, or empty before the first leaf.
  // The replica clock when the sweep ended. It covers all of the sweep's deletes.
  std::optional<Clock> final_clock{};

  // True if the sweep has ended and every replica has its deletes. `stable` is Replica::stable().
  bool is_stable(const Clock& stable) const {
    return final_clock.has_value() && stable.covers(*final_clock);
  }
};

class Sweeper {
 public:
  explicit Sweeper(Replica& replica) : replica_(replica) {}

  // Makes a write, and keeps its delta for take_deltas().
  absl::Status write(Transaction& tx, HlcClock& hlc, KeyWrite write);

  // True if a sweep must wait, because writes that the delete hides or depends on may still arrive.
  // It does not wait for writes that no replica has any more.
  bool awaits_writes(const LazyDelete& lazy_delete) const;

  // Deletes the `hidden` versions in the next leaves whose storage keys start with `prefix`, and
  // advances `progress`. Takes the cost from `budget`, and all of it if leaves remain.
  absl::Status sweep(Transaction& tx, HlcClock& hlc, const Hidden& hidden,
                     const std::string& prefix, SweepProgress& progress, std::size_t& budget);

  // Returns and clears the collected deltas. They are marked as bulk traffic, since no client waits.
  std::vector<Delta> take_deltas();

 private:
  Replica& replica_;
  std::vector<Delta> deltas_;
};

// Returns the storage keys under `prefix` with writes that the delete had not seen. Only these can
// survive its sweep. Returns nullopt if the dot log cannot tell, or not cheaply.
std::optional<LeafWatch::Keys> surviving_leaves(const Replica& replica, const storage::View& view,
                                                const LazyDelete& lazy_delete,
                                                std::string_view prefix);

}  // namespace kv
