// MULTI, EXEC, DISCARD, WATCH and UNWATCH.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/database/multi_key_commands.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/api/resp/scripting/script_cache.h"
#include "node/api/resp/scripting/script_calls.h"
#include "node/api/resp/transactions/client_transaction.h"
#include "node/api/resp/transactions/space_check.h"
#include "node/redis/exec.h"
#include "node/redis/executor/strict_commands.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/command_table.h"
#include "node/redis/table/commands.h"
#include "node/service/task.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
using Kind = RedisReply::Kind;

// A transaction in the form in which a single replica executes it.
struct AtomicTransaction {
  Args command;  // One internal command that contains all queued commands with keys.
  // The positions of the other queued commands, which the connection runs afterwards.
  std::vector<std::size_t> rest{};
};

// Returns true if a key was watched in a database that has since been created as another kind.
bool is_replaced(const storage::Bucket& watched, const storage::Bucket& now) {
  return watched.name == now.name &&
         (watched.policy != now.policy || watched.is_single_partition != now.is_single_partition);
}

// Reads the function libraries if the transaction calls a function. A FUNCTION command in it may
// change them, so in that case there is no snapshot, and the commands run one by one.
Task<FunctionStore::Read> functions_for(RedisClient& client, const std::vector<Args>& queued) {
  const auto has = [&](std::string_view name) {
    return std::ranges::any_of(queued,
                               [name](const Args& each) { return each[0].starts_with(name); });
  };
  if (has("FCALL") && !has("FUNCTION"))
    return client.access().functions.read(as_function_client(client));
  return Task<FunctionStore::Read>([](const Task<FunctionStore::Read>::Done& done) { done({}); });
}

// Returns a queued command in the form that a replica executes, or nothing if the connection has to
// run it.
std::optional<Args> as_part(RedisClient& client, const Args& queued,
                            const FunctionStore::Snapshot* functions) {
  const redis::Command& row = command_row(queued[0]);
  if (row.is_single_key(queued.size())) return queued;
  if (handler_of(row) == &handle_eval) {
    Args command;
    return translate_eval(client.access().scripts, queued, command).is_error()
               ? std::nullopt
               : std::optional(command);
  }
  if (handler_of(row) == &handle_fcall) {
    Args command;
    if (functions == nullptr || translate_fcall(*functions, queued, command).is_error())
      return std::nullopt;
    return command;
  }
  const bool is_known = client.database().is_single_partition() &&
                        redis::find_multi_key(queued) != nullptr && !may_name_database(queued);
  return is_known ? std::optional(queued) : std::nullopt;
}

// Returns nothing unless the transaction has keys, and all of them are in one partition.
std::optional<AtomicTransaction> as_atomic(RedisClient& client, const std::vector<Args>& queued,
                                           const std::vector<WatchedKey>& watched_keys,
                                           const FunctionStore::Snapshot* functions) {
  const storage::Bucket database = client.database().bucket();
  redis::Exec exec;
  std::vector<std::size_t> rest;
  for (std::size_t i = 0; i < queued.size(); ++i) {
    const redis::Command& row = command_row(queued[i][0]);
    const bool is_script = handler_of(row) == &handle_eval ||
                           (handler_of(row) == &handle_fcall && functions != nullptr);
    if (std::optional<Args> part = as_part(client, queued[i], functions); part.has_value())
      exec.commands.push_back(*std::move(part));
    else if (handler_of(row) == &handle_select || (row.has(redis::kUsesDatabase) && !is_script))
      return std::nullopt;
    else
      rest.push_back(i);
  }
  if (exec.commands.empty()) return std::nullopt;
  const Partition partition = client.calls().partition_of(database, exec.commands.front()[1]);
  const auto is_elsewhere = [&](const std::string& key) {
    return client.calls().partition_of(database, key) != partition;
  };
  for (const Args& command : exec.commands)
    if (is_elsewhere(command[1])) return std::nullopt;
  for (const WatchedKey& watched : watched_keys) {
    if (watched.database != database || is_elsewhere(watched.key)) return std::nullopt;
    exec.watched.emplace_back(watched.key, watched.digest);
  }
  return AtomicTransaction{redis::encode(exec), std::move(rest)};
}

// A transaction that uses strict keys is never executed command by command.
bool uses_strict_keys(RedisClient& client, const std::vector<Args>& queued,
                      const std::vector<WatchedKey>& watched) {
  const auto is_strict = [](const WatchedKey& each) {
    return each.database.policy == PolicyKind::kStrict;
  };
  const auto uses_keys = [](const Args& args) {
    return command_row(args[0]).has(redis::kUsesDatabase);
  };
  return (client.database().is_strict() ||
          std::any_of(watched.begin(), watched.end(), is_strict)) &&
         std::any_of(queued.begin(), queued.end(), uses_keys);
}

Task<RedisReply> run_queued(RedisClient& client, Args args) {
  return Task<RedisReply>([&client, args = std::move(args)](const Done& done) mutable {
    if (client.access().is_stopping) return done(RedisCalls::stopping());
    client.transaction().set_executing(true);
    run_command(client, std::move(args), [&client, done](RedisReply reply) {
      client.transaction().set_executing(false);
      done(std::move(reply));
    });
  });
}

