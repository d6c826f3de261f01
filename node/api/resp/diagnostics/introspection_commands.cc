// COMMAND: what there is, and where each command has its keys.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/command_table.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;
using Kind = RedisReply::Kind;

RedisReply keys_of_command(Args args) {
  args[0] = absl::AsciiStrToUpper(args[0]);
  const redis::Command* command = redis::find_command(args[0]);
  if (command == nullptr) return RedisReply::error("ERR Invalid command specified");
  if (!redis::fits(command->arity, args.size()))
    return RedisReply::error("ERR Invalid number of arguments specified for command");
  std::vector<std::string> keys = redis::keys_in(args);
  if (keys.empty()) return RedisReply::error("ERR The command has no key arguments");
  return RedisReply::texts(Kind::kArray, std::move(keys));
}

// Returns the name, arity, flags, first key, last key, step and ACL categories, or null for an unknown
// command. Permissions here have no categories, but clients expect that field from a RESP3 server.
RedisReply describe_command(std::string_view name) {
  const redis::Command* command = redis::find_command(name);
  if (command == nullptr) return {};
  redis::KeyPositions keys = command->keys;
  // Cluster clients route by a shard channel as by a key.
  if (name == "SPUBLISH" || name == "SSUBSCRIBE" || name == "SUNSUBSCRIBE") {
    keys.first = keys.step = 1;
    keys.last = name == "SPUBLISH" ? 1 : -1;
  }
  const auto number = [](int n) { return RedisReply::of(std::int64_t{n}); };
  std::vector<RedisReply> flags{
      {Kind::kStatus, command->has(redis::kWrite) ? "write" : "readonly"}};
  if (name.ends_with("PUBLISH") || name.ends_with("SUBSCRIBE"))
    flags.push_back({Kind::kStatus, "pubsub"});
  if (keys.movable != redis::KeyPositions::Movable::kNone)
    flags.push_back({Kind::kStatus, "movablekeys"});
  return RedisReply::list(
      Kind::kArray,
      {RedisReply::of(absl::AsciiStrToLower(std::string(name))), number(command->arity),
       RedisReply::list(Kind::kArray, std::move(flags)), number(keys.first), number(keys.last),
       number(keys.step), RedisReply::list(Kind::kSet, {})});
}

}  // namespace

void handle_command(RedisClient&, const Args& args, const Done& done) {
  const std::vector<std::string_view>& names = redis::command_names();
  const std::string what = args.size() > 1 ? absl::AsciiStrToUpper(args[1]) : "";
  if (what == "COUNT") return done(RedisReply::of(static_cast<std::int64_t>(names.size())));
  if (what == "LIST") {
    std::vector<std::string> texts;
    texts.reserve(names.size());
    for (const std::string_view name : names)
      texts.push_back(absl::AsciiStrToLower(std::string(name)));
    return done(RedisReply::texts(Kind::kArray, std::move(texts)));
  }
  if (what == "GETKEYS" && args.size() > 2)
    return done(keys_of_command(Args(args.begin() + 2, args.end())));
  // DOCS is rejected too, which makes redis-cli fall back on its built-in help.
  if (!what.empty() && what != "INFO")
    return done(no_such_subcommand(args, {"COUNT", "GETKEYS", "INFO", "LIST"}));
  std::vector<RedisReply> items;
  if (args.size() > 2)
    for (std::size_t i = 2; i < args.size(); ++i)
      items.push_back(describe_command(absl::AsciiStrToUpper(args[i])));
  else
    for (const std::string_view name : names) items.push_back(describe_command(name));
  done(RedisReply::list(Kind::kArray, std::move(items)));
}

}  // namespace kv
