// Finds and deletes one replica's *orphans*: the string segments (segment_layout.h) whose base has
// been superseded. Orphans are never visible.
//
// A stored index lists the *candidates*, the keys that may have orphans. A key enters it when a
// string with segments changes, or when a segment is joined. A copied write needs no check, because
// its writer had the same leaves and does not allow copying a write that leaves orphans.
//
// Orphans stay until every replica knows that their base is gone. Otherwise a replica could show the
// base without its segments. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/deletes/sweeper.h"
#include "node/keyspace/leaf_reader.h"
#include "node/replica/replica.h"
#include "node/storage/collections.h"

namespace kv {

class Segments {
 public:
  Segments(const Replica& replica, const LeafReader& leaves, Sweeper& sweeper)
      : replica_(replica), leaves_(leaves), sweeper_(sweeper) {}

  // The stored segments of one base.
  struct Run {
    Dot base;
    storage::KeyRange range;  // Their storage keys.
  };
  // Returns the next run in the key with this prefix, or nullopt after the last. `from` is the end of
  // the previous run's range, or empty for the first. Each call costs one seek in the engine.
  absl::StatusOr<std::optional<Run>> next_run(const storage::View& view, std::string_view prefix,
                                              std::string_view from) const;

  // Follows a local write or a join, before it is stored. If it may leave orphans, makes its key a
  // candidate and returns true.
  bool note_change(Transaction& tx, const ObjectChange& change);

  // Checks candidates, and deletes the orphans that no replica needs. Returns how much of the work
  // budget `limit` it used. Less means that the rest has to wait.
  absl::StatusOr<std::size_t> delete_orphans(Transaction& tx, HlcClock& hlc, std::size_t limit);
  // Returns the number of candidates, counting at most `most`. A failed read ends the count.
  std::uint64_t backlog(const storage::View& view, std::uint64_t most) const;

  // Forgets all progress, because the replica has discarded its data.
  void clear();

 private:
  // Starts a pass through the index if one is due, and returns whether it did.
  bool start_pass(WallMs now);
  // Adds the orphans of the next candidate to `orphans_`, or ends the pass if there is none.
  absl::Status check_next_candidate(Transaction& tx, std::size_t& budget);
  // Deletes as much of the last range in `orphans_` as `budget` allows.
  absl::Status delete_last_run(Transaction& tx, HlcClock& hlc, std::size_t& budget);

  const Replica& replica_;
  const LeafReader& leaves_;
  Sweeper& sweeper_;

  // What is known about the candidates for the next pass, in increasing order of urgency.
  enum class Candidates : std::uint8_t {
    kNone,
    kSome,  // There may be some, as after a restart.
    kOwn,   // A local write added one, so the pass starts without delay.
  };
  Candidates candidates_ = Candidates::kSome;
  std::optional<WallMs> waits_since_;  // When the delay before the next pass began.
  std::optional<std::string> cursor_;  // Where the pass resumes, or nullopt between passes.

  std::vector<storage::KeyRange> orphans_;
  // The replica clock when `orphans_` was complete. They are deleted once it is stable.
  std::optional<Clock> found_at_;
};

}  // namespace kv
