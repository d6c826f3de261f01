// What the primary protocol (primaries.h) needs from the code that executes commands.
#pragma once

#include "node/replica/step.h"

namespace kv {

class PrimaryHost {
 public:
  // Drops the commands and pages that have been received but not applied, and asks the peers again.
  virtual void restart_replication(Step& step, Partition partition) = 0;
  // Answers the commands that wait for acknowledgements with "outcome unknown".
  virtual void abandon_commands(Step& step, Partition partition) = 0;
  // True while a command that runs in parts is half written.
  virtual bool is_writing_parts(Partition partition) const = 0;

 protected:
  ~PrimaryHost() = default;
};

}  // namespace kv
