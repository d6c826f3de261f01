#include "node/api/resp/scripting/script_calls.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "node/redis/scripts.h"
#include "node/redis/table/commands.h"
#include "node/runtime/lua51/redis_script.h"

namespace kv {
namespace {

using Args = redis::Args;

// Returns an error if args[2] is not a valid number of keys, and a null reply otherwise.
RedisReply check_key_count(const Args& args) {
  const auto count = redis::to_number(args[2]);
  if (!count.has_value()) return redis::not_a_number();
  if (*count < 0) return RedisReply::error("ERR Number of keys can't be negative");
  if (*count > static_cast<std::int64_t>(args.size() - 3))
    return RedisReply::error("ERR Number of keys can't be greater than number of args");
  return {};
}

Args script_command(const Args& args, std::string source) {
  Args command;
  command.reserve(args.size() + 1);
  command.emplace_back(redis::kEval);
  // The first key decides the partition. A script without keys can run in any partition.
  command.push_back(redis::to_number(args[2]) > 0 ? args[3] : "-");
  command.push_back(std::move(source));
  command.insert(command.end(), args.begin() + 2, args.end());
  return command;
}

}  // namespace

RedisReply translate_eval(ScriptCache& cache, const Args& args, Args& command) {
  if (RedisReply error = check_key_count(args); error.is_error()) return error;
  ScriptCache::Source known;
  if (args[0].starts_with("EVALSHA")) {
    known = cache.find(args[1]);
    if (known == nullptr) return RedisReply::error("NOSCRIPT No matching script. Please use EVAL.");
  }
  const std::string& source = known == nullptr ? args[1] : *known;
  command = script_command(
      args, args[0].ends_with("_RO") ? scripts::only_reading(source) : std::string(source));
  return {};
}

RedisReply translate_fcall(const FunctionStore::Snapshot& all, const Args& args, Args& command) {
  const auto found = all.functions.find(absl::AsciiStrToLower(args[1]));
  if (found == all.functions.end()) return RedisReply::error("ERR Function not found");
  if (!redis::to_number(args[2]).has_value())
    return RedisReply::error("ERR Bad number of keys provided");
  if (RedisReply error = check_key_count(args); error.is_error()) return error;
  const FunctionStore::Snapshot::Entry& entry = found->second;
  if (args[0] == "FCALL_RO" &&
      std::ranges::count(entry.function->flags, std::string("no-writes")) == 0)
    return RedisReply::error("ERR Can not execute a script with write flag using *_ro command.");
  command = script_command(args, scripts::script_calling(*entry.library, *entry.function));
  return {};
}

std::string cache_script_on_trial(ScriptCache& cache, const Args& args) {
  const bool has_source = args[0] == "EVAL" || args[0] == "EVAL_RO";
  return has_source ? cache.add_on_trial(args[1]) : std::string();
}

bool changes_functions(const Args& args) {
  if (args[0] != "FUNCTION" || args.size() < 2) return false;
  const auto is = [&](const char* subcommand) { return redis::is_word(args[1], subcommand); };
  return is("LOAD") || is("DELETE") || is("FLUSH") || is("RESTORE");
}

bool is_permission_denied(const RedisReply& reply) {
  const auto says_so = [](const RedisReply& one) {
    return one.is_error() && one.text.starts_with("NOPERM");
  };
  return says_so(reply) || std::ranges::any_of(reply.items, says_so);
}

bool lacks_script(ScriptCache& cache, const Args& args) {
  constexpr std::size_t kDigits = 40;
  return args[0].starts_with("EVALSHA") && args[1].size() == kDigits &&
         cache.find(args[1]) == nullptr;
}

void fetch_missing_script(RedisClient& client, const Args& args,
                          const std::function<void()>& then) {
  if (!lacks_script(client.access().scripts, args)) return then();
  client.calls().find_script(absl::AsciiStrToLower(args[1]),
                             [&client, then](const RedisReply& source) {
                               if (source.kind == RedisReply::Kind::kText)
                                 client.access().scripts.add(source.text);
                               then();
                             });
}

FunctionStore::Client as_function_client(RedisClient& client) {
  return {client.calls(), client.access().nodes.buckets, client.memory().budget()};
}

}  // namespace kv
