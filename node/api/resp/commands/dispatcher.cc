#include "node/api/resp/commands/dispatcher.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/access.h"
#include "node/api/resp/auth/needs.h"
#include "node/api/resp/cluster/slot_checks.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/reply_mode.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/diagnostics/command_log.h"
#include "node/api/resp/scripting/script_calls.h"
#include "node/api/resp/transactions/client_transaction.h"
#include "node/runtime/shard/clock.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
using Kind = RedisReply::Kind;

// Returns a null reply if the client is logged in or the command needs no login. Otherwise returns
// the reply that rejects the command.
RedisReply check_login(RedisClient& client, const std::string& command) {
  if (client.login().is_known()) return {};
  const bool logs_in = command == "AUTH" || command == "HELLO";
  const bool is_loading =
      client.access().authorizer != nullptr && client.access().authorizer->refuses_everybody();
  // In a transaction AUTH would be queued.
  if (!is_loading && !client.transaction().is_open() && redis::has_flag({command}, redis::kNoAuth))
    return {};
  // Close the connection, because later commands would rely on a SELECT or MULTI that was rejected,
  // and client libraries log in only when they connect.
  if (is_loading || client.transaction().is_open() || client.login().has_logged_in())
    client.close_after_reply();
  // ioredis drops all its pending commands if it gets an error while connecting. It keeps them if
  // the node seems to be down.
  if (is_loading && (logs_in || command == "INFO")) return no_reply();
  return client.login().check({auth::Permission::Kind::kAnyUser});
}

// Returns an error if the user's rate limit rejects the command. A transaction is charged as a whole
// at EXEC, since otherwise one with more commands than the rate allows could never pass.
RedisReply check_rate(RedisClient& client, const Args& args) {
  if (client.login().is_free()) return {};
  if (!client.transaction().is_open() || args[0] != "EXEC")
    return client.login().check_rate(requests_in(args));
  std::size_t requests = 0;
  for (const Args& each : client.transaction().queued()) requests += requests_in(each);
  RedisReply error = client.login().check_rate(requests);
  if (error.is_error()) client.transaction().discard();
  return error;
}

// Returns an error if the command may not be added to the open transaction.
RedisReply check_to_queue(RedisClient& client, const Args& args) {
  const int database = client.transaction().follow_select(args, client.database().number());
  // An unknown script is fetched from other nodes right away, which counts as a request.
  if (!client.login().is_free() && args[0].starts_with("EVALSHA") &&
      !client.access().scripts.find(args[1]))
    if (RedisReply error = client.login().check_rate(1); error.is_error()) return error;
  if (RedisReply error = client.login().check_command(args, database); error.is_error())
    return error;
  // EXEC checks the slots again, also for a database that has not been looked up yet.
  if (database != client.database().number() || !client.database().is_open()) return {};
  return check_command_slot(client, command_row(args[0]), args);
}

}  // namespace

// Most clients send upper case, which needs no copy. Internal commands have lower-case names.
const redis::Command* find_client_command(const std::string& name) {
  const bool has_small = std::ranges::any_of(name, [](char c) { return c >= 'a' && c <= 'z'; });
  return has_small ? redis::find_command(absl::AsciiStrToUpper(name)) : redis::find_command(name);
}

bool may_block(const Args& args) {
  const redis::Command* command = find_client_command(args[0]);
  return command != nullptr && command->has(redis::kBlocking);
}

bool ClientDispatcher::must_run_alone(const Args& args) {
  const RedisAccess& access = client_.access();
  if (is_paused_ || access.client_list.is_paused()) return true;
  are_users_stale_ = access.authorizer != nullptr && !access.authorizer->is_ready();
  if (are_users_stale_) return true;
  const redis::Command* row = find_client_command(args[0]);
  if (row == nullptr || !row->is_single_key(args.size()) || client_.transaction().is_open())
    return true;
  // Strict keys are decided at different nodes, so in a pipeline the release of a lock could
  // overtake the writes that the lock protects.
  return client_.database().is_strict() || !client_.database().is_open();
}

void ClientDispatcher::execute(Args args, Instant now, Done done) {
  if (defer_until_users_loaded(args, done) || defer_while_paused(args, done)) return;
  client_.reply_mode().apply_to(done);
  ++client_.access().commands;
  const std::string name = absl::AsciiStrToUpper(args[0]);
  const redis::Command* row = redis::find_command(name);
  ClientTransaction& transaction = client_.transaction();
  const auto refuse = [&](RedisReply error) {
    transaction.mark_aborted();
    client_.tracking().set_caching_override(false);
    done(std::move(error));
  };
  if (RedisReply error = check_login(client_, name); !error.is_null())
    return refuse(std::move(error));
  if (transaction.is_open() && (name == "SAVE" || name == "SHUTDOWN"))
    return refuse(RedisReply::error("ERR Command not allowed inside a transaction"));
  if (row == nullptr) return refuse(unknown_command(args));
  if (!client_.access().monitors.is_empty()) show_to_monitors(client_, args);
  args[0] = name;
  client_.record_command(name, now);
  if (!redis::fits(row->arity, args.size()))
    return refuse(redis::wrong_number_of_arguments(args[0]));
  if (client_.subscriptions().is_active() && client_.protocol() == 2 &&
      !row->has(redis::kAllowedSubscribed))
    return refuse(RedisReply::error(absl::StrCat(
        "ERR Can't execute '", absl::AsciiStrToLower(args[0]),
        "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
        "context")));
  if (transaction.is_open() && args[0] == "WATCH")
    return done(RedisReply::error("ERR WATCH inside MULTI is not allowed"));
  if (transaction.is_open() && !row->has(redis::kNotQueued)) {
    if (RedisReply error = check_to_queue(client_, args); error.is_error())
      return refuse(std::move(error));
    transaction.enqueue(args);
    return fetch_missing_script(client_, args, [done] { done({Kind::kStatus, "QUEUED"}); });
  }
  if (RedisReply error = check_rate(client_, args); error.is_error()) {
    client_.tracking().set_caching_override(false);
    return done(std::move(error));
  }
  if (client_.tracking().is_enabled())
    client_.tracking().before_command(args, client_.database().number(), transaction.queued());
  if (row->has(redis::kBlocking)) client_.mark_blocked();
  client_.calls().set_has_parts(!row->is_single_key(args.size()));
  run_command(client_, std::move(args), std::move(done));
}

bool ClientDispatcher::defer_until_users_loaded(const Args& args, const Done& done) {
  if (!std::exchange(are_users_stale_, false)) return false;
  return client_.access().authorizer->user_cache().after_reading(
      [this, args, done] { resume(args, done); });
}

bool ClientDispatcher::defer_while_paused(const Args& args, const Done& done) {
  is_paused_ = false;
  if (!client_.access().client_list.is_paused()) return false;
  Args command = args;
  command[0] = absl::AsciiStrToUpper(args[0]);
  const bool writes = redis::has_flag(command, redis::kWrite) || changes_functions(command);
  if (command[0] == "CLIENT" || client_.has_ended() || client_.access().is_stopping ||
      (client_.access().client_list.pauses_only_writes() && !writes))
    return false;
  is_paused_ = true;
  constexpr std::chrono::milliseconds kLookAgain{5};
  client_.access().after(kLookAgain, [this, args, done] { resume(args, done); });
  return true;
}

void ClientDispatcher::resume(const Args& args, const Done& done) {
  client_.has_ended() ? done({}) : execute(args, monotonic_now(), done);
}

}  // namespace kv
