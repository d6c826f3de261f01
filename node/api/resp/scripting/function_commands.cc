// FUNCTION and FCALL. Errors have the words of Redis.
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/cluster/slot_checks.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/api/resp/scripting/script_calls.h"
#include "node/redis/glob.h"
#include "node/redis/table/arguments.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/service/task.h"
#include "proto/shared/rdb/payload.h"
#include "proto/shared/rdb/reader.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
using Kind = RedisReply::Kind;
using Libraries = FunctionStore::Libraries;

constexpr std::uint8_t kLibraryOpcode = 245;  // in a payload, before each source

RedisReply too_many_function_arguments(const redis::Args& args) {
  return RedisReply::error(absl::StrCat("ERR unknown subcommand or wrong number of arguments for '",
                                        args[1], "'. Try FUNCTION HELP."));
}

// ---- Changes ------------------------------------------------------------------------------------

// Cluster clients send each change to every master, but all nodes share the libraries. So for those
// clients (`may_repeat`), a change that has already been made succeeds.
bool is_loaded(const Libraries& all, const scripts::FunctionLibrary& library) {
  const auto found = all.find(library.name);
  return found != all.end() && found->second->source == library.source;
}

// FUNCTION LOAD [REPLACE] source
Task<RedisReply> load_library(FunctionStore& store, FunctionStore::Client client, redis::Args args,
                              bool may_repeat) {
  for (std::size_t i = 2; i + 1 < args.size(); ++i)
    if (!redis::is_word(args[i], "REPLACE"))
      co_return RedisReply::error("ERR Unknown option given: " + args[i].substr(0, 128));
  const bool replaces = args.size() > 3;
  args.erase(args.begin(), args.end() - 1);
  Libraries given;
  const RedisReply error = co_await FunctionStore::compile(client, std::move(args), given);
  if (error.is_error()) co_return error;
  const FunctionStore::Library library = given.begin()->second;
  const FunctionStore::Edit add = [&](Libraries& all) {
    if (may_repeat && is_loaded(all, *library)) return RedisReply::of(library->name);
    if (!all.insert_or_assign(library->name, library).second && !replaces)
      return RedisReply::error(absl::StrCat("ERR Library '", library->name, "' already exists"));
    return RedisReply::of(library->name);
  };
  co_return co_await store.change(client, add);
}

// An error, or null.
RedisReply read_library_payload(std::string_view payload, std::vector<std::string>& sources) {
  const std::optional<std::string_view> body = rdb::unsealed(payload);
  if (!body.has_value()) return RedisReply::error("ERR DUMP payload version or checksum are wrong");
  constexpr std::size_t kMostBytesOfSources = 16 * 1024 * 1024;
  rdb::Room room(kMostBytesOfSources);
  rdb::Reader reader(*body, room);
  while (!reader.is_at_end() && !reader.is_broken()) {
    if (reader.byte() != kLibraryOpcode)
      return RedisReply::error("ERR given type is not a function");
    sources.push_back(reader.text());
  }
  if (reader.is_broken()) return RedisReply::error("ERR the payload is corrupt, or too large");
  return {};
}

