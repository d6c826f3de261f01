#include "client/cli/commands/migrate/changes.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_split.h>
#include <set>

namespace kv::cli::migrate {
namespace {

std::set<std::string> name_set(const char* names) { return absl::StrSplit(names, ' '); }

// The place after the option, or the end.
std::size_t after_option(const Words& words, std::size_t from, const char* option) {
  while (from < words.size())
    if (absl::EqualsIgnoreCase(words[from++], option)) break;
  return from;
}

bool overwrites(const Words& words) {
  if (words[0] != "SET") return words[0] == "SETEX" || words[0] == "PSETEX";
  return words.size() == 3 || (words.size() == 5 && absl::EqualsIgnoreCase(words[3], "PXAT"));
}

bool adds_to_score(const Words& words) {
  static const auto kOptions = name_set("CH GT LT NX XX");
  if (words[0] != "ZADD") return words[0] == "ZINCRBY";
  for (std::size_t i = 2; i < words.size(); ++i)
    if (const std::string word = absl::AsciiStrToUpper(words[i]); !kOptions.contains(word))
      return word == "INCR";
  return false;
}

// Dunlin sums whole increments apart from the score, so that regions can merge them, and rounds once.
// Redis rounds after each, as the reply of Dunlin does.
Words with_rounding(Words words) {
  words.insert(words.begin(), {"EVAL",
                               "local score = redis.call(unpack(ARGV)) "
                               "return score and redis.call('ZADD', KEYS[1], score, ARGV[#ARGV])",
                               "1", words[1]});
  return words;
}

Words fields_that_matter(const Words& words) {
  const std::string& name = words[0];
  if (name == "HINCRBY" && words.size() > 2) return {words[2]};
  if (name != "HSETEX" && name != "HPEXPIREAT") return {};
  const std::size_t count_at = after_option(words, 2, "FIELDS");
  const auto has = [&](const char* option) {
    return after_option(words, 2, option) < words.size() ||
           absl::EqualsIgnoreCase(words.back(), option);
  };
  if (name == "HSETEX" && !has("KEEPTTL") && !has("FXX")) return {};
  Words fields;
  for (std::size_t i = count_at + 1; i < words.size(); i += name == "HSETEX" ? 2 : 1)
    fields.push_back(words[i]);
  return fields;
}

// Of commands that take as long as a copy of their result. HPERSIST would hide that a field has
// expired too early.
std::vector<KeyId> copied_keys(std::uint64_t database, const Words& words) {
  static const auto kOfFirst = name_set(
      "GEOSEARCHSTORE HPERSIST PFMERGE RESTORE SDIFFSTORE SINTERSTORE SUNIONSTORE ZDIFFSTORE "
      "ZINTERSTORE ZRANGESTORE ZUNIONSTORE");
  const std::string& name = words[0];
  const auto database_at = [&](std::size_t at) {
    return at < words.size() ? static_cast<std::uint64_t>(number_in(words[at])) : database;
  };
  if (kOfFirst.contains(name)) return {{database, words[1]}};
  if (words.size() < 3) return {};
  if (name == "BITOP") return {{database, words[2]}};
  if (name == "COPY") return {{database_at(after_option(words, 3, "DB")), words[2]}};
  if (name == "MOVE") return {{database, words[1]}, {database_at(2), words[1]}};
  if (name == "RENAME" || name == "RENAMENX") return {{database, words[1]}, {database, words[2]}};
  return {};
}

}  // namespace

std::vector<Change> changes_of(std::uint64_t database, const Words& command) {
  using Kind = Change::Kind;
  static const auto kOfOneKey = name_set(
      "APPEND BITFIELD DECR DECRBY EXPIRE EXPIREAT GEOADD GETSET HGETDEL HINCRBY HMSET HPEXPIREAT "
      "HSET HSETEX HSETNX INCR INCRBY LINSERT LPOP LPUSH LPUSHX LREM LSET LTRIM PERSIST PEXPIRE "
      "PEXPIREAT PFADD RPOP RPUSH RPUSHX SADD SET SETBIT SETNX SETRANGE SREM XACK XADD XCLAIM XDEL "
      "XSETID XTRIM ZADD ZPOPMAX ZPOPMIN ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK ZREMRANGEBYSCORE");
  const std::size_t size = command.size();
  if (size < 2) return {};
  const std::string& name = command[0];
  std::vector<Change> changes;
  const auto add = [&](Kind kind, std::size_t key_at, Words words) -> Change& {
    return changes.emplace_back(Change{kind, {database, command[key_at]}, std::move(words)});
  };
  if (overwrites(command)) {
    add(Kind::kOverwrite, 1, command);
  } else if (adds_to_score(command)) {
    add(Kind::kModify, 1, with_rounding(command));
  } else if (kOfOneKey.contains(name)) {
    add(Kind::kModify, 1, command).fields = fields_that_matter(command);
  } else if (name == "HDEL") {
    add(Kind::kRemove, 1, command);
  } else if (name == "DEL" || name == "UNLINK") {
    for (std::size_t i = 1; i < size; ++i) add(Kind::kRemove, i, {"DEL", command[i]});
  } else if (name == "MSET" || name == "MSETNX") {
    for (std::size_t i = 1; i + 1 < size; i += 2)
      add(Kind::kOverwrite, i, {"SET", command[i], command[i + 1]});
  } else if (name == "XGROUP" && size > 2) {
    add(Kind::kModify, 2, command);
  } else if (name == "SMOVE" && size == 4) {
    add(Kind::kModify, 1, {"SREM", command[1], command[3]});
    add(Kind::kModify, 2, {"SADD", command[2], command[3]});
  } else if ((name == "LMOVE" && size == 5) || (name == "RPOPLPUSH" && size == 3)) {
    add(Kind::kModify, 2, command).from = KeyId{database, command[1]};
  } else {
    for (KeyId& key : copied_keys(database, command))
      changes.push_back({Kind::kCopy, std::move(key)});
  }
  return changes;
}

std::size_t weight_of(const Change& change) {
  std::size_t bytes = sizeof change + change.key.name.size();
  for (const std::string& word : change.command) bytes += sizeof word + word.size();
  return bytes;
}

bool sets_ttl(const Words& command) {
  static const auto kWithTtl = name_set("EXPIRE EXPIREAT PEXPIRE PEXPIREAT PSETEX SETEX");
  return command[0] == "SET" ? command.size() > 3 : kWithTtl.contains(command[0]);
}

Change pop_of(const Change& move) {
  const bool is_left = move.command.size() == 5 && absl::EqualsIgnoreCase(move.command[3], "LEFT");
  return {.kind = Change::Kind::kModify,
          .key = *move.from,
          .command = {is_left ? "LPOP" : "RPOP", move.from->name},
          .offset = move.offset};
}

}  // namespace kv::cli::migrate
