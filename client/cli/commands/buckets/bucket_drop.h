// kv bucket drop: the nodes delete the bucket. Before disk format 4, kv deletes the keys and then the definition.
#pragma once

#include <string>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "kv/client.h"

namespace kv::cli {

// `is_sure`: a person on a terminal is not asked either.
ExitCode drop_bucket(const std::string& name, bool is_sure, const Options& options,
                     client::Client& client, Console& console);

}  // namespace kv::cli
