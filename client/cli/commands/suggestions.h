// What somebody means who types a command or a flag that is not there.
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace kv::cli {

// A sentence that names the command that does it, or a similar one of `commands`. Empty: nothing comes near.
std::string meant_command(const std::vector<std::string>& commands, const std::string& word);
std::string meant_command(const CLI::App& line, const std::string& word);  // of all

// Of the flags of the command that was given and of those for all, the one that is spelt most like `flag`. Empty: none is.
std::string meant_flag(const CLI::App& line, const std::string& flag);

}  // namespace kv::cli
