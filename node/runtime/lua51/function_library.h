// The code of a function library. It runs before each call of one of its functions, so no call finds
// what another has left. Errors have the words of Redis.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "node/runtime/lua51/lua51.h"
#include "node/runtime/lua51/redis_script.h"

namespace kv::scripts {

constexpr std::array<std::string_view, 5> kScriptFlags{"no-writes", "allow-oom", "allow-stale",
                                                       "no-cluster", "allow-cross-slot-keys"};

// From its first line, "#!lua name=...". An error, or null.
RedisReply read_library_name(std::string_view source, std::string& name);

// Replaces the compiled library at the top by a table of its callbacks, by their names in lower case.
// Returns as lua_pcall() with that handler, and may also raise an error.
int register_functions(lua_State* lua, int handler, bool may_log,
                       std::vector<FunctionLibrary::Function>& functions);

}  // namespace kv::scripts
