// RedisClient: the state that one Redis connection keeps between commands.
//
// It holds the connection's login, name and protocol version, and owns one object for each feature
// with state of its own, such as transactions and subscriptions. It executes nothing: commands pass
// through commands/dispatcher.h to the functions of commands/handlers.h.
//
// Commands that change this state run one at a time, though not always on the same thread, so it
// needs no lock. The exception is end(), which may be called while any command is in flight.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "node/api/resp/access.h"
#include "node/api/resp/auth/login.h"
#include "node/api/resp/blocking/client_blocking.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client_list.h"
#include "node/api/resp/commands/reply_mode.h"
#include "node/api/resp/database/selected_database.h"
#include "node/api/resp/pubsub/client_subscriptions.h"
#include "node/api/resp/pubsub/publisher.h"
#include "node/api/resp/tracking/client_tracking.h"
#include "node/api/resp/transactions/client_transaction.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/tls/origin.h"

namespace kv {

// The consistency levels that a Redis client can choose.
inline constexpr std::array kClientLevels{Level::kOne, Level::kLocal, Level::kQuorum, Level::kAll};

class RedisClient {
 public:
  // What the client needs to know about its socket.
  struct Transport {
    // Returns false once the socket is known to be closed. May be called on any thread.
    std::function<bool()> is_connected;
    std::shared_ptr<RedisClientInfo> info;
    tls::Origin origin{};
  };

  // Adds the client to the node's client list. `access` and `account` must outlive it.
  RedisClient(RedisAccess& access, MemoryAccount& account, Transport transport);
  RedisClient(const RedisClient&) = delete;
  RedisClient& operator=(const RedisClient&) = delete;

  RedisAccess& access() const { return access_; }
  MemoryAccount& memory() const { return memory_; }
  RedisLogin& login() const { return *login_; }
  RedisCalls& calls() { return calls_; }
  SelectedDatabase& database() { return database_; }
  ReplyMode& reply_mode() { return reply_mode_; }
  ClientTransaction& transaction() { return transaction_; }
  ClientSubscriptions& subscriptions() { return subscriptions_; }
  Publisher& publisher() { return publisher_; }
  ClientTracking& tracking() { return tracking_; }
  ClientBlocking& blocking() { return blocking_; }

  // Returns the client's entry in CLIENT LIST. The setters below keep it up to date.
  const RedisClientInfo& info() const { return *info_; }
  std::uint64_t id() const { return info_->id; }
  bool is_connected() const { return is_connected_(); }

  const std::string& name() const { return name_; }
  // A name that ends in a consistency level, such as "worker@quorum", also selects that level.
  void set_name(std::string name);
  // The RESP version: 2 or 3.
  int protocol() const { return protocol_; }
  void set_protocol(int protocol);
  void set_library_name(const std::string& name);
  void set_library_version(const std::string& version);
  // Precondition: is_database_number(number).
  void select_database(int number);
  // While set (READONLY), this node's replica serves the client's reads even if it is stale.
  void set_read_only(bool is_read_only);
  // What the nodes look like to this client: the node's mode, unless CLIENT MODE has changed it.
  RedisMode mode() const { return mode_; }
  void set_mode(RedisMode mode);
  // Returns the mode as HELLO and INFO report it.
  const char* mode_name() const { return mode_ == RedisMode::kCluster ? "cluster" : "standalone"; }
  // Makes the client a MONITOR. Lines start at the next after_replies(), so none precedes the reply.
  void request_monitor() { info_->is_monitor = true; }
  // Records the client's latest command and its arrival time for CLIENT LIST.
  void record_command(const std::string& name, Instant now);
  // Shows the client as blocked in CLIENT LIST until the next after_replies().
  void mark_blocked() { info_->is_blocked = true; }

  // Logs the client out, and restores the defaults of a new connection (RESET).
  void reset();
  // Asks the connection to close once the reply to the current command has been written.
  void close_after_reply() { is_closing_ = true; }
  bool is_closing() const { return is_closing_; }

  // The connection calls this when no command is in flight and all replies are queued for writing.
  // It releases the push messages that must not overtake those replies.
  void after_replies();
  // The connection calls this when its socket closes. It removes the client from all of the node's
  // tables. A command in flight still completes, but no further command starts.
  void end();
  bool has_ended() const { return info_->has_ended; }

 private:
  // Copies name, database and protocol to `info_`, and charges the memory that the names take.
  void update_info();
  void start_monitor();
  void stop_monitor();

  RedisAccess& access_;
  MemoryAccount& memory_;
  const std::function<bool()> is_connected_;
  // These two are shared with callbacks in the node's tables, which may outlive the client.
  const std::shared_ptr<RedisClientInfo> info_;
  const std::shared_ptr<RedisLogin> login_;
  RedisCalls calls_;
  SelectedDatabase database_;
  ReplyMode reply_mode_;
  ClientTransaction transaction_;
  ClientSubscriptions subscriptions_;
  Publisher publisher_;
  ClientTracking tracking_;
  ClientBlocking blocking_;
  std::string name_;
  // HELLO AUTH sets it on the thread that checks passwords, while the connection's thread may be
  // encoding push messages.
  std::atomic<int> protocol_ = 2;
  RedisMode mode_ = RedisMode::kStandalone;
  bool is_closing_ = false;
};

}  // namespace kv
