// The keys that the replicas of a shard have used lately (resident_key.h), within one budget.
//
// A command about a key of a database loads it with one seek: all of a small one, the beginning of a
// large one, and the rest of that as it is asked for. From then on neither what is there nor what is
// absent takes a read of the engine, so nobody walks the tombstones of deleted elements twice.
// A key that does not exist mostly takes no seek at all (key_filter.h).
// In other buckets each storage key is resident by itself.
//
// The indexes of a key (key_indexes.h) are part of it. They outlast its records, for they are read
// as a whole. Those that are held, and those of one key that are too large for the budget, take
// what they need, and leave a quarter of the budget to the rest.
//
// It holds what the engine will have once the batch under construction is committed. After a commit
// that fails, begin with an empty one. Records are checked when they are loaded: DATA_LOSS.
// Not thread-safe: the shard owns it.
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
#include "node/replica/key_filter.h"
#include "node/replica/key_indexes.h"
#include "node/replica/resident_key.h"
#include "node/storage/view.h"

namespace kv {

class Residents {
 public:
  // A key of a database: the storage key of each of its leaves is the prefix (storage::collection_prefix), and
  // the name of the leaf.
  struct Name {
    Partition partition;
    std::string_view prefix;
    std::uint64_t leaves_in_partition = 0;
  };

  // `most_bytes`: of all that it takes, but for what was loaded last. With 0 no record is kept.
  explicit Residents(std::size_t most_bytes) : most_bytes_(most_bytes) {}

  // The record of a leaf; empty: it is absent. Valid until the next call.
  absl::StatusOr<std::string_view> get(const storage::View& view, const Name& key,
                                       std::string_view leaf);

  // The same by a storage key of any bucket. This loads no key of a database, for a replica that
  // only joins a write needs one leaf.
  absl::StatusOr<std::string_view> get(const storage::View& view, Partition partition,
                                       std::string_view storage_key);

  // The leaves in [from, end); an empty `end` means all the rest. `visit` may read, but not write.
  absl::Status scan(const storage::View& view, const Name& key, std::string_view from,
                    std::string_view end, ResidentKey::Visitor visit);

  // It is stored like this from now on. A key that is not resident stays so.
  // `is_shown`: it was or is, so that the indexes are concerned.
  void put(Partition partition, std::string_view storage_key, std::string_view record,
           bool is_shown = true);

  // The sum of storage::digest_of_leaf. While the key is resident, writes keep it up to date.
  absl::StatusOr<std::uint64_t> digest(const storage::View& view, const Name& key);

  // They are *held* as long as the pointer is kept: no content is freed. Whoever changes one calls
  // charge().
  std::shared_ptr<KeyIndexes> indexes(const Name& key);
  void charge(const Name& key);
  const KeyIndexes* find_indexes(const Name& key);  // or null; valid until the next call
  // As KeyIndexes has them. A cut makes the key resident, so that nobody walks what has gone.
  void cut_indexes(const Name& key, const std::vector<std::string_view>& left);
  void lose_indexes(const Name& key, bool only_cut = false);
  void lose_indexes_under(const Name& keys);  // of all whose prefixes begin with this one

  void clear();
  std::size_t bytes() const { return bytes_; }

  // What it takes beyond its budget, and the key that stays although it is too large for that.
  struct Excess {
    std::size_t bytes = 0;
    std::string_view prefix{};  // empty: there is none. Valid until the next call
    std::uint64_t uses = 0;     // of such keys, ever
  };
  Excess excess() const;
  void drop_excess();  // but for what is held

 private:
  struct Indexes : KeyIndexes {
    std::size_t charged = 0;       // of bytes_
    std::size_t rounds = 0;        // of the hand that they stay for, unless they are used again
    std::size_t spare_rounds = 0;  // after those, if they were cut
    std::size_t place = 0;         // in indexed_
    bool was_cut = false;
  };
  struct Resident {
    std::uint64_t hash = 0;
    std::uint32_t place = 0;  // in all_
    Partition partition{};
    bool is_used = false;     // again since it came, or since memory was freed
    std::uint8_t misses = 0;  // of single leaves
    absl::InlinedVector<char, 40> prefix{};
    ResidentKey leaves{};
    std::optional<std::uint64_t> digest{};
    std::shared_ptr<Indexes> indexes{};  // or null
  };

  static std::size_t bytes_of(const Resident& resident);
  Resident* find(const Name& key);
  Resident* add(const Name& key);          // null: it would take the place of one that is scanned
  Resident* find_or_add(const Name& key);  // null: nothing may be loaded now
  absl::Status load(const storage::View& view, const Name& key, Resident& resident,
                    std::string_view from, std::size_t most_leaves);
  absl::StatusOr<std::string_view> get_stored(const storage::View& view, const Name& key,
                                              std::string_view leaf);
  std::string_view to_keep(std::string_view record) const;
  template <typename Change>
  void change_filter(KeyFilter& filter, Change change);
  void recount_indexes(Resident& resident);
  void note_use_of_indexes(Resident& resident);
  bool keeps_indexes(Resident& resident);
  void drop_indexes(Resident& resident);
  void drop(Resident& resident);
  std::size_t limit() const;
  void free_memory();

  const std::size_t most_bytes_;
  std::size_t bytes_ = 0;
  std::vector<std::unique_ptr<Resident>> all_;
  std::vector<Resident*> indexed_;                         // those that have indexes
  absl::flat_hash_map<std::uint64_t, Resident*> by_hash_;  // looked up, never walked
  FlatMap<Partition, KeyFilter> filters_;
  std::size_t filter_bytes_ = 0;  // of bytes_
  std::size_t cut_bytes_ = 0;     // likewise: of the indexes that were cut
  Resident* last_ = nullptr;      // that was found: a command asks many times
  Resident* large_ = nullptr;     // used last of those whose indexes are too large
  std::uint64_t uses_of_large_ = 0;
  std::vector<Resident*> held_;  // whose indexes the hand has found to be
  std::size_t hand_ = 0;         // in all_: where to go on to free memory
  int scans_ = 0;                // under way: nothing may move
  std::string stored_;           // the last record that came from the engine
  std::string stored_at_;  // its object key, if it is too large to be resident and has not changed
};

}  // namespace kv
