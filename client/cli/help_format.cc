#include "client/cli/help_format.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <absl/strings/string_view.h>

#include <algorithm>
#include <sstream>
#include <vector>

namespace kv::cli {
namespace {

constexpr std::size_t kWidth = 80;
constexpr std::size_t kFlagColumns = 30;  // the column of flags; their descriptions have the rest

// `text` in lines of at most `width`, broken at spaces.
std::string wrapped(absl::string_view text, std::size_t width) {
  std::string lines;
  std::size_t taken = 0;
  for (const absl::string_view word : absl::StrSplit(text, ' ')) {
    const bool fits = taken + 1 + word.size() <= width;
    if (!lines.empty()) lines += fits ? ' ' : '\n';
    taken = word.size() + (fits && taken > 0 ? taken + 1 : 0);
    absl::StrAppend(&lines, word);
  }
  return lines;
}

std::string filled(const std::string& text) {
  std::vector<std::string> lines;
  std::vector<absl::string_view> paragraph;
  const auto end_paragraph = [&] {
    if (!paragraph.empty()) lines.push_back(wrapped(absl::StrJoin(paragraph, " "), kWidth));
    paragraph.clear();
  };
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const bool is_text = !line.empty() && !absl::ascii_isspace(line.front());
    if (is_text) {
      paragraph.push_back(line);
      continue;
    }
    end_paragraph();
    const std::size_t indent = std::min(line.find_first_not_of(' '), line.size());
    lines.push_back(std::string(indent, ' ') +
                    absl::StrReplaceAll(wrapped(line.substr(indent), kWidth - indent),
                                        {{"\n", "\n" + std::string(indent, ' ')}}));
  }
  end_paragraph();
  return absl::StrJoin(lines, "\n");
}

}  // namespace

HelpFormat::HelpFormat(std::vector<ActionHelp> actions) : actions_(std::move(actions)) {
  column_width(kFlagColumns);
}

std::string HelpFormat::make_help(const CLI::App* app, std::string name,
                                  CLI::AppFormatMode mode) const {
  const CLI::Option* given = app->get_option_no_throw("ACTION");
  const std::string word = given == nullptr || given->empty() ? name.substr(name.rfind(' ') + 1)
                                                              : given->results().front();
  for (const ActionHelp& action : actions_)
    if (absl::EqualsIgnoreCase(action.name, word)) return make_action_help(*app, action);
  return CLI::Formatter::make_help(app, std::move(name), mode);
}

std::string HelpFormat::make_action_help(const CLI::App& command, const ActionHelp& action) const {
  std::vector<const CLI::Option*> options;
  options.reserve(action.flags.size());
  for (const std::string& flag : action.flags) options.push_back(command.get_option(flag));
  return absl::StrCat(action.summary, "\nUsage: kv ", command.get_name(), " ", action.name,
                      " [OPTIONS]", action.arguments.empty() ? "" : " ", action.arguments, "\n",
                      filled(action.examples),
                      options.empty() ? "" : make_group("Options", false, options),
                      filled(action.details), "\n", kGlobalFlagsHint);
}

std::string HelpFormat::make_subcommand(const CLI::App* command) const {
  std::ostringstream out;
  CLI::detail::format_help(out, command->get_name(),
                           wrapped(command->get_description(), kWidth - kFlagColumns),
                           kFlagColumns);
  return out.str();
}

// A long list of choices goes on below its beginning.
std::string HelpFormat::make_option_opts(const CLI::Option* option) const {
  std::string text = CLI::Formatter::make_option_opts(option);
  const std::size_t indent = 2 + make_option_name(option, option->get_positional()).size();
  const std::size_t last_bar = text.rfind('|', kWidth - indent - 1);
  if (indent + text.size() > kWidth && last_bar != std::string::npos)
    text.insert(last_bar + 1, "\n" + std::string(indent + 1, ' '));
  return text;
}

std::string HelpFormat::make_option_desc(const CLI::Option* option) const {
  return wrapped(option->get_description(), kWidth - kFlagColumns);
}

std::string HelpFormat::make_footer(const CLI::App* app) const {
  return filled(CLI::Formatter::make_footer(app));
}

}  // namespace kv::cli
