#pragma once

#include <string>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"

namespace kv::cli {

// Adds the users of a backup that are not there, and requires a login if its cluster did. "-": standard input.
ExitCode restore_users(const std::string& file, const Options& options, client::Client& client,
                       Console& console);
ExitCode restore_users(const client::UserList& saved, const Options& options,
                       client::Client& client, Console& console);

}  // namespace kv::cli
