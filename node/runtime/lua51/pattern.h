// string.find, match, gmatch and gsub, as Lua 5.1 has them. Its own do not count what they do, and a short pattern may take for ever.
#pragma once

#include "node/runtime/lua51/lua51.h"

namespace kv::scripts {

// Into the table at the top, which holds the other functions about texts.
void add_patterns(lua_State* lua);

}  // namespace kv::scripts
