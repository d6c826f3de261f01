// XREAD and XREADGROUP, and the commands whose first word says what they do with a stream.
#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/redis/parts.h"
#include "node/redis/streams/stream_id.h"

namespace kv::redis {
namespace {

using Kind = RedisReply::Kind;
using Done = Runner::Done;

// ---- XREAD, XREADGROUP --------------------------------------------------------------------------------------------------------

struct Reading {
  std::optional<std::int64_t> block_ms{};
  std::int64_t count = 0;  // 0: all
  std::optional<std::string> group{};
  std::string consumer{};
  bool acknowledges = false;
  std::size_t first = 0;  // where the keys begin
  std::size_t keys = 0;
};

RedisReply only_for_groups(const char* word) {
  return RedisReply::error(absl::StrCat("ERR The ", word,
                                        " option is only supported by XREADGROUP. You called XREAD "
                                        "instead."));
}

RedisReply read_block(const std::string& text, Reading& reading) {
  reading.block_ms = to_number(text);
  if (!reading.block_ms.has_value())
    return RedisReply::error("ERR timeout is not an integer or out of range");
  return *reading.block_ms < 0 ? RedisReply::error("ERR timeout is negative") : RedisReply{};
}

RedisReply read_reading(const Args& args, Reading& reading) {
  const bool is_group = args[0] == "XREADGROUP";
  for (std::size_t at = 1; at < args.size() && reading.first == 0; ++at) {
    const std::size_t more = args.size() - at - 1;
    if (more > 0 && is_word(args[at], "BLOCK")) {
      if (RedisReply error = read_block(args[++at], reading); error.is_error()) return error;
    } else if (more > 0 && is_word(args[at], "COUNT")) {
      const auto count = to_number(args[++at]);
      if (!count.has_value()) return not_a_number();
      reading.count = std::max<std::int64_t>(*count, 0);
    } else if (more > 0 && is_word(args[at], "STREAMS")) {
      reading.first = at + 1;
      if (more % 2 != 0)
        return RedisReply::error(
            "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be "
            "specified.");
      reading.keys = more / 2;
    } else if (more > 1 && is_word(args[at], "GROUP")) {
      if (!is_group) return only_for_groups("GROUP");
      reading.group = args[at + 1];
      reading.consumer = args[at + 2];
      at += 2;
    } else if (is_word(args[at], "NOACK")) {
      if (!is_group) return only_for_groups("NOACK");
      reading.acknowledges = true;
    } else {
      return syntax_error();
    }
  }
  if (reading.first == 0) return syntax_error();
  if (is_group && !reading.group.has_value())
    return RedisReply::error("ERR Missing GROUP option for XREADGROUP");
  return {};
}

// Of those keys that have something.
RedisReply with_keys(const Args& args, const Reading& reading, std::vector<RedisReply> found) {
  std::vector<RedisReply> streams;
  for (std::size_t i = 0; i < found.size(); ++i)
    if (!found[i].is_null())
      streams.push_back(RedisReply::list(
          Kind::kArray, {RedisReply::of(args[reading.first + i]), std::move(found[i])}));
  return streams.empty() ? no_array() : RedisReply::list(Kind::kNamed, std::move(streams));
}

void read_streams(const Runner& runner, const Args& args, const Done& done) {
  Reading reading;
  if (RedisReply error = read_reading(args, reading); error.is_error())
    return done(std::move(error));
  std::vector<Args> checks;
  std::vector<Args> reads;
  for (std::size_t i = reading.first; i < reading.first + reading.keys; ++i) {
    const std::string& key = args[i];
    const std::string& id = args[i + reading.keys];
    const std::string count = absl::StrCat(reading.count);
    if (!reading.group.has_value() && id == ">")
      return done(RedisReply::error(
          "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
          "<consumer> option."));
    if (reading.group.has_value()) {
      checks.push_back({kFindGroup, key, *reading.group, id});
      reads.push_back({kReadGroup, key, *reading.group, reading.consumer, id, count,
                       reading.acknowledges ? "NOACK" : ""});
    } else {
      reads.push_back({kReadStream, key, id, count});
    }
  }
  const auto read = [runner, args, reading, done, reads](RedisReply error) {
    if (error.is_error()) return done(std::move(error));
    runner.run_all(reads, [args, reading, done](std::vector<RedisReply> found) {
      if (found.size() == 1 && found.front().is_error()) return done(std::move(found.front()));
      const auto failed = std::find_if(found.begin(), found.end(),
                                       [](const RedisReply& each) { return each.is_error(); });
      if (failed != found.end())
        return done(reading.group.has_value() ? error_of_parts(found) : std::move(*failed));
      done(with_keys(args, reading, std::move(found)));
    });
  };
  if (checks.size() < 2) return read({});
  // Nothing is given to a consumer if a part of the command is wrong.
  runner.run_all(checks, [read](std::vector<RedisReply> found) {
    const auto failed = std::find_if(found.begin(), found.end(),
                                     [](const RedisReply& each) { return each.is_error(); });
    read(failed == found.end() ? RedisReply{} : std::move(*failed));
  });
}

// ---- XGROUP, XINFO --------------------------------------------------------------------------------------------------------------

struct Subcommand {
  std::string_view name;
  int arity;  // with the command
};
constexpr std::array<Subcommand, 6> kGroupCommands = {{{"HELP", 2},
                                                       {"CREATE", -5},
                                                       {"SETID", -5},
                                                       {"DESTROY", 4},
                                                       {"CREATECONSUMER", 5},
                                                       {"DELCONSUMER", 5}}};
constexpr std::array<Subcommand, 4> kInfoCommands = {
    {{"HELP", 2}, {"STREAM", -3}, {"GROUPS", 3}, {"CONSUMERS", 4}}};

const std::vector<std::string>& group_help() {
  static const std::vector<std::string> lines = {
      "XGROUP <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
      "CREATE <key> <groupname> <id|$> [option]",
      "    Create a new consumer group. Options are:",
      "    * MKSTREAM",
      "      Create the empty stream if it does not exist.",
      "    * ENTRIESREAD entries_read",
      "      Set the group's entries_read counter (internal use).",
      "CREATECONSUMER <key> <groupname> <consumer>",
      "    Create a new consumer in the specified group.",
      "DELCONSUMER <key> <groupname> <consumer>",
      "    Remove the specified consumer.",
      "DESTROY <key> <groupname>",
      "    Remove the specified group.",
      "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
      "    Set the current group ID and entries_read counter.",
      "HELP",
      "    Prints this help."};
  return lines;
}

const std::vector<std::string>& info_help() {
  static const std::vector<std::string> lines = {
      "XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
      "CONSUMERS <key> <groupname>",
      "    Show consumers of <groupname>.",
      "GROUPS <key>",
      "    Show the stream consumer groups.",
      "STREAM <key> [FULL [COUNT <count>]",
      "    Show information about the stream.",
      "HELP",
      "    Prints this help."};
  return lines;
}

void run_subcommand(const Runner& runner, const Args& args, const Done& done) {
  const bool is_group = args[0] == "XGROUP";
  const std::string name = absl::AsciiStrToUpper(args[1]);
  if (name == "HELP" && args.size() == 2) {
    std::vector<RedisReply> lines;
    for (const std::string& line : is_group ? group_help() : info_help())
      lines.push_back({Kind::kStatus, line});
    return done(RedisReply::list(Kind::kArray, std::move(lines)));
  }
  const auto find = [&](const auto& commands) -> std::optional<int> {
    for (const Subcommand& each : commands)
      if (each.name == name) return each.arity;
    return std::nullopt;
  };
  const auto arity = is_group ? find(kGroupCommands) : find(kInfoCommands);
  if (!arity.has_value())
    return done(RedisReply::error(
        absl::StrCat("ERR unknown subcommand '", args[1], "'. Try ", args[0], " HELP.")));
  if (!fits(*arity, args.size()))
    return done(wrong_number_of_arguments(absl::StrCat(args[0], "|", name)));
  Args command{is_group ? kChangeGroup : kDescribeStream, args[2], name};
  command.insert(command.end(), args.begin() + 3, args.end());
  runner.run(std::move(command), done);
}

}  // namespace

// Without BLOCK it does not wait, and the command is carried out as it is.
RedisReply read_waiting_read(const Args& args, Waiting& waiting) {
  Reading reading;
  if (RedisReply error = read_reading(args, reading); error.is_error()) return error;
  waiting.again = args;
  waiting.group = reading.group.value_or("");
  waiting.waits = reading.block_ms.has_value();
  waiting.seconds = static_cast<long double>(reading.block_ms.value_or(0)) / 1000;
  const auto first = args.begin() + static_cast<std::ptrdiff_t>(reading.first);
  waiting.keys = {first, first + static_cast<std::ptrdiff_t>(reading.keys)};
  return {};
}

void name_last_ids(const Runner& runner, const Waiting& waiting,
                   const std::function<void(Args args, RedisReply error)>& then) {
  const std::size_t first = waiting.again.size() - waiting.keys.size();
  std::vector<Args> asked;
  for (std::size_t i = 0; i < waiting.keys.size(); ++i)
    if (waiting.again[first + i] == "$") asked.push_back({kLastStreamId, waiting.keys[i]});
  if (asked.empty() || waiting.again[0] != "XREAD") return then(waiting.again, {});
  runner.run_all(asked, [args = waiting.again, first, then](std::vector<RedisReply> ids) mutable {
    auto next = ids.begin();
    for (std::size_t i = first; i < args.size(); ++i) {
      if (args[i] != "$") continue;
      if (next->is_error()) return then({}, std::move(*next));
      args[i] = std::move((next++)->text);
    }
    then(std::move(args), {});
  });
}

std::vector<Command> multi_stream_commands() {
  return {
      {"XREAD", -4, kPrimaryRead | kBlocking, read_streams, kStreamKeys},
      {"XREADGROUP", -7, kWrite | kBlocking | kAddsNoData, read_streams, kStreamKeys},
      {"XGROUP", -2, kWrite, run_subcommand, kKeyOfSubcommand},
      {"XINFO", -2, kRead, run_subcommand, kKeyOfSubcommand},
  };
}

}  // namespace kv::redis
