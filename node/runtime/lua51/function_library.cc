#include "node/runtime/lua51/function_library.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/runtime/lua51/redis_api.h"
#include "node/runtime/lua51/state.h"

namespace kv::scripts {
namespace {

using Registered = FunctionLibrary::Function;

constexpr char kBadLibraryName[] =
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one "
    "character long";

// In the table of callbacks, while the library's code runs: the list that register_function() fills.
constexpr int kListOfRegistered = 1;

bool is_library_name(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '_';
  });
}

void require_that(lua_State* lua, bool is_so, const char* otherwise) {
  if (!is_so) luaL_error(lua, "%s", otherwise);
}

std::string text_argument(lua_State* lua, int index, const char* which) {
  if (lua_isstring(lua, index) == 0)
    luaL_error(lua, "%s to redis.register_function must be a string", which);
  State::of(lua).charge_memory(lua_objlen(lua, index));
  return text_at(lua, index);
}

std::vector<std::string> flags_at_top(lua_State* lua) {
  require_that(
      lua, lua_istable(lua, -1),
      "flags argument to redis.register_function must be a table representing function flags");
  std::array<bool, kScriptFlags.size()> is_given{};
  for (int i = 1; lua_rawgeti(lua, -1, i), !lua_isnil(lua, -1); ++i, lua_pop(lua, 1)) {
    State::of(lua).charge(5);
    const std::string flag =
        lua_isstring(lua, -1) != 0 ? absl::AsciiStrToLower(text_at(lua, -1)) : "";
    const auto known = std::find(kScriptFlags.begin(), kScriptFlags.end(), flag);
    require_that(lua, known != kScriptFlags.end(), "unknown flag given");
    is_given.at(static_cast<std::size_t>(known - kScriptFlags.begin())) = true;
  }
  lua_pop(lua, 1);
  std::vector<std::string> flags;
  for (std::size_t i = 0; i < is_given.size(); ++i)
    if (is_given[i]) flags.emplace_back(kScriptFlags[i]);
  return flags;
}

// Both leave the callback at index 2.
Registered read_named_arguments(lua_State* lua) {
  require_that(lua, lua_istable(lua, 1),
               "calling redis.register_function with a single argument is only applicable to Lua "
               "table (representing named arguments).");
  Registered function;
  bool has_name = false;
  lua_settop(lua, 2);
  for (lua_pushnil(lua); lua_next(lua, 1) != 0; lua_settop(lua, 3)) {
    const std::string key =
        lua_type(lua, 3) == LUA_TSTRING ? absl::AsciiStrToLower(text_at(lua, 3)) : "";
    if (key == "function_name") {
      function.name = text_argument(lua, 4, "function_name argument given");
      has_name = true;
    } else if (key == "description") {
      function.description = text_argument(lua, 4, "description argument given");
    } else if (key == "flags") {
      function.flags = flags_at_top(lua);
    } else {
      require_that(lua, key == "callback", "unknown argument given to redis.register_function");
      require_that(lua, lua_isfunction(lua, 4),
                   "callback argument given to redis.register_function must be a function");
      lua_replace(lua, 2);
    }
  }
  require_that(lua, has_name, "redis.register_function must get a function name argument");
  require_that(lua, !lua_isnil(lua, 2), "redis.register_function must get a callback argument");
  return function;
}

Registered read_positional_arguments(lua_State* lua) {
  require_that(lua, lua_gettop(lua) == 2, "wrong number of arguments to redis.register_function");
  Registered function{text_argument(lua, 1, "first argument")};
  require_that(lua, lua_isfunction(lua, 2),
               "second argument to redis.register_function must be a function");
  return function;
}

int register_function(lua_State* lua) {
  constexpr int kCallbacks = lua_upvalueindex(1);
  lua_rawgeti(lua, kCallbacks, kListOfRegistered);
  auto* const functions = static_cast<std::vector<Registered>*>(lua_touserdata(lua, -1));
  lua_pop(lua, 1);
  require_that(lua, functions != nullptr,
               "redis.register_function can only be called on FUNCTION LOAD command");
  Registered function =
      lua_gettop(lua) == 1 ? read_named_arguments(lua) : read_positional_arguments(lua);
  require_that(lua, is_library_name(function.name), kBadLibraryName);
  const std::string key = absl::AsciiStrToLower(function.name);
  lua_getfield(lua, kCallbacks, key.c_str());
  require_that(lua, lua_isnil(lua, -1), "Function already exists in the library");
  State::of(lua).charge_memory(sizeof(Registered) + function.flags.size() * sizeof(std::string));
  lua_pushvalue(lua, 2);
  lua_setfield(lua, kCallbacks, key.c_str());
  functions->push_back(std::move(function));
  return 0;
}

