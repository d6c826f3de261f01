// kv lock --value-file: the lock's published value follows a file.
#pragma once

#include <absl/status/statusor.h>

#include <string>
#include <thread>

#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "kv/lock.h"

namespace kv::cli {

// kInvalidArgument: it is no readable regular file, or is too large to publish.
absl::StatusOr<std::string> read_value_file(const std::string& path);

// Publishes each change until the thread is stopped. Meanwhile only it may use `console.err`.
std::jthread follow_value_file(const std::string& path, const std::string& published,
                               client::Lock& lock, OutputFormat output, Console& console);

}  // namespace kv::cli
