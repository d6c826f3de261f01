// What a script finds when it begins, beside `redis` (redis_api.h): the functions of Lua 5.1 that Redis leaves in, and the libraries
// that it adds. Whatever takes long is charged to the script (state.h).
//
//   _G _VERSION assert collectgarbage error getmetatable ipairs load loadstring next pairs pcall rawequal rawget rawset select setmetatable
//   tonumber tostring type unpack xpcall
//   string table math     math.randomseed leads to the numbers that Redis gives
//   bit cjson cmsgpack coroutine struct
#pragma once

#include "node/runtime/lua51/lua51.h"

namespace kv::scripts {

// Into the globals. May raise an error: call it protected.
void open_libraries(lua_State* lua);

// Rejects new globals, and freezes every table that a script can reach before it has made one.
void freeze_globals(lua_State* lua);

// Undoes the settings that a script has made.
void reset_cjson(lua_State* lua);

// Each adds its table to the globals.
void open_bit(lua_State* lua);
void open_cjson(lua_State* lua);
void open_cmsgpack(lua_State* lua);
void open_coroutine(lua_State* lua);
void open_struct(lua_State* lua);

}  // namespace kv::scripts
