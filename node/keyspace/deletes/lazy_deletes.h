// The lazy deletes (lazy_delete.h) and flushes (flushes.h) of one replica. This class writes them,
// tells readers what they hide, and removes them when they have done their work.
//
// A final delete is swept (sweeper.h), and is removed when every replica has the sweep's deletes.
//
// All deletes are kept in memory. The first call that takes a view loads them; until then the other
// calls know of none. Every `leaf` is a storage key, and every `name` is the name of a Redis key as
// it is stored. Not thread-safe, even for const calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/cache/key_cache.h"
#include "node/keyspace/deletes/flushes.h"
#include "node/keyspace/deletes/lazy_delete.h"
#include "node/keyspace/deletes/overtaken_sums.h"
#include "node/keyspace/deletes/sweeper.h"
#include "node/keyspace/keyspace_events.h"
#include "node/keyspace/leaf_reader.h"
#include "node/replica/replica.h"

namespace kv {

// The deletes that may hide versions of one leaf. The pointers may be null, and are valid until a
// lazy delete or flush is written or removed.
struct HiddenInLeaf {
  const LazyDelete* of_key = nullptr;
  const Flush* flush = nullptr;

  // Returns what the two hide together.
  Hidden joined() const;
  // Removes the hidden versions from the leaf's object.
  void erase_from(std::string_view leaf, Object& object) const;
  // True if one of the two deletes hides every value of the leaf's object.
  bool hides_all(std::string_view leaf, const Object& object) const;
};

// What is hidden of one key, in a form that a command can keep while it writes the key.
struct HiddenInKey {
  Hidden hidden;                // What the key's own delete and a flush hide together.
  bool is_provisional = false;  // Some of these versions may become visible again.
  bool is_of_key = false;       // The key's own delete hides some of them.
  // The part that a flush hides, or null. It is valid until a flush is written or removed.
  const Hidden* flushed = nullptr;
  bool is_everything = false;  // The whole key is hidden, so no leaf needs to be read.
};

class LazyDeletes {
 public:
  // `events` may be null.
  LazyDeletes(Replica& replica, KeyCache& cache, KeyspaceEvents* events, Sweeper& sweeper);

  // ---- Reads --------------------------------------------------------------------------------------

  // Return what is hidden now. Both evaluate the key's delete again, and update the key's cached
  // indexes if the result has changed.
  absl::StatusOr<HiddenInLeaf> hidden_in_leaf(const storage::View& view,
                                              std::string_view leaf) const;
  absl::StatusOr<HiddenInKey> hidden_in_key(const storage::View& view,
                                            const storage::Bucket& database,
                                            const std::string& name) const;
  // Returns what was hidden at the last evaluation. It reads nothing.
  HiddenInLeaf last_hidden_in_leaf(std::string_view leaf) const;
  // Returns the number of keys that have a lazy delete.
  std::size_t keys() const { return by_prefix_.size(); }
  // False if no key has a lazy delete and no flush is pending.
  bool may_hide() const { return !by_prefix_.empty() || flushes_.has_pending(); }

  // Returns the leaf's object without its hidden versions. Expired versions are included.
  absl::StatusOr<Object> read_undeleted(const storage::View& view, std::string_view leaf) const;

  // Returns the pending flush of the database that `storage_key` is in, or null.
  absl::StatusOr<const Flush*> pending_flush(const storage::View& view,
                                             std::string_view storage_key) const;
  const Flushes& flushes() const { return flushes_; }
  // Lets scans of a snapshot skip flushed keys. `original` belongs to the replica of which the
  // snapshot has just been taken, and `view` to the snapshot.
  void copy_flush_progress(const storage::View& view, const LazyDeletes& original);

  // ---- Writes, whose deltas the caller replicates ---------------------------------------------------

  // Deletes all versions of the key that this replica knows, by one write.
  absl::StatusOr<Delta> delete_key(Transaction& tx, HlcClock& hlc, const storage::Bucket& database,
                                   const std::string& name);

  // True if the voted format has flushes, and the database has more than `few` leaves here or is
  // being swept. Otherwise the caller should delete it key by key.
  absl::StatusOr<bool> is_worth_flush(const storage::View& view, const storage::Bucket& database,
                                      std::size_t few) const;
  // Deletes all versions of a database that this replica knows, by one write. All replicas must use
  // the same layout::flush_key().
  absl::StatusOr<Delta> flush_database(Transaction& tx, HlcClock& hlc,
                                       const std::string& flush_key);

  // ---- Garbage collection ---------------------------------------------------------------------------

  // Decides provisional deletes, sweeps final ones and flushes, and removes those that are finished.
  // Returns how much of the work budget `limit` it used. Less means that the rest has to wait.
  absl::StatusOr<std::size_t> collect_garbage(Transaction& tx, HlcClock& hlc, std::size_t limit);
  // Returns the number of stored lazy deletes and flushes, plus the counter resets that they owe.
  std::uint64_t backlog() const { return by_prefix_.size() + flushes_.size() + overtaken_.size(); }

  // ---- For the replica's observer -------------------------------------------------------------------

  // Follows a change of any object, before it is stored.
  void note_change(storage::WriteBatch& batch, const ObjectChange& change);
  // Forgets all deletes, because the replica has discarded its data.
  void clear();

 private:
  struct Entry {
    LazyDelete lazy_delete{};
    SweepProgress progress{};
    // This replica's final writes have been swept, while provisional ones are still waiting.
    bool has_swept_final = false;
  };

  // Reads all deletes and flushes from storage. Precondition: they are not loaded.
  absl::Status load(const storage::View& view) const;
  absl::Status ensure_loaded(const storage::View& view) const {
    return is_loaded_ ? absl::OkStatus() : load(view);
  }
  // Put the contents of a leaf `D` into memory, and take them out.
  void add(std::string_view leaf, const Object& object) const;
  void erase(std::string_view leaf);
  // Returns the delete of the key with this prefix, or null.
  LazyDelete* find(std::string_view prefix) const;
  // Works out what the delete hides, and updates the key's indexes if that has changed.
  absl::Status evaluate(const storage::View& view, LazyDelete& lazy_delete) const;

  // Reduces the key's cached indexes to the leaves that survive the delete.
  void truncate_indexes(const storage::View& view, const LazyDelete& lazy_delete) const;
  // Makes indexes, blocked clients and size limits read the key with this prefix again.
  void invalidate_key(std::string_view prefix) const;

  // Sweeps what this replica's final writes hide, in a key that also has provisional ones.
  absl::Status sweep_final(Transaction& tx, HlcClock& hlc, Entry& entry, const std::string& prefix,
                           std::size_t& budget);

  Replica& replica_;
  KeyCache& cache_;
  KeyspaceEvents* const events_;
  Sweeper& sweeper_;

  // These mirror what is stored, and reads bring them up to date.
  mutable bool is_loaded_ = false;
  mutable std::map<std::string, Entry, std::less<>> by_prefix_;
  mutable Flushes flushes_;

  OvertakenSums overtaken_;
};

}  // namespace kv