// The result is a null reply if the key's database has been replaced.
Task<RedisReply> current_digest(RedisClient& client, WatchedKey watched) {
  return Task<RedisReply>([&client, watched = std::move(watched)](const Done& done) {
    client.calls().open(watched.database.name, [&client, watched, done](const storage::Bucket& now,
                                                                        bool, RedisReply error) {
      if (error.is_error() || is_replaced(watched.database, now)) return done(std::move(error));
      client.calls().run(watched.database, {redis::kDigest, watched.key}, done);
    });
  });
}

// Runs the transaction atomically at one replica if possible. Otherwise it runs the commands one by
// one, without isolation.
Task<RedisReply> run_transaction(RedisClient& client, std::vector<Args> queued,
                                 std::vector<WatchedKey> watched) {
  for (const WatchedKey& each : watched)
    if (is_replaced(each.database, client.database().bucket())) co_return redis::no_array();
  const FunctionStore::Read functions = co_await functions_for(client, queued);
  if (functions.error.is_error()) co_return functions.error;
  std::optional<AtomicTransaction> together =
      as_atomic(client, queued, watched, functions.snapshot.get());
  if (!together.has_value() && uses_strict_keys(client, queued, watched)) co_return one_key_only();
  if (together.has_value()) {
    RedisReply all =
        co_await client.calls().reply_to(client.database().bucket(), std::move(together->command));
    if (all.is_null()) co_return redis::no_array();
    if (!all.is_error())
      for (const std::size_t i : together->rest) {
        RedisReply reply = co_await run_queued(client, std::move(queued[i]));
        all.items.insert(all.items.begin() + static_cast<std::ptrdiff_t>(i), std::move(reply));
      }
    if (!must_be_split(all)) co_return all;
  }
  const RedisReply no_space =
      co_await check_transaction_space(client.calls(), client.database().number(), queued);
  if (no_space.is_error()) co_return no_space;
  for (const WatchedKey& each : watched) {
    const RedisReply digest = co_await current_digest(client, each);
    if (digest.is_error()) co_return digest;
    if (digest.text != each.digest) co_return redis::no_array();
  }
  std::vector<RedisReply> replies;
  replies.reserve(queued.size());
  for (Args& args : queued) {
    RedisReply reply = co_await run_queued(client, std::move(args));
    replies.push_back(std::move(reply));
  }
  co_return RedisReply::list(Kind::kArray, std::move(replies));
}

// Runs the transaction, and caches the scripts of its EVALs unless a permission was denied.
void run_and_cache_scripts(RedisClient& client, ClientTransaction::Contents contents,
                           const Done& done) {
  ScriptCache& cache = client.access().scripts;
  std::vector<std::string> tried;
  for (const Args& each : contents.queued)
    if (std::string sha1 = cache_script_on_trial(cache, each); !sha1.empty())
      tried.push_back(std::move(sha1));
  run_transaction(client, std::move(contents.queued), std::move(contents.watched))
      .start([&cache, tried = std::move(tried), done](RedisReply reply) {
        const bool is_kept = tried.empty() || !is_permission_denied(reply);
        for (const std::string& sha1 : tried) cache.conclude(sha1, is_kept);
        done(std::move(reply));
      });
}

}  // namespace

void handle_multi(RedisClient& client, const Args&, const Done& done) {
  if (client.transaction().is_open())
    return done(RedisReply::error("ERR MULTI calls can not be nested"));
  client.transaction().begin();
  done(RedisReply::ok());
}

void handle_discard(RedisClient& client, const Args&, const Done& done) {
  if (!client.transaction().is_open()) return done(RedisReply::error("ERR DISCARD without MULTI"));
  client.transaction().discard();
  done(RedisReply::ok());
}

void handle_watch(RedisClient& client, const Args& args, const Done& done) {
  std::vector<Args> digests;
  for (std::size_t i = 1; i < args.size(); ++i) digests.push_back({redis::kDigest, args[i]});
  client.calls().run_all(client.database().bucket(), std::move(digests),
                         [&client, args, done](std::vector<RedisReply> replies) {
                           for (RedisReply& reply : replies)
                             if (reply.is_error()) return done(std::move(reply));
                           for (std::size_t i = 0; i < replies.size(); ++i)
                             client.transaction().watch({client.database().bucket(), args[i + 1],
                                                         std::move(replies[i].text)});
                           done(RedisReply::ok());
                         });
}

void handle_unwatch(RedisClient& client, const Args&, const Done& done) {
  client.transaction().unwatch_all();
  done(RedisReply::ok());
}

void handle_exec(RedisClient& client, const Args&, const Done& done) {
  if (!client.transaction().is_open()) return done(RedisReply::error("ERR EXEC without MULTI"));
  ClientTransaction::Contents contents = client.transaction().take();
  if (contents.is_aborted)
    return done(RedisReply::error("EXECABORT Transaction discarded because of previous errors."));
  // The kind of database tells whether the keys are in one partition.
  client.database().open(done, [&client, contents = std::move(contents), done]() mutable {
    run_and_cache_scripts(client, std::move(contents), done);
  });
}

}  // namespace kv
