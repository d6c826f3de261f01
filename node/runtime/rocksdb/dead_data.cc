#include "node/runtime/rocksdb/dead_data.h"

#include <rocksdb/convenience.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "node/base/hash.h"
#include "node/runtime/rocksdb/table_samples.h"

namespace kv::storage {
namespace {

constexpr std::uint64_t kQuietBytesPerTick = 128 << 10;
constexpr std::int64_t kQuietCost = 5;
constexpr std::int64_t kBusyCost = 2;
constexpr std::uint64_t kLeastDeadBytes = 256 << 10;

// What a compaction of a range reads besides that range: the upper levels, and the tables that
// cross its ends.
constexpr std::uint64_t kOverheadBytes = 256 << 20;
// Fewer parts than this say too little about a stretch.
constexpr std::uint64_t kLeastOverheadParts = 16;

// What measuring a family may cost.
constexpr std::uint64_t kMostLookups = 1024;
constexpr std::uint64_t kLeastLookups = 32;
constexpr std::uint64_t kLookupBytes = 128 << 20;

// A family, divided into parts that take the same space on disk.
struct Parts {
  std::vector<TableSample> samples;  // one for each, in the order of keys
  std::uint64_t bytes_each = 0;
};

std::vector<TableSample> all_samples(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                                     const rocksdb::ColumnFamilyMetaData& tables) {
  rocksdb::TablePropertiesCollection properties;
  if (!db.GetPropertiesOfAllTables(family, &properties).ok()) return {};
  std::vector<TableSample> samples;
  for (const auto& level : tables.levels)
    for (const auto& table : level.files) {
      const auto found = properties.find(table.directory + "/" + table.relative_filename);
      if (found == properties.end()) return {};  // compacted meanwhile
      for (TableSample& sample : samples_of(table, *found->second))
        samples.push_back(std::move(sample));
    }
  std::ranges::sort(samples, {}, &TableSample::key);
  return samples;
}

Parts divide(const std::vector<TableSample>& samples) {
  std::uint64_t total = 0;
  double weighted = 0;
  for (const TableSample& sample : samples) {
    total += sample.disk_bytes;
    weighted += static_cast<double>(sample.disk_bytes) * static_cast<double>(sample.entry_bytes);
  }
  if (total == 0) return {};
  const auto entry_bytes = static_cast<std::uint64_t>(weighted / static_cast<double>(total)) + 1;
  const std::uint64_t count = std::clamp(kLookupBytes / entry_bytes, kLeastLookups, kMostLookups);
  Parts parts{{}, total / count + 1};
  std::uint64_t passed = parts.bytes_each / 2;
  for (const TableSample& sample : samples)
    for (passed += sample.disk_bytes; passed >= parts.bytes_each; passed -= parts.bytes_each)
      parts.samples.push_back(sample);
  return parts;
}

// Whether so many writes can have made a noticeable share of it dead.
bool may_have_changed(const Parts& parts, std::uint64_t entries) {
  std::uint64_t largest = 1;
  for (const TableSample& sample : parts.samples) largest = std::max(largest, sample.entry_bytes);
  const std::uint64_t total = parts.samples.size() * parts.bytes_each;
  return entries >= std::min(total, kOverheadBytes) / 32 / largest;
}

// None: a table cannot be read, or the engine stops.
std::optional<std::vector<bool>> find_dead(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                                           const Parts& parts, const std::atomic<bool>& stop) {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  std::vector<bool> is_dead;
  const std::string* looked_up = nullptr;
  std::optional<std::uint64_t> hash;  // of the value that this key has now
  for (const TableSample& sample : parts.samples) {
    if (looked_up == nullptr || *looked_up != sample.key) {
      rocksdb::PinnableSlice value;
      const rocksdb::Status status = db.Get(options, family, sample.key, &value);
      if (stop || (!status.ok() && !status.IsNotFound())) return std::nullopt;
      looked_up = &sample.key;
      hash.reset();
      if (status.ok()) hash = stable_hash(value.ToStringView());
    }
    is_dead.push_back(sample.is_delete || !hash.has_value() ||
                      (sample.value_hash.has_value() && sample.value_hash != hash));
  }
  return is_dead;
}

// Both ends belong to it. None: the range is open there.
struct KeyBounds {
  std::optional<rocksdb::Slice> from;
  std::optional<rocksdb::Slice> to;
};

// Up to the neighbouring samples, because what is dead may reach that far.
KeyBounds bounds_of(const Parts& parts, Stretch stretch) {
  KeyBounds bounds;
  if (stretch.first > 0) bounds.from = parts.samples[stretch.first - 1].key;
  if (stretch.end < parts.samples.size()) bounds.to = parts.samples[stretch.end].key;
  return bounds;
}

// A compaction that meets corruption ends the whole directory. A read costs one partition only.
bool is_intact(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
               const rocksdb::ColumnFamilyMetaData& tables, const KeyBounds& bounds,
               const std::atomic<bool>& stop) {
  const rocksdb::Options options = db.GetOptions(family);
  bool is_upper = true;  // level 0 is merged with the next one that has tables, whatever the range
  for (const auto& level : tables.levels) {
    for (const auto& table : level.files) {
      const bool is_outside =
          (bounds.from.has_value() && bounds.from->compare(table.largestkey) > 0) ||
          (bounds.to.has_value() && bounds.to->compare(table.smallestkey) < 0);
      if (is_outside && !is_upper) continue;
      const std::string path = table.directory + "/" + table.relative_filename;
      if (stop || rocksdb::VerifySstFileChecksum(options, {}, path).IsCorruption()) return false;
    }
    if (level.level > 0 && !level.files.empty()) is_upper = false;
  }
  return true;
}

bool has_snapshots(rocksdb::DB& db) {
  std::uint64_t count = 0;
  return db.GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &count) && count > 0;
}

}  // namespace

