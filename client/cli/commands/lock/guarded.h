// Runs a command for no longer than a lock is held: the side of kv, of which guard.h has the other. One at a time.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/commands/lock/guard.h"
#include "kv/lock.h"

namespace kv::cli {

// Passes signals on to it meanwhile. None: the guard was killed, and the command's children may still run.
std::optional<GuardReport> run_guarded(std::vector<std::string> command, const client::Lock& lock,
                                       std::chrono::milliseconds grace,
                                       std::chrono::milliseconds linger);

}  // namespace kv::cli
