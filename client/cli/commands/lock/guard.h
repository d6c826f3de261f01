// The process between `kv lock` and its command. It ends the command and all that it has started when the lock's time is over, which kv
// cannot do once it has been killed or stopped.
//
// The command stays in the process group of kv, so the terminal, Ctrl-C and pipelines work as they would without a lock. The guard leaves
// the session, and inherits every orphan below it: it finds also those that have made a session of their own.
//
// It is a fork of a threaded process, so it must not allocate: another thread may have held the lock.
#pragma once

#include <signal.h>

#include <chrono>
#include <cstdint>

namespace kv::cli {

// From kv. Closing the socket, as its death does, ends the command.
struct GuardOrder {
  std::int64_t until_ms = 0;  // by client::since_boot(); 0: as before
  std::int64_t signal = 0;    // for the command; 0: none
};

// To kv, once no process is left.
struct GuardReport {
  enum class End : int { kByItself, kByGuard, kNotStarted };
  End end = End::kByItself;
  int code = 0;                   // as a shell says it; with kNotStarted, errno
  bool has_ended_others = false;  // processes that the command left behind outlasted `linger`
};

struct GuardTask {
  int socket = -1;
  char* const* arguments = nullptr;
  char* const* environment = nullptr;
  sigset_t blocked{};                  // for the command
  std::chrono::milliseconds until{};   // when SIGKILL comes, unless an order names a later time
  std::chrono::milliseconds grace{};   // SIGTERM comes so much before it
  std::chrono::milliseconds linger{};  // for what the command leaves behind to end by itself
};

// In a new process, with all signals blocked.
[[noreturn]] void run_guard(const GuardTask& task);

}  // namespace kv::cli
