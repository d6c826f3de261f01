// What a SizeGuard knows about one database: its limit, the data that is copied into it, and what
// the nodes have evicted since the copy began. It does no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/commands/migrate/errors.h"
#include "kv/types.h"

namespace kv::cli::migrate {

class DatabaseUsage {
 public:
  void count(std::string_view key, std::uint64_t bytes);
  void note_full() { was_full_ = true; }

  // Takes the database's definition and the status of all nodes, which may be left out if there is
  // no limit. Evictions are counted from the first call. `now_ms` is the time since 1970.
  void observe(const client::Bucket& bucket, const std::vector<client::NodeStatus>& nodes,
               std::int64_t now_ms);

  bool has_lost_data() const { return was_full_ || evicted_keys_ > 0; }
  // Whether the database has an eviction policy, and may have come near its limit.
  bool may_evict() const { return evicts_ && sufficient_limit() > max_bytes_; }

  // Returns a limit that holds the data if it is divided among so many partitions.
  std::uint64_t sufficient_limit(std::uint64_t shares) const;

  // The results of SizeGuard::check_fit and SizeGuard::verify for this database.
  std::optional<Fatal> check_fit(const std::string& bucket) const;
  std::optional<Fatal> verify(const std::string& bucket) const;

  // Convert to and from one line of text.
  std::string encode() const;
  static DatabaseUsage decode(const std::string& line);

 private:
  struct Counter {
    std::int64_t started_ms = 0;
    std::int64_t uptime_ms = 0;
    std::uint64_t evicted_keys = 0;
  };

  void add_evictions(const std::string& id, const Counter& counter);
  void note_gap() { has_gap_ |= may_evict(); }
  std::uint64_t sufficient_limit() const { return sufficient_limit(shares_); }
  Fatal error(ExitCode code, const std::string& bucket, const std::string& what) const;

  std::int64_t began_ms_ = 0;    // the time of the first observation
  std::uint64_t max_bytes_ = 0;  // 0: no limit
  bool evicts_ = false;
  std::uint64_t shares_ = 1;  // A sharded database divides its limit among the partitions.

  std::uint64_t counted_ = 0;
  std::vector<std::uint64_t> counted_by_slot_;
  std::uint64_t largest_slot_ = 0;
  std::uint64_t used_at_start_ = 0;
  std::uint64_t used_ = 0;
  std::uint64_t most_used_ = 0;

  std::map<std::string, Counter> counters_;  // by node, as last seen
  std::uint64_t evicted_keys_ = 0;
  bool was_full_ = false;
  bool has_gap_ = false;     // A counter was lost while the database may have been evicting.
  std::string silent_node_;  // a node that is missing from the last observation
};

}  // namespace kv::cli::migrate
