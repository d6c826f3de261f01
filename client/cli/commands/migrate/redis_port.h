// What the commands share that use the cluster's Redis port: kv migrate, and kv import and kv export
// of a snapshot.
#pragma once

#include "client/cli/commands/command.h"
#include "client/cli/commands/migrate/server.h"

namespace kv::cli {

class RedisPort {
 public:
  using Work = std::function<ExitCode(const migrate::TargetSettings&, const migrate::Dialogue&)>;

  // `address_flag` names the ports, and begins the name of the flag for their password.
  void declare(Flags& flags, const std::string& address_flag = "--to");
  bool has_databases() const { return !databases_.named().empty(); }

  // Finds the nodes, runs the work, and reports its Fatal.
  ExitCode run(const Options& options, client::Client& client, Console& console,
               std::chrono::milliseconds retry_for, const Work& work) const;

 private:
  migrate::TargetSettings find(const Options& options, client::Client& client) const;

  std::string address_flag_;
  std::vector<std::string> addresses_;
  std::string password_file_;
  migrate::DatabaseMap databases_;
};

}  // namespace kv::cli
