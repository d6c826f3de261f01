// The ways in which a step of a migration fails.
#pragma once

#include <stdexcept>
#include <string>
#include "client/cli/commands/exit_code.h"

namespace kv::cli::migrate {

// A new connection may help. The outcome of commands in flight is unknown.
struct Broken : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// The source has closed the connection on which it sends its writes.
struct Disconnected : Broken {
  using Broken::Broken;
};

// Ends the command.
struct Fatal : std::runtime_error {
  Fatal(ExitCode exit_code, const std::string& what) : std::runtime_error(what), code(exit_code) {}
  ExitCode code;
};

}  // namespace kv::cli::migrate
