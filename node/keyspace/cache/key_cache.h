// The cache of recently used keys that all replicas of a shard share, within one memory budget.
//
// A command loads a Redis key with one seek: all of a small key, or the start of a large one, whose
// other pages follow on demand (cached_key.h). The cache also knows which leaves are absent, so the
// engine's tombstones are skipped only once. A key that does not exist usually costs no seek at all
// (key_filter.h). In other buckets, each storage key is cached by itself.
//
// A key's in-memory indexes (key_indexes.h) and the rows of stored indexes count against the same
// budget. Eviction uses the CLOCK algorithm, and keeps in-memory indexes longer than records, because
// they can only be rebuilt as a whole. They may exceed the budget only while a command pins them.
//
// The cache reflects the batch under construction, so it must be cleared if a commit fails. It
// verifies checksums when it loads records, and reports DATA_LOSS. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "node/base/flat_map.h"
#include "node/base/types.h"
#include "node/keyspace/cache/cached_key.h"
#include "node/keyspace/cache/key_filter.h"
#include "node/keyspace/cache/key_indexes.h"
#include "node/storage/view.h"

namespace kv {

class IndexedKeys;

class KeyCache {
 public:
  // Identifies a Redis key. The storage key of each leaf is `prefix` followed by the leaf's name.
  struct Name {
    Partition partition;
    std::string_view prefix;
    std::uint64_t leaves_in_partition = 0;  // Sizes the partition's KeyFilter.
    // The partition's keys with a stored index, or null. In those, the cache does not read ahead where
    // it may meet the tombstones of many removed elements.
    const IndexedKeys* indexed = nullptr;
  };

  // The last load may exceed `budget_bytes`. With a budget of 0, no record is kept.
  explicit KeyCache(std::size_t budget_bytes) : budget_bytes_(budget_bytes) {}

  // Returns the encoded object of the leaf with this name, or an empty view if there is none. The
  // result is valid until the next call.
  absl::StatusOr<std::string_view> get(const storage::View& view, const Name& key,
                                       std::string_view leaf);

  // Like the other get(), for a storage key of any bucket. It does not load a Redis key into the
  // cache, because a replica that only joins a write needs just one leaf.
  absl::StatusOr<std::string_view> get(const storage::View& view, Partition partition,
                                       std::string_view storage_key);

  // Calls `visit` for the leaves with names in [from, end), in order. An empty `end` means no upper
  // bound. `visit` may read, but must not write.
  absl::Status scan(const storage::View& view, const Name& key, std::string_view from,
                    std::string_view end, CachedKey::Visitor visit);

  // Records an object's new encoding, which is empty if it was erased. A key that is not cached
  // stays so. If `is_visible` is false, the leaf was and remains hidden, and the indexes ignore the
  // change.
  void put(Partition partition, std::string_view storage_key, std::string_view record,
           bool is_visible = true);

  // Returns the sum of layout::digest_of_leaf() over the key. While it is cached, put() maintains
  // the sum.
  absl::StatusOr<std::uint64_t> digest(const storage::View& view, const Name& key);

  // Returns the key's indexes. They are *pinned* against eviction as long as the pointer is kept.
  std::shared_ptr<KeyIndexes> indexes(const Name& key);
  // Counts the memory of the key's indexes again. It must be called after changing them.
  void charge(const Name& key);
  // Returns the key's indexes without pinning them, or null. The result is valid until the next
  // call.
  const KeyIndexes* find_indexes(const Name& key);
  // Calls KeyIndexes::truncate(). It adds the key to the cache, so that no command has to read the
  // hidden leaves.
  void truncate_indexes(const Name& key, const std::vector<std::string_view>& survivors);
  // Call KeyIndexes::invalidate() for one key, and for all keys whose prefixes start with
  // `keys.prefix`.
  void invalidate_indexes(const Name& key, bool only_truncated = false);
  void invalidate_indexes_under(const Name& keys);

  // Returns a cached row of a stored index, whose key in the engine is `row.prefix`. The result is
  // valid until the next call.
  std::optional<std::string_view> find_row(const Name& row);
  // Caches such a row, or forgets it if `contents` is empty. It has no effect during a scan, in
  // which no row can change.
  void put_row(const Name& row, std::string_view contents);

