// MULTI, EXEC, DISCARD, WATCH and UNWATCH.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/cluster/slot_checks.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/database/multi_key_commands.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/api/resp/scripting/script_cache.h"
#include "node/api/resp/scripting/script_calls.h"
#include "node/api/resp/transactions/client_transaction.h"
#include "node/api/resp/transactions/space_check.h"
#include "node/api/resp/transactions/transaction_plan.h"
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

// Returns true if a key was watched in a database that has since been created as another kind.
bool is_replaced(const storage::Bucket& watched, const storage::Bucket& now) {
  return watched.name == now.name && (watched.policy != now.policy || watched.layout != now.layout);
}

// Returns true if the transaction calls a function, and changes no library before any such call.
// Libraries are stored apart from the database, so no replica can do both in one step.
bool calls_only_stored_functions(const std::vector<Args>& queued) {
  bool calls = false;
  bool has_changed = false;
  for (const Args& args : queued) {
    has_changed |= changes_functions(args);
    if (!args[0].starts_with("FCALL")) continue;
    if (has_changed) return false;
    calls = true;
  }
  return calls;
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

// Looks up the database `number`, and stores it in `found`. The result is an error or a null reply.
Task<RedisReply> open_database(RedisClient& client, int number, storage::Bucket& found) {
  return Task<RedisReply>([&client, number, &found](const Done& done) {
    client.calls().open(redis_database(number),
                        [&found, done](const storage::Bucket& database, bool, RedisReply error) {
                          found = database;
                          done(std::move(error));
                        });
  });
}

// Returns true if the replica has executed nothing, and the commands are to run one by one instead.
// That is so for a primary of an older version, and for a transaction that is too large. Where
// commands are guaranteed to be whole, a transaction that writes is rejected instead, and with slots any.
bool falls_back(RedisClient& client, const storage::Bucket& database, const redis::Exec& exec,
                const RedisReply& error) {
  if (client.access().nodes.ring.format() < kOrderFormat)
    return must_be_split(error) || (exec.is_extended && error.text == redis::syntax_error().text);
  const auto writes = [](const Args& command) { return redis::has_flag(command, redis::kWrite); };
  return must_be_split(error) && database.layout != BucketLayout::kSlots &&
         (database.policy == PolicyKind::kStrict || std::ranges::none_of(exec.commands, writes));
}

// Runs the commands without isolation.
Task<RedisReply> run_one_by_one(RedisClient& client, std::vector<Args>& queued,
                                const std::vector<WatchedKey>& watched) {
  if (uses_strict_keys(client, queued, watched)) co_return one_key_only();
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

// Runs a transaction that no single replica can execute. A database with slots rejects it instead.
Task<RedisReply> run_across_partitions(RedisClient& client, std::vector<Args>& queued,
                                       const std::vector<WatchedKey>& watched) {
  const std::set<int> numbers = databases_of(queued, client.database().number());
  for (const int number : numbers) {
    storage::Bucket database = client.database().bucket();
    if (number != client.database().number()) {
      const RedisReply error = co_await open_database(client, number, database);
      if (error.is_error()) continue;  // The commands of that database report it.
    }
    if (database.layout == BucketLayout::kSlots)
      co_return RedisReply::error(
          "CROSSSLOT in a database with slots, a transaction must stay within one hash slot: give "
          "its keys, also the watched ones, the same hash tag, and send commands about all keys, "
          "other databases or function libraries outside it; nothing was changed");
  }
  co_return co_await run_one_by_one(client, queued, watched);
}

// Runs the transaction atomically at one replica if possible, and otherwise command by command.
Task<RedisReply> run_transaction(RedisClient& client, std::vector<Args> queued,
                                 std::vector<WatchedKey> watched) {
  storage::Bucket database = client.database().bucket();
  const std::set<int> numbers = databases_of(queued, client.database().number());
  std::optional<int> number;
  if (numbers.size() == 1) number = *numbers.begin();
  if (number.has_value() && *number != client.database().number()) {
    const RedisReply error = co_await open_database(client, *number, database);
    if (error.is_error()) co_return error;
  }
  bool spans_databases = number != client.database().number();
  for (const WatchedKey& each : watched) {
    if (is_replaced(each.database, database)) co_return redis::no_array();
    spans_databases |= each.database != database;
  }
  if (number.has_value())
    if (RedisReply error = check_transaction_slot(client, database, queued, watched);
        error.is_error())
      co_return error;
  FunctionStore::Read functions;
  if (calls_only_stored_functions(queued))
    functions = co_await client.access().functions.read(as_function_client(client));
  if (functions.error.is_error()) co_return functions.error;

  TransactionPlan plan(client, database, functions.snapshot.get());
  if (!number.has_value() || (spans_databases && uses_strict_keys(client, queued, watched)) ||
      !plan.build(queued, watched))
    co_return co_await run_across_partitions(client, queued, watched);
  if (plan.exec().commands.empty()) co_return co_await run_one_by_one(client, queued, watched);
  if (plan.has_scans()) {
    const RedisReply error = co_await plan.resolve_cursors();
    if (error.is_error()) co_return error;
  }
  // The keys of other databases can only be checked beforehand.
  for (const WatchedKey& each : watched) {
    if (each.database == database) continue;
    const RedisReply digest = co_await current_digest(client, each);
    if (digest.is_error()) co_return digest;
    if (digest.text != each.digest) co_return redis::no_array();
  }

  Args command = plan.encode();
  RedisReply all = co_await client.calls().reply_to(database, std::move(command));
  if (all.is_null()) co_return redis::no_array();
  if (all.is_error()) {
    if (!falls_back(client, database, plan.exec(), all)) co_return all;
    co_return co_await run_one_by_one(client, queued, watched);
  }
  plan.complete(all.items);
  for (const TransactionPlan::Local& local : plan.local_commands()) {
    if (local.error.is_error()) continue;
    RedisReply reply = co_await run_queued(client, std::move(queued[local.position]));
    all.items[local.position] = std::move(reply);
  }
  co_return all;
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
