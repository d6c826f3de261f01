// What the commands share that write through the cluster's Redis port: kv migrate, and kv import of
// a snapshot.
#pragma once

#include "client/cli/commands/command.h"
#include "client/cli/commands/migrate/server.h"

namespace kv::cli {

class RedisPort {
 public:
  using Work = std::function<ExitCode(const migrate::TargetSettings&, const migrate::Dialogue&)>;

  void declare(Flags& flags);

  // Finds the nodes, runs the work, and reports its Fatal.
  ExitCode run(const Options& options, client::Client& client, Console& console,
               std::chrono::milliseconds retry_for, const Work& work) const;

 private:
  migrate::TargetSettings find(const Options& options, client::Client& client) const;

  std::vector<std::string> addresses_;
  std::string password_file_;
};

}  // namespace kv::cli
