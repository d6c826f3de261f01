// The class Clients sends requests to the simulated nodes, and keeps their replies.
//
// Nodes are named by their index. A method that starts a request returns its id. A request to a node that dies is never answered.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/core/testing/cluster_options.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/key_places.h"
#include "node/core/testing/nodes.h"
#include "node/core/testing/observer.h"

namespace kv::sim {

struct WriteOptions {
  Level level = Level::kQuorum;
  Durability durability = Durability::kOs;
  std::int64_t timeout_ms = 1000;
  std::optional<Token> token;
  Condition condition = Condition::kAlways;
  std::int64_t ttl_ms = 0;
  Hlc after{};               // of the client's session
  std::string request_id{};  // empty: none
  bool is_first_attempt = false;
  bool adds = false;
  Clock session{};              // dots of the key's partition that the client's session has seen
  std::int64_t expires_ms = 0;  // as in KeyWrite
  // What the client has sent, if the service has merged that into another value. The request id names it.
  std::optional<std::string> sent_value{};
  bool renews = false;  // A touch. Its value is "".
};

struct CommandOptions {  // as in ClientCommand
  std::uint64_t connection = 0;
  bool may_be_stale = false;
  Durability durability = Durability::kOs;
  bool is_patient = false;
};

class Clients {
 public:
  Clients(const ClusterOptions& options, EventQueue& queue, const KeyPlaces& keys, Nodes& nodes,
          Observer* observer)
      : options_(options), queue_(queue), keys_(keys), nodes_(nodes), observer_(observer) {}

  std::uint64_t write(std::size_t node, const Place& place, std::optional<std::string> value,
                      WriteOptions options = {});
  std::uint64_t write(std::size_t node, const std::string& key, std::optional<std::string> value,
                      WriteOptions options = {}) {
    return write(node, keys_.place(key), std::move(value), std::move(options));
  }
  std::uint64_t read(std::size_t node, const Place& place, Level level, std::int64_t timeout_ms,
                     std::optional<Clock> session = {});
  std::uint64_t read(std::size_t node, const std::string& key, Level level = Level::kQuorum,
                     std::int64_t timeout_ms = 1000, std::optional<Clock> session = {}) {
    return read(node, keys_.place(key), level, timeout_ms, std::move(session));
  }
  std::uint64_t scan(std::size_t node, Partition partition, Level level, std::uint32_t max_items,
                     std::int64_t timeout_ms);
  std::uint64_t scan(std::size_t node, ClientScan scan);  // its id is set here

  // What an operator asks for: as node/core/topology/membership.h says.
  std::uint64_t change(std::size_t node, ClientChange change);

  // A command of a Redis client, in capital letters, on its key in the database redis0. `after`: what the client has seen.
  std::uint64_t command(std::size_t node, std::vector<std::string> args,
                        std::int64_t timeout_ms = 1000, Level level = Level::kOne, Clock after = {},
                        const CommandOptions& options = {});
  // About the partition of that key.
  std::uint64_t control(std::size_t node, const std::string& key, ClientControl::What what,
                        std::int64_t timeout_ms = 1000);
  // On a key whose name begins with "strict:".
  std::uint64_t strict_command(std::size_t node, std::vector<std::string> args,
                               std::int64_t timeout_ms = 1000);
  RedisReply strict_command_now(std::size_t node, std::vector<std::string> args);
  RedisReply command_now(std::size_t node, std::vector<std::string> args,
                         Level level = Level::kOne);
  ClientCommandReply answer_now(std::size_t node, std::vector<std::string> args, Level level,
                                Clock after);
  ClientCommandReply answer_now(std::uint64_t id);

  const WriteResult* write_result(std::uint64_t id) const;  // null until answered
  const ClientChangeReply* change_reply(std::uint64_t id) const;
  const ClientReadReply* read_reply(std::uint64_t id) const;
  const ClientCommandReply* command_reply(std::uint64_t id) const;

  // Starts it and lets time pass until the answer comes.
  WriteResult write_now(std::size_t node, const std::string& key, std::optional<std::string> value,
                        WriteOptions options = {});
  ClientReadReply read_now(std::size_t node, const std::string& key, Level level = Level::kQuorum,
                           std::optional<Clock> session = {});

  // EffectRunner calls this with each reply of a core.
  void answer(ClientReply reply);

 private:
  const ClusterOptions& options_;
  EventQueue& queue_;
  const KeyPlaces& keys_;
  Nodes& nodes_;
  Observer* const observer_;
  std::uint64_t next_request_ = 1;
  std::vector<bool> answered_;                    // by id
  std::map<std::uint64_t, ClientReply> replies_;  // that are kept
};

}  // namespace kv::sim
