#include "client/cli/commands/flags.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <CLI/CLI.hpp>

#include "client/cli/text/duration.h"
#include "kv/codec.h"
#include "kv/limits.h"

namespace kv::cli {
namespace {

// Takes off what CommandLine::parse() has put behind an argument that CLI11 would read in a way of its own.
std::string revealed(std::string argument) {
  if (!argument.empty() && argument.back() == '\0') argument.pop_back();
  return argument;
}

absl::Status named(const std::string& name, const absl::Status& status) {
  return status.ok() ? status
                     : absl::InvalidArgumentError(absl::StrCat(name, ": ", status.message()));
}

// Where no value has blanks: files of variables often leave a carriage return behind each.
std::string trimmed(const std::string& text) {
  return std::string(absl::StripAsciiWhitespace(text));
}

template <typename T>
absl::Status take(const absl::StatusOr<T>& parsed, T& target) {
  if (parsed.ok()) target = *parsed;
  return parsed.status();
}

absl::Status decode_each(const std::string& name, std::vector<std::string>& list) {
  for (std::string& each : list)
    if (absl::Status status = decode(name, each); !status.ok()) return status;
  return absl::OkStatus();
}

}  // namespace

Choices<std::string> names(std::vector<std::string> list) {
  Choices<std::string> choices;
  for (const std::string& name : list) choices.emplace_back(name, name);
  return choices;
}

Flag& Flag::required() {
  option_->required();
  return *this;
}

Flag& Flag::environment(const std::string& variable) {
  option_->envname(variable);
  return *this;
}

bool Flag::given() const { return !option_->empty(); }

Flag Flags::parsed(const std::string& name, const std::string& type,
                   const std::function<absl::Status(const std::string& text)>& take,
                   Description description) {
  const auto set = [name, take](const std::string& text) {
    const absl::Status status = take(revealed(text));
    // "-o,--output": errors give the long name.
    if (!status.ok())
      throw CLI::ValidationError(name.substr(name.find(',') + 1), std::string(status.message()));
  };
  return Flag(command_.add_option_function<std::string>(name, set, description)->type_name(type));
}

Flag Flags::text(const std::string& name, const std::string& type, std::string& target,
                 Description description) {
  const auto set = [&target](const std::string& text) {
    target = text;
    return absl::OkStatus();
  };
  return parsed(name, type, set, description);
}

Flag Flags::one_of(const std::string& name, const std::vector<std::string>& choices,
                   const std::function<void(std::size_t)>& set, Description description,
                   const std::string& advice) {
  const std::string shown = absl::StrJoin(choices, "|");
  const auto find = [choices, shown, set, advice](const std::string& text) {
    for (std::size_t i = 0; i < choices.size(); ++i) {
      if (!absl::EqualsIgnoreCase(choices[i], trimmed(text))) continue;
      set(i);
      return absl::OkStatus();
    }
    return absl::InvalidArgumentError(
        absl::StrCat("\"", text, "\" is not one of ", shown, advice.empty() ? "" : "; ", advice));
  };
  return parsed(name, shown, find, description);
}

Flag Flags::duration(const std::string& name, std::chrono::milliseconds& target,
                     Description description) {
  return parsed(
      name, "DURATION",
      [&target](const std::string& text) { return take(parse_duration(trimmed(text)), target); },
      description);
}

Flag Flags::seconds(const std::string& name, std::chrono::milliseconds& target,
                    Description description) {
  const auto set = [&target](const std::string& given) {
    const std::string text = trimmed(given);
    const bool has_unit = text.find_first_not_of("0123456789.") != std::string::npos;
    return take(parse_duration(has_unit ? text : text + "s"), target);
  };
  return parsed(name, "S", set, description);
}

Flag Flags::number(const std::string& name, std::uint64_t& target, std::uint64_t least,
                   std::uint64_t most, Description description) {
  const auto set = [&target, least, most](const std::string& text) {
    std::uint64_t number = 0;
    if (!absl::SimpleAtoi(text, &number) || number < least || number > most)
      return absl::InvalidArgumentError(
          absl::StrCat("\"", text, "\" is not a number from ", least, " to ", most));
    target = number;
    return absl::OkStatus();
  };
  return parsed(name, "N", set, description);
}

Flag Flags::on(const std::string& name, bool& target, Description description) {
  return Flag(command_.add_flag(name, target, description));
}

Flag Flags::bytes(const std::string& name, const std::string& type, std::string& target,
                  Description description) {
  later_.push_back(
      [this, &target, name] { return options_.base64 ? decode(name, target) : absl::OkStatus(); });
  return text(name, type, target, description);
}

Flag Flags::several(const std::string& name, const std::string& type,
                    std::vector<std::string>& target, Description description) {
  later_.push_back([this, &target, name] {
    return options_.base64 ? decode_each(name, target) : absl::OkStatus();
  });
  const auto set = [&target](const std::vector<std::string>& given) {
    for (const std::string& each : given) target.push_back(revealed(each));
  };
  return Flag(command_.add_option_function<std::vector<std::string>>(name, set, description)
                  ->type_name(type));
}

Flag Flags::list(const std::string& name, std::vector<std::string>& target,
                 Description description) {
  return several(name, "", target, description);
}

Flag Flags::repeated(const std::string& name, const std::string& type,
                     std::vector<std::string>& target, Description description) {
  const Flag flag = several(name, type, target, description);
  command_.get_option(name)->allow_extra_args(false);
  return flag;
}

Flag Flags::text_or_input(const std::string& name, std::string& target, bool& from_input,
                          Description description) {
  // CommandLine::parse() has put something behind a "-" that follows "--".
  const auto set = [&target, &from_input](const std::string& text) {
    from_input = text == "-";
    target = revealed(text);
  };
  return Flag(command_.add_option_function<std::string>(name, set, description)->type_name(""));
}

Flag Flags::list_or_input(const std::string& name, std::vector<std::string>& target,
                          bool& from_input, Description description) {
  later_.push_back([this, &target, &from_input, name] {
    if (!options_.base64 || from_input) return absl::OkStatus();
    return decode_each(name, target);
  });
  const auto set = [&target, &from_input](const std::vector<std::string>& given) {
    from_input = given.size() == 1 && given.front() == "-";
    if (from_input) return;
    for (const std::string& each : given) target.push_back(revealed(each));
  };
  return Flag(command_.add_option_function<std::vector<std::string>>(name, set, description)
                  ->type_name(""));
}

Flag Flags::key(std::string& target) {
  return bytes("KEY", "", target, "1 byte to 4 KiB").required();
}

Flag Flags::base64(Description description) { return on("--base64", options_.base64, description); }

Flag Flags::token(const std::string& name, std::string& target, Description description) {
  later_.push_back([&target, name] {
    absl::StatusOr<std::string> token = client::decode_token(target);
    return named(name, take(token, target));
  });
  return text(name, "TOKEN", target, description);
}

Flag Flags::session(std::string& file) {
  return text("--session", "FILE", file,
              "See what earlier requests with this file have written and read");
}

Flag Flags::request_id(std::string& target) {
  const Flag flag =
      text("--request-id", "ID", target,
           "1 to 64 bytes: retries with this id count as one write, at any node, for 10 minutes");
  // An id that is empty, as a variable of a script may be, must not quietly be none.
  later_.push_back([&target, flag] {
    if (flag.given() && target.empty())
      return absl::InvalidArgumentError("--request-id is empty; it has 1 to 64 bytes");
    return named("--request-id", client::check_request_id(target));
  });
  return flag;
}

Flag Flags::first_attempt(WriteFlags& write) {
  later_.push_back([&write] {
    if (!write.first_attempt || !write.request_id.empty()) return absl::OkStatus();
    return absl::InvalidArgumentError("--first-attempt needs --request-id");
  });
  return on("--first-attempt", write.first_attempt,
            "That id has never been sent, which saves a round trip");
}

Flag Flags::durability(client::Durability& target, Description description) {
  const Choices<client::Durability> choices = {{"os", client::Durability::kOs},
                                               {"disk", client::Durability::kDisk}};
  return choice("--durability", target, choices, description);
}

absl::Status Flags::finish() const {
  for (const auto& check : later_)
    if (absl::Status status = check(); !status.ok()) return status;
  return absl::OkStatus();
}

const CLI::App& Flags::whole() const { return *command_.get_parent(); }

absl::Status decode(const std::string& name, std::string& bytes) {
  return named(name, take(client::decode_base64(bytes), bytes));
}

}  // namespace kv::cli
