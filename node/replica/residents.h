// The keys that the replicas of a shard have used lately (resident_key.h), within one budget.
//
// A command about a key of a database loads it with one seek: all of a small one, the beginning of a
// large one, and the rest of that as it is asked for. From then on neither what is there nor what is
// absent takes a read of the engine, so nobody walks the tombstones of deleted elements twice.
// A key that does not exist mostly takes no seek at all (key_filter.h).
// In other buckets each storage key is resident by itself.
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

  // `most_bytes`: of all that it takes, but for what was loaded last. With 0 nothing is kept.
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
  void put(Partition partition, std::string_view storage_key, std::string_view record);

  // The sum of storage::digest_of_leaf. While the key is resident, writes keep it up to date.
  absl::StatusOr<std::uint64_t> digest(const storage::View& view, const Name& key);

  void clear();
  std::size_t bytes() const { return bytes_; }

 private:
  struct Resident {
    std::uint64_t hash = 0;
    std::uint32_t place = 0;  // in all_
    Partition partition{};
    bool is_used = false;     // again since it came, or since memory was freed
    std::uint8_t misses = 0;  // of single leaves
    absl::InlinedVector<char, 40> prefix{};
    ResidentKey leaves{};
    std::optional<std::uint64_t> digest{};
  };

  static std::size_t bytes_of(const Resident& resident);
  Resident* find(const Name& key);
  Resident* find_or_add(const Name& key);  // null: nothing may be loaded now
  absl::Status load(const storage::View& view, const Name& key, Resident& resident,
                    std::string_view from, std::size_t most_leaves);
  absl::StatusOr<std::string_view> get_stored(const storage::View& view, const Name& key,
                                              std::string_view leaf);
  std::string_view to_keep(std::string_view record) const;
  template <typename Change>
  void change_filter(KeyFilter& filter, Change change);
  void drop(Resident& resident);
  void free_memory();

  const std::size_t most_bytes_;
  std::size_t bytes_ = 0;
  std::vector<std::unique_ptr<Resident>> all_;
  absl::flat_hash_map<std::uint64_t, Resident*> by_hash_;  // looked up, never walked
  FlatMap<Partition, KeyFilter> filters_;
  std::size_t filter_bytes_ = 0;  // of bytes_
  Resident* last_ = nullptr;      // that was found: a command asks many times
  std::size_t hand_ = 0;          // in all_: where to go on to free memory
  int scans_ = 0;                 // under way: nothing may move
  std::string stored_;            // the last record that came from the engine
  std::string stored_at_;  // its object key, if it is too large to be resident and has not changed
};

}  // namespace kv
