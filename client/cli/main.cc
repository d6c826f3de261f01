#include <absl/synchronization/mutex.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/terminal.h"
#include "client/cli/run.h"
#include "client/src/secure/identity.h"

int main(int argc, char** argv) {
  // Debian's Abseil is built to look for deadlocks, which gRPC's many locks make expensive.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  kv::client::keep_grpc_quiet();
  std::ios::sync_with_stdio(false);
  std::cin.tie(nullptr);
  kv::cli::Console console{.in = std::cin,
                           .out = std::cout,
                           .err = std::cerr,
                           .out_is_terminal = ::isatty(STDOUT_FILENO) == 1,
                           .err_is_terminal = ::isatty(STDERR_FILENO) == 1,
                           .is_process = true,
                           .in_is_terminal = ::isatty(STDIN_FILENO) == 1};
  console.width = kv::cli::terminal_width(console.width);
  const int code = kv::cli::run_cli(argc, argv, console);
  // By the signal itself, so that a shell's loop around this ends, too.
  if (code == kv::cli::kInterrupted) std::raise(SIGINT);
  std::cout.flush();
  // See Console::is_process.
  std::_Exit(code);
}
