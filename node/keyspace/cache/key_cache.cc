#include "node/keyspace/cache/key_cache.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/base/prefetch.h"
#include "node/base/sealed.h"
#include "node/base/simulation.h"
#include "node/keyspace/index/indexed_keys.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// How many leaves one seek loads: at first, and at most as a scan continues.
constexpr std::size_t kFirstLeaves = 32;
constexpr std::size_t kMostLeaves = 512;
constexpr std::size_t kBytesPerLeaf = 512;

// Reading one leaf is cheaper than loading a page, so only every eighth miss loads one. The leaves
// that every command needs have short names, and always load their page.
constexpr std::uint8_t kMissesPerLoad = 8;
constexpr std::size_t kShortName = 8;

// These divide the budget. They give the most for one record, for a record that is read repeatedly
// and for all filters, and the least that remains beside indexes that cannot be evicted.
constexpr std::size_t kLargestShare = 64;
constexpr std::size_t kRereadShare = 4;
constexpr std::size_t kFiltersShare = 8;
constexpr std::size_t kOthersShare = 4;

// Commands wait while an index is rebuilt, so it survives one more pass for each doubling of this
// size.
constexpr std::size_t kIndexBytesPerRound = 4096;

// A truncated index is small, but rebuilding it reads all hidden leaves. So it survives many
// passes, unless such indexes together exceed their share of the budget.
constexpr std::size_t kSpareRounds = 1024;
constexpr std::size_t kTruncatedShare = 8;

std::string object_key(const KeyCache::Name& key, std::string_view leaf) {
  return storage::object_key(key.partition, key.prefix).append(leaf);
}

absl::Status check(std::string_view record) {
  const auto body = unseal(record);
  return body.ok() ? absl::OkStatus()
                   : absl::DataLossError(absl::StrCat("object record: ", body.status().message()));
}

// Like KeyCache::scan(), but reads the engine.
absl::Status scan_stored(const storage::View& view, const KeyCache::Name& key,
                         std::string_view from, std::string_view end, CachedKey::Visitor visit) {
  const std::string all = object_key(key, "");
  absl::Status corruption;
  const auto visit_checked = [&](std::string_view name, std::string_view record) {
    corruption = check(record);
    return corruption.ok() && visit(name.substr(all.size()), record);
  };
  const absl::Status scanned = view.scan(
      Family::kObjects, object_key(key, from),
      end.empty() ? storage::prefix_end(all) : object_key(key, end), std::cref(visit_checked));
  return scanned.ok() ? corruption : scanned;
}

std::string_view prefix_of(std::string_view storage_key) {
  return layout::is_redis(storage_key) ? storage::collection_prefix(storage_key) : storage_key;
}

bool has_stored_index(const KeyCache::Name& key) {
  return key.indexed != nullptr && key.indexed->may_have(key.prefix);
}

std::uint64_t hash_of(const KeyCache::Name& key) {
  return stable_hash(key.prefix) + key.partition.value;
}

}  // namespace

std::size_t KeyCache::bytes_of(const Entry& entry) {
  constexpr std::size_t kInTables = 48;
  return sizeof entry + kInTables + entry.prefix.size() + entry.leaves.bytes();
}

KeyCache::Entry* KeyCache::find(const Name& key) {
  const auto is_it = [&](const Entry& entry) {
    return entry.partition == key.partition &&
           std::string_view(entry.prefix.data(), entry.prefix.size()) == key.prefix;
  };
  ++lookups_;
  if (last_ != nullptr && is_it(*last_)) return last_;
  const auto found = by_hash_.find(hash_of(key));
  if (found == by_hash_.end()) return nullptr;
  prefetch(found->second, sizeof(Entry));
  if (!is_it(*found->second)) return nullptr;
  found->second->is_used = true;
  return last_ = found->second;
}

KeyCache::Entry* KeyCache::find_or_add(const Name& key) {
  if (bytes_ > budget_bytes_) free_memory();
  if (budget_bytes_ == 0) return nullptr;
  Entry* const found = find(key);
  if (found == nullptr) return scans_ > 0 ? nullptr : add(key);
  // Only reads count as a use of the indexes; replicated writes do not.
  if (found->indexes != nullptr) note_use_of_indexes(*found);
  return found;
}

