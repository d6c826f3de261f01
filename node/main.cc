// kvnode: flags, then one node until it is told to stop.
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/synchronization/mutex.h"
#include "cmake/version.h"
#include "node/api/grpc/health/health_probe.h"
#include "node/runtime/config/config.h"
#include "node/runtime/config/peers.h"
#include "node/runtime/config/sample.h"
#include "node/runtime/config/values.h"
#include "node/runtime/log/crashes.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/stop_limit.h"
#include "node/server/private_data.h"
#include "node/server/server.h"

namespace {

constexpr int kUsage = 2;
constexpr int kFailed = 1;
constexpr std::chrono::seconds kStopLimit{45};  // systemd kills it after a minute

struct Flags {
  std::string config;
  std::string node;
  std::string data_dir;
  std::string log_file;
  std::string client_netns;
  std::string join;
  std::string peers;
  std::size_t founders = 0;
  std::string client_address;
  std::string metrics_address;
  std::string http_address;
  std::string listen_peer;
  std::string zone;
  std::string region;
  std::vector<std::string> peer_addresses;
  bool list_nodes = false;
  bool settings = false;
  bool check_health = false;
  std::set<std::string> variables;           // that say what a flag would
  std::vector<kv::Variable> of_environment;  // settings

  // What the person has written who gets an error.
  std::string shown(const std::string& flag) const {
    const std::string variable = variable_of(flag);
    return variables.contains(variable) ? variable + "=" : flag + " ";
  }