  // The part of the budget that others hold, namely the dirty pages of stored indexes. It is included
  // in bytes(), and outlasts clear(). Raising it evicts keys.
  std::size_t reserved() const { return reserved_bytes_; }
  void set_reserved(std::size_t bytes);

  void clear();
  // Returns the memory in use.
  std::size_t bytes() const { return bytes_; }
  std::size_t budget() const { return budget_bytes_; }
  // Changes the budget, and evicts what exceeds it.
  void set_budget(std::size_t bytes);
  // Returns how often keys and rows have been looked up, which tells a busy cache from an idle one.
  std::uint64_t lookups() const { return lookups_; }

 private:
  struct Indexes : KeyIndexes {
    std::size_t charged = 0;  // Their share of `bytes_`.
    // How many more passes of the clock hand they survive unused.
    std::size_t rounds = 0;
    std::size_t spare_rounds = 0;  // Further passes, if they were truncated.
    std::size_t place = 0;         // The position in `indexed_`.
    bool was_truncated = false;
  };
  struct Entry {
    std::uint64_t hash = 0;
    std::uint32_t place = 0;  // The position in `entries_`.
    Partition partition{};
    bool is_used = false;     // The reference bit of the CLOCK algorithm.
    std::uint8_t misses = 0;  // Counts the single leaves read from the engine.
    absl::InlinedVector<char, 40> prefix{};
    CachedKey leaves{};
    std::optional<std::uint64_t> digest{};
    std::shared_ptr<Indexes> indexes{};  // Null if the key has none.
  };

  static std::size_t bytes_of(const Entry& entry);
  Entry* find(const Name& key);
  // Returns null if the key's hash collides with another entry's during a scan.
  Entry* add(const Name& key);
  // Returns null if the budget is 0, or if the key is not cached and a scan is running.
  Entry* find_or_add(const Name& key);
  // Loads up to `most_leaves` leaves from the engine, from the name `from` to at most `until`. An empty
  // `until` means no upper bound.
  absl::Status load(const storage::View& view, const Name& key, Entry& entry, std::string_view from,
                    std::string_view until, std::size_t most_leaves);
  // Loads what is worth caching when a command asks for a leaf whose page is unknown.
  absl::Status load_around(const storage::View& view, const Name& key, Entry& entry,
                           std::string_view leaf);
  // Reads one record from the engine into `stored_`.
  absl::StatusOr<std::string_view> get_stored(const storage::View& view, const Name& key,
                                              std::string_view leaf);
  // Returns the record, or CachedKey::kTooLarge if it would take too much of the budget.
  std::string_view to_keep(std::string_view record) const;
  // Calls `change`, and accounts for the filter's new size.
  template <typename Change>
  void change_filter(KeyFilter& filter, Change change);
  void recount_indexes(Entry& entry);
  void note_use_of_indexes(Entry& entry);
  // Ages the entry's indexes as the clock hand passes. Returns whether it still has any.
  bool keeps_indexes(Entry& entry);
  void drop_indexes(Entry& entry);
  void drop(Entry& entry);
  // Returns the budget in bytes, raised for what cannot be evicted.
  std::size_t limit() const;
  void free_memory();

  std::size_t budget_bytes_;
  std::size_t bytes_ = 0;
  std::size_t reserved_bytes_ = 0;
  std::vector<std::unique_ptr<Entry>> entries_;
  std::vector<Entry*> indexed_;  // The entries that have indexes.
  // This map is never iterated, because its order is not deterministic.
  absl::flat_hash_map<std::uint64_t, Entry*> by_hash_;
  FlatMap<Partition, KeyFilter> filters_;
  std::size_t filter_bytes_ = 0;     // The filters' share of `bytes_`.
  std::size_t truncated_bytes_ = 0;  // The truncated indexes' share of `bytes_`.
  Entry* last_ = nullptr;            // The entry found last. A command asks for it many times.
  std::uint64_t lookups_ = 0;
  std::vector<Entry*> held_;  // The entries that the clock hand found pinned.
  std::size_t hand_ = 0;      // The position of the clock hand in `entries_`.
  int scans_ = 0;             // The number of running scans. Nothing may move during one.
  std::string stored_;        // The record that was last read from the engine.
  // The engine's key for `stored_`, if that is too large to cache and is still current.
  std::string stored_at_;
};

}  // namespace kv
