#include "client/cli/commands/migrate/redis_port.h"

#include <absl/strings/str_cat.h>
#include <signal.h>
#include "client/cli/commands/io/interrupt.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/text/endpoints.h"
#include "client/src/probe.h"

namespace kv::cli {
namespace {

bool is_loopback_address(const std::string& address) {
  const std::string host = client::host_of(address);
  return host == "localhost" || host == "::1" ||
         (host.starts_with("127.") && host.find_first_not_of("0123456789.") == std::string::npos);
}

// On a terminal, progress is one line that is overwritten.
class StatusLines {
 public:
  StatusLines(Console& console, OutputFormat output)
      : console_(console), is_json_(output == OutputFormat::kJson) {}

  void say(const char* kind, const std::string& text) {
    clear();
    console_.err << (is_json_ ? to_line({{kind, text}}) : text + "\n") << std::flush;
  }

  void progress(const std::string& text) {
    const bool overwrites = console_.err_is_terminal && !is_json_;
    const auto now = migrate::Clock::now();
    if (now < due_) return;
    due_ = now + std::chrono::milliseconds(overwrites ? 200 : 5000);
    if (!overwrites) return say("progress", text);
    clear();
    console_.err << text.substr(0, console_.width - 1) << std::flush;
    is_shown_ = true;
  }

  void clear() {
    if (std::exchange(is_shown_, false)) console_.err << "\r\x1b[K";
  }

 private:
  Console& console_;
  const bool is_json_;
  migrate::Clock::time_point due_ = migrate::Clock::now() + std::chrono::seconds(1);
  bool is_shown_ = false;
};

}  // namespace

void RedisPort::declare(Flags& flags, const std::string& address_flag) {
  address_flag_ = address_flag;
  const auto take = [this](const std::string& text) {
    const auto parsed = parse_endpoints(text);
    if (parsed.ok()) addresses_ = *parsed;
    return parsed.status();
  };
  const auto choose = [this](const std::string& text) {
    const auto parsed = migrate::DatabaseMap::parse(text, migrate::kDatabases);
    if (parsed.ok()) databases_ = *parsed;
    return parsed.status();
  };
  flags.parsed("--databases", "N[:NEW],...", choose,
               "The Redis databases to copy, and their new numbers [all]");
  flags.parsed(address_flag, "HOST:PORT,...", take, "Dunlin's Redis ports [as the nodes tell]");
  flags.text(address_flag + "-password-file", "FILE", password_file_,
             "Their password, if not that of --user");
}

migrate::TargetSettings RedisPort::find(const Options& options, client::Client& client) const {
  using migrate::Fatal;
  const std::vector<client::NodeStatus> nodes = client.status(options.timeout);
  if (const auto denial = client::denial_among(nodes)) throw Fatal(kNotAllowed, denial->message);
  // One region gets all writes, so that they have one order.
  std::optional<std::string> region;
  for (const client::NodeStatus& node : nodes)
    if (node.report.has_value() &&
        (!region.has_value() || node.address == options.endpoints.front()))
      region = node.report->region;
  if (!region.has_value()) throw Fatal(kUnreachable, "no node could be reached");
  if (!options.region.empty() && !region->empty()) region = options.region;
  std::vector<std::string> addresses = addresses_;
  for (const client::NodeStatus& node : nodes) {
    if (!addresses_.empty() || !node.report.has_value() || node.report->region != *region) continue;
    const std::string& address = node.report->redis_address;
    if (!address.empty() && (!is_loopback_address(address) || is_loopback_address(node.address)))
      addresses.push_back(address);
  }
  if (addresses.empty())
    throw Fatal(kUsage,
                "no node tells a Redis port that this machine can reach. Set `redis` in the nodes' "
                "configuration, or name one with " +
                    address_flag_ + " HOST:PORT");
  client::Credentials login = options.credentials;
  if (!password_file_.empty()) {
    const absl::StatusOr<std::string> password = client::read_password(password_file_);
    if (!password.ok()) throw Fatal(kUsage, std::string(password.status().message()));
    login.user.clear();
    login.password = *password;
  }
  const bool is_tls = !login.authority_file.empty();
  migrate::TargetSettings settings{
      .level = name_of(
          level_or(options, region->empty() ? client::Level::kQuorum : client::Level::kLocal)),
      .databases = databases_};
  for (const std::string& address : addresses) {
    if (!login.password.empty() && !is_tls && !login.plain_password &&
        !is_loopback_address(address))
      throw Fatal(kUsage, absl::StrCat("the password is not sent to ", address,
                                       " without TLS: add --tls-ca FILE, or --plaintext-password "
                                       "on a network that you trust"));
    settings.nodes.push_back({address, is_tls, login});
  }
  return settings;
}

ExitCode RedisPort::run(const Options& options, client::Client& client, Console& console,
                        std::chrono::milliseconds retry_for, const Work& work) const {
  const Interrupt interrupt;
  StatusLines lines(console, options.output);
  const migrate::Dialogue dialogue{[&](const std::string& text) { lines.say("message", text); },
                                   [&](const std::string& text) { lines.progress(text); },
                                   [&] { return interrupt.seen(); }, retry_for};
  const auto before = ::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes to sockets that may be closed
  ExitCode code = kOk;
  try {
    code = work(find(options, client), dialogue);
  } catch (const migrate::Fatal& error) {
    lines.say("error",
              absl::StrCat(options.output == OutputFormat::kJson ? "" : "kv: ", error.what()));
    code = error.code;
  }
  ::signal(SIGPIPE, before);
  return code;
}

}  // namespace kv::cli
