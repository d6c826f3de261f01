// The command line as CLI11 sees it: the flags that every command takes, and the commands of commands/. The completion
// scripts are made from the same description. Not thread-safe. Throws only what CLI11 throws (CLI::ParseError); run_cli()
// catches it.
#pragma once

#include <absl/status/status.h>

#include <CLI/CLI.hpp>
#include <map>
#include <memory>
#include <string>

#include "client/cli/commands/command.h"

namespace kv::cli {

class CommandLine {
 public:
  CommandLine();
  CommandLine(const CommandLine&) = delete;
  CommandLine& operator=(const CommandLine&) = delete;

  CLI::App& app() { return app_; }
  const CLI::App& app() const { return app_; }

  // `argv[0]` is the program's name.
  void parse(int argc, const char* const* argv);

  // After parse(): decodes and checks what single flags cannot. kInvalidArgument names the flag.
  absl::Status finish();

  // After finish().
  const Options& options() const { return options_; }
  Command& command() { return *chosen().command; }

 private:
  struct Declared {
    std::unique_ptr<Command> command{};
    std::unique_ptr<Flags> flags{};
  };

  Declared& chosen();
  void declare_global_flags();
  void declare_credentials();
  void declare(const CommandEntry& entry);

  CLI::App app_;
  Options options_;
  Flags global_;
  std::string endpoints_ = "127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103";
  Flag endpoints_given_;
  Flag timeout_given_;
  std::map<std::string, Declared> commands_;
};

}  // namespace kv::cli
