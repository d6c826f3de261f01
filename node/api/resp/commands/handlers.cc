#include "node/api/resp/commands/handlers.h"

#include <utility>
#include <vector>

#include "node/api/resp/cluster/slot_checks.h"
#include "node/api/resp/database/multi_key_commands.h"
#include "node/base/check.h"
#include "node/redis/executor/strict_commands.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

void handle_multi_key(RedisClient& client, const Args& args, const Done& done) {
  run_multi_key_command(client.calls(), client.database(), args, done);
}

void handle_blocking(RedisClient& client, const Args& args, const Done& done) {
  // No command waits inside a transaction.
  if (client.transaction().is_executing()) return handle_multi_key(client, args, done);
  client.blocking().run(args, done);
}

// Returns true if the command must see or change several keys at once, which a strict database
// cannot do. Other commands may go through their keys one by one.
bool needs_multi_key_atomicity(const redis::Command& command) {
  return command.run_multi_key != nullptr ? !command.has(redis::kPerKey)
                                          : handler_of(command) == &handle_move;
}

// Runs a command once the selected database has been looked up.
void run_in_database(RedisClient& client, const redis::Command& row, Args args, Done done) {
  const bool is_single_key = row.is_single_key(args.size());
  // A queued command reaches a strict database here if the transaction itself has selected it.
  if (client.database().is_strict() &&
      (client.transaction().is_executing() || (!is_single_key && needs_multi_key_atomicity(row))))
    return done(one_key_only());
  if (RedisReply error = check_command_slot(client, row, args); error.is_error())
    return done(std::move(error));
  if (!is_single_key) return handler_of(row)(client, args, done);
  client.calls().run(client.database().bucket(), std::move(args), std::move(done));
}

}  // namespace

const redis::Command& command_row(std::string_view name) {
  const redis::Command* command = redis::find_command(name);
  KV_CHECK(command != nullptr, "the command is in the table");
  return *command;
}

CommandHandler* handler_of(const redis::Command& command) {
  if (command.run_multi_key != nullptr)
    return command.has(redis::kBlocking) ? &handle_blocking : &handle_multi_key;
  static const std::vector<CommandHandler*> handlers = [] {
    std::vector<CommandHandler*> by_number(redis::command_names().size());
#define KV_BIND(handler, name, ...) by_number.at(command_row(name).number) = &(handler);
    KV_REDIS_CONNECTION_COMMANDS(KV_BIND)
#undef KV_BIND
    return by_number;
  }();
  return handlers[command.number];
}

void run_command(RedisClient& client, Args args, Done done) {
  const redis::Command* row = &command_row(args[0]);
  // RedisCalls checks the permission for a single-key command when it submits the command.
  if (!row->is_single_key(args.size()))
    if (RedisReply error = client.login().check_command(args, client.database().number());
        error.is_error())
      return done(std::move(error));
  if (!row->has(redis::kUsesDatabase)) return handler_of(*row)(client, args, done);
  if (client.database().is_open())
    return run_in_database(client, *row, std::move(args), std::move(done));
  client.database().open(done, [&client, args = std::move(args), done, row] {
    run_in_database(client, *row, args, done);
  });
}

}  // namespace kv
