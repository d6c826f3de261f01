#include "node/keyspace/index/index_builder.h"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/keyspace/index/stored_indexes.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// Steps over as many leaves of [from, end) as a small collection can have. Returns the storage key of
// the next one, or "" if the range ends before it.
absl::StatusOr<std::string> leaf_beyond_small(const Keyspace& keyspace, const storage::View& view,
                                              std::string_view from, std::string_view end,
                                              std::size_t& budget) {
  const Partition partition = keyspace.replica().partition();
  const std::size_t small_leaves = keyspace.indexes().limits().small_leaves;
  std::size_t leaves = 0;
  std::size_t bytes = 0;
  std::string beyond;
  const auto count = [&](std::string_view key, std::string_view record) {
    if (leaves++ == small_leaves || bytes >= IndexLimits::kSmallBytes)
      beyond = key.substr(sizeof partition.value);
    bytes += record.size();
    return beyond.empty();
  };
  const absl::Status scanned =
      view.scan(storage::Family::kObjects, storage::object_key(partition, from),
                storage::object_key(partition, end), count);
  if (!scanned.ok()) return keyspace.replica().record_if_corrupt(scanned);
  spend_budget(budget,
               kLeafCost + (beyond.empty() ? leaves : small_leaves) + bytes / kBytesPerWorkUnit);
  return beyond;
}

// Before indexes outlast a restart, every start would repeat the survey.
bool is_surveying(const Keyspace& keyspace) {
  const IndexCatalog& catalog = keyspace.indexes().catalog();
  return catalog.may_trust() && !catalog.survey_position().empty() &&
         keyspace.replica().live_keys() > keyspace.indexes().limits().small_leaves;
}

// No large collection fits between two stops, so it suffices to queue the collection at each stop.
absl::Status advance_survey(Keyspace& keyspace, const storage::View& view, std::size_t& budget) {
  IndexCatalog& catalog = keyspace.indexes().catalog();
  const std::string end =
      storage::prefix_end(std::string(1, static_cast<char>(PolicyKind::kRedis)));
  auto stop = leaf_beyond_small(keyspace, view, catalog.survey_position(), end, budget);
  if (!stop.ok()) return stop.status();
  if (const auto collection = stop->empty() ? std::nullopt : Collection::of(*stop)) {
    if (collection->is_indexed_eagerly()) catalog.enqueue(collection->prefix);
    *stop = storage::prefix_end(collection->prefix);
  }
  catalog.set_survey_position(*std::move(stop));
  return absl::OkStatus();
}

absl::StatusOr<Hidden> hidden_in_collection(const Keyspace& keyspace, const Transaction& tx,
                                            const Collection& collection) {
  const auto horizon = keyspace.key_expiry().horizon(tx.view, collection.prefix, tx.wall);
  if (!horizon.ok()) return horizon.status();
  const auto deletes = keyspace.lazy_deletes().hidden_in_leaf(tx.view, collection.prefix);
  if (!deletes.ok()) return deletes.status();
  Hidden hidden = deletes->joined();
  hidden.horizon = *horizon;
  return hidden;
}

// Works on a queued collection. Returns true if it needs no more work.
absl::StatusOr<bool> advance_build(Keyspace& keyspace, const Transaction& tx,
                                   const Collection& collection, std::size_t& budget) {
  StoredIndexes& indexes = keyspace.indexes();
  spend_budget(budget, kLeafCost);
  const auto header = indexes.find(tx.view, collection);
  if (!header.ok()) return header.status();
  if (!header->has_value()) {
    const auto beyond = leaf_beyond_small(keyspace, tx.view, collection.prefix,
                                          storage::prefix_end(collection.prefix), budget);
    if (!beyond.ok()) return beyond.status();
    if (beyond->empty()) return true;
  } else if (!(*header)->is_complete()) {
    // A command that began the build may see the key at another time. If each of the two started
    // over with its own view, neither would finish.
    return indexes.build(tx.view, collection, (*header)->hidden, budget);
  }
  const auto hidden = hidden_in_collection(keyspace, tx, collection);
  if (!hidden.ok()) return hidden.status();
  return indexes.build(tx.view, collection, *hidden, budget);
}

}  // namespace

absl::StatusOr<std::size_t> build_indexes(Keyspace& keyspace, Transaction& tx, std::size_t limit) {
  StoredIndexes& indexes = keyspace.indexes();
  IndexCatalog& catalog = indexes.catalog();
  const std::size_t dirty_bytes = keyspace.cache().reserved();
  if (const absl::Status loaded = catalog.load(tx.view); !loaded.ok())
    return indexes.checked(loaded);
  // New dirty pages mean that the redo log has just been replayed, which is enough for one turn.
  if (keyspace.cache().reserved() > dirty_bytes) return limit;
  // A full disk would reject the checkpoint, and each rejected commit restarts the core.
  if (!indexes.may_build()) return 0;
  catalog.checkpoint_if_old(tx.wall);
  catalog.tidy();
  if (const std::string prefix = indexes.take_request(); !prefix.empty()) catalog.enqueue(prefix);

  std::size_t budget = limit;
  while (budget > 0) {
    const ByteCharge charge(keyspace.replica(), budget);
    const auto prefix = catalog.next_queued(tx);
    if (!prefix.ok()) return prefix.status();
    if (prefix->empty()) {
      if (!is_surveying(keyspace)) break;
      if (absl::Status status = advance_survey(keyspace, tx.view, budget); !status.ok())
        return status;
      continue;
    }
    const auto is_done = advance_build(keyspace, tx, Collection::of(*prefix).value(), budget);
    if (!is_done.ok()) return is_done.status();
    if (*is_done) catalog.dequeue(*prefix);
  }
  return limit - budget;
}

std::uint64_t index_backlog(const Keyspace& keyspace, const storage::View& view,
                            std::uint64_t limit) {
  const auto queued = keyspace.indexes().catalog().queued(view, limit);
  return (queued.ok() ? queued->size() : 0) + (is_surveying(keyspace) ? 1 : 0);
}

}  // namespace kv
