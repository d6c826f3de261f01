// Lua 5.1, which scripts of Redis clients are written for. Its functions have the names of those of Lua 5.4, which merge functions use:
// the build gives them others (cmake/packages.cmake). So include this, never Lua's own headers, and nothing of the other version.
//
// It is linked as built for C++: its errors are exceptions, so that destructors run.
#pragma once

#include <lua51_names.h>
// The names come first.
#include <lua5.1/lua.hpp>