  // "--data-dir" is DUNLIN_DATA_DIR in the environment.
  static std::string variable_of(const std::string& flag) {
    return "DUNLIN_" + absl::AsciiStrToUpper(absl::StrReplaceAll(flag.substr(2), {{"-", "_"}}));
  }
};

void declare(CLI::App& app, Flags& flags) {
  app.add_option("--config", flags.config,
                 "the cluster's configuration file (TOML); may be left out with --join or --peers");
  app.add_option("--node", flags.node,
                 "which of its nodes to be; may be left out if the file has only one");
  app.add_option("--data-dir", flags.data_dir, "where this node keeps its data; created if absent");
  app.add_option("--log-file", flags.log_file,
                 "append the log to this file instead of standard error");
  app.add_option("--peer-address", flags.peer_addresses,
                 "ID=HOST:PORT, instead of the peer address in the file; may be repeated");
  app.add_option("--listen-peer", flags.listen_peer,
                 "HOST:PORT to listen on for other nodes, if a proxy has the peer address; instead "
                 "of listen_peer in the file");
  app.add_option("--join", flags.join,
                 "HOST:PORT where a member of a running cluster listens for peers: the node learns "
                 "from it what the cluster is. The file then needs to name this node only. Make it "
                 "a member with `kv cluster plan --add`");
  app.add_option("--client-address", flags.client_address,
                 "HOST:PORT for clients, of a node that no file names");
  app.add_option("--metrics-address", flags.metrics_address,
                 "HOST:PORT for /metrics, /alive and /ready, instead of that in the file");
  app.add_option("--http-address", flags.http_address,
                 "HOST:PORT for the HTTP API, instead of that in the file");
  app.add_option("--peers", flags.peers,
                 "HOST,HOST,... instead of [[node]] sections: each runs a node at the standard "
                 "ports, whose id is the first label of the name. A node without data waits until "
                 "one of them answers as a member")
      ->excludes("--join", "--client-address");
  app.add_option("--founders", flags.founders,
                 "with --peers: so many of the first hosts found a cluster together, if they have "
                 "no data and no member answers")
      ->needs("--peers");
  app.add_option("--zone", flags.zone, "the zone of a node that no file names");
  app.add_option("--region", flags.region, "the region of a node that no file names");
  app.add_option(
      "--client-netns", flags.client_netns,
      "listen for clients in this network namespace (a path such as /proc/1/ns/net; needs root)");
  app.add_flag("--list-nodes", flags.list_nodes,
               "print the configured nodes, one a line (id, client address, peer address, zone or "
               "-, and the region if they have one), and exit");
  app.add_flag("--settings", flags.settings,
               "print a configuration file that shows every setting, and exit");
  app.add_flag("--check-health", flags.check_health,
               "ask the node that runs with these settings whether it serves clients, and exit: 0 "
               "yes, 1 no");
  app.set_version_flag("--version", kv::version_line("kvnode"),
                       "print the version and the commit, and exit");
  app.footer(
      "SIGTERM and SIGINT start a graceful shutdown: the node accepts no more requests, finishes "
      "those in progress, and syncs. While it is still starting, it exits at once.\n\nSIGHUP opens "
      "the file of --log-file again, for log rotation, and reads the section [tls] and its files "
      "again.\n\nExit codes: 0 graceful shutdown, 1 could not start or stop (the last line of the "
      "log says why), 2 usage or configuration.");
}

// Each flag can come from the environment, too. Returns the names of these variables.
std::set<std::string> name_variables(CLI::App& app) {
  std::set<std::string> names;
  for (CLI::Option* option : app.get_options()) {
    if (option == app.get_help_ptr() || option == app.get_version_ptr()) continue;
    option->envname(Flags::variable_of(option->get_name()));
    names.insert(option->get_envname());
  }
  return names;
}

void note_variables(const CLI::App& app, const std::vector<std::string>& arguments, Flags& flags) {
  for (const CLI::Option* option : app.get_options()) {
    const bool is_written = std::ranges::any_of(arguments, [&](const std::string& argument) {
      return argument.substr(0, argument.find('=')) == option->get_name();
    });
    if (option->count() > 0 && !is_written) flags.variables.insert(option->get_envname());
  }
}

std::string ids_of(const kv::Config& config) {
  std::string ids;
  for (const kv::ConfigNode& node : config.nodes) ids += (ids.empty() ? "" : ", ") + node.id;
  return ids;
}

kv::ConfigNode* find_node(kv::Config& config, const std::string& id) {
  for (kv::ConfigNode& node : config.nodes)
    if (node.id == id) return &node;
  return nullptr;
}

// A node that joins may do without a file, or a section in it.
bool add_unnamed(const Flags& flags, kv::Config& config) {
  if (flags.join.empty()) return true;
  if (!kv::is_address(flags.join)) {
    std::cerr << "kvnode: " << flags.shown("--join") << flags.join << ": expected HOST:PORT\n";
    return false;
  }
  if (find_node(config, flags.node) != nullptr || (flags.node.empty() && !config.nodes.empty()))
    return true;
  if (kv::is_name(flags.node) && kv::is_address(flags.client_address) &&
      (flags.zone.empty() || kv::is_name(flags.zone)) &&
      (flags.region.empty() || kv::is_name(flags.region))) {
    config.nodes.push_back({flags.node, flags.client_address, "", flags.zone, flags.region});
    return true;
  }
  std::cerr << "kvnode: --join without a file that names the node takes --node ID, "
               "--client-address HOST:PORT and --peer-address ID=HOST:PORT; names have letters, "
               "digits, \".\", \"_\" and \"-\"\n";
  return false;
}

// First among the variables, so that those of the environment override them.
bool add_peers(Flags& flags) {
  if (flags.peers.empty()) return true;
  const auto sections = kv::sections_of_peers(flags.peers, flags.node);
  const auto hosts = static_cast<std::size_t>(std::ranges::count(flags.peers, ',')) + 1;
  std::string error(sections.status().message());
  if (flags.founders > hosts)
    error = absl::StrCat("expected the hosts of all ", flags.founders, " founders");
  if (flags.founders > 0 && !flags.zone.empty())
    error = "founders must know each other's zones: set DUNLIN_NODE_1_ZONE and so on, not --zone";
  for (const std::string& name : {flags.zone, flags.region})
    if (!name.empty() && !kv::is_name(name))
      error =
          "zones and regions have letters, digits, \".\", \"_\" and \"-\"; not \"" + name + "\"";
  if (!error.empty()) {
    std::cerr << "kvnode: " << flags.shown("--peers") << flags.peers << ": " << error << "\n";
    return false;
  }
  flags.of_environment.insert(flags.of_environment.begin(), sections->begin(), sections->end());
  return true;
}

void complete_peers(const Flags& flags, kv::Config& config) {
  const int ipv6 = ::socket(AF_INET6, SOCK_STREAM, 0);
  if (ipv6 >= 0) ::close(ipv6);
  kv::listen_on_all_addresses(ipv6 >= 0, config);
  for (kv::ConfigNode& node : config.nodes) {
    if (node.region.empty()) node.region = flags.region;
    if (node.zone.empty() && node.id == flags.node) node.zone = flags.zone;
  }
}

bool override_listeners(const Flags& flags, kv::ConfigNode& own) {
  const auto take = [&](const char* flag, const std::string& given, std::string& address) {
    if (given.empty()) return true;
    address = given;
    if (kv::is_address(address)) return true;
    std::cerr << "kvnode: " << flags.shown(flag) << address << ": expected HOST:PORT\n";
    return false;
  };
  return take("--metrics-address", flags.metrics_address, own.metrics) &&
         take("--http-address", flags.http_address, own.http) &&
         take("--listen-peer", flags.listen_peer, own.listen_peer);
}

bool override_addresses(const Flags& flags, kv::Config& config) {
  for (const std::string& text : flags.peer_addresses) {
    const std::size_t equals = std::min(text.find('='), text.size());
    kv::ConfigNode* node = find_node(config, text.substr(0, equals));
    const std::string address = text.substr(std::min(equals + 1, text.size()));
    if (node != nullptr && kv::is_address(address)) {
      node->peer = address;
      continue;
    }
    std::cerr << "kvnode: " << flags.shown("--peer-address") << text
              << ": expected ID=HOST:PORT, where ";
    if (node == nullptr) {
      std::cerr << "ID is the id of a configured node, which is one of " << ids_of(config) << "\n";
    } else {
      std::cerr << "HOST is a name, an IPv4 address or an IPv6 address in brackets, and PORT is 1 "
                   "to 65535; not \""
                << address << "\"\n";
    }
    return false;
  }
  return true;
}

bool names_node(Flags& flags, kv::Config& config) {
  if (flags.node.empty() && config.nodes.size() == 1) flags.node = config.nodes.front().id;
  if (flags.node.empty()) {
    std::cerr << "kvnode: " << flags.config << " has the nodes " << ids_of(config)
              << "; say which of them to be, as in --node " << config.nodes.front().id << "\n";
    return false;
  }
  if (find_node(config, flags.node) != nullptr) return true;
  std::cerr << "kvnode: " << flags.shown("--node") << flags.node << ": " << flags.config
            << " names no such node; it has " << ids_of(config) << "\n";
  return false;
}

int check_health(const kv::ConfigNode& node, const kv::Config::Tls& tls) {
  const absl::Status health =
      kv::probe_health(node.listen_client.empty() ? node.client : node.listen_client,
                       tls.required == kv::TlsRequired::kEverything ? tls.authority : "");
  if (health.ok()) return 0;
  std::cerr << "kvnode: " << health.message() << "\n";
  return kFailed;
}

absl::StatusOr<kv::Config> read_config(const Flags& flags) {
  return flags.config.empty()
             ? kv::parse_config("", "no file", flags.peers.empty(), flags.of_environment)
             : kv::load_config(flags.config, !flags.join.empty(), flags.of_environment);
}

void read_tls_again(const Flags& flags, kv::Server& server) {
  const auto config = read_config(flags);
  const absl::Status changed = config.ok() ? server.change_tls(config->tls) : config.status();
  if (!changed.ok()) kv::log::error("[tls] stays as it was: " + std::string(changed.message()));
}

// What may be asked for before it can be done.
class Deferred {
 public:
  void ask() {
    is_due_ = action_ == nullptr;
    if (!is_due_) action_();
  }
  void enable(std::function<void()> action) {
    action_ = std::move(action);
    if (is_due_) ask();
  }