std::vector<Stretch> worth_compacting(const std::vector<bool>& is_dead, std::uint64_t part_bytes,
                                      std::int64_t cost) {
  const auto overhead =
      static_cast<std::int64_t>(std::max(kOverheadBytes / part_bytes, kLeastOverheadParts));
  const auto gain_of = [&](std::size_t part) { return is_dead[part] ? cost - 1 : -1; };
  std::vector<Stretch> stretches;
  std::int64_t gain_of_rest = 0;
  for (std::size_t first = 0; first < is_dead.size();) {
    // The best stretch from here on. A gap that costs more than another compaction ends it.
    Stretch best{first, first};
    std::int64_t best_gain = 0;
    std::int64_t gain = 0;
    for (std::size_t part = first; part < is_dead.size(); ++part) {
      gain += gain_of(part);
      if (gain < 0 || gain < best_gain - overhead) break;
      if (gain <= best_gain) continue;
      best_gain = gain;
      best.end = part + 1;
    }
    if (best_gain >= overhead) {
      stretches.push_back(best);
      first = best.end;
    } else {
      gain_of_rest += gain_of(first++);
    }
  }
  // What stays in the stretches is alive, and would be read again.
  std::int64_t gain_of_all = gain_of_rest;
  for (const Stretch& stretch : stretches)
    for (std::size_t part = stretch.first; part < stretch.end; ++part)
      gain_of_all -= is_dead[part] ? 0 : 1;
  const auto dead = static_cast<std::uint64_t>(std::ranges::count(is_dead, true));
  if (gain_of_all >= 0 && dead * part_bytes >= kLeastDeadBytes) return {{0, is_dead.size()}};
  return stretches;
}

DeadData::DeadData(rocksdb::DB& db, std::span<rocksdb::ColumnFamilyHandle* const> families,
                   std::function<std::uint64_t()> free_bytes)
    : db_(db), free_bytes_(std::move(free_bytes)) {
  for (auto* handle : families) families_.push_back({handle});
}

bool DeadData::tick() {
  recent_bytes_ = recent_bytes_ / 2 + bytes_.exchange(0, std::memory_order_relaxed);
  const bool is_quiet = recent_bytes_ < 2 * kQuietBytesPerTick;
  ticks_since_look_ = std::min(ticks_since_look_ + 1, kBusyTicks);
  // A snapshot keeps what is dead for all others.
  if (ticks_since_look_ < (is_quiet ? kQuietTicks : kBusyTicks) || has_snapshots(db_)) return false;
  ticks_since_look_ = 0;
  const std::uint64_t entries = entries_.exchange(0, std::memory_order_relaxed);
  bool has_compacted = false;
  for (Family& family : families_) {
    family.unseen_entries += entries;
    if (family.unseen_entries > 0) has_compacted |= reclaim(family, is_quiet);
  }
  return has_compacted;
}

// RocksDB compacts in steps, and removes the tables of a step when it has written the new ones.
bool DeadData::has_room_to_rewrite(std::uint64_t live_bytes) const {
  std::error_code error;
  const std::uintmax_t available = free_bytes_ != nullptr
                                       ? free_bytes_()
                                       : std::filesystem::space(db_.GetName(), error).available;
  return !error && available / 2 >= std::min(live_bytes, 2 * kOverheadBytes);
}

// Where it has to give up, the entries stay unseen, and the next look tries again.
bool DeadData::reclaim(Family& family, bool is_quiet) {
  rocksdb::ColumnFamilyMetaData tables;
  db_.GetColumnFamilyMetaData(family.handle, &tables);
  if (tables.size < kLeastDeadBytes) return false;
  const Parts parts = divide(all_samples(db_, family.handle, tables));
  if (parts.samples.empty() || !may_have_changed(parts, family.unseen_entries)) return false;
  const auto is_dead = find_dead(db_, family.handle, parts, is_stopping_);
  if (!is_dead.has_value()) return false;

  rocksdb::CompactRangeOptions options;
  options.canceled = &is_stopping_;
  // Or a table that is merely moved to the last level would keep its deletes.
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  bool has_compacted = false;
  for (const Stretch stretch :
       worth_compacting(*is_dead, parts.bytes_each, is_quiet ? kQuietCost : kBusyCost)) {
    // The upper levels and the tables across its ends are rewritten too.
    std::uint64_t live_bytes = std::min<std::uint64_t>(
        (is_dead->size() - (stretch.end - stretch.first)) * parts.bytes_each, kOverheadBytes);
    for (std::size_t part = stretch.first; part < stretch.end; ++part)
      live_bytes += (*is_dead)[part] ? 0 : parts.bytes_each;
    if (!has_room_to_rewrite(live_bytes)) return has_compacted;
    const KeyBounds bounds = bounds_of(parts, stretch);
    if (!is_intact(db_, family.handle, tables, bounds, is_stopping_)) continue;
    const rocksdb::Status status =
        db_.CompactRange(options, family.handle, bounds.from.has_value() ? &*bounds.from : nullptr,
                         bounds.to.has_value() ? &*bounds.to : nullptr);
    if (!status.ok()) return has_compacted;
    has_compacted = true;
  }
  if (is_quiet) family.unseen_entries = 0;
  return has_compacted;
}

}  // namespace kv::storage
