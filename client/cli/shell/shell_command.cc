#include "client/cli/shell/shell_command.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>
#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <optional>
#include <sstream>
#include <streambuf>
#include <utility>

#include "client/cli/commands/io/output.h"
#include "client/cli/commands/suggestions.h"
#include "client/cli/run.h"
#include "client/cli/shell/line_editor.h"
#include "client/cli/shell/words.h"

namespace kv::cli {
namespace {

using Words = std::vector<std::string>;

// Flags that hold for every line until they are set anew, by their names in capital letters.
struct Setting {
  const char* name;
  const char* flag;
  std::string value{};  // empty: as without the flag
};

constexpr std::size_t kMostKeys = 100;
constexpr std::chrono::milliseconds kLookUpKeysFor{300};

std::string history_file() {
  const char* state = std::getenv("XDG_STATE_HOME");
  if (state != nullptr && *state != '\0') return absl::StrCat(state, "/kv/history");
  const char* home = std::getenv("HOME");
  return home == nullptr ? "" : absl::StrCat(home, "/.local/state/kv/history");
}

const char* name_of_format(OutputFormat format) {
  return format == OutputFormat::kRaw ? "raw" : format == OutputFormat::kJson ? "json" : "table";
}

// A key that needs no quotes on the line.
bool is_plain(const std::string& key) {
  return std::all_of(key.begin(), key.end(), [](char letter) {
    return absl::ascii_isgraph(static_cast<unsigned char>(letter)) && letter != '"' &&
           letter != '\'' && letter != '\\' && letter != '#';
  });
}

// The flag that a word names, without its value. Of a flag with two names, the first.
std::string flag_in(const std::string& word) {
  std::string name = word.substr(0, word.find('='));
  if (name == "--tls-authority") return "--tls-ca";
  if (name == "--plain-password") return "--plaintext-password";
  return name;
}

// Remembers how the output ends: a value that goes into a pipe has no line end of its own.
class LastByte : public std::streambuf {
 public:
  explicit LastByte(std::ostream& out) : out_(out), to_(out.rdbuf(this)) {}
  ~LastByte() override { out_.rdbuf(to_); }
  LastByte(const LastByte&) = delete;
  LastByte& operator=(const LastByte&) = delete;

  bool is_within_line() const { return last_ != '\n'; }

 protected:
  int_type overflow(int_type byte) override {
    if (traits_type::eq_int_type(byte, traits_type::eof())) return traits_type::not_eof(byte);
    last_ = traits_type::to_char_type(byte);
    return to_->sputc(last_);
  }
  std::streamsize xsputn(const char* bytes, std::streamsize size) override {
    if (size > 0) last_ = bytes[size - 1];
    return to_->sputn(bytes, size);
  }
  int sync() override { return to_->pubsync(); }

 private:
  std::ostream& out_;
  std::streambuf* const to_;
  char last_ = '\n';
};

class Shell {
 public:
  Shell(const Options& options, client::Client& client, Console& console)
      : console_(console),
        printed_(console.out),
        kept_{options.endpoints, client, {}, options.credentials, options.region},
        settings_{{{"BUCKET", "--bucket", options.bucket},
                   {"LEVEL", "--level", name_of(options.level)},
                   {"TIMEOUT", "--timeout", absl::StrCat(options.timeout.count(), "ms")},
                   {"OUTPUT", "--output", name_of_format(options.output)}}},
        endpoints_(options.are_default_endpoints ? "" : absl::StrJoin(options.endpoints, ",")) {}

  // The exit code of the last line that failed; a person has seen it.
  ExitCode run() {
    const bool is_person = console_.in_is_terminal;
    std::unique_ptr<LineEditor> editor;
    if (is_person) {
      console_.err << "Commands as after `kv`; LEVEL, BUCKET, TIMEOUT and OUTPUT stay set. "
                      "HELP explains, Ctrl-D ends.\n";
      editor = std::make_unique<LineEditor>(
          history_file(), [this](const std::string& line) { return complete(line); });
    }
    while (!is_over_) {
      std::optional<std::string> line;
      if (editor != nullptr) {
        line = editor->read(prompt());
      } else {
        std::string text;
        if (std::getline(console_.in, text)) line = std::move(text);
      }
      if (!line.has_value()) break;
      carry_out(*line);
    }
    return is_person ? kOk : failed_;
  }