 private:
  std::function<void()> action_;
  bool is_due_ = false;
};

// Taken before any thread starts, and waited for on a thread of its own, because a start may take long: a large log, a name that no
// DNS server answers for, a member that is silent.
class Signals {
 public:
  // A node that logs to a terminal ends with it.
  explicit Signals(bool is_of_terminal) { (is_of_terminal ? ends_ : hangup_).add(SIGHUP); }
  ~Signals() {
    io_.stop();
    if (thread_.joinable()) thread_.join();
  }
  Signals(const Signals&) = delete;
  Signals& operator=(const Signals&) = delete;

  // Until wait() a signal ends the process on the spot. That harms no more than a kill does, after which the next start finds
  // everything.
  void start() {
    await_hangup();
    ends_.async_wait([this](const boost::system::error_code& error, int) {
      if (error) return;
      if (!is_serving_) {
        kv::log::info("stopped while it was starting");
        std::_Exit(0);
      }
      io_.stop();
    });
    thread_ = std::thread([this] { io_.run(); });
  }

  // Returns when the node is to stop. Until then SIGHUP calls `reload`; so does one that came during the start.
  // ask_to_rejoin() calls `rejoin` in the same way, whose failure ends the wait.
  void wait(const std::function<void()>& reload, const std::function<bool()>& rejoin) {
    boost::asio::post(io_, [this, reload, rejoin] {
      reload_.enable(reload);
      rejoin_.enable([this, rejoin] {
        if (!rejoin()) io_.stop();
      });
    });
    is_serving_ = true;
    thread_.join();
  }

