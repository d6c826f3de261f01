// The stored indexes of one replica (docs/design/large-collections.md). A *stored index* keeps the
// elements of a large collection (collection.h) on disk in the order of their scores and names, so
// that counts and ranks cost a logarithmic number of reads.
//
// Indexes are never replicated. Each replica derives them from its own leaves, and changes them in
// the same batch. If that fails, it abandons all its indexes and builds them again. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/keyspace/deletes/lazy_deletes.h"
#include "node/keyspace/index/growth_sampler.h"
#include "node/keyspace/index/index_catalog.h"
#include "node/keyspace/leaf_reader.h"

namespace kv {

class StoredIndexes {
 public:
  StoredIndexes(Replica& replica, KeyCache& cache, const LazyDeletes& lazy_deletes,
                const IndexLimits& limits)
      : replica_(replica),
        leaves_(replica, cache),
        lazy_deletes_(lazy_deletes),
        limits_(limits),
        catalog_(replica, cache, limits),
        growth_(limits.small_leaves / 2) {}

  IndexCatalog& catalog() { return catalog_; }
  const IndexLimits& limits() const { return limits_; }

  // Returns the header of the collection's index, which may be incomplete or not valid any more.
  absl::StatusOr<std::optional<IndexHeader>> find(const storage::View& view,
                                                  const Collection& collection);

  // True if the index shows the collection as a reader sees it, from whom `hidden` is hidden.
  bool is_valid(const Collection& collection, const IndexHeader& header,
                const Hidden& hidden) const {
    return header.is_valid_under(with_flush(collection, hidden));
  }

  // While disk space is low, indexes are kept up to date, but nobody should call build().
  bool may_build() const { return may_build_; }
  void set_low_disk(bool is_low) { may_build_ = !is_low; }

  // Adds up to `budget` leaves, at least one, to the collection's index, and takes them from the
  // budget. It first begins a new index, unless there is one that is valid under `hidden`. Returns
  // true if the index is complete and valid, or if the collection has no leaves and so needs none.
  absl::StatusOr<bool> build(const storage::View& view, const Collection& collection,
                             const Hidden& hidden, std::size_t& budget);

  // Asks for a build in the background, without writing anything. Only the last request is kept.
  void request(std::string prefix) { requested_ = std::move(prefix); }
  std::string take_request() { return std::exchange(requested_, {}); }

  // Must be told of a failed read of an index. Starts over if that is corrupt. Returns `status`.
  absl::Status checked(absl::Status status);
  // Returns how often all indexes have been abandoned after an error.
  std::uint64_t resets() const { return resets_; }

  // Follows a change of any object, before the view or the key cache shows it. If `is_visible` is
  // false, a lazy delete hides the leaf both before and after the change.
  void note_change(const storage::View& view, const ObjectChange& change, bool is_visible);

 private:
  // Adds what the database's stored flush hides, even if its sweep has passed the key. The sweep
  // starts again after a restart, and that must not make the index invalid.
  Hidden with_flush(const Collection& collection, Hidden hidden) const;
  absl::Status follow(const storage::View& view, const Collection& collection,
                      const ObjectChange& change, bool is_visible);
  void reset();

  Replica& replica_;
  const LeafReader leaves_;
  const LazyDeletes& lazy_deletes_;
  const IndexLimits limits_;
  IndexCatalog catalog_;
  GrowthSampler growth_;
  std::string requested_;
  std::uint64_t resets_ = 0;
  bool may_build_ = true;
};

}  // namespace kv
