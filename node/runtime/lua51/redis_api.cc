#include "node/runtime/lua51/redis_api.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/messages/redis_failure.h"
#include "node/redis/database/all_keys.h"
#include "node/redis/table/command_table.h"
#include "node/runtime/log/log.h"
#include "node/runtime/lua51/script_log.h"
#include "node/runtime/lua51/state.h"
#include "node/runtime/tls/sha1.h"

namespace kv::scripts {
namespace {

using Kind = RedisReply::Kind;

Script& script_of(lua_State* lua) {
  return *static_cast<Script*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

void push_text(lua_State* lua, const std::string& text) {
  State::of(lua).charge_bytes(text.size());
  lua_pushlstring(lua, text.data(), text.size());
}

// {ok = "OK"} or {err = "ERR ..."}
void push_named(lua_State* lua, const char* name, const std::string& text) {
  lua_createtable(lua, 0, 1);
  push_text(lua, text);
  lua_setfield(lua, -2, name);
}

// What functions of Redis raise: a table, as a command does.
int raise(lua_State* lua, const char* why) {
  push_named(lua, "err", absl::StrCat("ERR ", why));
  return lua_error(lua);
}

// ---- Answers --------------------------------------------------------------------------------------------------------

void push_reply(lua_State* lua, const RedisReply& reply, int protocol);

// {map = {field = value}} or {set = {member = true}}
void push_by_name(lua_State* lua, const RedisReply& reply, int protocol) {
  const bool is_map = reply.kind == Kind::kMap;
  lua_createtable(lua, 0, 1);
  lua_newtable(lua);
  for (std::size_t i = 0; i + (is_map ? 1 : 0) < reply.items.size(); i += is_map ? 2 : 1) {
    push_reply(lua, reply.items[i], protocol);
    if (is_map)
      push_reply(lua, reply.items[i + 1], protocol);
    else
      lua_pushboolean(lua, 1);
    lua_rawset(lua, -3);
  }
  lua_setfield(lua, -2, is_map ? "map" : "set");
}

void push_items(lua_State* lua, const RedisReply& reply, int protocol) {
  const bool has_pairs = reply.kind == Kind::kPairs && protocol == 3;
  lua_createtable(lua, static_cast<int>(reply.items.size()), 0);
  for (std::size_t i = 0; i < reply.items.size(); ++i) {
    if (has_pairs) {
      lua_createtable(lua, 2, 0);
      push_reply(lua, reply.items[i], protocol);
      lua_rawseti(lua, -2, 1);
      if (++i < reply.items.size()) push_reply(lua, reply.items[i], protocol);
      lua_rawseti(lua, -2, 2);
      lua_rawseti(lua, -2, static_cast<int>(i / 2 + 1));
      continue;
    }
    push_reply(lua, reply.items[i], protocol);
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

// As that version of the protocol has it: in the second, nothing is false, and a score is a text.
void push_reply(lua_State* lua, const RedisReply& reply, int protocol) {
  luaL_checkstack(lua, 6, "an answer in too many lists");
  switch (reply.kind) {
    case Kind::kNull:
      return protocol == 3 ? lua_pushnil(lua) : lua_pushboolean(lua, 0);
    case Kind::kStatus:
      return push_named(lua, "ok", reply.text);
    case Kind::kError:
      return push_named(lua, "err", reply.text);
    case Kind::kNumber:
      return lua_pushnumber(lua, static_cast<double>(reply.number));
    case Kind::kText:
      return push_text(lua, reply.text);
    case Kind::kDouble:
      if (protocol == 2) return push_text(lua, reply.text);
      lua_createtable(lua, 0, 1);
      lua_pushnumber(lua, std::strtod(reply.text.c_str(), nullptr));
      return lua_setfield(lua, -2, "double");
    case Kind::kMap:
    case Kind::kSet:
      return protocol == 3 ? push_by_name(lua, reply, protocol) : push_items(lua, reply, protocol);
    default:
      return push_items(lua, reply, protocol);
  }
}

// Where it is not finite or too large: what a processor makes of it.
std::int64_t whole(double number) {
  return std::abs(number) < 0x1p63 ? static_cast<std::int64_t>(number) : INT64_MIN;
}

// Of an answer, which is in memory until the script has ended.
std::string taken_text(lua_State* lua) {
  State::of(lua).charge_memory(lua_objlen(lua, -1));
  return text_at(lua, -1);
}

std::string taken_line(lua_State* lua) {
  std::string text = taken_text(lua);
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return text;
}

// Whether the table at the top has a field of that type, which is then above it.
bool has_field(lua_State* lua, const char* name, int type) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) == type) return true;
  lua_pop(lua, 1);
  return false;
}

// Of {map = {...}} or {set = {...}}, the inner one of which is at the top.
RedisReply named_items(lua_State* lua, Kind kind, int protocol, int depth) {
  std::vector<RedisReply> items;
  for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
    State::of(lua).charge(1);
    lua_pushvalue(lua, -2);
    items.push_back(reply_at_top(lua, protocol, depth));
    lua_pop(lua, 1);
    if (kind == Kind::kMap) items.push_back(reply_at_top(lua, protocol, depth));
  }
  return RedisReply::list(kind, std::move(items));
}

// Of {verbatim_string = {format = "txt", string = ...}}, the inner one of which is at the top. None: it is something else, and is taken
// off.
std::optional<RedisReply> verbatim_text(lua_State* lua) {
  std::optional<RedisReply> reply;
  if (has_field(lua, "string", LUA_TSTRING)) reply = RedisReply::of(taken_text(lua));
  lua_pop(lua, 1);
  return reply;
}

// What stands for something else than a list; none: it is a list.
std::optional<RedisReply> special_reply(lua_State* lua, int protocol, int depth) {
  std::optional<RedisReply> reply;
  if (has_field(lua, "err", LUA_TSTRING))
    reply = RedisReply::error(taken_line(lua));
  else if (has_field(lua, "ok", LUA_TSTRING))
    reply = RedisReply{Kind::kStatus, taken_line(lua)};
  else if (has_field(lua, "double", LUA_TNUMBER))
    reply = RedisReply{Kind::kDouble, redis::from_score(lua_tonumber(lua, -1))};
  else if (has_field(lua, "big_number", LUA_TSTRING))
    reply = RedisReply::of(taken_line(lua));
  else if (has_field(lua, "verbatim_string", LUA_TTABLE))
    reply = verbatim_text(lua);
  else if (has_field(lua, "map", LUA_TTABLE))
    reply = named_items(lua, Kind::kMap, protocol, depth + 1);
  else if (has_field(lua, "set", LUA_TTABLE))
    reply = named_items(lua, Kind::kSet, protocol, depth + 1);
  if (reply.has_value()) lua_pop(lua, 1);
  return reply;
}

// ---- Commands -------------------------------------------------------------------------------------------------------

// Numbers are written with all their digits, whole ones without a point.
void write_number(double number, std::string& out) {
  std::array<char, 64> digits{};
  char* end = digits.data();
  const bool is_whole = std::abs(number) < 0x1p53 && number == std::trunc(number);
  if (is_whole && (number != 0 || !std::signbit(number)))  // the same text, several times as fast
    end = std::to_chars(end, end + digits.size(), static_cast<std::int64_t>(number)).ptr;
  else
    end += std::snprintf(end, digits.size(), "%.17g", number);
  out.assign(digits.data(), end);
}

// All that is on the stack. Precondition: strings and numbers.
void read_arguments(lua_State* lua, redis::Args& args) {
  args.resize(static_cast<std::size_t>(lua_gettop(lua)));
  int index = 0;
  for (std::string& arg : args) {
    if (lua_type(lua, ++index) == LUA_TNUMBER) {
      write_number(lua_tonumber(lua, index), arg);
      continue;
    }
    std::size_t size = 0;
    const char* text = lua_tolstring(lua, index, &size);
    arg.assign(text, size);
  }
  absl::AsciiStrToUpper(&args.front());
}

// An error unless the stack holds a command. `bytes`: what its copy takes.
RedisReply measure_arguments(lua_State* lua, std::size_t& bytes) {
  const int count = lua_gettop(lua);
  if (count == 0)
    return RedisReply::error("ERR Please specify at least one argument for this redis lib call");
  for (int i = 1; i <= count; ++i) {
    if (lua_isstring(lua, i) == 0)
      return RedisReply::error("ERR Lua redis lib command arguments must be strings or integers");
    bytes += sizeof(std::string) + (lua_type(lua, i) == LUA_TSTRING ? lua_objlen(lua, i) : 0);
  }
  return {};
}

bool is_long_scan(const redis::Args& args, const RedisReply& reply) {
  constexpr std::size_t kManyKeys = 10'000;
  return reply.items.size() == 2 && args.front() == "SCAN" &&
         (reply.items[0].text != "0" || reply.items[1].items.size() > kManyKeys);
}

// An estimate: a record, a log entry and a delta for each key.
std::size_t uncommitted_bytes(const redis::Args& args, const RedisReply& reply) {
  constexpr std::size_t kBytesOfWrite = 1024;
  constexpr std::size_t kCopiesOfKey = 6;
  const bool deletes_each = args.front() == "DEL" || args.front() == "UNLINK";
  if (reply.is_error()) return 0;
  const auto keys = static_cast<std::size_t>(deletes_each ? reply.number : 1);
  std::size_t bytes = 0;
  for (std::size_t i = 1; i < args.size() && i <= keys; ++i)
    bytes += kBytesOfWrite + kCopiesOfKey * args[i].size();
  return bytes;
}

RedisReply run_command(lua_State* lua) {
  std::size_t bytes = 0;
  if (RedisReply error = measure_arguments(lua, bytes); error.is_error()) return error;
  State& state = State::of(lua);
  state.charge_memory(bytes);
  Script& script = script_of(lua);
  constexpr std::size_t kMostReusedBytes = 4096;  // they are not charged for
  redis::Args large;
  redis::Args& args = bytes > kMostReusedBytes ? large : script.args;
  read_arguments(lua, args);
  const bool is_read = !redis::has_flag(args, redis::kWrite);
  // What no script may call gets another error.
  if (!script.may_write && !is_read && redis::has_flag(args, redis::kAllowedInScripts)) {
    state.give_back(bytes);
    return RedisReply::error("ERR Write commands are not allowed from read-only scripts.");
  }
  // The clock is looked at now and then, and after each command that may take long.
  constexpr std::int64_t kStepsOfKey = 100;
  constexpr std::int64_t kStepsOfAllKeys = 10'000;
  state.charge(redis::is_about_all(args) ? kStepsOfAllKeys : kStepsOfKey * lua_gettop(lua));
  RedisReply reply = (*script.call)(args);
  if (is_read)
    state.give_back(bytes);  // what is written or sent stays in memory until the script has ended
  else
    state.note_uncommitted(uncommitted_bytes(args, reply));
  if (is_long_scan(args, reply)) state.allow_long_scan(reply.items[0].text != "0");
  if (reply.is_error() && failure_of(reply) == RedisFailure::kRefused)
    state.end("it is run again later");
  return reply;
}

// Pushes its answer. False: that is an error.
bool push_answer(lua_State* lua) {
  const RedisReply reply = run_command(lua);
  lua_settop(lua, 0);
  push_reply(lua, reply, script_of(lua).protocol);
  return !reply.is_error();
}

int redis_pcall(lua_State* lua) {
  push_answer(lua);
  return 1;
}
int redis_call(lua_State* lua) { return push_answer(lua) ? 1 : lua_error(lua); }

// The replica answers, by what decides redis.call.
RedisReply ask_for_rights(lua_State* lua) {
  std::size_t bytes = 0;
  if (RedisReply error = measure_arguments(lua, bytes); error.is_error()) return error;
  State& state = State::of(lua);
  constexpr std::int64_t kStepsOfWord = 20;
  state.charge(kStepsOfWord * lua_gettop(lua));
  state.charge_memory(bytes);
  redis::Args args;
  read_arguments(lua, args);
  args.insert(args.begin(), redis::kMayCall);
  RedisReply reply = (*script_of(lua).call)(args);
  state.give_back(bytes);
  return reply;
}

int acl_check_cmd(lua_State* lua) {
  const RedisReply reply = ask_for_rights(lua);
  if (reply.is_error()) {
    push_named(lua, "err", reply.text);
    return lua_error(lua);
  }
  lua_pushboolean(lua, reply.number == 1 ? 1 : 0);
  return 1;
}

// ---- The other functions --------------------------------------------------------------------------------------------

int reply_with(lua_State* lua, const char* name, const std::string& text) {
  push_named(lua, name, text);
  return 1;
}
constexpr char kWrongArguments[] = "ERR wrong number or type of arguments";

int status_reply(lua_State* lua) {
  if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING)
    return reply_with(lua, "err", kWrongArguments);
  return reply_with(lua, "ok", text_at(lua, 1));
}

