// What --help prints, in lines that fit a terminal of 80 columns. Terminals would break longer ones within words.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace kv::cli {

class HelpFormat : public CLI::Formatter {
 public:
  HelpFormat();

  std::string make_subcommand(const CLI::App* command) const override;
  std::string make_option_opts(const CLI::Option* option) const override;
  std::string make_option_desc(const CLI::Option* option) const override;
  // Fills the lines of paragraphs; what is indented has lines of its own.
  std::string make_footer(const CLI::App* app) const override;
};

}  // namespace kv::cli
