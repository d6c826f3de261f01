// Sends the operations of one workload client to the nodes as Redis commands, and records their outcomes.
// It keeps one connection to each node. Not thread-safe: each client has its own.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "client/cli/commands/migrate/link.h"
#include "jepsen-style-tests/history/history.h"
#include "jepsen-style-tests/process/jepsen/recorder.h"
#include "kv/credentials.h"

namespace kv::jepsen {

class RedisLink {
 public:
  // `addresses` maps node ids to their Redis addresses. `timeout` limits each wait for a node.
  RedisLink(std::map<std::string, std::string> addresses, std::chrono::milliseconds timeout)
      : addresses_(std::move(addresses)), timeout_(timeout) {}

  // Closes all connections. Later ones log in with `credentials`.
  void reconnect(const client::Credentials& credentials) {
    connections_.clear();
    credentials_ = credentials;
  }

  // Sends all operations before it reads a reply, and fills in the times, outcome, error and values of
  // each. A write that was never sent is "not applied". One that may have been sent, but got no reply,
  // is "unknown". All operations must be for the same node, database and level.
  void send(std::span<history::Operation> pipeline, const Recorder& recorder);

 private:
  struct Connection {
    std::unique_ptr<cli::migrate::Link> link;
    std::uint64_t number = 0;  // unique among this client's connections
    bool is_read_only = false;
  };

  // Returns the connection to `node`, or null if the node cannot be reached or rejects the login.
  Connection* connected(const std::string& node);
  // Returns a connection that is set to the database and level of `op`. If there is none, marks `op` as
  // not applied and returns null.
  Connection* prepared(history::Operation& op);

  const std::map<std::string, std::string> addresses_;
  const std::chrono::milliseconds timeout_;
  std::map<std::string, Connection> connections_;
  client::Credentials credentials_;
  std::uint64_t connections_made_ = 0;
};

}  // namespace kv::jepsen
