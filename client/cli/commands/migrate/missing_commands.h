// Warns of commands that the source's clients use and Dunlin lacks, once for each.
//
// The stream of writes does not show most of them: it has no reads, and the source rewrites many
// writes into older commands. The source's INFO commandstats counts them all.
#pragma once

#include "client/cli/commands/migrate/source.h"

namespace kv::cli::migrate {

class MissingCommands {
 public:
  MissingCommands(Source& source, Server& target, const Dialogue& dialogue)
      : source_(source), target_(target), dialogue_(dialogue) {}

  void check_statistics();
  // Checks a command of the stream, whose name is in capitals. The statistics show no arguments.
  void check_write(const Words& command);
  // Checks the statistics a last time, and repeats all warnings in one line.
  void summarize();

 private:
  // The name is in capitals, such as "GET" or "CLIENT UNBLOCK".
  bool is_supported(const std::string& name);
  void warn(const std::string& name, const std::string& detail);

  Source& source_;
  Server& target_;
  const Dialogue& dialogue_;
  std::set<std::string> checked_;
  std::set<std::string> missing_;
  bool lacks_statistics_ = false;
};

}  // namespace kv::cli::migrate
