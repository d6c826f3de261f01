#include "client/cli/commands/migrate/missing_commands.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <absl/strings/strip.h>
#include <algorithm>
#include "client/cli/text/human.h"

namespace kv::cli::migrate {
namespace {

// Replicas, Sentinels, redis-cli and kv itself send these. Applications do not depend on them.
bool is_housekeeping(const std::string& name) {
  static const std::set<std::string> kNames = absl::StrSplit(
      "PSYNC,SYNC,REPLCONF,REPLICAOF,SLAVEOF,FAILOVER,RESTORE-ASKING,CONFIG REWRITE,COMMAND DOCS,"
      "CLUSTER ADDSLOTS,CLUSTER ADDSLOTSRANGE,CLUSTER FAILOVER,CLUSTER FORGET,CLUSTER MEET,"
      "CLUSTER REPLICATE,CLUSTER SET-CONFIG-EPOCH,CLUSTER SETSLOT",
      ',');
  return kNames.contains(name);
}

// A line is: cmdstat_client|list:calls=3,usec=...
void add_calls(const std::string& info, std::map<std::string, std::uint64_t>& calls) {
  for (absl::string_view line : absl::StrSplit(info, '\n')) {
    if (!absl::ConsumePrefix(&line, "cmdstat_")) continue;
    const Words parts = absl::StrSplit(line, absl::ByAnyChar(":=,"));
    if (parts.size() < 3 || number_in(parts[2]) <= 0) continue;
    std::string name = absl::AsciiStrToUpper(parts[0]);
    std::replace(name.begin(), name.end(), '|', ' ');
    calls[name] += static_cast<std::uint64_t>(number_in(parts[2]));
  }
}

}  // namespace

// Trying the command would not do: some, such as FLUSHALL, run without arguments.
bool MissingCommands::is_supported(const std::string& name) {
  const Words words = absl::StrSplit(name, ' ');
  const Reply info = target_.require({"COMMAND", "INFO", words[0]});
  if (info.items.empty() || info.items[0].kind == Reply::Kind::kNull) return false;
  if (words.size() == 1) return true;
  const Words help = words_of(target_.ask({words[0], "HELP"}));
  return help.empty() || std::any_of(help.begin(), help.end(), [&](const std::string& line) {
           return line.substr(0, line.find(' ')) == words[1];
         });
}

void MissingCommands::warn(const std::string& name, const std::string& detail) {
  if (missing_.insert(name).second)
    dialogue_.say(absl::StrCat("warning: a client of the source uses ", name,
                               ", which Dunlin lacks", detail));
}

void MissingCommands::check_statistics() {
  std::map<std::string, std::uint64_t> calls;
  for (Shard& shard : source_.shards())
    add_calls(shard.server().ask({"INFO", "commandstats"}).text, calls);
  if (calls.empty() && !std::exchange(lacks_statistics_, true))
    dialogue_.say(
        "warning: the source shows no INFO commandstats. Compare the commands of your clients with "
        "docs/redis/commands.md");
  for (const auto& [name, count] : calls)
    if (checked_.insert(name).second && !is_housekeeping(name) && !is_supported(name))
      warn(name, absl::StrCat(" (", with_commas(count), count == 1 ? " call)" : " calls)"));
}

void MissingCommands::check_write(const Words& command) {
  static const std::set<std::string> kBitOperations{"AND", "NOT", "OR", "XOR"};
  const std::string& name = command[0];
  if (checked_.insert(name).second && !is_supported(name)) warn(name, "");
  // BITOP is never replayed, so Dunlin gets no chance to reject its operation.
  if (name != "BITOP" || command.size() < 2) return;
  const std::string operation = absl::AsciiStrToUpper(command[1]);
  if (!kBitOperations.contains(operation)) warn("BITOP " + operation, "");
}

void MissingCommands::summarize() {
  check_statistics();
  if (!missing_.empty())
    dialogue_.say(
        "warning: clients of the source have used these commands, which fail in Dunlin: " +
        absl::StrJoin(missing_, ", "));
}

}  // namespace kv::cli::migrate