int error_reply(lua_State* lua) {
  if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING)
    return reply_with(lua, "err", kWrongArguments);
  std::string text = text_at(lua, 1);
  if (text.starts_with('-')) text.erase(0, 1);
  return reply_with(lua, "err", text.find(' ') == std::string::npos ? "ERR " + text : text);
}

int sha1hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise(lua, "wrong number of arguments");
  std::size_t size = 0;
  const char* text = lua_tolstring(lua, 1, &size);
  State::of(lua).charge_bytes(16 * size);
  lua_pushstring(lua, sha1_of({text == nullptr ? "" : text, size}).c_str());
  return 1;
}

constexpr std::array<std::pair<const char*, int>, 4> kLogLevels{
    {{"LOG_DEBUG", 0}, {"LOG_VERBOSE", 1}, {"LOG_NOTICE", 2}, {"LOG_WARNING", 3}}};

int write_log(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count < 2) return raise(lua, "redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0) return raise(lua, "First argument must be a number (log level).");
  const double level = std::trunc(lua_tonumber(lua, 1));
  if (!(level >= 0 && level <= 3)) return raise(lua, "Invalid debug level.");
  const auto severity = level < 2   ? log::Level::kDebug
                        : level < 3 ? log::Level::kInfo
                                    : log::Level::kWarn;
  if (!log::enabled(severity)) return 0;
  constexpr std::int64_t kStepsOfLine = 1000;
  State::of(lua).charge(kStepsOfLine + count);
  std::string text;
  std::size_t bytes = 0;
  const auto add = [&](std::string_view more) {
    text += more.substr(0, ScriptLog::kBytesOfLine - text.size());
    bytes += more.size();
  };
  for (int i = 2; i <= count; ++i) {
    std::size_t size = 0;
    const char* word = lua_tolstring(lua, i, &size);
    if (word == nullptr) continue;
    if (bytes > 0) add(" ");
    add({word, size});
  }
  ScriptLog::of_node().write(severity, text, bytes);
  return 0;
}

