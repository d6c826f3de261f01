#include <absl/strings/str_cat.h>

#include <CLI/CLI.hpp>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/suggestions.h"

namespace kv::cli {
namespace {

class Help : public Command {
 public:
  void declare(Flags& flags) override {
    flags.list("COMMAND", words_, "What to explain [kv itself]");
    line_ = &flags.whole();
  }

  ExitCode run(const Options& options, Console& console) override {
    if (words_.empty()) {
      console.out << line_->get_formatter()->make_help(line_, "kv", CLI::AppFormatMode::Normal);
      return finish_output(kOk, options.output, console);
    }
    const std::string& name = words_.front();
    const auto found =
        line_->get_subcommands([&](const CLI::App* each) { return each->get_name() == name; });
    if (found.empty()) {
      const std::string meant = meant_command(*line_, name);
      return report_usage(
          absl::InvalidArgumentError(
              absl::StrCat("there is no command \"", name, "\"", meant.empty() ? "" : "; ", meant)),
          options.output, console);
    }
    console.out << found.front()->get_formatter()->make_help(found.front(), topic(),
                                                             CLI::AppFormatMode::Normal);
    return finish_output(kOk, options.output, console);
  }

 private:
  // "kv bucket create" if that action has a help of its own, otherwise "kv bucket".
  std::string topic() const {
    for (const CommandEntry& command : all_commands())
      for (const ActionHelp& action : command.actions)
        if (words_.size() > 1 && words_[0] == command.name && words_[1] == action.name)
          return absl::StrCat("kv ", command.name, " ", action.name);
    return "kv " + words_.front();
  }

  std::vector<std::string> words_;
  const CLI::App* line_ = nullptr;
};

}  // namespace

CommandEntry help_command() {
  constexpr const char* kHelp = R"help(
The same as kv COMMAND --help.

Example
  kv help put
)help";
  return {"help", "Explain a command", kHelp, make_command<Help>};
}

}  // namespace kv::cli