 private:
  std::string prompt() const {
    const std::string& level = settings_[1].value;
    return absl::StrCat(settings_[0].value, level.empty() ? "" : " ", level, "> ");
  }

  void carry_out(const std::string& line) {
    absl::StatusOr<Words> words = split_words(line);
    if (!words.ok()) {
      failed_ = report_usage(words.status(), OutputFormat::kRaw, console_);
      return;
    }
    if (words->empty()) return;
    if (printed_.is_within_line()) console_.out << "\n";
    // As advice has it, and who types commands of other shells.
    if (words->front() == "kv" && words->size() > 1) words->erase(words->begin());
    if (const std::string small = absl::AsciiStrToLower(words->front());
        small != "set" && small != "bucket" && unknown_word(small).empty())
      words->front() = small;
    const std::string first = absl::AsciiStrToUpper(words->front());
    if (first == "EXIT" || first == "QUIT") {
      is_over_ = true;
      return;
    }
    if (first == "HELP" && words->size() == 1) return help();
    // In capitals, since there is a command `bucket`.
    const bool is_command = first == "BUCKET" && words->front() != first;
    const auto setting = std::find_if(settings_.begin(), settings_.end(),
                                      [&](const Setting& each) { return each.name == first; });
    if (setting != settings_.end() && !is_command) return set(*setting, *words);
    if (const std::string unknown = unknown_word(words->front()); !unknown.empty()) {
      failed_ = report_usage(absl::InvalidArgumentError(unknown), OutputFormat::kRaw, console_);
      return;
    }
    const int code = run_words(*words, console_);
    if (code != kOk) failed_ = ExitCode{code};
    if (!console_.err_is_terminal) return;
    const std::chrono::duration<double, std::milli> took = kept_.took;
    console_.err << absl::StrFormat("(%.1f ms%s)\n", took.count(),
                                    code == kOk ? "" : absl::StrCat(", exit code ", code));
  }

  // Why a line cannot begin with this; empty: it can.
  static std::string unknown_word(const std::string& word) {
    if (absl::StartsWith(word, "-")) return "";
    if (word == "SET") return "there is no command \"SET\"; to store a value: put KEY VALUE";
    Words names = {"help", "exit", "bucket", "level", "timeout", "output"};
    for (const CommandEntry& command : all_commands()) names.emplace_back(command.name);
    if (std::find(names.begin(), names.end(), word) != names.end() || word == "shell") return "";
    const std::string meant = meant_command(names, word);
    return absl::StrCat(
        "there is no command \"", word, "\"",
        meant.empty() ? "; HELP lists them" : "; " + absl::StrReplaceAll(meant, {{"kv ", ""}}));
  }

  // Also the empty ones, or the environment would count again. The password is kept, so its file is not read again.
  std::vector<std::pair<std::string, std::string>> login_flags() const {
    const client::Credentials& own = kept_.credentials;
    return {{"--tls-ca", own.authority_file},
            {"--tls-certificate", own.certificate_file},
            {"--tls-key", own.key_file},
            {"--user", own.user},
            {"--password-file", ""}};
  }

  // What the line does not set itself is as the shell has it.
  int run_words(const Words& words, Console console) {
    Words all = {"kv", "--endpoints", endpoints_};
    const auto is_given = [&](absl::string_view flag) {
      return std::any_of(
          words.begin(), std::find(words.begin(), words.end(), "--"), [&](const std::string& word) {
            return flag_in(word) == flag || (flag == "--output" && absl::StartsWith(word, "-o"));
          });
    };
    if (endpoints_.empty() || is_given("--endpoints")) all.resize(1);
    for (const Setting& setting : settings_)
      if (!setting.value.empty() && !is_given(setting.flag))
        all.insert(all.end(), {setting.flag, setting.value});
    for (const auto& [flag, value] : login_flags())
      if (!is_given(flag)) all.insert(all.end(), {flag, value});
    if (!is_given("--region")) all.insert(all.end(), {"--region", kept_.region});
    if (kept_.credentials.plain_password && !is_given("--plaintext-password"))
      all.emplace_back("--plaintext-password");
    all.insert(all.end(), words.begin(), words.end());
    std::vector<const char*> argv;
    argv.reserve(all.size());
    for (const std::string& word : all) argv.push_back(word.c_str());
    console.is_process = false;
    console.in.clear();  // an earlier command may have read to its end
    console.kept = &kept_;
    const int code = run_cli(static_cast<int>(argv.size()), argv.data(), console);
    console.out.flush();
    return code;
  }

