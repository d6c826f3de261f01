// One client's connections to the nodes in the protocol of Redis, which carry a workload's requests as commands.
// Not thread-safe: each client has its own.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "jepsen-style-tests/history/history.h"
#include "jepsen-style-tests/process/jepsen/recorder.h"
#include "jepsen-style-tests/process/jepsen/secure/tls_stream.h"

struct redisContext;
struct redisReply;

namespace kv::jepsen {

// What a client is told, as the library has it.
using RedisAnswer = std::unique_ptr<redisReply, void (*)(redisReply*)>;

class RedisLink {
 public:
  // `addresses`: by node.
  RedisLink(std::map<std::string, std::string> addresses, std::chrono::milliseconds timeout)
      : addresses_(std::move(addresses)), timeout_(timeout) {}

  // Ends all connections; the next ones are made with these.
  void reconnect(const client::Credentials& credentials) {
    connections_.clear();
    credentials_ = credentials;
  }

  // Sends all before it reads an answer, and fills in what became of each: times, outcome, error, values and who has it.
  // Precondition: they are for one node, database and level.
  void send(std::span<history::Operation> pipeline, const Recorder& recorder);

 private:
  struct Connection {
    std::unique_ptr<redisContext, void (*)(redisContext*)> context;
    std::uint64_t number = 0;  // unlike that of any other
    std::unique_ptr<TlsStream> tls{};
  };

  Connection* connected(const std::string& node);  // null: the node cannot be reached
  // Null: the connection is lost.
  static RedisAnswer call(Connection& connection, const std::vector<std::string>& args);
  static bool write(Connection& connection, const std::string& bytes);
  static RedisAnswer read(Connection& connection);
  static std::string why_lost(const Connection& connection);
  Connection* prepared(history::Operation& op);

  const std::map<std::string, std::string> addresses_;
  const std::chrono::milliseconds timeout_;
  std::map<std::string, Connection> connections_;
  client::Credentials credentials_;
  std::uint64_t made_ = 0;
};

}  // namespace kv::jepsen