// FUNCTION RESTORE payload [APPEND | REPLACE | FLUSH]
Task<RedisReply> restore_libraries(FunctionStore& store, FunctionStore::Client client,
                                   redis::Args args, bool may_repeat) {
  if (args.size() > 4) co_return too_many_function_arguments(args);
  const std::string how = args.size() == 4 ? absl::AsciiStrToUpper(args[3]) : "APPEND";
  if (how != "APPEND" && how != "REPLACE" && how != "FLUSH")
    co_return RedisReply::error(
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
  std::vector<std::string> sources;
  Libraries given;
  RedisReply error = read_library_payload(args[2], sources);
  if (!error.is_error()) error = co_await FunctionStore::compile(client, std::move(sources), given);
  if (error.is_error()) co_return error;
  const FunctionStore::Edit add = [&](Libraries& all) {
    if (how == "FLUSH") all.clear();
    for (const auto& [name, library] : given) {
      if (may_repeat && is_loaded(all, *library)) continue;
      if (!all.insert_or_assign(name, library).second && how == "APPEND")
        return RedisReply::error(absl::StrCat("ERR Library ", name, " already exists"));
    }
    return RedisReply::ok();
  };
  co_return co_await store.change(client, add);
}

RedisReply delete_library(bool may_repeat, const redis::Args& args, Libraries& all) {
  return all.erase(args[2]) == 1 || may_repeat ? RedisReply::ok()
                                               : RedisReply::error("ERR Library not found");
}

RedisReply flush_libraries(const redis::Args& args, Libraries& all) {
  if (args.size() > 3) return too_many_function_arguments(args);
  if (args.size() == 3 && !redis::is_word(args[2], "SYNC") && !redis::is_word(args[2], "ASYNC"))
    return RedisReply::error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
  all.clear();
  return RedisReply::ok();
}

// ---- Questions ----------------------------------------------------------------------------------

RedisReply describe_functions(const scripts::FunctionLibrary& library) {
  RedisReply all = RedisReply::list(Kind::kArray, {});
  for (const auto& function : library.functions) {
    RedisReply flags = RedisReply::list(Kind::kSet, {});
    for (const std::string& flag : function.flags) flags.items.push_back({Kind::kStatus, flag});
    const auto& description = function.description;
    all.items.push_back(RedisReply::list(
        Kind::kMap,
        {RedisReply::of("name"), RedisReply::of(function.name), RedisReply::of("description"),
         description.has_value() ? RedisReply::of(*description) : RedisReply{},
         RedisReply::of("flags"), std::move(flags)}));
  }
  return all;
}

// FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]
RedisReply list_libraries(const redis::Args& args, const FunctionStore::Snapshot& all) {
  bool with_code = false;
  std::optional<std::string> pattern;
  for (std::size_t i = 2; i < args.size(); ++i) {
    if (!with_code && redis::is_word(args[i], "WITHCODE"))
      with_code = true;
    else if (pattern.has_value() || !redis::is_word(args[i], "LIBRARYNAME"))
      return RedisReply::error("ERR Unknown argument " + args[i].substr(0, 128));
    else if (++i == args.size())
      return RedisReply::error("ERR library name argument was not given");
    else
      pattern = absl::AsciiStrToLower(args[i]);
  }
  RedisReply list = RedisReply::list(Kind::kArray, {});
  for (const auto& [name, library] : all.libraries) {
    if (pattern.has_value() && !redis::matches(*pattern, absl::AsciiStrToLower(name))) continue;
    RedisReply one =
        RedisReply::texts(Kind::kMap, {"library_name", name, "engine", "LUA", "functions"});
    one.items.push_back(describe_functions(*library));
    if (with_code)
      one.items.insert(one.items.end(),
                       {RedisReply::of("library_code"), RedisReply::of(library->source)});
    list.items.push_back(std::move(one));
  }
  return list;
}

RedisReply dump_libraries(const redis::Args&, const FunctionStore::Snapshot& all) {
  std::string bytes;
  for (const auto& [name, library] : all.libraries) {
    rdb::add_little(bytes, kLibraryOpcode, 1);
    rdb::add_text(bytes, library->source);
  }
  return RedisReply::of(rdb::sealed(std::move(bytes)));
}

RedisReply count_libraries(const redis::Args&, const FunctionStore::Snapshot& all) {
  const RedisReply counts = RedisReply::list(
      Kind::kMap, {RedisReply::of("libraries_count"), RedisReply::of(std::ssize(all.libraries)),
                   RedisReply::of("functions_count"), RedisReply::of(std::ssize(all.functions))});
  return RedisReply::list(Kind::kMap,
                          {RedisReply::of("running_script"),
                           {},
                           RedisReply::of("engines"),
                           RedisReply::list(Kind::kMap, {RedisReply::of("LUA"), counts})});
}

void run_function_subcommand(RedisClient& client, const Args& args, bool may_repeat,
                             const Done& done) {
  FunctionStore& store = client.access().functions;
  const FunctionStore::Client me = as_function_client(client);
  const auto change = [&](auto edit) { store.change(me, std::bind_front(edit, args)).start(done); };
  const auto ask = [&](auto question) {
    store.read(me).start([question, args, done](const FunctionStore::Read& read) {
      done(read.error.is_error() ? read.error : question(args, *read.snapshot));
    });
  };
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "LOAD" && args.size() > 2)
    return load_library(store, me, args, may_repeat).start(done);
  if (what == "RESTORE" && args.size() > 2)
    return restore_libraries(store, me, args, may_repeat).start(done);
  if (what == "DELETE" && args.size() == 3)
    return change(std::bind_front(delete_library, may_repeat));
  if (what == "FLUSH") return change(flush_libraries);
  if (what == "LIST") return ask(list_libraries);
  if (what == "DUMP" && args.size() == 2) return ask(dump_libraries);
  if (what == "STATS" && args.size() == 2) return ask(count_libraries);
  if (what == "KILL" && args.size() == 2)
    return done(RedisReply::error("NOTBUSY No scripts in execution right now."));
  done(no_such_subcommand(args,
                          {"DELETE", "DUMP", "FLUSH", "KILL", "LIST", "LOAD", "RESTORE", "STATS"}));
}

}  // namespace

void handle_function(RedisClient& client, const Args& args, const Done& done) {
  sees_slot_owners(client).start([&client, args, done](bool may_repeat) {
    run_function_subcommand(client, args, may_repeat, done);
  });
}

void handle_fcall(RedisClient& client, const Args& args, const Done& done) {
  const auto answer = [done](RedisReply reply) {
    if (scripts::knows_no_functions(reply))
      reply = RedisReply::error(
          "ERR the database's primary runs an older version, which has no functions: upgrade all "
          "nodes first");
    done(std::move(reply));
  };
  client.access()
      .functions.read(as_function_client(client))
      .start([&client, args, answer](const FunctionStore::Read& read) {
        if (read.error.is_error()) return answer(read.error);
        Args command;
        if (RedisReply error = translate_fcall(*read.snapshot, args, command); error.is_error())
          return answer(std::move(error));
        client.calls().run(client.database().bucket(), std::move(command), answer);
      });
}

}  // namespace kv