int set_protocol(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise(lua, "redis.setresp() requires one argument.");
  const double protocol = lua_tonumber(lua, 1);
  if (protocol != 2 && protocol != 3) return raise(lua, "RESP version must be 2 or 3.");
  script_of(lua).protocol = static_cast<int>(protocol);
  return 0;
}

constexpr std::array<std::pair<const char*, int>, 5> kReplication{
    {{"REPL_NONE", 0}, {"REPL_AOF", 1}, {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2}, {"REPL_ALL", 3}}};

// What scripts say about replication changes nothing: all that they write is replicated.
int set_replication(lua_State* lua) {
  if (lua_gettop(lua) != 1) return raise(lua, "redis.set_repl() requires two arguments.");
  const double flags = lua_tonumber(lua, 1);
  if (!(flags >= 0 && flags < 4))
    return raise(lua,
                 "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  return 0;
}
int always(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}
int ignore(lua_State*) { return 0; }

}  // namespace

void push_texts(lua_State* lua, const redis::Args& texts) {
  lua_createtable(lua, static_cast<int>(texts.size()), 0);
  for (std::size_t i = 0; i < texts.size(); ++i) {
    push_text(lua, texts[i]);
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

std::string text_at(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* text = lua_tolstring(lua, index, &size);
  return {text, size};
}

RedisReply reply_at_top(lua_State* lua, int protocol, int depth) {
  constexpr int kMostDepth = 64;  // more does not fit into a message between nodes
  State::of(lua).charge_memory(sizeof(RedisReply));
  if (depth > kMostDepth || lua_checkstack(lua, 4) == 0)
    return RedisReply::error("ERR reached lua stack limit");
  switch (lua_type(lua, -1)) {
    case LUA_TSTRING:
      return RedisReply::of(taken_text(lua));
    case LUA_TNUMBER:
      return RedisReply::of(whole(lua_tonumber(lua, -1)));
    case LUA_TBOOLEAN:
      if (lua_toboolean(lua, -1) != 0) return RedisReply::of(1);
      return protocol == 3 ? RedisReply::of(0) : RedisReply{};
    case LUA_TTABLE:
      break;
    default:
      return {};
  }
  if (auto special = special_reply(lua, protocol, depth); special.has_value())
    return *std::move(special);
  std::vector<RedisReply> items;
  for (int i = 1;; ++i) {
    State::of(lua).charge(1);
    lua_rawgeti(lua, -1, i);
    const bool is_end = lua_isnil(lua, -1);
    if (!is_end) items.push_back(reply_at_top(lua, protocol, depth + 1));
    lua_pop(lua, 1);
    if (is_end) return RedisReply::list(Kind::kArray, std::move(items));
  }
}

void open_redis(lua_State* lua, Script& script) {
  constexpr std::array<luaL_Reg, 13> kFunctions{{{"call", redis_call},
                                                 {"pcall", redis_pcall},
                                                 {"status_reply", status_reply},
                                                 {"error_reply", error_reply},
                                                 {"sha1hex", sha1hex},
                                                 {"log", write_log},
                                                 {"setresp", set_protocol},
                                                 {"set_repl", set_replication},
                                                 {"replicate_commands", always},
                                                 {"acl_check_cmd", acl_check_cmd},
                                                 {"breakpoint", ignore},
                                                 {"debug", ignore},
                                                 {nullptr, nullptr}}};
  lua_newtable(lua);
  lua_pushlightuserdata(lua, &script);
  luaL_openlib(lua, nullptr, kFunctions.data(), 1);
  const auto add_numbers = [lua](const auto& numbers) {
    for (const auto& [name, number] : numbers) {
      lua_pushinteger(lua, number);
      lua_setfield(lua, -2, name);
    }
  };
  add_numbers(kLogLevels);
  add_numbers(kReplication);
  lua_pushstring(lua, redis::kVersion);
  lua_setfield(lua, -2, "REDIS_VERSION");
  lua_pushinteger(lua, redis::kVersionNumber);
  lua_setfield(lua, -2, "REDIS_VERSION_NUM");
  lua_setglobal(lua, "redis");
}

}  // namespace kv::scripts
