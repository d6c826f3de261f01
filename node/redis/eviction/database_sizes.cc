#include "node/redis/eviction/database_sizes.h"

#include <algorithm>

namespace kv::redis {
namespace {

constexpr std::size_t kMemoryOfCounts = 16 << 20;
constexpr std::size_t kHashBytes = 8;
// Of one partition. More uses than these between two reports are left out.
constexpr std::size_t kMostReportBytes = 16'384 * kHashBytes;

}  // namespace

void DatabaseSizes::set_limits(const SizeLimits& limits) {
  std::erase_if(databases_, [&](const auto& each) {
    const auto limit = limits.find(each.first);
    return limit == limits.end() || limit->second.max_bytes == 0;
  });
  is_urgent_ = false;
  tracks_uses_ = false;
  for (const auto& [name, limit] : limits) {
    if (limit.max_bytes == 0) continue;
    Database& database = databases_[name];
    const SizeLimit before = std::exchange(database.limit, limit);
    for (auto& [partition, share] : database.shares) {
      if (before.database != limit.database || before.eviction != limit.eviction)
        share.count.reset();
      if (share.count.has_value()) share.count->set_max_bytes(share_of(limit));
    }
    tracks_uses_ |= is_lru(limit.eviction);
  }
  if (!tracks_uses_) uses_.clear();
  watch_.measure(databases_.empty() ? nullptr : this);
}

DatabaseSizes::Database* DatabaseSizes::find(std::string_view name) {
  const auto found = databases_.find(name);
  return found == databases_.end() ? nullptr : &found->second;
}

bool DatabaseSizes::is_in(const Database& database, Partition partition) const {
  const storage::Bucket& bucket = database.limit.database;
  if (!bucket.is_single_partition()) return partition.value < ring_.partitions();
  return partition == ring_.partition_of(storage::placement_of(storage::prefix_of(bucket, "any")));
}

std::uint64_t DatabaseSizes::share_of(const SizeLimit& limit) const {
  return limit.database.is_single_partition() ? limit.max_bytes
                                              : limit.max_bytes / ring_.partitions();
}

SizeCount& DatabaseSizes::count_of(Database& database, const Keyspace& keyspace, WallMs now) {
  std::optional<SizeCount>& count = database.shares[keyspace.replica().partition()].count;
  if (!count.has_value()) count.emplace(database.limit, share_of(database.limit), uses_);
  count->catch_up(keyspace, now);
  is_urgent_ |= count->is_urgent();
  return *count;
}

void DatabaseSizes::fit_memory() {
  std::size_t total = 0;
  std::size_t counts = 0;
  for (const auto& [name, database] : databases_)
    for (const auto& [partition, share] : database.shares) {
      if (!share.count.has_value()) continue;
      total += share.count->memory();
      ++counts;
    }
  if (total <= kMemoryOfCounts) return;
  for (auto& [name, database] : databases_)
    for (auto& [partition, share] : database.shares)
      if (share.count.has_value()) share.count->fit_memory(kMemoryOfCounts / counts);
}

std::map<std::string, DatabaseStatus> DatabaseSizes::status(
    NodeIndex self, absl::FunctionRef<bool(const std::string&, Partition)> stands_for_all) const {
  std::map<std::string, DatabaseStatus> all;
  for (const auto& [name, database] : databases_) {
    DatabaseStatus& sum = all[name];
    sum.max_bytes = database.limit.max_bytes;
    const bool is_strict = database.limit.database.policy == PolicyKind::kStrict;
    for (const auto& [partition, share] : database.shares) {
      // Every replica counts strict keys, and the preferred one stands for all.
      if (share.count.has_value() &&
          (is_strict ? ring_.replicas(partition).front() == self : stands_for_all(name, partition)))
        sum.used_bytes += share.count->bytes();
      sum.evicted_keys += share.evicted_keys;
      sum.rejected_commands += share.rejected_commands;
    }
  }
  return all;
}

// ---- Changes ------------------------------------------------------------------------------------

SizeCount* DatabaseSizes::count_for(Partition partition, std::string_view storage_key) {
  Database* const database = find(storage::bucket_of(storage_key));
  if (database == nullptr) return nullptr;
  const auto share = database->shares.find(partition);
  return share == database->shares.end() || !share->second.count.has_value()
             ? nullptr
             : &*share->second.count;
}

void DatabaseSizes::on_resize(Partition partition, std::string_view storage_key,
                              const LeafWatch::Resize& resize) {
  SizeCount* const count = count_for(partition, storage_key);
  if (count == nullptr) return;
  count->on_resize(storage_key, resize);
  is_urgent_ |= count->is_urgent();
}

void DatabaseSizes::on_change_of_key(Partition partition, std::string_view prefix) {
  if (SizeCount* const count = count_for(partition, prefix); count != nullptr)
    count->on_change_of_key(prefix, false);
}

void DatabaseSizes::on_change_of_all() {
  for (auto& [name, database] : databases_)
    for (auto& [partition, share] : database.shares) share.count.reset();
}

// ---- Uses ---------------------------------------------------------------------------------------

void DatabaseSizes::note_use(Partition partition, const std::string& database,
                             const std::string& key, WallMs now) {
  const Database* const known = find(database);
  if (known == nullptr || !is_lru(known->limit.eviction)) return;
  const std::uint64_t hash = UseTimes::hash_of(database, key);
  const WallMs before = uses_.note(hash, now);
  if (before <= now && now.ms - before.ms < kReportMs && before > reported_at_) return;
  std::string& report = reports_[partition];
  if (report.size() >= kMostReportBytes) return;
  for (std::size_t i = 0; i < kHashBytes; ++i) report.push_back(static_cast<char>(hash >> (8 * i)));
}

std::map<Partition, std::string> DatabaseSizes::take_reports(WallMs now) {
  reported_at_ = now;
  return std::exchange(reports_, {});
}

void DatabaseSizes::on_report(std::string_view report, WallMs now) {
  for (; tracks_uses_ && report.size() >= kHashBytes; report.remove_prefix(kHashBytes)) {
    std::uint64_t hash = 0;
    for (std::size_t i = 0; i < kHashBytes; ++i)
      hash |= std::uint64_t{static_cast<unsigned char>(report[i])} << (8 * i);
    uses_.note(hash, now);
  }
}

}  // namespace kv::redis
