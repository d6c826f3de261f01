// The library `coroutine`: Lua's own would hide from the script's bounds which one runs.
#include <array>

#include "node/runtime/lua51/library.h"
#include "node/runtime/lua51/state.h"

namespace kv::scripts {
namespace {

lua_State* coroutine_at(lua_State* lua, int index) {
  lua_State* const coroutine = lua_tothread(lua, index);
  luaL_argcheck(lua, coroutine != nullptr, index, "coroutine expected");
  return coroutine;
}

const char* status_of(lua_State* lua, lua_State* coroutine) {
  if (coroutine == lua) return "running";
  if (lua_status(coroutine) == LUA_YIELD) return "suspended";
  if (lua_status(coroutine) != 0) return "dead";
  lua_Debug frame{};
  if (lua_getstack(coroutine, 0, &frame) > 0) return "normal";
  return lua_gettop(coroutine) == 0 ? "dead" : "suspended";
}

// With the arguments at the top, in whose place are its results; or -1, and an error.
int resume_with(lua_State* lua, lua_State* coroutine, int arguments) {
  const char* const status = status_of(lua, coroutine);
  if (*status != 's') {
    lua_pushfstring(lua, "cannot resume %s coroutine", *status == 'd' ? "dead" : "non-suspended");
    return -1;
  }
  if (lua_checkstack(coroutine, arguments) == 0) luaL_error(lua, "too many arguments to resume");
  int code = 0;
  {
    const State::Within within(State::of(lua), coroutine);
    lua_xmove(lua, coroutine, arguments);
    lua_setlevel(lua, coroutine);  // they share one C stack, and so its limit of nested calls
    code = lua_resume(coroutine, arguments);
  }
  State::of(lua).charge(1);  // what a bound has ended goes on ending
  const bool has_failed = code != 0 && code != LUA_YIELD;
  const int results = has_failed ? 1 : lua_gettop(coroutine);
  if (lua_checkstack(lua, results + 1) == 0) luaL_error(lua, "too many results to resume");
  lua_xmove(coroutine, lua, results);
  return has_failed ? -1 : results;
}

int create(lua_State* lua) {
  luaL_argcheck(lua, lua_isfunction(lua, 1) && lua_iscfunction(lua, 1) == 0, 1,
                "Lua function expected");
  lua_State* const coroutine = lua_newthread(lua);
  lua_pushvalue(lua, 1);
  lua_xmove(lua, coroutine, 1);
  return 1;
}

int resume(lua_State* lua) {
  const int results = resume_with(lua, coroutine_at(lua, 1), lua_gettop(lua) - 1);
  lua_pushboolean(lua, results >= 0 ? 1 : 0);
  lua_insert(lua, results >= 0 ? -results - 1 : -2);
  return results >= 0 ? results + 1 : 2;
}

// Upvalue 1 is the coroutine.
int resume_wrapped(lua_State* lua) {
  const int results = resume_with(lua, lua_tothread(lua, lua_upvalueindex(1)), lua_gettop(lua));
  if (results >= 0) return results;
  if (lua_isstring(lua, -1) != 0) {
    luaL_where(lua, 1);
    lua_insert(lua, -2);
    lua_concat(lua, 2);
  }
  return lua_error(lua);
}

int wrap(lua_State* lua) {
  create(lua);
  lua_pushcclosure(lua, resume_wrapped, 1);
  return 1;
}

int yield(lua_State* lua) { return lua_yield(lua, lua_gettop(lua)); }

int tell_status(lua_State* lua) {
  lua_pushstring(lua, status_of(lua, coroutine_at(lua, 1)));
  return 1;
}

int running_coroutine(lua_State* lua) {
  if (lua_pushthread(lua) != 0) lua_pushnil(lua);  // it is the script itself
  return 1;
}

}  // namespace

void open_coroutine(lua_State* lua) {
  constexpr std::array<luaL_Reg, 7> kFunctions{{{"create", create},
                                                {"resume", resume},
                                                {"running", running_coroutine},
                                                {"status", tell_status},
                                                {"wrap", wrap},
                                                {"yield", yield},
                                                {nullptr, nullptr}}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, kFunctions.data());
  lua_setglobal(lua, "coroutine");
}

}  // namespace kv::scripts
