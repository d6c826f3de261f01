#include "node/runtime/lua51/library.h"

#include <array>
#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>

#include "node/runtime/lua51/buffer.h"
#include "node/runtime/lua51/pattern.h"
#include "node/runtime/lua51/state.h"

namespace kv::scripts {
namespace {

// Goes on with Lua's own function, which is upvalue 1: in its place, so that errors name the script's line.
int call_original(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

std::int64_t length(lua_State* lua, int index) {
  return static_cast<std::int64_t>(lua_objlen(lua, index));
}

// ---- Errors ---------------------------------------------------------------------------------------------------------

// Of the results below the top: whether it went well comes first. What a bound has ended goes on ending.
int after_call(lua_State* lua, int code) {
  if (code == 0) {
    lua_pushboolean(lua, 1);
    lua_insert(lua, 1);
    return lua_gettop(lua);
  }
  State::of(lua).charge(1);
  lua_pushboolean(lua, 0);
  lua_insert(lua, -2);
  return 2;
}

// Commands raise tables. Scripts that are older than that expect their text.
int protected_call(lua_State* lua) {
  luaL_checkany(lua, 1);
  const int code = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
  if (code != 0 && lua_istable(lua, -1)) {
    lua_getfield(lua, -1, "err");
    lua_isstring(lua, -1) != 0 ? lua_replace(lua, -2) : lua_pop(lua, 1);
  }
  return after_call(lua, code);
}

// Lua calls a handler where the error is raised. If that is where the time is checked, nothing would end the handler. Its function is
// upvalue 1.
int handle_error(lua_State* lua) {
  if (State::of(lua).is_over()) return 1;
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, 1, 1);
  return 1;
}

int protected_call_with_handler(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  if (lua_isfunction(lua, 2)) lua_pushcclosure(lua, handle_error, 1);
  lua_insert(lua, 1);
  const int code = lua_pcall(lua, 0, LUA_MULTRET, 1);
  lua_remove(lua, 1);
  return after_call(lua, code);
}

// Compiled code is refused: it could do anything.
int load_source(lua_State* lua, std::string_view source, const char* name) {
  State::of(lua).charge(static_cast<std::int64_t>(source.size()));
  if (source.starts_with(LUA_SIGNATURE[0])) {
    lua_pushnil(lua);
    lua_pushliteral(lua, "attempt to load chunk with wrong mode");
    return 2;
  }
  if (State::of(lua).compile(source, name) == 0) return 1;
  State::of(lua).charge(1);  // what a bound has ended goes on ending
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int load_string(lua_State* lua) {
  std::size_t size = 0;
  const char* source = luaL_checklstring(lua, 1, &size);
  return load_source(lua, {source, size}, luaL_optstring(lua, 2, source));
}

// From a function that gives one piece after another, until there is none.
int load_pieces(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  const char* name = luaL_optstring(lua, 2, "=(load)");
  lua_settop(lua, 2);
  Buffer source(lua);
  while (true) {
    lua_pushvalue(lua, 1);
    const int code = lua_pcall(lua, 0, 1, 0);
    State::of(lua).charge(5);
    std::size_t size = 0;
    const char* piece = code == 0 ? lua_tolstring(lua, -1, &size) : nullptr;
    const bool is_end = code == 0 && (lua_isnil(lua, -1) || (piece != nullptr && size == 0));
    if (is_end) return load_source(lua, source.text(), name);
    if (piece == nullptr || source.size() + size > kMaxBlockBytes) {
      if (code == 0)
        lua_pushstring(
            lua, piece == nullptr ? "reader function must return a string" : "not enough memory");
      lua_pushnil(lua);
      lua_insert(lua, -2);
      return 2;
    }
    source += std::string_view(piece, size);
    lua_pop(lua, 1);
  }
}

// What is in use, where it is asked. Collecting gains nothing: garbage counts against no bound.
int collect_garbage(lua_State* lua) {
  const std::string what = luaL_optstring(lua, 1, "collect");
  const std::size_t bytes = what == "count" ? State::of(lua).used_bytes() : 0;
  lua_pushnumber(lua, static_cast<double>(bytes) / 1024);
  return 1;
}

// ---- Tables ---------------------------------------------------------------------------------------------------------

int set_metatable(lua_State* lua) {
  State::of(lua).note_write(lua_topointer(lua, 1));
  return call_original(lua);
}

int unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t first = luaL_optint(lua, 2, 1);
  const std::int64_t last = lua_isnoneornil(lua, 3) ? length(lua, 1) : luaL_checkint(lua, 3);
  if (first > last) return 0;
  const std::int64_t count = last - first + 1;
  if (count >= LUAI_MAXCSTACK || lua_checkstack(lua, static_cast<int>(count)) == 0)
    return luaL_error(lua, "too many results to unpack");
  State::of(lua).charge(count);
  for (std::int64_t i = first; i <= last; ++i) lua_rawgeti(lua, 1, static_cast<int>(i));
  return static_cast<int>(count);
}

int concat(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  State::of(lua).charge(length(lua, 1));
  return call_original(lua);
}

// Lua's own functions move items and call functions without a look at the clock. A list may seem to be very long: by a position that is far
// from it, or by items at 1, 2, 4, 8 and so on.

void move(lua_State* lua, std::int64_t from, std::int64_t to) {
  State::of(lua).charge(1);
  lua_rawgeti(lua, 1, static_cast<int>(from));
  lua_rawseti(lua, 1, static_cast<int>(to));
}

int insert(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  if (lua_gettop(lua) != 3) return call_original(lua);
  const std::int64_t at = luaL_checkint(lua, 2);
  for (std::int64_t i = length(lua, 1) + 1; i > at; --i) move(lua, i - 1, i);
  lua_rawseti(lua, 1, static_cast<int>(at));
  return 0;
}

int remove(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t last = length(lua, 1);
  const std::int64_t at = luaL_optint(lua, 2, static_cast<int>(last));
  if (at < 1 || at > last) return 0;
  lua_rawgeti(lua, 1, static_cast<int>(at));
  for (std::int64_t i = at; i < last; ++i) move(lua, i + 1, i);
  lua_pushnil(lua);
  lua_rawseti(lua, 1, static_cast<int>(last));
  return 1;
}

// Of a key and a value, which are at the top, until it answers something.
bool visit(lua_State* lua) {
  State::of(lua).charge(5);
  lua_pushvalue(lua, 2);
  lua_insert(lua, -3);
  lua_call(lua, 2, 1);
  if (!lua_isnil(lua, -1)) return true;
  lua_pop(lua, 1);
  return false;
}

int for_each_item(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  luaL_checktype(lua, 2, LUA_TFUNCTION);
  const std::int64_t last = length(lua, 1);
  for (std::int64_t i = 1; i <= last; ++i) {
    lua_pushinteger(lua, i);
    lua_rawgeti(lua, 1, static_cast<int>(i));
    if (visit(lua)) return 1;
  }
  return 0;
}

int for_each(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  luaL_checktype(lua, 2, LUA_TFUNCTION);
  for (lua_pushnil(lua); lua_next(lua, 1) != 0;) {
    lua_pushvalue(lua, -2);
    lua_insert(lua, -2);
    if (visit(lua)) return 1;
  }
  return 0;
}

int largest_number(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  double largest = 0;
  for (lua_pushnil(lua); lua_next(lua, 1) != 0; lua_pop(lua, 1)) {
    State::of(lua).charge(1);
    if (lua_type(lua, -2) == LUA_TNUMBER) largest = std::max(largest, lua_tonumber(lua, -2));
  }
  lua_pushnumber(lua, largest);
  return 1;
}

// Whether one item comes before another: by upvalue 1, if there is such a function.
int compare(lua_State* lua) {
  constexpr std::int64_t kStepsOfComparison = 5;
  State::of(lua).charge(kStepsOfComparison);
  if (lua_type(lua, 1) == LUA_TSTRING && lua_type(lua, 2) == LUA_TSTRING)
    State::of(lua).charge_bytes(lua_objlen(lua, 1) + lua_objlen(lua, 2));
  if (lua_isnil(lua, lua_upvalueindex(1))) {
    lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    return 1;
  }
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, 2, 1);
  return 1;
}

// Lua's own counts no comparison that is not made by the script.
int sort(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  if (!lua_isnoneornil(lua, 2)) luaL_checktype(lua, 2, LUA_TFUNCTION);
  lua_settop(lua, 2);
  lua_pushcclosure(lua, compare, 1);  // of the function, or nil
  return call_original(lua);
}

// ---- Texts ----------------------------------------------------------------------------------------------------------

int repeat(lua_State* lua) {
  std::size_t size = 0;
  const char* text = luaL_checklstring(lua, 1, &size);
  const lua_Integer times = size == 0 ? 0 : std::max<lua_Integer>(luaL_checkinteger(lua, 2), 0);
  if (size > 0 && static_cast<std::size_t>(times) > kMaxBlockBytes / size)
    return luaL_error(lua, "resulting string too large");
  State::of(lua).charge_bytes(size * static_cast<std::size_t>(times));
  std::string all;
  if (size == 1) {
    all.assign(static_cast<std::size_t>(times), *text);
  } else {
    all.reserve(size * static_cast<std::size_t>(times));
    for (lua_Integer i = 0; i < times; ++i) all.append(text, size);
  }
  lua_pushlstring(lua, all.data(), all.size());
  return 1;
}

// Lua's own goes through all of a text at once. It asks for no memory if there is such a text already.
int change_text(lua_State* lua) {
  State::of(lua).charge_bytes(lua_objlen(lua, 1));
  return call_original(lua);
}

// With a base, it does so, too.
int to_number(lua_State* lua) {
  if (lua_gettop(lua) > 1) State::of(lua).charge_bytes(8 * lua_objlen(lua, 1));
  return call_original(lua);
}

// ---- Chance ---------------------------------------------------------------------------------------------------------

// The numbers of lrand48(), which Redis has made its own.
int random(lua_State* lua) {
  constexpr std::uint64_t kMultiplier = 0x5DEECE66D;
  std::uint64_t& state = State::of(lua).random;
  state = (state * kMultiplier + 0xB) & 0xFFFFFFFFFFFF;
  const double chance = static_cast<double>((state >> 17) % INT32_MAX) / INT32_MAX;
  const int count = lua_gettop(lua);
  if (count > 2) return luaL_error(lua, "wrong number of arguments");
  if (count == 0) {
    lua_pushnumber(lua, chance);
    return 1;
  }
  const double low = count == 1 ? 1 : luaL_checkint(lua, 1);
  const double high = luaL_checkint(lua, count);
  luaL_argcheck(lua, low <= high, count, "interval is empty");
  lua_pushnumber(lua, std::floor(chance * (high - low + 1)) + low);
  return 1;
}

int seed_random(lua_State* lua) {
  State::of(lua).random = State::random_from(static_cast<std::uint32_t>(luaL_checkint(lua, 1)));
  return 0;
}

// ---- All of it ------------------------------------------------------------------------------------------------------

struct Function {
  const char* name;
  lua_CFunction own;  // its upvalue is Lua's function of that name; null: that itself
};

constexpr std::array kBase{Function{"_VERSION", nullptr},
                           Function{"assert", nullptr},
                           Function{"collectgarbage", collect_garbage},
                           Function{"error", nullptr},
                           Function{"getmetatable", nullptr},
                           Function{"ipairs", nullptr},
                           Function{"load", load_pieces},
                           Function{"loadstring", load_string},
                           Function{"next", nullptr},
                           Function{"pairs", nullptr},
                           Function{"pcall", protected_call},
                           Function{"rawequal", nullptr},
                           Function{"rawget", nullptr},
                           Function{"rawset", nullptr},
                           Function{"select", nullptr},
                           Function{"setmetatable", set_metatable},
                           Function{"tonumber", to_number},
                           Function{"tostring", nullptr},
                           Function{"type", nullptr},
                           Function{"unpack", unpack},
                           Function{"xpcall", protected_call_with_handler}};
constexpr std::array kTable{Function{"concat", concat},
                            Function{"foreach", for_each},
                            Function{"foreachi", for_each_item},
                            Function{"insert", insert},
                            Function{"maxn", largest_number},
                            Function{"remove", remove},
                            Function{"sort", sort}};
constexpr std::array kString{Function{"lower", change_text}, Function{"reverse", change_text},
                             Function{"upper", change_text}};
constexpr std::array kMath{Function{"random", random}, Function{"randomseed", seed_random}};

// From the table at `from` to the one at the top, which may be the same.
template <std::size_t count>
void add(lua_State* lua, int from, const std::array<Function, count>& functions) {
  for (const Function& each : functions) {
    lua_getfield(lua, from, each.name);
    if (each.own != nullptr) lua_pushcclosure(lua, each.own, 1);
    lua_setfield(lua, -2, each.name);
  }
}

void open(lua_State* lua, const char* name, lua_CFunction library) {
  lua_pushcfunction(lua, library);
  lua_pushstring(lua, name);
  lua_call(lua, 1, 0);
}

void open_math(lua_State* lua) {
  open(lua, LUA_MATHLIBNAME, luaopen_math);
  lua_getglobal(lua, LUA_MATHLIBNAME);
  add(lua, lua_gettop(lua), kMath);
  lua_pop(lua, 1);
}

// So that a forgotten `local` is found.
int no_new_global(lua_State* lua) { return luaL_error(lua, "Attempt to modify a readonly table"); }

int no_such_global(lua_State* lua) {
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                    luaL_checkstring(lua, 2));
}