// Or each call would repeat what the library's own code logs. Upvalues: the callbacks, and redis.log.
int log_once_registered(lua_State* lua) {
  lua_rawgeti(lua, lua_upvalueindex(1), kListOfRegistered);
  if (!lua_isnil(lua, -1)) return 0;
  lua_pop(lua, 1);
  return lua_tocfunction(lua, lua_upvalueindex(2))(lua);
}

// The table at the top then rejects unknown and new names, as the globals do.
void guard_names(lua_State* lua) {
  lua_getmetatable(lua, LUA_GLOBALSINDEX);
  lua_setmetatable(lua, -2);
}

// All that a library's own code finds. It cannot read keys, clocks or random numbers, so it
// registers the same functions at every node.
void push_library_globals(lua_State* lua, int callbacks, bool may_log) {
  lua_createtable(lua, 0, 2);
  lua_createtable(lua, 0, 8);
  lua_getglobal(lua, "redis");
  for (const char* name : {"log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING",
                           "REDIS_VERSION", "REDIS_VERSION_NUM"}) {
    lua_getfield(lua, -1, name);
    lua_setfield(lua, -3, name);
  }
  if (!may_log) {
    lua_pushvalue(lua, callbacks);
    lua_getfield(lua, -2, "log");
    lua_pushcclosure(lua, log_once_registered, 2);
    lua_setfield(lua, -3, "log");
  }
  lua_pop(lua, 1);
  lua_pushvalue(lua, callbacks);
  lua_pushcclosure(lua, register_function, 1);
  lua_setfield(lua, -2, "register_function");
  guard_names(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "server");  // Valkey's name for it
  lua_setfield(lua, -2, "redis");
  guard_names(lua);
}

// The callbacks have the library's globals, which from now on show those of scripts.
void show_script_globals(lua_State* lua, int globals) {
  lua_pushliteral(lua, "redis");
  lua_pushnil(lua);
  lua_rawset(lua, globals);
  lua_pushliteral(lua, "server");
  lua_getglobal(lua, "redis");
  lua_rawset(lua, globals);
  lua_createtable(lua, 0, 2);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_setfield(lua, -2, "__index");
  luaL_getmetafield(lua, LUA_GLOBALSINDEX, "__newindex");
  lua_setfield(lua, -2, "__newindex");
  lua_setmetatable(lua, globals);
}

}  // namespace

RedisReply read_library_name(std::string_view source, std::string& name) {
  if (!source.starts_with("#!")) return RedisReply::error("ERR Missing library metadata");
  constexpr std::size_t kLongestLine = 1000;
  const std::size_t end = source.find('\n');
  if (end > kLongestLine)
    return RedisReply::error(
        "ERR Invalid library metadata: the first line must end within 1000 bytes");
  const std::vector<std::string> words = absl::StrSplit(
      absl::string_view(source.data(), end), absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
  std::optional<std::string> given;
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (!absl::StartsWithIgnoreCase(words[i], "name="))
      return RedisReply::error("ERR Invalid metadata value given: " + words[i]);
    if (given.has_value())
      return RedisReply::error(
          "ERR Invalid metadata value, name argument was given multiple times");
    given = words[i].substr(words[i].find('=') + 1);
  }
  if (!given.has_value()) return RedisReply::error("ERR Library name was not given");
  name = *std::move(given);
  if (name.size() > 1 && name.front() == name.back() && (name[0] == '"' || name[0] == '\''))
    name = name.substr(1, name.size() - 2);
  if (!is_library_name(name)) return RedisReply::error(absl::StrCat("ERR ", kBadLibraryName));
  if (!absl::EqualsIgnoreCase(words.front(), "#!lua"))
    return RedisReply::error(absl::StrCat("ERR Engine '", words.front().substr(2), "' not found"));
  return {};
}

int register_functions(lua_State* lua, int handler, bool may_log,
                       std::vector<Registered>& functions) {
  const int library = lua_gettop(lua);
  const int callbacks = library + 1;
  const int globals = library + 2;
  State::of(lua).reject_changes();
  lua_newtable(lua);
  lua_pushlightuserdata(lua, &functions);
  lua_rawseti(lua, callbacks, kListOfRegistered);
  push_library_globals(lua, callbacks, may_log);
  lua_pushvalue(lua, globals);
  lua_setfenv(lua, library);

  lua_pushvalue(lua, library);
  const int code = lua_pcall(lua, 0, 0, handler);

  lua_pushnil(lua);
  lua_rawseti(lua, callbacks, kListOfRegistered);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_setfenv(lua, library);  // which is cached, and is to hold nothing of this call
  if (code == 0) {
    show_script_globals(lua, globals);
    lua_pushvalue(lua, callbacks);
  }
  lua_replace(lua, library);
  lua_settop(lua, library);
  return code;
}

}  // namespace kv::scripts
