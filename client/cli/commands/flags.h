// The flags and arguments that a command declares. CLI11 reads them; its headers are not needed here.
#pragma once

#include <absl/status/status.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/commands/options.h"
#include "client/cli/records/record_reader.h"
#include "kv/types.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace kv::cli {

// The names of an option's values, in the order in which they are shown.
template <typename T>
using Choices = std::vector<std::pair<std::string, T>>;

// For choices that mean their own names.
Choices<std::string> names(std::vector<std::string> list);

// One that has been declared.
class Flag {
 public:
  Flag() = default;
  explicit Flag(CLI::Option* option) : option_(option) {}

  Flag& required();
  // The environment variable that counts when the flag is not given.
  Flag& environment(const std::string& variable);

  // After the arguments are read.
  bool given() const;

 private:
  CLI::Option* option_ = nullptr;
};

// Each function adds one to a command. What begins with a dash is a flag; the others are arguments, in that order. Targets
// keep their values when nothing is given, and must stay where they are.
class Flags {
 public:
  using Description = const std::string&;

  // `options` takes what concerns every command.
  Flags(CLI::App& command, Options& options) : command_(command), options_(options) {}
  Flags(const Flags&) = delete;
  Flags& operator=(const Flags&) = delete;

  // `type` stands for the value in --help. Of "FILE" the completion scripts offer files.
  Flag text(const std::string& name, const std::string& type, std::string& target,
            Description description);
  Flag number(const std::string& name, std::uint64_t& target, std::uint64_t least,
              std::uint64_t most, Description description);
  Flag duration(const std::string& name, std::chrono::milliseconds& target,
                Description description);
  // The same, where a number without a unit means seconds.
  Flag seconds(const std::string& name, std::chrono::milliseconds& target, Description description);
  Flag on(const std::string& name, bool& target, Description description);

  // Any text of which `take` is satisfied.
  Flag parsed(const std::string& name, const std::string& type,
              const std::function<absl::Status(const std::string& text)>& take,
              Description description);

  // One of several values, in capitals or not. They are shown as "raw|json|table", which is also where the completion scripts
  // find them. `advice`: what else an error says, for a value that is none of them.
  template <typename T, typename Target>
  Flag choice(const std::string& name, Target& target, const Choices<T>& choices,
              Description description, const std::string& advice = "") {
    std::vector<std::string> shown;
    for (const auto& each : choices) shown.push_back(each.first);
    return one_of(
        name, shown, [&target, choices](std::size_t index) { target = choices[index].second; },
        description, advice);
  }

  // Bytes: given as base64 when --base64 is. In a list each argument is an element; `repeated` has the flag before each.
  Flag bytes(const std::string& name, const std::string& type, std::string& target,
             Description description);
  Flag list(const std::string& name, std::vector<std::string>& target, Description description);
  Flag repeated(const std::string& name, const std::string& type, std::vector<std::string>& target,
                Description description);

  // Arguments of which a lone "-" asks for standard input, which sets `from_input`. After "--" it is a dash and no more, so that
  // scripts can pass on any value.
  Flag text_or_input(const std::string& name, std::string& target, bool& from_input,
                     Description description);
  Flag list_or_input(const std::string& name, std::vector<std::string>& target, bool& from_input,
                     Description description);

  // What several commands have.
  Flag key(std::string& target);
  Flag base64(Description description);
  Flag token(const std::string& name, std::string& target, Description description);
  Flag session(std::string& file);
  Flag request_id(std::string& target);
  Flag first_attempt(WriteFlags& write);
  Flag durability(client::Durability& target, Description description);

  // After the arguments are read: decodes and checks what is base64, tokens and request ids. kInvalidArgument names the flag.
  absl::Status finish() const;

  // The whole command line, for who describes it.
  const CLI::App& whole() const;

 private:
  Flag one_of(const std::string& name, const std::vector<std::string>& choices,
              const std::function<void(std::size_t)>& set, Description description,
              const std::string& advice);
  Flag several(const std::string& name, const std::string& type, std::vector<std::string>& target,
               Description description);

  CLI::App& command_;
  Options& options_;
  std::vector<std::function<absl::Status()>> later_;
};

// From base64 to what it stands for. kInvalidArgument begins with `name`.
absl::Status decode(const std::string& name, std::string& bytes);

}  // namespace kv::cli