  void set(Setting& setting, const Words& words) {
    if (words.size() == 1) {
      console_.out << (setting.value.empty() ? "not set: the cluster's default, and all for wait"
                                             : setting.value)
                   << "\n";
      console_.out.flush();
      return;
    }
    const std::string before = std::exchange(setting.value, words[1]);
    // Whether it can be is known to the command line.
    std::ostringstream unread;
    Console quiet{.in = console_.in, .out = unread, .err = console_.err};
    const bool fits = words.size() == 2 && run_words({"help", "get"}, quiet) == kOk;
    if (!fits) setting.value = before;
    if (words.size() != 2)
      failed_ =
          report_usage(absl::InvalidArgumentError(absl::StrCat(setting.name, " takes one value")),
                       OutputFormat::kRaw, console_);
  }

  void help() {
    console_.out << "BUCKET x, LEVEL one|local|quorum|all, TIMEOUT 5s, OUTPUT raw|json|table\n"
                    "                 hold for all that follows; alone they tell what is set\n"
                    "EXIT             or Ctrl-D\n"
                    "Values with spaces need quotes. Tab completes commands and keys.\n\n"
                    "Commands; `help COMMAND` explains one:\n";
    for (const CommandEntry& command : all_commands())
      console_.out << absl::StrFormat("  %-12s %s\n", command.name, command.summary);
    console_.out.flush();
  }

  std::vector<std::string> complete(const std::string& line) {
    const std::size_t begin = line.find_last_of(" \t") + 1;  // 0 where there is none
    const std::string word = line.substr(begin);
    const absl::StatusOr<Words> before = split_words(line.substr(0, begin));
    if (!before.ok()) return {};
    std::vector<std::string> all;
    if (before->empty()) {
      for (const Setting& setting : settings_) all.emplace_back(setting.name);
      for (const CommandEntry& command : all_commands()) all.emplace_back(command.name);
    } else if (before->size() == 1 && before->front() == "LEVEL") {
      for (const auto& [name, level] : kLevelNames) all.emplace_back(name);
    } else {
      all = keys(word);
    }
    std::erase_if(all, [&](const std::string& each) { return !absl::StartsWith(each, word); });
    return all;
  }

  std::vector<std::string> keys(const std::string& prefix) {
    std::vector<std::string> keys;
    const auto found = kept_.client.scan({.bucket = settings_[0].value,
                                          .level = client::Level::kOne,
                                          .timeout = kLookUpKeysFor,
                                          .prefix = prefix,
                                          .limit = kMostKeys},
                                         [&](client::ScanEntry&& entry) {
                                           if (is_plain(entry.key)) keys.push_back(entry.key);
                                           return true;
                                         });
    if (!found.ok()) keys.clear();
    keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
    return keys;
  }

  Console& console_;
  LastByte printed_;
  KeptClient kept_;
  std::array<Setting, 4> settings_;
  const std::string endpoints_;  // empty: the default ones
  ExitCode failed_ = kOk;
  bool is_over_ = false;
};

class ShellCommand : public ClientCommand {
 public:
  void declare(Flags&) override {}

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    if (console.kept != nullptr)
      return report_usage(absl::InvalidArgumentError("this is a shell already"), options.output,
                          console);
    return Shell(options, client, console).run();
  }
};

}  // namespace

CommandEntry shell_command() {
  constexpr const char* kHelp = R"help(
Takes one command after another, without "kv" before it, over connections that
stay open:

  $ kv shell
  default> LEVEL QUORUM
  default quorum> put user:1 "Ada Lovelace"
  ok dot=e91c5f0a3b2d4c66:1 acks=2
  (0.9 ms)

BUCKET x, LEVEL one|local|quorum|all, TIMEOUT 5s and OUTPUT raw|json|table hold
for all that follows. The Tab key completes commands and keys; the arrow keys
bring back earlier lines, also those of the last time
($XDG_STATE_HOME/kv/history).

Without a terminal it reads commands from standard input. The exit code is that
of the last one that failed.
)help";
  return {"shell", "Run commands interactively", kHelp, make_command<ShellCommand>};
}

}  // namespace kv::cli
