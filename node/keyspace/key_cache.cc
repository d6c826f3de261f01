#include "node/replica/residents.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/hash.h"
#include "node/base/sealed.h"
#include "node/base/simulation.h"
#include "node/storage/database.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// What one seek loads: at first, and when a scan goes on and on.
constexpr std::size_t kFirstLeaves = 32;
constexpr std::size_t kMostLeaves = 512;
constexpr std::size_t kBytesPerLeaf = 512;

// A single read costs less than loading its neighbours, so only one in so many does that. The leaves
// that every command asks for have short names, and always do.
constexpr std::uint8_t kMissesPerLoad = 8;
constexpr std::size_t kShortName = 8;

constexpr std::size_t kLargestShare = 64;  // no record takes more than one in so many bytes
constexpr std::size_t kRereadShare = 4;    // nor one that is read again and again
constexpr std::size_t kFiltersShare = 8;   // nor do all filters
constexpr std::size_t kOthersShare = 4;    // is left beside indexes that have to stay

// Commands wait while an index is read, so it stays for one more round each time that this doubles.
constexpr std::size_t kIndexBytesPerRound = 4096;

// One that was cut is small, but to read it anew walks all that is hidden. So it stays for long,
// unless all of those take more than one in so many bytes.
constexpr std::size_t kSpareRounds = 1024;
constexpr std::size_t kCutShare = 8;

std::string object_key(const Residents::Name& key, std::string_view leaf) {
  return storage::object_key(key.partition, key.prefix).append(leaf);
}

absl::Status check(std::string_view record) {
  const auto body = unseal(record);
  return body.ok() ? absl::OkStatus()
                   : absl::DataLossError(absl::StrCat("object record: ", body.status().message()));
}

// As Residents::scan, from the engine.
absl::Status scan_stored(const storage::View& view, const Residents::Name& key,
                         std::string_view from, std::string_view end, ResidentKey::Visitor visit) {
  const std::string all = object_key(key, "");
  absl::Status damaged;
  const auto visit_checked = [&](std::string_view name, std::string_view record) {
    damaged = check(record);
    return damaged.ok() && visit(name.substr(all.size()), record);
  };
  const absl::Status scanned = view.scan(
      Family::kObjects, object_key(key, from),
      end.empty() ? storage::prefix_end(all) : object_key(key, end), std::cref(visit_checked));
  return scanned.ok() ? damaged : scanned;
}

bool is_of_database(std::string_view storage_key) {
  return PolicyKind{storage_key.front()} == PolicyKind::kRedis;
}

std::string_view prefix_of(std::string_view storage_key) {
  return is_of_database(storage_key) ? storage::collection_prefix(storage_key) : storage_key;
}

std::uint64_t hash_of(const Residents::Name& key) {
  return stable_hash(key.prefix) + key.partition.value;
}

}  // namespace

std::size_t Residents::bytes_of(const Resident& resident) {
  constexpr std::size_t kInTables = 48;
  return sizeof resident + kInTables + resident.prefix.size() + resident.leaves.bytes();
}

Residents::Resident* Residents::find(const Name& key) {
  const auto is_it = [&](const Resident& resident) {
    return resident.partition == key.partition &&
           std::string_view(resident.prefix.data(), resident.prefix.size()) == key.prefix;
  };
  if (last_ != nullptr && is_it(*last_)) return last_;
  const auto found = by_hash_.find(hash_of(key));
  if (found == by_hash_.end() || !is_it(*found->second)) return nullptr;
  found->second->is_used = true;
  return last_ = found->second;
}

Residents::Resident* Residents::find_or_add(const Name& key) {
  if (bytes_ > most_bytes_) free_memory();
  if (most_bytes_ == 0) return nullptr;
  Resident* const found = find(key);
  if (found == nullptr) return scans_ > 0 ? nullptr : add(key);
  if (found->indexes != nullptr) note_use_of_indexes(*found);  // not so by the writes of others
  return found;
}

Residents::Resident* Residents::add(const Name& key) {
  const std::uint64_t hash = hash_of(key);
  if (const auto other = by_hash_.find(hash); other != by_hash_.end()) {
    if (scans_ > 0) return nullptr;
    drop(*other->second);
  }
  last_ = all_.emplace_back(std::make_unique<Resident>()).get();
  last_->hash = hash;
  last_->place = static_cast<std::uint32_t>(all_.size() - 1);
  last_->partition = key.partition;
  last_->prefix.assign(key.prefix.begin(), key.prefix.end());
  by_hash_.emplace(hash, last_);
  bytes_ += bytes_of(*last_);
  return last_;
}

