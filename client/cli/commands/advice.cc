#include "client/cli/commands/advice.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <chrono>

#include "client/src/probe.h"

namespace kv::cli {
namespace {

client::Probe::Time in_a_moment() {
  return std::chrono::steady_clock::now() + std::chrono::milliseconds(300);
}

// "the port for Redis clients", or empty.
std::string other_port(const std::string& address) {
  const std::string answer =
      client::Probe(address, in_a_moment()).ask("PING\r\n\r\n", in_a_moment());
  if (absl::StartsWith(answer, "+PONG") || absl::StartsWith(answer, "-"))
    return "the port for Redis clients";
  if (absl::StartsWith(answer, "HTTP/")) return "a port for HTTP, as that for metrics is";
  return "";
}

}  // namespace

void advise_unreachable(const Options& options, Console& console) {
  if (options.output == OutputFormat::kJson) return;
  if (options.are_default_endpoints) {
    // Otherwise the trouble is with another node.
    if (std::any_of(
            options.endpoints.begin(), options.endpoints.end(),
            [](const std::string& each) { return client::Probe(each, in_a_moment()).is_open(); }))
      return;
    console.err
        << "Start a node (scripts/cluster up, systemctl start dunlin or kvnode), or name those "
           "that run: --endpoints HOST:PORT,... or KV_ENDPOINTS\n";
    return;
  }
  // Looking takes a moment, which scripts do not need to spend.
  if (!console.err_is_terminal) return;
  for (const std::string& endpoint : options.endpoints) {
    const std::string other = other_port(endpoint);
    if (other.empty()) continue;
    console.err << endpoint << " is " << other
                << ". kv needs the node's port for clients, usually 7101\n";
    return;
  }
}

void advise_denied(const Options& options, Console& console) {
  const std::string& password = options.credentials.password;
  if (options.output == OutputFormat::kJson || absl::StripAsciiWhitespace(password) == password)
    return;
  console.err << "The password"
              << (options.password_file.empty() ? "" : " in " + options.password_file)
              << " begins or ends with a blank, which counts as part of it\n";
}

std::string pattern_advice(const std::string& key, const std::string& command) {
  const std::size_t star = key.find('*');
  if (star == std::string::npos) return "";
  return absl::StrCat("; this is one key with a *, not a pattern. Keys that begin alike: kv ",
                      command, " --prefix '", key.substr(0, star), "'");
}

bool has_person(const Console& console) {
  return console.in_is_terminal && console.err_is_terminal;
}

bool is_confirmed(const std::string& question, Console& console) {
  console.err << question << " [y/N] ";
  console.err.flush();
  std::string answer;
  std::getline(console.in, answer);
  console.in.clear();  // Ctrl-D is no
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  return answer == "y" || answer == "yes";
}

}  // namespace kv::cli
