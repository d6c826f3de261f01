// What scripts find under the name `redis`, and how answers become values of theirs and back.
#pragma once

#include <string>

#include "node/redis/scripts.h"
#include "node/runtime/lua51/lua51.h"

namespace kv::scripts {

// What one call of a script shares with the functions that it calls.
struct Script {
  const redis::RunCommand* call = nullptr;
  bool may_write = true;
  int protocol = 2;    // whose answers it wants
  redis::Args args{};  // of its last command: the next one reuses their memory
};

// Into the globals. `script` lives as long as the state.
void open_redis(lua_State* lua, Script& script);

void push_texts(lua_State* lua, const redis::Args& texts);
std::string text_at(lua_State* lua, int index);

// Of the value at the top, which stays, as that version of the protocol has it.
RedisReply reply_at_top(lua_State* lua, int protocol, int depth = 0);

}  // namespace kv::scripts
