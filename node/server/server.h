// One node: every part made, connected, started and stopped in the right order.
//
// Not thread-safe: one call at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "node/runtime/config/config.h"

namespace kv {

struct ServerOptions {
  Config config;
  std::string node;  // its id in the configuration, which names at least this one
  std::string data_dir;
  std::string client_netns;  // network namespace to listen for clients in; empty: the process's own
  // The peer address of a member, to ask about the cluster at the first start; empty: the configuration names the first members.
  std::string join;
  // The node serves as a cluster of its own, and has been reached by the one that it belongs to: rejoin() is due. Called on any thread.
  std::function<void()> on_found = [] {};
  // The configuration's nodes are hosts to ask (--peers), and not a list of the members.
  bool asks_peers = false;
  std::size_t founders = 0;  // so many of the first of them may found a cluster together

  // Whether the configuration says who the members are.
  bool names_members() const { return join.empty() && !asks_peers; }
};

class Server {
 public:
  // Opens the data directory, recovers, connects and listens. The error says what could not be done and what to do.
  static absl::StatusOr<std::unique_ptr<Server>> start(const ServerOptions& options);
  ~Server();

  // Before stop(). After an error all is as before.
  absl::Status change_tls(const Config::Tls& settings);

  // Stops, puts away all that the node has taken while alone, and starts empty as a member. After an error only stop() may follow.
  absl::Status rejoin();

  // Takes no more requests, finishes those under way, syncs, and records the clean stop.
  void stop();

 private:
  struct Impl;
  explicit Server(ServerOptions options);
  absl::Status open();

  ServerOptions options_;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv
