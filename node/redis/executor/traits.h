// Functions that tell where and when a Redis command may be executed, and the limits and error
// replies that several parts of the executor share.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "node/base/time.h"
#include "node/messages/redis_failure.h"
#include "node/messages/request.h"
#include "node/redis/table/commands.h"
#include "node/replica/replica.h"
#include "node/storage/keys.h"

namespace kv {

using redis::kCountKeys;
using redis::kCountOnDisk;
using redis::kListKeys;
using redis::kReadClock;

constexpr char kTooMany[] = "too many commands are in progress at this node";

// The largest command or reply that is sent in one message. A message may have 32 MiB.
constexpr std::size_t kMaxSentBytes = 24 << 20;
inline std::size_t bytes_of_word(const std::string& word) { return word.size() + 8; }
std::size_t bytes_of(const std::vector<std::string>& args);

storage::Bucket database_of(const ClientCommand& command);

bool is_write(const std::vector<std::string>& args);

// Returns true for the commands of all databases, and false for those of the internal caches of scripts
// and cursors. Those caches must work without a majority, and during elections and repairs.
bool uses_transactional_keys(const ClientCommand& command);

// Returns true if the command must be executed by the primary, as long as there can be one.
bool goes_to_primary(const ClientCommand& command);

// Returns true if the command's level counts the replicas of all regions.
inline bool spans_regions(const ClientCommand& command) {
  return command.level == Level::kQuorum || command.level == Level::kAll;
}

// Passed as the key argument of kConfirmed or kCountOnDisk, this makes the command count the
// replicas of all regions.
constexpr char kAskAllRegions[] = "all regions";

bool is_script_or_exec(const ClientCommand& command);
// Returns true if the command may use keys that it does not declare.
bool may_use_undeclared_keys(const ClientCommand& command);
bool is_multi_key(const ClientCommand& command);
// Returns the keys that the command holds while it takes several turns.
std::set<std::string> keys_held_by(const ClientCommand& command);
// Returns true if an argument of the command that may be a key is among `keys`.
bool may_name(const ClientCommand& command, const std::set<std::string>& keys);

// Returns true if the command has waited long and its client has gone. The client may have sent it
// to another node by now, followed by other commands.
bool is_abandoned(const ClientCommand& command, Instant now);
// Returns the error for such a command. No later command of its connection is executed.
RedisReply abandoned();

// Returns the error for a command whose query of other replicas has failed with `reply`.
RedisReply query_failed_error(const ClientReadReply& reply);

// Returns the dots of all writes that the replica's current actor has made.
Clock own_writes(const Replica& replica);

// Returns kInPieces if the sender can split the command by its keys, and `otherwise` if not.
RedisFailure in_pieces_or(const ClientCommand& command, RedisFailure otherwise);

// Returns the command's deadline, extended if a large key can make the command take long.
Instant end_of_work(const ClientCommand& command);

}  // namespace kv
