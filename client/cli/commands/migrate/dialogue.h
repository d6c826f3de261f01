// What a migration tells the person who runs it, and their Ctrl-C.
#pragma once

#include <functional>
#include "client/cli/commands/migrate/errors.h"
#include "client/cli/commands/migrate/link.h"

namespace kv::cli::migrate {

struct Dialogue {
  std::function<void(const std::string&)> say;
  std::function<void(const std::string&)> progress;  // shows only some of the lines
  std::function<bool()> is_interrupted;
  std::chrono::milliseconds retry_for;

  void stop_if_interrupted() const {
    if (is_interrupted()) throw Fatal(kInterrupted, "interrupted before the end; run it again");
  }
};

// Paces the attempts during one outage.
class Outage {
 public:
  explicit Outage(const Dialogue& dialogue) : dialogue_(dialogue) {}

  // Returns when the next attempt is due. Throws Fatal once the outage has lasted too long.
  void endure(const std::string& what);
  void end() { is_on_ = false; }

 private:
  const Dialogue& dialogue_;
  bool is_on_ = false;
  Clock::time_point began_{};
};

}  // namespace kv::cli::migrate
