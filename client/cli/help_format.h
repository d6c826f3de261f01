// What --help prints, in lines that fit a terminal of 80 columns. Terminals would break longer ones within words.
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

#include "client/cli/commands/command.h"

namespace kv::cli {

inline constexpr char kGlobalFlagsHint[] = "Global flags, environment and exit codes: kv --help\n";

class HelpFormat : public CLI::Formatter {
 public:
  explicit HelpFormat(std::vector<ActionHelp> actions = {});

  // Only that of one action, if the arguments or the last word of `name` select one.
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override;
  std::string make_subcommand(const CLI::App* command) const override;
  std::string make_option_opts(const CLI::Option* option) const override;
  std::string make_option_desc(const CLI::Option* option) const override;
  // Fills the lines of paragraphs; what is indented has lines of its own.
  std::string make_footer(const CLI::App* app) const override;

 private:
  std::string make_action_help(const CLI::App& command, const ActionHelp& action) const;

  std::vector<ActionHelp> actions_;
};

}  // namespace kv::cli
