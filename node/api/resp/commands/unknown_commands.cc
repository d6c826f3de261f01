#include "node/api/resp/commands/unknown_commands.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace kv {
namespace {

using Args = redis::Args;
using Kind = RedisReply::Kind;

struct LeftOut {
  const char* names;  // one that ends with a dot stands for all commands of a module
  const char* advice;
};
constexpr LeftOut kLeftOut[] = {
    {"SAVE BGSAVE LASTSAVE",
     "every write goes to disk, and there are no RDB files. Use WAITAOF to wait for the disk, and "
     "`kv backup` for a backup"},
    {"BGREWRITEAOF", "the log is compacted automatically. Use `kv status` to see the disk space"},
    {"REPLICAOF SLAVEOF",
     "nodes replicate only within their cluster. Use `kv cluster` to change its members, and "
     "`kv migrate` to follow a Redis server"},
    {"SYNC PSYNC REPLCONF",
     "a node sends no replication stream of Redis. Use `kv export`, or SCAN and DUMP"},
    {"FAILOVER", "failover is automatic. Use SIGTERM: a primary hands over before it stops"},
    {"SHUTDOWN", "clients cannot stop a node. Use SIGTERM, or its service manager"},
    {"MIGRATE", "a node connects to no server outside its cluster. Use DUMP and RESTORE"},
    {"RESTORE-ASKING", "slots never move. Use RESTORE"},
    {"SWAPDB",
     "two databases may be on different nodes, and cannot change at one moment. Use SELECT, or "
     "RENAME in a transaction"},
    {"DEBUG", "it works on internals of Redis. Use `kv inspect`, OBJECT or INFO"},
    {"PFDEBUG PFSELFTEST", "it works on internals of Redis. Use PFCOUNT"},
    {"LOLWUT", "a node draws no pictures. Use INFO server for its version"},
    {"JSON.", "there are no modules. Use a hash, or a string and cjson in a script"},
    {"FT.", "there are no modules. Use sets or sorted sets as indexes, or a search engine"},
    {"TS.", "there are no modules. Use a stream or a sorted set"},
    {"BF. CF.", "there are no modules. Use a set or a bitmap"},
};

}  // namespace

// Libraries look for the first words, and then do without the command.
RedisReply unknown_command(const redis::Args& args) {
  const std::string given = args[0].substr(0, 128);
  std::string text = absl::StrCat("ERR unknown command '", given, "'");
  std::string name = absl::AsciiStrToUpper(given);
  if (const std::size_t dot = name.find('.'); dot != std::string::npos) name.resize(dot + 1);
  for (const LeftOut& group : kLeftOut)
    for (const absl::string_view each : absl::StrSplit(group.names, ' '))
      if (each == name) return RedisReply::error(absl::StrCat(text, ": ", group.advice));
  text += ", with args beginning with: ";
  for (std::size_t i = 1; i < args.size() && text.size() < 256; ++i)
    absl::StrAppend(&text, "'", args[i].substr(0, 128), "' ");
  return RedisReply::error(std::move(text));
}

RedisReply no_such_subcommand(const Args& args, std::initializer_list<std::string_view> known) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  const std::string command = absl::AsciiStrToLower(args[0]);
  if (what == "HELP" && args.size() == 2) {
    std::vector<std::string> lines{
        absl::StrCat(args[0], " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")};
    for (const std::string_view name : known) lines.emplace_back(name);
    lines.insert(lines.end(), {"HELP", "    Print this help."});
    return RedisReply::texts(Kind::kArray, std::move(lines));
  }
  if (std::find(known.begin(), known.end(), what) != known.end())
    return redis::wrong_number_of_arguments(
        absl::StrCat(command, "|", absl::AsciiStrToLower(what)));
  return RedisReply::error(absl::StrCat("ERR unknown subcommand '", args[1].substr(0, 128),
                                        "'. Try ", absl::AsciiStrToUpper(command), " HELP."));
}

}  // namespace kv