// The value at the top, which is taken off, its metatable and what it holds.
void freeze(lua_State* lua) {
  State& state = State::of(lua);
  const bool is_table = lua_istable(lua, -1);
  if (!is_table || !state.is_frozen(lua_topointer(lua, -1))) {
    luaL_checkstack(lua, 3, "in function freeze");
    if (is_table) {
      state.freeze(lua_topointer(lua, -1));
      for (lua_pushnil(lua); lua_next(lua, -2) != 0;) freeze(lua);
    }
    if (lua_getmetatable(lua, -1) != 0) freeze(lua);
  }
  lua_pop(lua, 1);
}

}  // namespace

void open_libraries(lua_State* lua) {
  open(lua, "", luaopen_base);
  lua_createtable(lua, 0, 32);
  add(lua, LUA_GLOBALSINDEX, kBase);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -2, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
  open(lua, LUA_TABLIBNAME, luaopen_table);
  lua_getglobal(lua, LUA_TABLIBNAME);
  add(lua, lua_gettop(lua), kTable);
  open(lua, LUA_STRLIBNAME, luaopen_string);
  lua_getglobal(lua, LUA_STRLIBNAME);
  add(lua, lua_gettop(lua), kString);
  lua_pushcfunction(lua, repeat);
  lua_setfield(lua, -2, "rep");
  add_patterns(lua);
  lua_pop(lua, 2);
  open_math(lua);
  open_bit(lua);
  open_cjson(lua);
  open_cmsgpack(lua);
  open_coroutine(lua);
  open_struct(lua);
}

void freeze_globals(lua_State* lua) {
  lua_createtable(lua, 0, 2);
  lua_pushcfunction(lua, no_such_global);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, no_new_global);
  lua_setfield(lua, -2, "__newindex");
  lua_setmetatable(lua, LUA_GLOBALSINDEX);
  State::of(lua).set_frozen(true);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  freeze(lua);  // _VERSION leads to the metatable of strings
}

}  // namespace kv::scripts
