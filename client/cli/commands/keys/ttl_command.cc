#include <absl/strings/str_format.h>

#include <algorithm>
#include <chrono>

#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"

namespace kv::cli {
namespace {

// 0: never. Of several values, the last to expire.
std::int64_t expiry(const client::GetResult& got) {
  const auto [first, last] = std::minmax_element(got.expires_ms.begin(), got.expires_ms.end());
  return *first == 0 ? 0 : *last;
}

std::int64_t now_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

class Ttl : public ClientCommand {
 public:
  void declare(Flags& flags) override {
    flags.key(key_);
    flags.base64("The key is given as base64");
  }

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const auto got = client.get(key_, read_options(options));
    if (!got.ok()) return report(got.failure(), false, options.output, console);
    if (got->values.empty()) {
      console.err << "kv: not found\n";
      return kNotFound;
    }
    if (got->expires_ms.empty())
      return report(
          {.code = absl::StatusCode::kUnimplemented,
           .message = "the node is of version 0.1.0, which does not say when a value expires"},
          false, options.output, console);
    return print(expiry(*got), options, console);
  }

 private:
  ExitCode print(std::int64_t expires_ms, const Options& options, Console& console) const {
    const std::int64_t left_ms = std::max<std::int64_t>(expires_ms - now_ms(), 0);
    if (options.output == OutputFormat::kJson) {
      Json json;
      add_bytes(json, "key", key_, options.base64);
      json["ttl_ms"] = expires_ms == 0 ? Json(nullptr) : Json(left_ms);
      json["expires_ms"] = expires_ms == 0 ? Json(nullptr) : Json(expires_ms);
      console.out << to_line(json);
    } else if (expires_ms == 0) {
      console.out << "never\n";
    } else {
      console.out << absl::StrFormat("%d.%03ds\n", left_ms / 1000, left_ms % 1000);
    }
    return finish_output(kOk, options.output, console);
  }

  std::string key_;
};

}  // namespace

CommandEntry ttl_command() {
  constexpr const char* kHelp = R"help(
Prints the time until the key's value expires, in seconds: "1799.250s", which
--ttl takes as it is. "never": the value does not expire. Exit code 1: the key
has no value. The time that is left is measured with the clock of this machine.
With -o json: key, ttl_ms, expires_ms (since 1970-01-01 UTC); both are null if
the value does not expire.

A value gets its TTL when it is put, and kv touch renews it. Under the policies
counter, max and min, this is the time until the key's window ends.

Examples
  kv put session:9f2 Ada --ttl 30m
  kv ttl session:9f2
)help";
  return {"ttl", "Print when a key expires", kHelp, make_command<Ttl>};
}

}  // namespace kv::cli