  void ask_to_rejoin() {
    boost::asio::post(io_, [this] { rejoin_.ask(); });
  }

 private:
  // Log rotation renames the file and sends this signal.
  void await_hangup() {
    hangup_.async_wait([this](const boost::system::error_code& error, int) {
      if (error) return;
      const absl::Status reopened = kv::log::reopen();
      if (!reopened.ok())
        kv::log::error(std::string(reopened.message()) +
                       "; logging continues in the previous file");
      reload_.ask();
      await_hangup();
    });
  }

  Deferred reload_;  // on the thread, with the next
  Deferred rejoin_;
  boost::asio::io_context io_;
  boost::asio::signal_set ends_{io_, SIGTERM, SIGINT};
  boost::asio::signal_set hangup_{io_};
  std::atomic<bool> is_serving_ = false;
  std::thread thread_;
};

// Programs are usually started with a limit of 1,024, and may raise it themselves: each client takes a file, each table too.
void raise_open_files() {
  struct rlimit files = {};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
}

int run(const char* program, const Flags& flags, const kv::Config& config) {
  std::signal(SIGPIPE, SIG_IGN);  // the reader of the log may end, as in `kvnode | tee`
  kv::log::log_crashes(program);  // before Signals, which takes SIGTERM from it
  Signals signals(flags.log_file.empty() && ::isatty(STDERR_FILENO) == 1);
  const absl::Status log =
      kv::log::init({config.log.format, config.log.level, flags.node, flags.log_file});
  if (!log.ok()) {
    std::cerr << "kvnode: " << log.message() << "\n";
    return kFailed;
  }
  kv::keep_data_private(flags.data_dir);
  signals.start();
  raise_open_files();
  auto server =
      kv::Server::start({config, flags.node, flags.data_dir, flags.client_netns, flags.join,
                         [&] { signals.ask_to_rejoin(); }, !flags.peers.empty(), flags.founders});
  absl::Status status = server.status();
  if (status.ok())
    signals.wait([&] { read_tls_again(flags, **server); },
                 [&] {
                   status = (*server)->rejoin();
                   return status.ok();
                 });
  if (!status.ok()) {
    kv::log::error(std::string(status.message()));
    if (!flags.log_file.empty()) std::cerr << "kvnode: " << status.message() << "\n";
    return kFailed;
  }
  kv::log::info("stopping");
  const kv::StopLimit limit(kStopLimit);
  (*server)->stop();
  server->reset();
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  // Debian's Abseil is built to look for deadlocks, which costs gRPC some 3 % of a request.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  // gRPC's own resolver waits for the DNS server also for names that /etc/hosts has.
  ::setenv("GRPC_DNS_RESOLVER", "native", 0);
  CLI::App app("kvnode: one node of a Dunlin cluster", "kvnode");
  Flags flags;
  declare(app, flags);
  const std::set<std::string> variables = name_variables(app);
  try {
    app.parse(argc, argv);
    note_variables(app, {argv, argv + argc}, flags);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : kUsage;
  }
  if (flags.settings) {
    std::cout << kv::sample_config();
    return 0;
  }
  if (flags.config.empty() && flags.join.empty() && flags.peers.empty()) {
    std::cerr
        << "--config is required, or --join or --peers\nRun with --help for more information.\n";
    return kUsage;
  }
  flags.of_environment = kv::settings_in_environment(variables);
  if (!add_peers(flags)) return kUsage;
  auto config = read_config(flags);
  if (!config.ok()) {
    std::cerr << config.status().message() << "\n";
    return kUsage;
  }
  if (!flags.peers.empty()) complete_peers(flags, *config);
  if (!add_unnamed(flags, *config) || !override_addresses(flags, *config)) return kUsage;
  if (flags.list_nodes) {
    std::cout << kv::list_nodes(*config);
    return 0;
  }
  if (!names_node(flags, *config)) return kUsage;
  if (!override_listeners(flags, *find_node(*config, flags.node))) return kUsage;
  if (flags.check_health) return check_health(*find_node(*config, flags.node), config->tls);
  if (find_node(*config, flags.node)->peer.empty()) {
    std::cerr << "kvnode: --peer-address " << flags.node
              << "=HOST:PORT is needed: where other nodes reach this one\n";
    return kUsage;
  }
  if (flags.data_dir.empty()) {
    std::cerr << "kvnode: --data-dir is needed: where node " << flags.node << " keeps its data\n";
    return kUsage;
  }
  return run(argv[0], flags, *config);
}
