#include "node/keyspace/index/stored_indexes.h"

#include <algorithm>
#include <vector>

#include "node/base/simulation.h"
#include "node/keyspace/index/index_writer.h"

namespace kv {

absl::StatusOr<std::optional<IndexHeader>> StoredIndexes::find(const storage::View& view,
                                                               const Collection& collection) {
  if (const absl::Status loaded = catalog_.load(view); !loaded.ok()) return checked(loaded);
  auto header = catalog_.find(view, collection);
  if (!header.ok()) return checked(header.status());
  return header;
}

absl::StatusOr<bool> StoredIndexes::build(const storage::View& view, const Collection& collection,
                                          const Hidden& hidden, std::size_t& budget) {
  auto found = find(view, collection);
  if (!found.ok()) return found.status();
  if (found->has_value() && !is_valid(collection, **found, hidden)) {
    catalog_.drop(collection, **found);
    found->reset();
  }
  IndexHeader header =
      found->has_value() ? **found : catalog_.create(collection, with_flush(collection, hidden));
  if (header.is_complete()) return true;

  std::vector<Item> items;
  bool more = false;
  absl::Status status =
      replica_.read_range(view, header.next, storage::prefix_end(collection.prefix),
                          std::max<std::size_t>(budget, 1), IndexLimits::kSmallBytes, items, more);
  if (!status.ok()) return status;
  spend_budget(budget, more ? budget : items.size());
  status = IndexWriter(replica_, leaves_, catalog_, view, collection, header).extend(items, more);
  if (status.ok()) return !more && is_valid(collection, header, hidden);
  reset();
  return status;
}

Hidden StoredIndexes::with_flush(const Collection& collection, Hidden hidden) const {
  if (const Flush* const flush = lazy_deletes_.flushes().stored(collection.key))
    hidden.join(flush->lazy_delete.hidden);
  return hidden;
}

absl::Status StoredIndexes::checked(absl::Status status) {
  if (!status.ok() && status == broken_index_error()) reset();
  return status;
}

void StoredIndexes::reset() {
  ++resets_;
  catalog_.distrust();
}

void StoredIndexes::note_change(const storage::View& view, const ObjectChange& change,
                                bool is_visible) {
  const std::optional<Collection> collection = Collection::of(change.key);
  if (collection.has_value() && !follow(view, *collection, change, is_visible).ok()) reset();
}

absl::Status StoredIndexes::follow(const storage::View& view, const Collection& collection,
                                   const ObjectChange& change, bool is_visible) {
  if (absl::Status loaded = catalog_.load(view); !loaded.ok()) return loaded;
  const HiddenInLeaf deletes =
      lazy_deletes_.may_hide() ? lazy_deletes_.last_hidden_in_leaf(change.key) : HiddenInLeaf{};
  const bool is_deleted = deletes.of_key != nullptr || deletes.flush != nullptr;

  if (is_visible && collection.is_indexed_eagerly()) {
    const bool is_new = change.cause == ChangeCause::kCopy
                            ? change.copied_write->replaces == Replaces::kNothing
                            : change.before->empty();
    // A deleted key also grows by overwriting its hidden leaves.
    if (change.record.empty())
      growth_.note_removed(collection.prefix);
    else if ((is_new || is_deleted) && growth_.note_added(collection.prefix))
      catalog_.enqueue(collection.prefix);
  }

  auto found = catalog_.find(view, collection);
  if (!found.ok() || !found->has_value()) return found.status();
  IndexHeader& header = **found;
  // What scrub replaces may not be what was indexed. And it is cheaper to index what survives a
  // delete than to remove the rest from the tree.
  if (change.cause == ChangeCause::kMend ||
      (is_deleted && !header.hidden.seen.covers(deletes.joined().seen))) {
    catalog_.drop(collection, header);
    catalog_.enqueue(collection.prefix);
    return absl::OkStatus();
  }
  if (!header.covers(change.key)) return absl::OkStatus();
  if (KV_PLANTED(kIndexMissesCopy) && change.cause == ChangeCause::kCopy) return absl::OkStatus();
  return IndexWriter(replica_, leaves_, catalog_, view, collection, header).apply(change);
}

}  // namespace kv
