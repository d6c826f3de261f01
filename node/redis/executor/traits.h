// What a command is about, as far as it tells where and when it may be executed. Pure.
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

// What nodes send each other has 32 MiB at most.
constexpr std::size_t kMaxSentBytes = 24 << 20;
inline std::size_t bytes_of_word(const std::string& word) { return word.size() + 8; }
std::size_t bytes_of(const std::vector<std::string>& args);

storage::Bucket database_of(const ClientCommand& command);

bool is_write(const std::vector<std::string>& args);

// Whether the primary executes it for all, as long as that can be reached.
bool goes_to_primary(const ClientCommand& command);

// Its level counts the replicas of all regions.
inline bool spans_regions(const ClientCommand& command) {
  return command.level == Level::kQuorum || command.level == Level::kAll;
}

// In place of the key of kConfirmed and kCountOnDisk: the replicas of other regions are asked, too.
constexpr char kAskAllRegions[] = "all regions";

bool is_script_or_exec(const ClientCommand& command);
// With keys that nobody can tell before.
bool is_about_any(const ClientCommand& command);
bool is_multi_key(const ClientCommand& command);
// While it takes several turns.
std::set<std::string> keys_held_by(const ClientCommand& command);
bool may_name(const ClientCommand& command, const std::set<std::string>& keys);

// It has waited long, and its client has gone meanwhile: that may have sent it again elsewhere, and
// more since.
bool is_abandoned(const ClientCommand& command, Instant now);
RedisReply abandoned();  // nothing more of its connection is executed

// All that this replica has written itself.
Clock own_writes(const Replica& replica);

// If whoever has sent it can execute each part by itself.
RedisFailure in_pieces_or(const ClientCommand& command, RedisFailure otherwise);

// A command that takes long because its key is large may do so.
Instant end_of_work(const ClientCommand& command);

}  // namespace kv
