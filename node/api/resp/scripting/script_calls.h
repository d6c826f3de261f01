// Turns EVAL, EVALSHA, FCALL and their read-only forms into the internal command that a replica
// executes, which always carries the script's source. Their handlers and EXEC share these functions.
#pragma once

#include <functional>
#include <string>

#include "node/api/resp/client.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/api/resp/scripting/script_cache.h"
#include "node/redis/table/arguments.h"

namespace kv {

// Each of these stores the internal command in `command` and returns a null reply. It returns an
// error instead if the number of keys is invalid, or the script or function cannot be called.
RedisReply translate_eval(ScriptCache& cache, const redis::Args& args, redis::Args& command);
RedisReply translate_fcall(const FunctionStore::Snapshot& all, const redis::Args& args,
                           redis::Args& command);

// If `args` is an EVAL of a new script, caches the script provisionally and returns its SHA-1.
// Otherwise returns "". The caller passes the SHA-1 to ScriptCache::conclude() with the outcome, so
// that a script that the user may not run evicts no other.
std::string cache_script_on_trial(ScriptCache& cache, const redis::Args& args);
// Returns true if `reply`, or one of the replies in an EXEC's array, is a NOPERM error.
bool is_permission_denied(const RedisReply& reply);

// Returns true if `args` is an EVALSHA whose script is not in this node's cache.
bool lacks_script(ScriptCache& cache, const redis::Args& args);
// If lacks_script(), tries to fetch the script from the cluster into the cache. In any case it then
// calls `then`, on any thread. `then` must keep the client alive.
void fetch_missing_script(RedisClient& client, const redis::Args& args,
                          const std::function<void()>& then);

// Returns what FunctionStore needs to act for `client`. The result refers to the client.
FunctionStore::Client as_function_client(RedisClient& client);

// Returns true for a FUNCTION command that may change the libraries.
bool changes_functions(const redis::Args& args);

}  // namespace kv
