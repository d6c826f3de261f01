// The cursors of SCAN. A cursor holds a partition, and a hash of the key after which the scan continues.
// A node looks that key up in its own cache, then in one that the nodes of its region share, and
// then searches the partition. If the key is gone too, the partition is scanned again.
//
// A scan of only the node's own slots (cluster/slot_owners.h) also has a digest of those in its cursor.
// It starts again if they have changed, because it may have passed a partition that the node has gained.
//
// Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "node/base/mutex.h"
#include "node/redis/generic/scan.h"
#include "node/runtime/shard/shard.h"
#include "node/service/task.h"

namespace kv {

class RedisCalls;

class Cursors {
 public:
  struct Position {
    std::uint32_t partition = 0;  // among those of the database
    std::string after;            // a key there; "": the first comes next
  };
  struct Scan {
    storage::Bucket database;
    std::uint64_t cursor = 0;
    redis::ScanWords words{};
  };

  // The reply to SCAN. `calls` and `shards` outlive the task.
  Task<RedisReply> next_page(const RedisCalls& calls, const Shards& shards, Scan scan);

  // A transaction in a single-partition database reads the page itself, between these two calls.
  // The first finds where the scan continues.
  struct Start {
    RedisReply error{};   // Null if the position was found.
    std::string after{};  // The stored name of the last key that the scan has passed, or empty.
    bool has_searched = false;  // No cache had the cursor.
  };
  Task<Start> find_start(const RedisCalls& calls, const Shards& shards, Scan scan);
  // Turns the reply to page_command() into the reply to SCAN.
  RedisReply reply_from_page(const RedisCalls& calls, const Shards& shards, const Scan& scan,
                             RedisReply listed);
  static redis::Args page_command(const Scan& scan, const Start& start);

  // Reads the cursor and the options of a SCAN command into `scan`. Returns an error or a null reply.
  static RedisReply parse(const redis::Args& args, Scan& scan);

 private:
  // Returns the cursor for a position, and puts it into both caches.
  std::uint64_t issue(const RedisCalls& calls, const Shards& shards, const Scan& scan,
                      const Position& next);
  std::optional<std::string> use(std::uint64_t cursor);
  void keep(std::uint64_t cursor, const std::string& key);

  Mutex mutex_;
  redis::ScanCursors keys_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
