// The flushes of one replica. A *flush* is a final lazy delete (lazy_delete.h) of all keys that a
// database has in the partition.
//
// Every replica sweeps the database in key order. The flush's writer deletes the hidden leaves. The
// others follow its progress, and take over if it stalls. A flush is *pending* until the sweep ends.
// Keys behind the sweep no longer pay for it. LazyDeletes owns and fills this class. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/cache/key_cache.h"
#include "node/keyspace/deletes/lazy_delete.h"
#include "node/keyspace/deletes/sweeper.h"
#include "node/keyspace/keyspace_events.h"
#include "node/replica/replica.h"

namespace kv {

struct Flush {
  LazyDelete lazy_delete{};
  std::string first{};  // The prefix of the first key that may still have hidden leaves.
  SweepProgress progress{};
  bool is_swept = false;
  bool is_announced = false;  // The key cache and blocked clients know of the flush.
  // When this replica began to wait for another one to delete the next leaf.
  std::optional<WallMs> waits_since{};
  bool is_taken_over = false;  // That wait was too long, so this replica deletes the leaves itself.

  // The prefixes of the keys from `first` on that have writes which the flush had not seen. All other
  // keys there are hidden entirely. It is nullopt if these keys are too many or unknown.
  std::optional<std::set<std::string, std::less<>>> written{};
  std::size_t written_bytes = 0;  // The memory that `written` takes.
};

class Flushes {
 public:
  // `events` may be null.
  Flushes(const Replica& replica, KeyCache& cache, KeyspaceEvents* events, Sweeper& sweeper)
      : replica_(replica), cache_(cache), events_(events), sweeper_(sweeper) {}

  // Returns the number of stored flushes, pending or not.
  std::size_t size() const { return by_prefix_.size(); }
  bool has_pending() const { return has_pending_; }
  // Returns the flush of the storage key's database, pending or not, or null.
  const Flush* stored(std::string_view storage_key) const;
  // Returns the pending flush of the storage key's database, or null.
  const Flush* pending(std::string_view storage_key) const;
  // Like pending(), but also returns null if the sweep has passed the key.
  const Flush* covering(std::string_view storage_key) const;
  // Returns a number that changes whenever keys of the storage key's database may have disappeared,
  // or become expensive to list, without a change of their leaves. Cached counts compare it.
  std::uint64_t generation(std::string_view storage_key) const;

  // Records a stored flush. Its sweep starts again if its writes have changed.
  void add(LazyDelete lazy_delete);
  // Forgets the flush that was stored under `flush_key`.
  void erase(std::string_view flush_key);
  void clear();
  // Copies how far the sweeps of `original` have come, and which keys survive its flushes. Both
  // replicas must hold the same data.
  void copy_progress(const Flushes& original);

  // Invalidates the database's cached indexes, wakes its blocked clients, and fills Flush::written.
  // Only the first call for a flush has an effect.
  void announce(const storage::View& view, std::string_view flush_key);
  // Records that a leaf is being stored, so that its key may be visible despite a flush.
  void note_stored(std::string_view storage_key);

  // Advances all sweeps, which share `budget` equally. Appends to `finished` the storage keys of the
  // flushes that no replica needs any more. `stable` is Replica::stable().
  absl::Status sweep_all(Transaction& tx, HlcClock& hlc, const Clock& stable, std::size_t& budget,
                         std::vector<std::string>& finished);

 private:
  // Adds a key to Flush::written. `leaves` names all of its leaves that can be visible.
  void add_written(Flush& flush, std::string_view prefix, std::span<const std::string_view> leaves);
  // Advances the sweep of the database with this prefix, by deleting or by following.
  absl::Status sweep(Transaction& tx, HlcClock& hlc, Flush& flush, const std::string& prefix,
                     std::size_t& budget);
  // Advances the sweep to the first leaf that is still hidden, and deletes nothing.
  absl::Status follow_sweep(const Transaction& tx, Flush& flush, const std::string& prefix,
                            std::size_t& budget);
  // Drops what the flush remembers about the keys behind its sweep.
  void note_progress(Flush& flush, bool is_complete);
  void update_has_pending();

  const Replica& replica_;
  KeyCache& cache_;
  KeyspaceEvents* const events_;
  Sweeper& sweeper_;

  // The keys of both maps are the prefixes of databases. A generation outlasts its flush.
  std::map<std::string, Flush, std::less<>> by_prefix_;
  std::map<std::string, std::uint64_t, std::less<>> generations_;
  bool has_pending_ = false;
};

}  // namespace kv
