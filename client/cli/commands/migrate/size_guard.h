// Finds out whether the size limit of a Redis database has cost a copy some of its data.
//
// A full database acknowledges a write and evicts keys afterwards, so the replies do not show the
// loss. The guard therefore follows the eviction counter of every node. It also adds up the size of
// the data, so that its error can name a limit that is large enough.
//
// Databases are named by their buckets in Dunlin. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/commands/migrate/database_usage.h"
#include "client/cli/commands/migrate/errors.h"
#include "kv/client.h"
#include "proto/shared/rdb/value.h"

namespace kv::cli::migrate {

// Estimate what a key, or one element with `bytes` of name and value, counts against a size limit.
std::uint64_t limited_size(std::string_view key, const rdb::Value& value);
std::uint64_t limited_size(std::string_view key, std::size_t bytes);

class SizeGuard {
 public:
  // The client outlives the guard.
  SizeGuard(client::Client& client, std::chrono::milliseconds timeout);

  // Call this, or count(), before the first write to a database. Later calls are cheap.
  void watch(const std::string& bucket);
  // Adds a key, or an element of it, to the data that the database must hold.
  void count(const std::string& bucket, std::string_view key, std::uint64_t bytes);
  // Notes that a write was rejected because the database is full.
  void note_full(const std::string& bucket);
  // Forgets all counts and losses, because the copy starts over in emptied databases.
  void reset();

  // Returns an error if the counted data is clearly larger than a limit. A caller that can count
  // everything first uses this to stop before it writes.
  std::optional<Fatal> check_fit();

  // Whether verify() is already known to fail. It asks the nodes at most once a second. A caller
  // should then stop writing, but count the rest of its data if that is cheap.
  bool has_failed();
  bool has_failed(const std::string& bucket);  // The same for one database.

  // Call this after the last write was acknowledged, before reporting success. The error has the
  // code kRefused if data was evicted or rejected, and kUnknown if a node that may have evicted
  // keys can no longer tell.
  std::optional<Fatal> verify();

  // Returns a limit that holds the counted data if it is divided among so many partitions, or 0 if
  // the database is not watched.
  std::uint64_t sufficient_limit(const std::string& bucket, std::uint64_t partitions) const;

  // A migration keeps the guard's state in its checkpoint, so that a resumed run notices evictions
  // that the earlier run has caused. Call resume() before watch().
  std::string state() const;
  void resume(const std::string& state);

 private:
  using Clock = std::chrono::steady_clock;

  // All of these need the mutex.
  DatabaseUsage& watched(const std::string& bucket);
  void poll();
  void poll_if_due();
  void observe(const std::vector<client::Bucket>& definitions);

  client::Client& client_;
  const std::chrono::milliseconds timeout_;
  mutable std::mutex mutex_;
  std::map<std::string, DatabaseUsage> databases_;
  std::optional<std::vector<client::Bucket>> definitions_;  // as last read
  Clock::time_point next_poll_{};
  std::chrono::milliseconds region_lag_{};
};

}  // namespace kv::cli::migrate
