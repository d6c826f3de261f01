// The conflict journal of one replica: versions that a policy discarded although no write had seen
// them. Operators read it to find lost writes.
//
// Under an ordered policy, timestamps alone decide between concurrent writes. A replica that holds
// both records the loser, once and in the same batch. A replica that receives only the outcome
// records nothing. So a reader asks all replicas, and merges their entries by the loser's dot.
//
// A version is recorded, unless it has expired or has the winner's value, if:
//   - it survives a join, and the policy then drops it;
//   - a write is ordered after it, although the client's token does not cover it; or
//   - readers saw another of several concurrent values, and a write supersedes it.
//
// A replica may get the last of three writes before the second, which had seen the first. It then
// records the first, and erases that entry when the second arrives. If the second never arrives as a
// delta, because it was overwritten, the entry stays: a false report is better than a missing one.
//
// A write without a token has seen only what its coordinator held, and the coordinator may lag. So an ordinary overwrite can look
// like a conflict. The coordinator sends a Retraction when it finds out that the write came later: its session had seen the loser,
// or a replica that counted towards its level held the loser before the client was answered.
//
// trim() bounds the journal by number, bytes and age (node/base/limits.h), dropping the oldest entries
// first. Of a large value only the size is recorded.
// Not thread-safe: part of one replica.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/messages/message.h"
#include "node/replica/step.h"
#include "node/storage/record_codec.h"

namespace kv {

class Conflicts {
 public:
  explicit Conflicts(Partition partition) : partition_(partition) {}

  // Loads the journal on the first call. Call it before any change, so that none fails halfway.
  absl::Status ready(const storage::View& view);

  // Records the unexpired `versions` whose value differs from the winner's. Existing entries stay.
  void note(Transaction& tx, const std::string& key, const std::vector<Version>& versions,
            const Version& winner);

  // Erases the entries of versions that an arriving delta had seen, unless the delta is later than
  // their winner by more than clock skew explains. A later one proves nothing, because its client may have read the outcome.
  absl::Status take_back_seen(Transaction& tx, const Delta& write);

  // Erases the entries that the retraction names, and omits them if their versions meet here later.
  // An entry stays if its version had already lost to an earlier write.
  absl::Status retract(Transaction& tx, const Retraction& retraction);

  // Forgets the retractions whose versions have all arrived. `processed` is the replica clock.
  void forget_retractions(const Clock& processed);

  // The versions that have lost to `winner` since the process started.
  Clock lost_to(Dot winner) const;

  // True if `lost` has lost to `winner` since the process started.
  bool has_lost_to(Dot lost, Dot winner) const {
    const auto noted = noted_.find(lost);
    return noted != noted_.end() && noted->second.winner == winner;
  }

  bool empty() const { return noted_.empty(); }

  // Forgets all entries, for use after the partition has been erased.
  void clear() { *this = Conflicts(partition_); }

  // Drops what is beyond the bounds, up to `limit` entries.
  void trim(Transaction& tx, std::size_t limit);

  // Returns roughly how many entries exceed the bounds on number and bytes: at least 1 if any does.
  std::uint64_t backlog() const;

 private:
  struct Noted {
    WallMs at;
    std::size_t bytes = 0;  // The size of the stored record.
    Dot winner{};           // Unset for entries that were loaded from disk.
    // Known once the record has been read. It spares writes of other keys from reading it again.
    std::optional<std::uint64_t> key_hash{};
  };

  void add(WallMs at, Dot lost, std::size_t bytes, Dot winner = {});
  void erase(Transaction& tx, Dot lost);
  // Erases the entries that `overwrite` explains, and returns their number.
  absl::StatusOr<std::size_t> erase_overwritten(Transaction& tx, const Retraction& overwrite);

  Partition partition_;
  bool is_ready_ = false;
  std::map<Dot, Noted> noted_;  // All entries on disk or in the batch, by the loser's dot.
  std::set<std::pair<WallMs, Dot>> by_time_;
  std::set<std::pair<Dot, Dot>> by_winner_;  // winner, loser
  std::size_t bytes_ = 0;
  std::deque<Retraction> retractions_;  // the oldest first
  std::size_t retraction_bytes_ = 0;
};

// A journal entry, and when it was recorded.
struct NotedConflict {
  WallMs at;
  storage::Conflict conflict;
};

// Returns the entries of a partition's journal, the latest first.
absl::StatusOr<std::vector<NotedConflict>> read_conflicts(const storage::View& view,
                                                          Partition partition);

}  // namespace kv
