// The handlers of the commands that a connection executes itself, and the function that routes a
// command to its handler or to a shard.
//
// Each row of node/redis/table/connection_commands.h names a handler, which this header declares.
// The definitions are grouped by subject in this folder and its siblings.
#pragma once

#include <string_view>

#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/command_table.h"
#include "node/redis/table/connection_commands.h"

namespace kv {

// A handler executes one command, and calls `done` once, on any thread, with the reply.
//
// When it is called, args[0] is in upper case, arity and permissions have been checked, and no other
// command of the client is in flight. With kUsesDatabase, the selected database has been looked up.
//
// `done` keeps the client alive until it is called. A callback may therefore refer to `client` only
// if it also holds a copy of `done`, and only before the reply. `args` is valid until the handler
// returns.
using CommandHandler = void(RedisClient& client, const redis::Args& args,
                            const RedisCalls::Done& done);

#define KV_DECLARE_HANDLER(handler, ...) CommandHandler handler;
KV_REDIS_CONNECTION_COMMANDS(KV_DECLARE_HANDLER)
#undef KV_DECLARE_HANDLER

// Returns the command table's row for a name in upper case. The command must exist.
const redis::Command& command_row(std::string_view name);

// Returns the handler of a client command, or null if it is a single-key data command.
CommandHandler* handler_of(const redis::Command& command);

// Runs a command that the dispatcher has admitted, or that EXEC has taken from the queue. Checks the
// permissions, and looks up the selected database if necessary. Then it sends a single-key command
// to its shard, and passes any other command to its handler.
void run_command(RedisClient& client, redis::Args args, RedisCalls::Done done);

}  // namespace kv
