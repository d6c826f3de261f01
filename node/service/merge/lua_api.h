// The API of Lua 5.4 compiled as C++. Lua's own lua.hpp forces C linkage, which that library has on
// Debian 12 but not on Debian 13. These headers declare the right linkage on both.
#pragma once

#include <lua5.4/lauxlib.h>
#include <lua5.4/lua.h>
#include <lua5.4/lualib.h>
