#include "client/cli/run.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/string_view.h>
#include <absl/strings/strip.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <sstream>
#include <string>
#include <vector>

#include "client/cli/command_line.h"
#include "client/cli/commands/advice.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/suggestions.h"

namespace kv::cli {
namespace {

bool is_json(absl::string_view format) {
  return absl::EqualsIgnoreCase(absl::StripAsciiWhitespace(format), "json");
}

// Whether errors should be JSON, where the arguments could not be parsed.
bool asks_for_json(int argc, const char* const* argv) {
  for (int i = 1; i < argc; ++i) {
    absl::string_view argument = argv[i];
    if ((argument == "-o" || argument == "--output") && i + 1 < argc) return is_json(argv[i + 1]);
    if (absl::ConsumePrefix(&argument, "--output=") || absl::ConsumePrefix(&argument, "-o"))
      return is_json(argument);
  }
  const char* from_environment = std::getenv("KV_OUTPUT");
  return from_environment != nullptr && is_json(from_environment);
}

// As other programs call it.
bool is_address_flag(absl::string_view word) {
  constexpr std::array<absl::string_view, 7> kNames = {
      "--host", "--hostname", "--port", "--server", "--address", "--url", "-p"};
  return std::find(kNames.begin(), kNames.end(), word.substr(0, word.find('='))) != kNames.end();
}

// The arguments that no command or flag has taken.
std::string unexpected(const CommandLine& line, const std::vector<std::string>& words) {
  if (words.front().substr(0, words.front().find('=')) == "--password")
    return "a password cannot be an argument, since others can read those: --password-file FILE, "
           "or KV_PASSWORD";
  std::string text = absl::StrCat("unexpected: ", absl::StrJoin(words, " "));
  for (const std::string& word : words) {
    if (!absl::StartsWith(word, "--") || is_address_flag(word)) continue;
    const std::string flag = meant_flag(line.app(), word);
    if (!flag.empty()) return absl::StrCat(text, "; do you mean ", flag, "?");
  }
  const std::vector<CLI::App*> commands = line.app().get_subcommands();
  const std::string command = commands.empty() ? "" : commands.front()->get_name();
  const CLI::Option* value =
      command == "put" ? commands.front()->get_option_no_throw("VALUE") : nullptr;
  const std::string put = value == nullptr || value->empty() ? "" : value->results().front();
  if (absl::StartsWith(words.front(), "#") || put == "#") return absl::StrCat(text, kCommentAdvice);
  if (command == "get" && absl::StartsWith(words.front(), "--prefix"))
    return absl::StrCat(
        text, "; kv scan --prefix PREFIX prints the keys with a prefix, and their values");
  if (command == "lock")
    return absl::StrCat(text, "; the command comes after --: kv lock NAME -- COMMAND");
  if (is_address_flag(words.front()))
    return absl::StrCat(text, "; --endpoints HOST:PORT says which node to ask");
  if (absl::StartsWith(words.front(), "-"))
    return absl::StrCat(text,
                        "; no such flag. Before a key or value that begins with a dash, write --");
  if (command == "scan" || command == "count")
    return absl::StrCat(text, "; do you mean --prefix '",
                        words.front().substr(0, words.front().find('*')), "'?");
  if (!put.empty())
    return absl::StrCat(text, "; a value with spaces needs quotes: \"", put, " ",
                        absl::StrJoin(words, " "), "\"");
  return text;
}

std::string no_command(const CommandLine& line, const std::vector<std::string>& words) {
  const auto word = std::find_if(words.begin(), words.end(), [](const std::string& each) {
    return !absl::StartsWith(each, "-");
  });
  if (word == words.end()) return unexpected(line, words);
  const std::string meant = meant_command(line.app(), *word);
  return absl::StrCat("there is no command \"", *word, "\"", meant.empty() ? "" : "; ", meant);
}

// Help and version are asked for by way of an exception, too.
ExitCode end_of_parsing(CommandLine& line, const CLI::ParseError& error, bool json,
                        Console& console) {
  if (error.get_exit_code() == static_cast<int>(CLI::ExitCodes::Success)) {
    std::ostringstream unused;
    line.app().exit(error, console.out, unused);
    return finish_output(kOk, OutputFormat::kRaw, console);
  }
  std::string why = error.what();
  // For "kv get --prefix=a", CLI11 reports only the missing key.
  if (const std::vector<std::string> extras = line.app().remaining(true);
      error.get_exit_code() == static_cast<int>(CLI::ExitCodes::ExtrasError) ||
      (!extras.empty() && absl::StartsWith(extras.front(), "--prefix")))
    why = unexpected(line, extras);
  // Words that are no command are only noticed to lack one.
  const std::vector<std::string> words = line.app().remaining();
  if (line.app().get_subcommands().empty() && !words.empty()) why = no_command(line, words);
  why.erase(std::remove(why.begin(), why.end(), '\0'), why.end());  // see CommandLine::parse()
  const absl::Status status = absl::InvalidArgumentError(why);
  if (json) return report_usage(status, OutputFormat::kJson, console);
  report_usage(status, OutputFormat::kRaw, console);
  const std::vector<CLI::App*> commands = line.app().get_subcommands();
  console.err << "see kv " << (commands.empty() ? "" : commands.front()->get_name() + " ")
              << "--help\n";
  return kUsage;
}

}  // namespace

int run_cli(int argc, const char* const* argv, Console& console) {
  CommandLine line;
  try {
    line.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return end_of_parsing(line, error, asks_for_json(argc, argv), console);
  }
  if (absl::Status status = line.finish(); !status.ok())
    return report_usage(status, line.options().output, console);
  return line.command().run(line.options(), console);
}

}  // namespace kv::cli
