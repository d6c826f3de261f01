#include "node/api/resp/database/multi_key_commands.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/strict_commands.h"
#include "node/redis/multi_key/multi_key.h"
#include "proto/shared/hash_slot.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

bool has_pattern_of_other_slots(const Args& args) {
  if (!redis::has_flag(args, redis::kKeyPatterns)) return false;
  const auto keys = redis::keys_to_place(args);
  return !keys.has_value() || std::ranges::any_of(*keys, [&](const std::string& key) {
    return hash_slot(key) != hash_slot(args[1]);
  });
}

// The parts of a command may overtake each other. So a key that MSET names several times is set only
// once, to its last value.
Args with_last_values(const Args& args) {
  if (!args[0].starts_with("MSET") || args.size() % 2 == 0) return args;
  std::map<std::string_view, std::size_t> last;
  for (std::size_t i = 1; i < args.size(); i += 2) last[args[i]] = i;
  Args distinct{args[0]};
  for (std::size_t i = 1; i < args.size(); i += 2) {
    if (last[args[i]] != i) continue;
    distinct.push_back(args[i]);
    distinct.push_back(args[i + 1]);
  }
  return distinct;
}

// COPY source destination DB number [REPLACE]
void copy_to_database(const RedisCalls& calls, const SelectedDatabase& selected, const Args& args,
                      const Done& done) {
  redis::CopyWords words;
  if (RedisReply error = redis::read_copy_words(args, words); error.is_error())
    return done(std::move(error));
  const std::int64_t number = words.database.value_or(selected.number());
  if (!is_database_number(number)) return done(no_such_database());
  if (number == selected.number()) {
    Args plain(args.begin(), args.begin() + 3);
    if (words.replaces) plain.emplace_back("REPLACE");
    return run_multi_key_command(calls, selected, plain, done);
  }
  calls.open(
      redis_database(static_cast<int>(number)),
      [&calls, args, done, replaces = words.replaces, from = calls.runner(selected.bucket())](
          const storage::Bucket& database, bool, RedisReply error) {
        if (error.is_error()) return done(std::move(error));
        if (database.policy == PolicyKind::kStrict) return done(one_key_only());
        redis::copy_key(from, calls.runner(database), args, replaces, done);
      });
}

}  // namespace

bool may_name_database(const Args& args) { return args[0] == "COPY" && args.size() > 4; }

bool must_be_split(const RedisReply& reply) {
  return reply.is_error() && failure_of(reply) == RedisFailure::kInPieces;
}

bool can_run_whole(const RedisCalls& calls, const storage::Bucket& database, const Args& args) {
  if (database.is_single_partition()) return true;
  if (!calls.has_one_order(database)) return false;
  const auto keys = redis::keys_to_place(args);
  if (!keys.has_value() || keys->empty()) return false;
  const Partition partition = calls.partition_of(database, keys->front());
  return std::all_of(keys->begin() + 1, keys->end(), [&](const std::string& key) {
    return calls.partition_of(database, key) == partition;
  });
}

void run_multi_key_command(const RedisCalls& calls, const SelectedDatabase& selected,
                           const Args& args, const Done& done) {
  if (may_name_database(args)) return copy_to_database(calls, selected, args, done);
  const storage::Bucket database = selected.bucket();
  const auto in_pieces = [&calls, database, args, done] {
    redis::find_multi_key(args)->run_multi_key(calls.runner(database), with_last_values(args),
                                               done);
  };
  if (database.layout == BucketLayout::kSlots && has_pattern_of_other_slots(args))
    return done(RedisReply::error(
        "CROSSSLOT a pattern of SORT may name keys of other slots: give it the hash tag of the "
        "sorted key before its *, as in {user:1}:weight:*"));
  if (!can_run_whole(calls, database, args)) return in_pieces();
  calls.run(database, args, [in_pieces, done](RedisReply reply) {
    must_be_split(reply) ? in_pieces() : done(std::move(reply));
  });
}

// MOVE key number. The destination is written first, so a failure halfway leaves the key in both
// databases.
void handle_move(RedisClient& client, const Args& args, const Done& done) {
  const auto number = redis::to_number(args[2]);
  if (!number.has_value()) return done(redis::not_a_number());
  if (!is_database_number(*number)) return done(no_such_database());
  if (*number == client.database().number())
    return done(RedisReply::error("ERR source and destination objects are the same"));
  const redis::Runner from = client.calls().runner(client.database().bucket());
  client.calls().open(redis_database(static_cast<int>(*number)),
                      [&client, from, key = args[1], done](const storage::Bucket& database, bool,
                                                           RedisReply error) {
                        if (error.is_error()) return done(std::move(error));
                        if (database.policy == PolicyKind::kStrict) return done(one_key_only());
                        redis::move_key(from, client.calls().runner(database), key, done);
                      });
}

}  // namespace kv