std::string_view Residents::to_keep(std::string_view record) const {
  return record.size() > most_bytes_ / kLargestShare ? ResidentKey::kTooLarge : record;
}

template <typename Change>
void Residents::change_filter(KeyFilter& filter, Change change) {
  const std::size_t before = filter.bytes();
  change();
  filter_bytes_ += filter.bytes() - before;
  bytes_ += filter.bytes() - before;
}

absl::Status Residents::load(const storage::View& view, const Name& key, Resident& resident,
                             std::string_view from, std::size_t most_leaves) {
  ResidentKey::Leaves leaves;
  std::string end = resident.leaves.end_of_unknown(from);
  if (!is_of_database(key.prefix)) {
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
    const std::size_t most_bytes = most_bytes_ / kFiltersShare - filter_bytes_;
    if (count == 0 && from.empty() && end.empty())
      change_filter(filter, [&] { filter.note_miss(view, key.leaves_in_partition, most_bytes); });
  }
  bytes_ -= resident.leaves.bytes();
  resident.leaves.learn(from, end, std::move(leaves));
  bytes_ += resident.leaves.bytes();
  return absl::OkStatus();
}

absl::StatusOr<std::string_view> Residents::get_stored(const storage::View& view, const Name& key,
                                                       std::string_view leaf) {
  std::string at = object_key(key, leaf);
  if (at == stored_at_) return std::string_view(stored_);  // a command asks several times
  stored_at_.clear();
  auto record = view.get(Family::kObjects, at);
  if (!record.ok()) return record.status();
  if (!record->has_value()) return std::string_view();
  stored_ = **std::move(record);
  if (const absl::Status checked = check(stored_); !checked.ok()) return checked;
  if (most_bytes_ > 0 && to_keep(stored_) == ResidentKey::kTooLarge) stored_at_ = std::move(at);
  return std::string_view(stored_);
}

absl::StatusOr<std::string_view> Residents::get(const storage::View& view, const Name& key,
                                                std::string_view leaf) {
  Resident* const resident = find_or_add(key);
  if (resident == nullptr) return get_stored(view, key, leaf);
  auto record = resident->leaves.find(leaf);
  if (!record.has_value() && scans_ == 0 && !resident->leaves.find("").has_value()) {
    const absl::Status loaded = load(view, key, *resident, "", kFirstLeaves);
    if (!loaded.ok()) return loaded;
    record = resident->leaves.find(leaf);
  }
  if (!record.has_value() && scans_ == 0 &&
      (leaf.size() <= kShortName || ++resident->misses % kMissesPerLoad == 0)) {
    const absl::Status loaded = load(view, key, *resident, leaf, kFirstLeaves);
    if (!loaded.ok()) return loaded;
    record = resident->leaves.find(leaf);
  }
  if (record.has_value() && *record != ResidentKey::kTooLarge) return *record;
  auto stored = get_stored(view, key, leaf);
  // Commands about parts of a large string would read all of it each time.
  if (record.has_value() && stored.ok() && scans_ == 0 && is_of_database(key.prefix) &&
      stored->size() <= most_bytes_ / kRereadShare && ++resident->misses % kMissesPerLoad == 0) {
    bytes_ -= resident->leaves.bytes();
    resident->leaves.put(leaf, *stored);
    bytes_ += resident->leaves.bytes();
  }
  return stored;
}

absl::StatusOr<std::string_view> Residents::get(const storage::View& view, Partition partition,
                                                std::string_view storage_key) {
  const Name key{partition, prefix_of(storage_key)};
  const std::string_view leaf = storage_key.substr(key.prefix.size());
  if (!is_of_database(storage_key)) return get(view, key, leaf);
  Resident* const resident = find(key);
  const auto record = resident == nullptr ? std::nullopt : resident->leaves.find(leaf);
  if (record.has_value() && *record != ResidentKey::kTooLarge) return *record;
  return get_stored(view, key, leaf);
}

absl::Status Residents::scan(const storage::View& view, const Name& key, std::string_view from,
                             std::string_view end, ResidentKey::Visitor visit) {
  std::optional<std::string> unknown;
  absl::Status status;
  const auto visit_whole = [&](std::string_view leaf, std::string_view record) {
    if (record != ResidentKey::kTooLarge) return visit(leaf, record);
    status = get_stored(view, key, leaf).status();
    stored_at_.clear();
    return status.ok() && visit(leaf, std::exchange(stored_, {}));
  };
  for (std::size_t leaves = kFirstLeaves;; leaves = std::min(2 * leaves, kMostLeaves)) {
    Resident* const resident = find_or_add(key);
    if (resident == nullptr) return scan_stored(view, key, from, end, visit);
    if (unknown.has_value()) status = load(view, key, *resident, from, leaves);
    if (!status.ok()) return status;
    ++scans_;
    unknown = resident->leaves.visit(from, end, visit_whole);
    --scans_;
    if (!unknown.has_value()) return status;
    from = *unknown;
    if (scans_ > 0) return scan_stored(view, key, from, end, visit);
  }
}

