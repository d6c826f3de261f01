// RedisAccess: the services, settings and statistics that all Redis connections of a node share.
//
// RedisServer owns it, fills in the settings before it accepts a connection, and destroys it after
// the last connection. The services and counters are thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <variant>

#include "node/api/resp/auth/password_file.h"
#include "node/api/resp/blocking/queues.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client_list.h"
#include "node/api/resp/cluster/primary_finder.h"
#include "node/api/resp/cluster/slot_owners.h"
#include "node/api/resp/database/cursors.h"
#include "node/api/resp/diagnostics/command_counts.h"
#include "node/api/resp/diagnostics/error_counts.h"
#include "node/api/resp/diagnostics/monitors.h"
#include "node/api/resp/diagnostics/recent_counts.h"
#include "node/api/resp/diagnostics/slow_log.h"
#include "node/api/resp/pubsub/pubsub.h"
#include "node/api/resp/pubsub/subscribers.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/api/resp/scripting/script_cache.h"
#include "node/runtime/config/settings.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/memory/budget.h"
#include "node/service/auth/authorizer.h"
#include "node/service/task.h"

namespace kv {

struct RedisAccess {
  // Services.
  RedisCalls::Nodes nodes;
  PubSub& pubsub;
  Subscribers subscribers{pubsub};
  PrimaryFinder primaries{nodes.ring, pubsub};
  SlotOwners slot_owners{nodes.buckets};  // Only used in cluster mode.
  ScriptCache scripts{};
  FunctionStore functions{};
  Cursors cursors{};
  Queues queues{};  // Blocked clients, queued by key or by consumer group.
  RedisClientList client_list{};
  Monitors monitors{};
  MemoryBudget* memory = nullptr;
  auth::Authorizer* authorizer = nullptr;  // Null if the node runs without users.
  // Returns true if the process has just resumed from a pause. May be empty.
  std::function<bool()> was_paused{};
  // Returns false while the node is outside the cluster, and so serves no keys. May be empty.
  std::function<bool()> is_member{};
  // Calls a function on one of the server's threads after a delay.
  std::function<void(std::chrono::milliseconds, std::function<void()>)> after{};

  // Settings.
  std::chrono::milliseconds login_time{};  // How long a client may take to log in.
  RedisPassword password{};                // The content of redis_password_file, or empty.
  std::string version{};                   // The node's software version.
  Level level = Level::kOne;               // The consistency level of clients that choose none.
  Durability durability = Durability::kOs;
  RedisMode mode = RedisMode::kStandalone;
  std::string node{};    // This node's id.
  std::string run_id{};  // Changes with each start of the node.
  Instant started{};
  std::size_t max_clients = 0;
  // With this many commands in flight, each client may run only one command at a time.
  std::size_t max_commands = 0;

  // Statistics.
  std::atomic<std::uint64_t> clients{0};      // Connected clients.
  std::atomic<std::uint64_t> blocked{0};      // Clients that wait in BLPOP or a similar command.
  std::atomic<std::uint64_t> under_way{0};    // Commands in flight, including blocked ones.
  std::atomic<std::uint64_t> commands{0};     // Commands since the start or CONFIG RESETSTAT.
  std::atomic<std::uint64_t> empty_tries{0};  // Attempts of blocked pops that got nothing.
  ErrorCounts errors{};
  CommandCounts counts{};
  std::atomic<std::uint64_t> commands_per_s{0};
  std::atomic<std::uint64_t> rejected_clients{0};
  std::atomic<std::uint64_t> bytes_in{0};
  std::atomic<std::uint64_t> bytes_out{0};
  RecentCounts recent_counts{};
  SlowLog slow_log{};

  // These two limit how often the log warns of login timeouts and of HTTP requests to this port.
  log::Lasting late_logins{};
  std::atomic<Instant> warned_of_http{Instant{}};

  // Set when the server stops. Commands with many steps then end early with an error.
  std::atomic<bool> is_stopping{false};

  // Returns a task that completes on one of the server's threads after `time`.
  Task<std::monostate> delay(std::chrono::milliseconds time) const {
    return Task<std::monostate>([this, time](const Task<std::monostate>::Done& done) {
      after(time, [done] { done({}); });
    });
  }
};

}  // namespace kv