KeyCache::Entry* KeyCache::add(const Name& key) {
  const std::uint64_t hash = hash_of(key);
  if (const auto other = by_hash_.find(hash); other != by_hash_.end()) {
    if (scans_ > 0) return nullptr;
    drop(*other->second);
  }
  last_ = entries_.emplace_back(std::make_unique<Entry>()).get();
  last_->hash = hash;
  last_->place = static_cast<std::uint32_t>(entries_.size() - 1);
  last_->partition = key.partition;
  last_->prefix.assign(key.prefix.begin(), key.prefix.end());
  by_hash_.emplace(hash, last_);
  bytes_ += bytes_of(*last_);
  return last_;
}

std::string_view KeyCache::to_keep(std::string_view record) const {
  return record.size() > budget_bytes_ / kLargestShare ? CachedKey::kTooLarge : record;
}

template <typename Change>
void KeyCache::change_filter(KeyFilter& filter, Change change) {
  const std::size_t before = filter.bytes();
  change();
  filter_bytes_ += filter.bytes() - before;
  bytes_ += filter.bytes() - before;
}

absl::Status KeyCache::load(const storage::View& view, const Name& key, Entry& entry,
                            std::string_view from, std::string_view until,
                            std::size_t most_leaves) {
  CachedKey::Leaves leaves;
  std::string end = entry.leaves.end_of_unknown(from);
  if (until > from && (end.empty() || until < end)) end = until;
  if (!layout::is_redis(key.prefix)) {
    const auto record = get_stored(view, key, "");
    if (!record.ok()) return record.status();
    if (!record->empty()) leaves.append("", to_keep(*record));
  } else if (KeyFilter& filter = filters_.try_emplace(key.partition, key.partition).first->second;
             !filter.is_absent(key.prefix)) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    const absl::Status scanned = scan_stored(
        view, key, from, std::string(end), [&](std::string_view leaf, std::string_view record) {
          leaves.append(leaf, to_keep(record));
          bytes += record.size();
          if (++count < most_leaves && bytes < most_leaves * kBytesPerLeaf) return true;
          end = storage::next_key(leaf);
          return false;
        });
    if (!scanned.ok()) return scanned;
    const std::size_t most_bytes =
        std::max(budget_bytes_ / kFiltersShare, filter_bytes_) - filter_bytes_;
    if (count == 0 && from.empty() && end.empty())
      change_filter(filter, [&] { filter.note_miss(view, key.leaves_in_partition, most_bytes); });
  }
  bytes_ -= entry.leaves.bytes();
  entry.leaves.learn(from, end, std::move(leaves));
  bytes_ += entry.leaves.bytes();
  return absl::OkStatus();
}

absl::Status KeyCache::load_around(const storage::View& view, const Name& key, Entry& entry,
                                   std::string_view leaf) {
  if (has_stored_index(key)) {
    if (leaf.size() <= kShortName) return load(view, key, entry, leaf, storage::next_key(leaf), 1);
    if (leaf.front() == layout::kListField) return absl::OkStatus();
  } else if (!entry.leaves.find("").has_value()) {
    absl::Status loaded = load(view, key, entry, "", "", kFirstLeaves);
    if (!loaded.ok() || entry.leaves.find(leaf).has_value()) return loaded;
  }
  if (leaf.size() > kShortName && ++entry.misses % kMissesPerLoad != 0) return absl::OkStatus();
  return load(view, key, entry, leaf, "", kFirstLeaves);
}

absl::StatusOr<std::string_view> KeyCache::get_stored(const storage::View& view, const Name& key,
                                                      std::string_view leaf) {
  std::string at = object_key(key, leaf);
  // A command often asks for the same record several times.
  if (at == stored_at_) return std::string_view(stored_);
  stored_at_.clear();
  auto record = view.get(Family::kObjects, at);
  if (!record.ok()) return record.status();
  if (!record->has_value()) return std::string_view();
  stored_ = **std::move(record);
  if (const absl::Status checked = check(stored_); !checked.ok()) return checked;
  if (budget_bytes_ > 0 && to_keep(stored_) == CachedKey::kTooLarge) stored_at_ = std::move(at);
  return std::string_view(stored_);
}