void Residents::put(Partition partition, std::string_view storage_key, std::string_view record,
                    bool is_shown) {
  stored_at_.clear();
  if (all_.empty() && filters_.empty()) return;
  const Name key{partition, prefix_of(storage_key)};
  const std::string_view leaf = storage_key.substr(key.prefix.size());
  if (const auto filter = filters_.find(partition);
      filter != filters_.end() && !record.empty() && is_of_database(storage_key))
    change_filter(filter->second, [&] { filter->second.add(key.prefix); });
  Resident* const resident = find(key);
  if (resident == nullptr) return;
  if (resident->digest.has_value()) {
    const auto before = resident->leaves.find(leaf);
    if (before.has_value() && *before != ResidentKey::kTooLarge)
      *resident->digest +=
          storage::digest_of_leaf(leaf, record) - storage::digest_of_leaf(leaf, *before);
    else
      resident->digest.reset();
  }
  bytes_ -= resident->leaves.bytes();
  if (to_keep(record) == ResidentKey::kTooLarge) resident->misses = 0;
  resident->leaves.put(leaf, to_keep(record));
  bytes_ += resident->leaves.bytes();
  if (resident->indexes != nullptr && is_shown) {
    resident->indexes->note(leaf);
    recount_indexes(*resident);
  }
  if (bytes_ > most_bytes_) free_memory();
}

absl::StatusOr<std::uint64_t> Residents::digest(const storage::View& view, const Name& key) {
  if (const Resident* known = find(key); known != nullptr && known->digest.has_value())
    return *known->digest;
  std::uint64_t sum = 0;
  const auto add = [&](std::string_view leaf, std::string_view record) {
    sum += storage::digest_of_leaf(leaf, record);
    return true;
  };
  for (const auto& [from, end] : storage::kWatchedLeaves)
    if (const absl::Status scanned = scan(view, key, from, end, add); !scanned.ok()) return scanned;
  if (Resident* const resident = find(key); resident != nullptr) resident->digest = sum;
  return sum;
}

// ---- Indexes ------------------------------------------------------------------------------------

std::shared_ptr<KeyIndexes> Residents::indexes(const Name& key) {
  Resident* resident = find(key);
  if (resident == nullptr) resident = add(key);
  if (resident == nullptr) return std::make_shared<KeyIndexes>();
  if (resident->indexes == nullptr) {
    resident->indexes = std::make_shared<Indexes>();
    resident->indexes->place = indexed_.size();
    indexed_.push_back(resident);
  }
  note_use_of_indexes(*resident);
  return resident->indexes;
}

void Residents::charge(const Name& key) {
  Resident* const resident = find(key);
  if (resident == nullptr || resident->indexes == nullptr) return;
  recount_indexes(*resident);
  if (resident->indexes != nullptr) note_use_of_indexes(*resident);
  if (bytes_ > most_bytes_) free_memory();
}

const KeyIndexes* Residents::find_indexes(const Name& key) {
  const Resident* const resident = find(key);
  return resident == nullptr ? nullptr : resident->indexes.get();
}

void Residents::cut_indexes(const Name& key, const std::vector<std::string_view>& left) {
  lose_indexes(key);  // which frees what they hold
  const std::shared_ptr<KeyIndexes> held = indexes(key);
  held->cut(left);
  if (const Resident* const resident = find(key); resident != nullptr) {
    Indexes& all = *resident->indexes;
    if (!std::exchange(all.was_cut, true)) cut_bytes_ += all.charged;
    all.spare_rounds = kSpareRounds;
  }
  charge(key);
}

void Residents::lose_indexes(const Name& key, bool only_cut) {
  Resident* const resident = find(key);
  if (resident == nullptr || resident->indexes == nullptr) return;
  resident->indexes->lose(only_cut);
  recount_indexes(*resident);
}

void Residents::lose_indexes_under(const Name& keys) {
  // Backwards, for the last takes the place of one that goes.
  for (std::size_t place = indexed_.size(); place-- > 0;) {
    Resident* const resident = indexed_[place];
    const std::string_view prefix(resident->prefix.data(), resident->prefix.size());
    if (resident->partition != keys.partition || !prefix.starts_with(keys.prefix)) continue;
    resident->indexes->lose(false);
    recount_indexes(*resident);
  }
}

