// What a command of `kv` is. Each has a file that declares its flags, checks them, holds the text of its --help and does the
// work; commands.cc lists them all.
#pragma once

#include <absl/status/status.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/flags.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "kv/client.h"

namespace kv::cli {

class Command {
 public:
  Command() = default;
  virtual ~Command() = default;
  Command(const Command&) = delete;
  Command& operator=(const Command&) = delete;

  // Called first, and once. The flags write to members of this object when the arguments are read.
  virtual void declare(Flags& flags) = 0;

  // After the arguments are read: what concerns more than one flag. kInvalidArgument names the flag.
  virtual absl::Status check(const Options&) { return absl::OkStatus(); }

  // Raises the timeout of each request to this, unless the user has given one.
  virtual std::chrono::milliseconds default_timeout() const { return {}; }

  // Prints the results and the errors.
  virtual ExitCode run(const Options& options, Console& console) = 0;
};

// A command that asks nodes.
class ClientCommand : public Command {
 public:
  ExitCode run(const Options& options, Console& console) final;

 protected:
  virtual ExitCode ask(const Options& options, client::Client& client, Console& console) = 0;

  // For ask() to return the exit code of another program, which means nothing here.
  ExitCode foreign_code(int code) {
    is_foreign_code_ = true;
    return ExitCode{code};
  }

 private:
  ExitCode run_with_client(const Options& options, Console& console);

  bool is_foreign_code_ = false;
};

// What `kv COMMAND ACTION --help` prints, in this order.
struct ActionHelp {
  std::string name{};
  std::string summary{};
  std::string arguments{};
  std::string examples{};  // The usual case comes first.
  std::vector<std::string> flags{};
  std::string details{};
};

struct CommandEntry {
  const char* name;
  const char* summary;  // in the list of commands
  std::string help;     // after the flags in `kv NAME --help`
  std::unique_ptr<Command> (*make)();
  std::vector<ActionHelp> actions{};  // Empty: `help` explains them all.
};

template <typename T>
std::unique_ptr<Command> make_command() {
  return std::make_unique<T>();
}

// In the order in which --help lists them.
std::vector<CommandEntry> all_commands();

}  // namespace kv::cli