absl::StatusOr<std::string_view> KeyCache::get(const storage::View& view, const Name& key,
                                               std::string_view leaf) {
  Entry* const entry = find_or_add(key);
  if (entry == nullptr) return get_stored(view, key, leaf);
  auto record = entry->leaves.find(leaf);
  if (!record.has_value() && scans_ == 0) {
    if (const absl::Status loaded = load_around(view, key, *entry, leaf); !loaded.ok())
      return loaded;
    record = entry->leaves.find(leaf);
  }
  if (record.has_value() && *record != CachedKey::kTooLarge) return *record;
  auto stored = get_stored(view, key, leaf);
  // Otherwise each command on a part of a large string would read all of it from the engine.
  if (record.has_value() && stored.ok() && scans_ == 0 && layout::is_redis(key.prefix) &&
      stored->size() <= budget_bytes_ / kRereadShare && ++entry->misses % kMissesPerLoad == 0) {
    bytes_ -= entry->leaves.bytes();
    entry->leaves.put(leaf, *stored);
    bytes_ += entry->leaves.bytes();
  }
  return stored;
}

absl::StatusOr<std::string_view> KeyCache::get(const storage::View& view, Partition partition,
                                               std::string_view storage_key) {
  const Name key{partition, prefix_of(storage_key)};
  const std::string_view leaf = storage_key.substr(key.prefix.size());
  if (!layout::is_redis(storage_key)) return get(view, key, leaf);
  Entry* const entry = find(key);
  const auto record = entry == nullptr ? std::nullopt : entry->leaves.find(leaf);
  if (record.has_value() && *record != CachedKey::kTooLarge) return *record;
  return get_stored(view, key, leaf);
}

absl::Status KeyCache::scan(const storage::View& view, const Name& key, std::string_view from,
                            std::string_view end, CachedKey::Visitor visit) {
  std::optional<std::string> unknown;
  absl::Status status;
  const auto visit_whole = [&](std::string_view leaf, std::string_view record) {
    if (record != CachedKey::kTooLarge) return visit(leaf, record);
    status = get_stored(view, key, leaf).status();
    stored_at_.clear();
    return status.ok() && visit(leaf, std::exchange(stored_, {}));
  };
  for (std::size_t leaves = kFirstLeaves;; leaves = std::min(2 * leaves, kMostLeaves)) {
    Entry* const entry = find_or_add(key);
    if (entry == nullptr) return scan_stored(view, key, from, end, visit);
    if (unknown.has_value())
      status = load(view, key, *entry, from, has_stored_index(key) ? end : "", leaves);
    if (!status.ok()) return status;
    ++scans_;
    unknown = entry->leaves.visit(from, end, visit_whole);
    --scans_;
    if (!unknown.has_value()) return status;
    from = *unknown;
    if (scans_ > 0) return scan_stored(view, key, from, end, visit);
  }
}

void KeyCache::put(Partition partition, std::string_view storage_key, std::string_view record,
                   bool is_visible) {
  stored_at_.clear();
  if (entries_.empty() && filters_.empty()) return;
  const Name key{partition, prefix_of(storage_key)};
  const std::string_view leaf = storage_key.substr(key.prefix.size());
  if (const auto filter = filters_.find(partition);
      filter != filters_.end() && !record.empty() && layout::is_redis(storage_key))
    change_filter(filter->second, [&] { filter->second.add(key.prefix); });
  Entry* const entry = find(key);
  if (entry == nullptr) return;
  if (entry->digest.has_value()) {
    const auto before = entry->leaves.find(leaf);
    if (before.has_value() && *before != CachedKey::kTooLarge)
      *entry->digest +=
          layout::digest_of_leaf(leaf, record) - layout::digest_of_leaf(leaf, *before);
    else
      entry->digest.reset();
  }
  bytes_ -= entry->leaves.bytes();
  if (to_keep(record) == CachedKey::kTooLarge) entry->misses = 0;
  entry->leaves.put(leaf, to_keep(record));
  bytes_ += entry->leaves.bytes();
  if (entry->indexes != nullptr && is_visible) {
    entry->indexes->note(leaf);
    recount_indexes(*entry);
  }
  if (bytes_ > budget_bytes_) free_memory();
}

