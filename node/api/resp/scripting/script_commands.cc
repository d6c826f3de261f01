// EVAL, EVALSHA and SCRIPT.
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "node/api/resp/auth/login.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/scripting/script_calls.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/shard/thread_cpu.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// Returns an error, or a null reply. A transaction is admitted as a whole, so the user's time
// budget is checked again for each of its scripts.
RedisReply compile_script(const RedisLogin& login, const std::string& source,
                          MemoryBudget& memory) {
  if (RedisReply error = login.check_time(); error.is_error()) return error;
  const std::int64_t began_us = thread_cpu_us();
  RedisReply error = scripts::check_redis_script(source, memory);
  if (const std::int64_t us = thread_cpu_us() - began_us; us > 0)
    login.charge_time(static_cast<std::uint64_t>(us), true);
  return error;
}

// SCRIPT LOAD. Runs on the thread that compiles scripts.
void load_script(RedisClient& client, const std::string& source, const Done& done) {
  if (client.access().is_stopping) return done(RedisCalls::stopping());
  if (RedisReply error = compile_script(client.login(), source, client.memory().budget());
      error.is_error())
    return done(std::move(error));
  const std::string sha1 = client.access().scripts.add(source);
  if (!client.login().may_write_somewhere()) return done(RedisReply::of(sha1));  // it fills no disk
  client.calls().keep_script(sha1, source, [done, sha1](RedisReply reply) {
    done(reply.is_error() ? std::move(reply) : RedisReply::of(sha1));
  });
}

void script_exists(RedisClient& client, const Args& args, const Done& done) {
  std::vector<std::string> sha1s;
  for (std::size_t i = 2; i < args.size(); ++i) sha1s.push_back(absl::AsciiStrToLower(args[i]));
  client.calls().have_scripts(sha1s, [&client, sha1s, done](std::vector<RedisReply> replies) {
    for (std::size_t i = 0; i < replies.size(); ++i)
      if (replies[i].is_error() || client.access().scripts.find(sha1s[i]))
        replies[i] = RedisReply::of(client.access().scripts.find(sha1s[i]) ? 1 : 0);
    done(RedisReply::list(RedisReply::Kind::kArray, std::move(replies)));
  });
}

}  // namespace

void handle_eval(RedisClient& client, const Args& args, const Done& done) {
  const auto send = [&client](const Args& given, const Done& answer) {
    Args command;
    if (RedisReply error = translate_eval(client.access().scripts, given, command);
        error.is_error())
      return answer(std::move(error));
    client.calls().run(client.database().bucket(), std::move(command), answer);
  };
  if (std::string sha1 = cache_script_on_trial(client.access().scripts, args); !sha1.empty())
    return send(args, [&client, sha1 = std::move(sha1), done](RedisReply reply) {
      client.access().scripts.conclude(sha1, !is_permission_denied(reply));
      done(std::move(reply));
    });
  // The usual case does not copy the arguments.
  if (!lacks_script(client.access().scripts, args)) return send(args, done);
  fetch_missing_script(client, args, [send, args, done] { send(args, done); });
}

void handle_script(RedisClient& client, const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  const bool is_load = what == "LOAD";
  if (is_load ? args.size() != 3 : what == "EXISTS" && args.size() < 3)
    return done(redis::wrong_number_of_arguments("script|" + absl::AsciiStrToLower(what)));
  if (is_load)
    return scripts::on_checking_thread(
        [&client, source = args[2], done] { load_script(client, source, done); });
  if (what == "EXISTS") return script_exists(client, args, done);
  if (what == "FLUSH") {
    if (args.size() > 3 ||
        (args.size() == 3 && !redis::is_word(args[2], "SYNC") && !redis::is_word(args[2], "ASYNC")))
      return done(RedisReply::error("ERR SCRIPT FLUSH only support SYNC|ASYNC option"));
    client.access().scripts.clear();
    return client.calls().forget_scripts(done);
  }
  if (what == "KILL" && args.size() == 2)
    return done(RedisReply::error("NOTBUSY No scripts in execution right now."));
  done(no_such_subcommand(args, {"EXISTS", "FLUSH", "KILL", "LOAD"}));
}

}  // namespace kv