void Residents::recount_indexes(Resident& resident) {
  Indexes& all = *resident.indexes;
  if (resident.indexes.use_count() == 1) {
    all.erase_lost();
    if (all.empty()) return drop_indexes(resident);
  }
  constexpr std::size_t kShared = 24;
  const std::size_t before = std::exchange(all.charged, sizeof all + kShared + all.bytes());
  bytes_ += all.charged - before;
  if (all.was_cut) cut_bytes_ += all.charged - before;
}

void Residents::note_use_of_indexes(Resident& resident) {
  Indexes& all = *resident.indexes;
  all.rounds = 1 + static_cast<std::size_t>(std::bit_width(all.charged / kIndexBytesPerRound));
  if (all.charged > most_bytes_ - most_bytes_ / kOthersShare) {
    large_ = &resident;
    ++uses_of_large_;
  } else if (large_ == &resident) {
    large_ = nullptr;
  }
}

// As the hand passes.
bool Residents::keeps_indexes(Resident& resident) {
  if (resident.indexes == nullptr) return false;
  if (resident.indexes.use_count() > 1) {
    if (std::find(held_.begin(), held_.end(), &resident) == held_.end()) held_.push_back(&resident);
    return true;
  }
  Indexes& all = *resident.indexes;
  const bool may_spare = all.rounds == 0 && cut_bytes_ <= most_bytes_ / kCutShare;
  if ((may_spare ? all.spare_rounds : all.rounds)-- > 0) return true;
  drop_indexes(resident);
  return false;
}

void Residents::drop_indexes(Resident& resident) {
  if (resident.indexes == nullptr) return;
  if (large_ == &resident) large_ = nullptr;
  std::erase(held_, &resident);
  bytes_ -= resident.indexes->charged;
  if (resident.indexes->was_cut) cut_bytes_ -= resident.indexes->charged;
  const std::size_t place = resident.indexes->place;
  indexed_[place] = indexed_.back();
  indexed_[place]->indexes->place = place;
  indexed_.pop_back();
  resident.indexes->lose(false);  // whoever holds them hears of no more changes
  resident.indexes.reset();
}

// ---- The budget ---------------------------------------------------------------------------------

std::size_t Residents::limit() const {
  const auto without_records = [](const Resident& resident) {
    return bytes_of(resident) - resident.leaves.bytes() + resident.indexes->charged;
  };
  std::size_t staying = large_ == nullptr ? 0 : without_records(*large_);
  for (const Resident* resident : held_)
    if (resident != large_) staying += without_records(*resident);
  return std::max(most_bytes_, staying + most_bytes_ / kOthersShare);
}

void Residents::drop(Resident& resident) {
  drop_indexes(resident);
  if (last_ == &resident) last_ = nullptr;
  bytes_ -= bytes_of(resident);
  by_hash_.erase(resident.hash);
  const std::uint32_t place = resident.place;
  all_[place].swap(all_.back());
  all_[place]->place = place;
  all_.pop_back();
}

// What was used since the hand last passed stays for one more round: keys, and the pages of large keys.
void Residents::free_memory() {
  std::erase_if(held_, [](const Resident* each) { return each->indexes.use_count() == 1; });
  while (scans_ == 0 && bytes_ > limit()) {
    KV_MARK(kResidentEvicted);
    if (++hand_ >= all_.size()) hand_ = 0;
    Resident& resident = *all_[hand_];
    const std::size_t before = resident.leaves.bytes();
    const bool is_in_use = keeps_indexes(resident) || (&resident == last_ && before > 0);
    if (!std::exchange(resident.is_used, false) && !is_in_use) {
      drop(resident);
      continue;
    }
    resident.leaves.forget_unused();
    bytes_ -= before - resident.leaves.bytes();
  }
}

Residents::Excess Residents::excess() const {
  Excess excess{.bytes = bytes_ - std::min(bytes_, most_bytes_), .uses = uses_of_large_};
  if (large_ != nullptr) excess.prefix = {large_->prefix.data(), large_->prefix.size()};
  return excess;
}

void Residents::drop_excess() {
  if (large_ != nullptr && large_->indexes.use_count() == 1) drop(*large_);
  if (bytes_ > most_bytes_) free_memory();
}

void Residents::clear() {
  stored_at_.clear();
  for (const auto& resident : all_) drop_indexes(*resident);
  by_hash_.clear();
  all_.clear();
  filters_.clear();
  filter_bytes_ = 0;
  last_ = nullptr;
  bytes_ = 0;
}

}  // namespace kv
