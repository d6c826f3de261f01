// The size limits that a shard knows, the counts (size_count.h) of the partitions in which it
// enforces them, and when keys were used. Without a limit it listens to nothing and holds nothing.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/redis/eviction/size_count.h"
#include "node/ring/ring.h"

namespace kv::redis {

class DatabaseSizes : private LeafWatch::Meter {
 public:
  struct Share {                       // of one partition
    std::optional<SizeCount> count{};  // none: another node enforces the limit
    std::uint64_t evicted_keys = 0;
    std::uint64_t rejected_commands = 0;
    Instant far_over_since = kNever;  // the limit, while another region is to evict
  };
  struct Database {
    SizeLimit limit{};
    std::map<Partition, Share> shares{};
  };
  using Databases = std::map<std::string, Database, std::less<>>;  // by their names

  // So long uses gather for a report, and a key is named once meanwhile.
  static constexpr std::int64_t kReportMs = 10;

  // Both outlive it.
  DatabaseSizes(LeafWatch& watch, const Ring& ring) : watch_(watch), ring_(ring) {}
  DatabaseSizes(const DatabaseSizes&) = delete;
  DatabaseSizes& operator=(const DatabaseSizes&) = delete;
  ~DatabaseSizes() override { watch_.measure(nullptr); }

  void set_limits(const SizeLimits& limits);
  bool empty() const { return databases_.empty(); }
  Databases& all() { return databases_; }
  Database* find(std::string_view name);  // null: it has no limit
  bool is_in(const Database& database, Partition partition) const;

  // Begins to count, if it does not yet.
  SizeCount& count_of(Database& database, const Keyspace& keyspace, WallMs now);
  void fit_memory();
  // Some count may have become urgent since the last call.
  bool take_urgent() { return std::exchange(is_urgent_, false); }
  bool is_urgent() const { return is_urgent_; }
  // `stands_for_all`: whether this node's count is the one to be shown, of those in all regions.
  std::map<std::string, DatabaseStatus> status(
      NodeIndex self, absl::FunctionRef<bool(const std::string&, Partition)> stands_for_all) const;
  std::uint64_t share_of(const SizeLimit& limit) const;  // of each partition

  // A command has used a key here. The partition's other replicas are to hear of it: one of them
  // evicts, or may have to later.
  bool tracks_uses() const { return tracks_uses_; }
  void note_use(Partition partition, const std::string& database, const std::string& key,
                WallMs now);
  bool has_reports() const { return !reports_.empty(); }
  std::map<Partition, std::string> take_reports(WallMs now);
  void on_report(std::string_view report, WallMs now);

 private:
  void on_resize(Partition partition, std::string_view storage_key,
                 const LeafWatch::Resize& resize) override;
  void on_change_of_key(Partition partition, std::string_view prefix) override;
  void on_change_of_all() override;
  SizeCount* count_for(Partition partition, std::string_view storage_key);

  LeafWatch& watch_;
  const Ring& ring_;
  UseTimes uses_;
  Databases databases_;
  bool is_urgent_ = false;
  bool tracks_uses_ = false;
  std::map<Partition, std::string> reports_;  // hashes, little-endian
  WallMs reported_at_{};
};

}  // namespace kv::redis