absl::StatusOr<std::uint64_t> KeyCache::digest(const storage::View& view, const Name& key) {
  if (const Entry* known = find(key); known != nullptr && known->digest.has_value())
    return *known->digest;
  std::uint64_t sum = 0;
  const auto add = [&](std::string_view leaf, std::string_view record) {
    sum += layout::digest_of_leaf(leaf, record);
    return true;
  };
  for (const auto& [from, end] : layout::kWatchedLeaves)
    if (const absl::Status scanned = scan(view, key, from, end, add); !scanned.ok()) return scanned;
  if (Entry* const entry = find(key); entry != nullptr) entry->digest = sum;
  return sum;
}

// ---- Rows of stored indexes ---------------------------------------------------------------------

// No storage key starts like a row's key, so a row is cached like a key with a single leaf.
std::optional<std::string_view> KeyCache::find_row(const Name& row) {
  Entry* const entry = find(row);
  return entry == nullptr ? std::nullopt : entry->leaves.find("");
}

void KeyCache::put_row(const Name& row, std::string_view contents) {
  if (scans_ > 0) return;
  Entry* entry = find(row);
  if (contents.empty() || contents.size() > budget_bytes_ / kRereadShare) {
    if (entry != nullptr) drop(*entry);
    return;
  }
  if (entry == nullptr) entry = add(row);
  CachedKey::Leaves leaves;
  leaves.append("", contents);
  bytes_ -= entry->leaves.bytes();
  std::exchange(entry->leaves, {});  // An assignment would keep the old page's memory.
  entry->leaves.learn("", "", std::move(leaves));
  bytes_ += entry->leaves.bytes();
  if (bytes_ > budget_bytes_) free_memory();
}

// ---- Indexes ------------------------------------------------------------------------------------

std::shared_ptr<KeyIndexes> KeyCache::indexes(const Name& key) {
  Entry* entry = find(key);
  if (entry == nullptr) entry = add(key);
  if (entry == nullptr) return std::make_shared<KeyIndexes>();
  if (entry->indexes == nullptr) {
    entry->indexes = std::make_shared<Indexes>();
    entry->indexes->place = indexed_.size();
    indexed_.push_back(entry);
  }
  note_use_of_indexes(*entry);
  return entry->indexes;
}

void KeyCache::charge(const Name& key) {
  Entry* const entry = find(key);
  if (entry == nullptr || entry->indexes == nullptr) return;
  recount_indexes(*entry);
  if (entry->indexes != nullptr) note_use_of_indexes(*entry);
  if (bytes_ > budget_bytes_) free_memory();
}

const KeyIndexes* KeyCache::find_indexes(const Name& key) {
  const Entry* const entry = find(key);
  return entry == nullptr ? nullptr : entry->indexes.get();
}

void KeyCache::truncate_indexes(const Name& key, const std::vector<std::string_view>& survivors) {
  // This frees their contents.
  invalidate_indexes(key);
  const std::shared_ptr<KeyIndexes> held = indexes(key);
  held->truncate(survivors);
  if (const Entry* const entry = find(key); entry != nullptr) {
    Indexes& all = *entry->indexes;
    if (!std::exchange(all.was_truncated, true)) truncated_bytes_ += all.charged;
    all.spare_rounds = kSpareRounds;
  }
  charge(key);
}

void KeyCache::invalidate_indexes(const Name& key, bool only_truncated) {
  Entry* const entry = find(key);
  if (entry == nullptr || entry->indexes == nullptr) return;
  entry->indexes->invalidate(only_truncated);
  recount_indexes(*entry);
}

void KeyCache::invalidate_indexes_under(const Name& keys) {
  // The loop runs backwards, because the last entry replaces one that is removed.
  for (std::size_t place = indexed_.size(); place-- > 0;) {
    Entry* const entry = indexed_[place];
    const std::string_view prefix(entry->prefix.data(), entry->prefix.size());
    if (entry->partition != keys.partition || !prefix.starts_with(keys.prefix)) continue;
    entry->indexes->invalidate(false);
    recount_indexes(*entry);
  }
}

