// What differs from stock Lua 5.1: strings are hashed whole, and writes to tables are noticed
// (State::freeze). The linker puts these changes in the place of Lua's own functions
// (cmake/packages.cmake).
#pragma once

#include "node/runtime/lua51/lua51.h"

namespace kv::scripts {

// Whether the linked Lua has the private structures that the patches expect.
bool patches_fit(lua_State* lua);

}  // namespace kv::scripts
