#include "node/api/resp/database/multi_key_commands.h"

#include <cstdint>
#include <utility>

#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/messages/redis_failure.h"
#include "node/redis/executor/strict_commands.h"
#include "node/redis/multi_key/multi_key.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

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

void run_multi_key_command(const RedisCalls& calls, const SelectedDatabase& selected,
                           const Args& args, const Done& done) {
  if (may_name_database(args)) return copy_to_database(calls, selected, args, done);
  const storage::Bucket database = selected.bucket();
  const auto in_pieces = [&calls, database, args, done] {
    redis::find_multi_key(args)->run_multi_key(calls.runner(database), args, done);
  };
  if (!database.is_single_partition) return in_pieces();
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
