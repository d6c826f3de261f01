// Ctrl-C, and a terminal that is closed, as something that a command can ask about, so that it can tidy up.
#pragma once

#include <signal.h>

namespace kv::cli {

// While one exists, the first SIGINT or SIGTERM is only noted; the second ends the process as usual. SIGHUP is only noted each time,
// because a closed terminal sends several; whoever started the process so that it outlives the terminal (nohup) has it ignored as
// before. One at a time.
class Interrupt {
 public:
  Interrupt();
  ~Interrupt();
  Interrupt(const Interrupt&) = delete;
  Interrupt& operator=(const Interrupt&) = delete;

  bool seen() const;

 private:
  struct sigaction old_interrupt_ {};
  struct sigaction old_terminate_ {};
  struct sigaction old_hangup_ {};
};

}  // namespace kv::cli
