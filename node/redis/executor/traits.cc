#include "node/redis/executor/traits.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/redis/exec.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/scripts.h"

namespace kv {

std::size_t bytes_of(const std::vector<std::string>& args) {
  std::size_t bytes = 0;
  for (const std::string& arg : args) bytes += bytes_of_word(arg);
  return bytes;
}

storage::Bucket database_of(const ClientCommand& command) {
  storage::Bucket database{PolicyKind::kRedis, command.database};
  database.layout = command.layout;
  return database;
}

bool is_write(const std::vector<std::string>& args) { return redis::has_flag(args, redis::kWrite); }

bool uses_transactional_keys(const ClientCommand& command) {
  return !layout::is_shared_cache(command.database);
}

bool goes_to_primary(const ClientCommand& command) {
  if (!uses_transactional_keys(command)) return redis::has_flag(command.args, redis::kOnPrimary);
  return !command.may_be_stale || redis::has_flag(command.args, redis::kOnPrimary | redis::kWrite);
}

bool is_script_or_exec(const ClientCommand& command) {
  return command.args.front() == redis::kExec || command.args.front() == redis::kEval;
}

bool may_use_undeclared_keys(const ClientCommand& command) {
  return redis::has_flag(command.args, redis::kUndeclaredKeys);
}

bool is_multi_key(const ClientCommand& command) { return redis::is_multi_key(command.args); }

std::set<std::string> keys_held_by(const ClientCommand& command) {
  if (is_script_or_exec(command) || !is_multi_key(command)) return {command.args.at(1)};
  const std::vector<std::string> keys = redis::keys_in(command.args);
  return {keys.begin(), keys.end()};
}

bool may_name(const ClientCommand& command, const std::set<std::string>& keys) {
  const auto first = command.args.begin() + 1;
  const auto end = is_multi_key(command) ? command.args.end() : first + 1;
  return std::any_of(first, end, [&](const std::string& word) { return keys.contains(word); });
}

bool is_abandoned(const ClientCommand& command, Instant now) {
  return command.is_wanted != nullptr && command.wanted_until <= now && !(*command.is_wanted)();
}

RedisReply abandoned() { return failed(RedisFailure::kLost, "TIMEOUT the client has gone"); }

RedisReply query_failed_error(const ClientReadReply& reply) {
  return failed(RedisFailure::kTooFew,
                absl::StrCat("NOREPLICAS ", reply.message, "; the command was not executed"));
}

Clock own_writes(const Replica& replica) {
  Clock own;
  const std::uint64_t last = replica.clock().base(replica.actor());
  if (last > 0) own.add_run({replica.actor(), 1, last});
  return own;
}

RedisFailure in_pieces_or(const ClientCommand& command, RedisFailure otherwise) {
  const bool is_possible =
      !command.args.empty() && command.args.front() != redis::kEval && is_multi_key(command);
  return is_possible ? RedisFailure::kInPieces : otherwise;
}

Instant end_of_work(const ClientCommand& command) {
  constexpr std::int64_t kLongMs = 15'000;
  return redis::may_take_long(command.args) ? after_ms(command.deadline, kLongMs)
                                            : command.deadline;
}

}  // namespace kv
