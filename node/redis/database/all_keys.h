// The commands about all keys of a database, for scripts and transactions, which run where they all are:
// KEYS, SCAN, DBSIZE, RANDOMKEY and FLUSHDB.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "node/base/rng.h"
#include "node/redis/database/key_counts.h"
#include "node/redis/database/key_listing.h"
#include "node/redis/generic/scan.h"
#include "node/redis/table/arguments.h"

namespace kv::redis {

// Other clients wait while a script or transaction reads keys, so their number is limited.
constexpr std::size_t kMostKeysInOneStep = 100'000;

struct AllKeys {
  DatabaseView database;
  KeyCounts& counts;
  std::function<RedisReply(const Args& command)> run;  // one about one key
  Rng& rng;
  ScanCursors& cursors;
  std::size_t most_keys = kMostKeysInOneStep;
  // The answer, if it has flushed the database by one write, or has failed.
  std::function<std::optional<RedisReply>()> flush_at_once{};
};

// Deletes the replica's part of the database by one write, which it appends to `deltas`. Returns OK or
// an error. Returns nullopt if the caller is to delete the keys one by one, because they are few or
// because some node may not understand a flush.
std::optional<RedisReply> flush_at_once(Keyspace& keyspace, Transaction& tx, HlcClock& hlc,
                                        const storage::Bucket& database, const Orders& orders,
                                        const KeyCounts::PartitionOf& partition_of,
                                        std::vector<Delta>& deltas);

// FLUSHDB and FLUSHALL accept SYNC or ASYNC, and treat both alike.
bool has_valid_flush_mode(const Args& args);

bool is_about_all(const Args& args);

// Precondition: it is. SCAN shows up to `most_keys` at once, whatever its COUNT, and more in pages.
RedisReply run_about_all(const Args& args, const AllKeys& keys);

// Returns the error that rejects a transaction if its command `args` would have to visit more than
// `most_keys` keys. Otherwise returns a null reply.
RedisReply check_fits_one_step(const Args& args, const AllKeys& keys);

// kListKeys and kCountKeys, of which the same commands are made outside scripts.
RedisReply list_keys(const Args& args, const DatabaseView& keys);
RedisReply count_keys(const Args& args, const DatabaseView& keys, KeyCounts& counts, Rng& rng);

}  // namespace kv::redis