void KeyCache::recount_indexes(Entry& entry) {
  Indexes& all = *entry.indexes;
  if (entry.indexes.use_count() == 1) {
    all.erase_invalid();
    if (all.empty()) return drop_indexes(entry);
  }
  constexpr std::size_t kShared = 24;
  const std::size_t before = std::exchange(all.charged, sizeof all + kShared + all.bytes());
  bytes_ += all.charged - before;
  if (all.was_truncated) truncated_bytes_ += all.charged - before;
}

void KeyCache::note_use_of_indexes(Entry& entry) {
  Indexes& all = *entry.indexes;
  all.rounds = 1 + static_cast<std::size_t>(std::bit_width(all.charged / kIndexBytesPerRound));
}

bool KeyCache::keeps_indexes(Entry& entry) {
  if (entry.indexes == nullptr) return false;
  if (entry.indexes.use_count() > 1) {
    if (std::find(held_.begin(), held_.end(), &entry) == held_.end()) held_.push_back(&entry);
    return true;
  }
  Indexes& all = *entry.indexes;
  const bool may_spare = all.rounds == 0 && truncated_bytes_ <= budget_bytes_ / kTruncatedShare;
  if ((may_spare ? all.spare_rounds : all.rounds)-- > 0) return true;
  drop_indexes(entry);
  return false;
}

void KeyCache::drop_indexes(Entry& entry) {
  if (entry.indexes == nullptr) return;
  std::erase(held_, &entry);
  bytes_ -= entry.indexes->charged;
  if (entry.indexes->was_truncated) truncated_bytes_ -= entry.indexes->charged;
  const std::size_t place = entry.indexes->place;
  indexed_[place] = indexed_.back();
  indexed_[place]->indexes->place = place;
  indexed_.pop_back();
  // A caller that still holds the indexes would miss further changes.
  entry.indexes->invalidate(false);
  entry.indexes.reset();
}

// ---- The budget ---------------------------------------------------------------------------------

std::size_t KeyCache::limit() const {
  std::size_t staying = reserved_bytes_;
  for (const Entry* entry : held_)
    staying += bytes_of(*entry) - entry->leaves.bytes() + entry->indexes->charged;
  return std::max(budget_bytes_, staying + budget_bytes_ / kOthersShare);
}

void KeyCache::drop(Entry& entry) {
  drop_indexes(entry);
  if (last_ == &entry) last_ = nullptr;
  bytes_ -= bytes_of(entry);
  by_hash_.erase(entry.hash);
  const std::uint32_t place = entry.place;
  entries_[place].swap(entries_.back());
  entries_[place]->place = place;
  entries_.pop_back();
}

// Keys and pages that were used since the clock hand last passed survive one more pass.
void KeyCache::free_memory() {
  std::erase_if(held_, [](const Entry* each) { return each->indexes.use_count() == 1; });
  while (scans_ == 0 && bytes_ > limit()) {
    KV_MARK(kResidentEvicted);
    if (++hand_ >= entries_.size()) hand_ = 0;
    Entry& entry = *entries_[hand_];
    const std::size_t before = entry.leaves.bytes();
    const bool is_in_use = keeps_indexes(entry) || (&entry == last_ && before > 0);
    if (!std::exchange(entry.is_used, false) && !is_in_use) {
      drop(entry);
      continue;
    }
    entry.leaves.forget_unused();
    bytes_ -= before - entry.leaves.bytes();
  }
}

void KeyCache::set_budget(std::size_t bytes) {
  budget_bytes_ = bytes;
  // Filters are not evicted, so they must fit into the least that limit() leaves.
  if (filter_bytes_ > budget_bytes_ / kOthersShare) {
    filters_.clear();
    bytes_ -= std::exchange(filter_bytes_, 0);
  }
  if (bytes_ > budget_bytes_) free_memory();
}

void KeyCache::set_reserved(std::size_t bytes) {
  const std::size_t before = std::exchange(reserved_bytes_, bytes);
  bytes_ = bytes_ - before + bytes;
  if (bytes > before && bytes_ > budget_bytes_) free_memory();
}

void KeyCache::clear() {
  stored_at_.clear();
  for (const auto& entry : entries_) drop_indexes(*entry);
  by_hash_.clear();
  entries_.clear();
  filters_.clear();
  filter_bytes_ = 0;
  last_ = nullptr;
  bytes_ = reserved_bytes_;
}

}  // namespace kv
