// The replies to commands and subcommands that the node does not have.
#pragma once

#include <initializer_list>
#include <string_view>

#include "node/redis/table/arguments.h"

namespace kv {

// Returns the error for a command that is not in the command table. If Redis or one of its modules
// has the command, the error says why it is missing here and what to use instead.
RedisReply unknown_command(const redis::Args& args);

// Returns the reply to a subcommand, args[1], that its handler did not accept. HELP gets the list
// `known`, a subcommand in that list gets an arity error, and any other is reported as unknown.
RedisReply no_such_subcommand(const redis::Args& args,
                              std::initializer_list<std::string_view> known);

}  // namespace kv
