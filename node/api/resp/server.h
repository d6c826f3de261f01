// Where Redis clients connect. Thread-safe but for start() and stop().
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "node/api/resp/client.h"

namespace kv {

namespace tls {
class Setup;
}

class RedisServer {
 public:
  struct Options {
    MemoryBudget* memory = &MemoryBudget::unlimited();  // outlives it
    std::string address{};                              // "host:port"
    std::string netns{};  // listens in this network namespace; empty: in that of the process
    std::string password{};
    std::string version{};                    // of the node
    Level level = Level::kOne;                // of clients that choose none
    Durability durability = Durability::kOs;  // of a write, before it is acknowledged
    std::function<bool()> is_member{};        // of the cluster; none: it always is
    PrimaryFinder::Options failover{};
    RedisMode mode = RedisMode::kStandalone;
    // Whether this process was paused until a moment ago; none: it never is.
    std::function<bool()> was_paused{};
    DatabaseSet strict_databases{};
    std::size_t max_clients = 10'000;
    std::size_t max_commands = 5'000;  // as in RedisAccess
    int lowest_socket = 0;             // for clients; who gets none from there on is refused, too
    std::size_t threads = 1;
    std::chrono::milliseconds login_time{10'000};  // for a client that has to log in
    tls::Setup* tls = nullptr;                     // outlives it
    auth::Authorizer* authorizer = nullptr;        // likewise; none: there are no users
  };

  // All outlive it.
  RedisServer(const Shards& shards, const Ring& ring, const Buckets& buckets, PubSub& pubsub);
  ~RedisServer();  // stops

  // UNAVAILABLE when the address cannot be taken, INVALID_ARGUMENT for one that others reach while there is no password: the text says
  // which and why.
  absl::Status start(Options options);
  void stop();
  // Replaces the password that start() was given. Clients stay logged in. Thread-safe.
  void set_password(const std::string& password);

  int port() const;                   // once started
  std::uint64_t commands() const;     // since then
  std::uint64_t empty_tries() const;  // of blocked pops, after which they went on waiting
  CommandCounts::Times times() const;
  RedisMetrics metrics() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv
