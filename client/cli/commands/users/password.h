// Passwords come from files, the environment or a person, never from arguments, which other users of the machine can read.
#pragma once

#include <absl/status/statusor.h>

#include <string>

#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"

namespace kv::cli {

// Of --user; empty if there is none.
absl::StatusOr<std::string> own_password(const Options& options, Console& console);

// `file`: "-" is standard input; empty: a person types it twice.
absl::StatusOr<std::string> new_password(const std::string& user, const std::string& file,
                                         Console& console);

}  // namespace kv::cli
