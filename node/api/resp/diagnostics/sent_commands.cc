#include "node/api/resp/diagnostics/sent_commands.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "node/api/resp/resp.h"

namespace kv {
namespace {

// As in Redis.
constexpr std::size_t kArgsInSlowLog = 32;
constexpr std::size_t kBytesInSlowLog = 128;

// Also of a command that is rejected: its client has meant it as a password.
bool may_be_password(const redis::Args& args, std::size_t at) {
  if (redis::is_word(args[0], "AUTH")) return at > 0;
  if (redis::is_word(args[0], "CONFIG")) return at > 2 && at % 2 == 1;
  if (redis::is_word(args[0], "SENTINEL")) return at > 2;
  return at > 1 && (redis::is_word(args[0], "HELLO") || redis::is_word(args[0], "ACL"));
}

}  // namespace

redis::Args excerpt_of(const redis::Args& args, std::size_t most_args, std::size_t most_bytes) {
  redis::Args shown;
  const std::size_t count = args.size() > most_args ? most_args - 1 : args.size();
  for (std::size_t i = 0; i < count; ++i) {
    const bool is_secret = may_be_password(args, i);
    shown.push_back(is_secret ? "(redacted)" : args[i].substr(0, most_bytes));
    if (!is_secret && args[i].size() > most_bytes)
      absl::StrAppend(&shown.back(), "... (", args[i].size() - most_bytes, " more bytes)");
  }
  if (count < args.size())
    shown.push_back(absl::StrCat("... (", args.size() - count, " more arguments)"));
  return shown;
}

void SentCommands::clear() {
  std::string().swap(input_);
  skipped_ = 0;
  ends_.clear();
  split_.clear();
}

void SentCommands::add(const redis::Args& args, std::size_t end, bool is_split) {
  ends_.push_back(end);
  if (!is_split) return;
  split_ = excerpt_of(args, kArgsInSlowLog, kBytesInSlowLog);
  skipped_ = end;
}

void SentCommands::take(std::string& input, std::size_t parsed) {
  if (!ends_.empty() && skipped_ == 0 && parsed == input.size()) return input_.swap(input);
  if (!ends_.empty()) input_.assign(input, skipped_, ends_.back() - skipped_);
  input.erase(0, parsed);
}

redis::Args SentCommands::excerpt(std::size_t command) const {
  if (command == 0 && !split_.empty()) return split_;
  std::string_view rest = input_;
  rest.remove_prefix(command == 0 ? 0 : ends_.at(command - 1) - skipped_);
  for (RespParser parser;;) {
    const auto args = parser.pop_command(rest);
    if (!args.ok() || !args->has_value()) return {};
    if (!(*args)->empty()) return excerpt_of(**args, kArgsInSlowLog, kBytesInSlowLog);
  }
}

}  // namespace kv
