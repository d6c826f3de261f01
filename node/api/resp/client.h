// The state of one client connection, and what becomes of its commands. Single-key commands go to
// the replica that executes them (node/redis/table/commands.h); the others are members of RedisClient.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "node/api/resp/auth/login.h"
#include "node/api/resp/blocking/queues.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client_list.h"
#include "node/api/resp/cluster/primaries.h"
#include "node/api/resp/diagnostics/command_counts.h"
#include "node/api/resp/diagnostics/error_counts.h"
#include "node/api/resp/diagnostics/monitors.h"
#include "node/api/resp/diagnostics/recent_counts.h"
#include "node/api/resp/diagnostics/sent_commands.h"
#include "node/api/resp/diagnostics/slow_log.h"
#include "node/api/resp/pubsub/pubsub.h"
#include "node/api/resp/pubsub/subscribers.h"
#include "node/api/resp/scripting/function_store.h"
#include "node/api/resp/scripting/script_cache.h"
#include "node/base/mutex.h"
#include "node/redis/streams/stream_reader.h"
#include "node/redis/table/commands.h"
#include "node/runtime/config/settings.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/tls/origin.h"

namespace kv {

// What the client connections of a node share. Thread-safe.
struct RedisAccess {
  RedisCalls::Nodes nodes;
  PubSub& pubsub;
  Subscribers subscribers{pubsub};
  Primaries primaries{nodes.ring, pubsub};
  ScriptCache scripts{};
  FunctionStore functions{};
  Cursors cursors{};
  Queues queues{};  // of blocked clients, by their key or group
  MemoryBudget* memory = nullptr;
  std::chrono::milliseconds login_time{};
  log::Lasting late_logins{};
  auth::Authorizer* authorizer = nullptr;  // null: there are no users
  std::string password{};                  // of redis_password_file; empty: none
  std::string version{};                   // of the node
  Level level = Level::kOne;               // of clients that choose none
  Durability durability = Durability::kOs;
  std::function<bool()> was_paused{};  // the process, just now; none: never
  std::function<bool()> is_member{};   // of the cluster: else the node serves no keys
  RedisMode mode = RedisMode::kStandalone;
  std::string node{};    // its id
  std::string run_id{};  // another one after each start
  std::function<void(std::chrono::milliseconds, std::function<void()>)> after{};  // calls back then
  Instant started{};
  std::size_t max_clients = 0;
  std::size_t max_commands = 0;  // under way; beyond that, each client has one at a time
  RedisClientList client_list{};
  std::atomic<std::uint64_t> clients{0};      // connected
  std::atomic<std::uint64_t> blocked{0};      // of those: they wait with BLPOP or the like
  std::atomic<std::uint64_t> under_way{0};    // commands, those of blocked clients too
  std::atomic<std::uint64_t> commands{0};     // since the start
  std::atomic<std::uint64_t> empty_tries{0};  // after which a blocked pop went on waiting
  ErrorCounts errors{};
  CommandCounts counts{};
  std::atomic<std::uint64_t> commands_per_s{0};
  std::atomic<std::uint64_t> rejected_clients{0};
  std::atomic<std::uint64_t> bytes_in{0};
  std::atomic<std::uint64_t> bytes_out{0};
  RecentCounts recent_counts{};
  SlowLog slow_log{};
  Monitors monitors{};
  std::atomic<bool> is_stopping{false};  // what has many parts ends before it is done
  std::atomic<Instant> warned_of_http{Instant{}};

  void answer_about_clients();  // to other nodes, from now on (client_commands.cc)
  const char* shown_mode() const { return mode == RedisMode::kCluster ? "cluster" : "standalone"; }

  // `after`, to be awaited.
  Task<std::monostate> delay(std::chrono::milliseconds time) const {
    return Task<std::monostate>([this, time](const Task<std::monostate>::Done& done) {
      after(time, [done] { done({}); });
    });
  }
};

class RedisClient {
 public:
  using Args = RedisCalls::Args;
  using Done = RedisCalls::Done;

  struct Transport {
    std::function<bool()>
        is_connected;  // whether the client is still there, as far as that can be told
    std::shared_ptr<RedisClientInfo> info;
    tls::Origin origin{};
  };

  struct TrackingMode {  // the options of CLIENT TRACKING ON
    std::optional<std::uint64_t> redirect{};
    std::set<std::string> prefixes{};
    bool broadcasts = false;
    bool opts_in = false;
    bool opts_out = false;
    bool has_no_loop = false;
    bool has_opted = false;  // by CLIENT CACHING
  };

  // `access` and `account` outlive it.
  RedisClient(RedisAccess& access, MemoryAccount& account, std::uint64_t id, Transport transport)
      : access_(access),
        memory_(account),
        login_(std::make_shared<RedisLogin>(access.authorizer, access.password, transport.origin)),
        calls_(access.nodes, access.level, access.is_stopping, login_.get()),
        id_(id),
        transport_(std::move(transport)),
        info_(transport_.info) {
    calls_.set_durability(access.durability);
    calls_.set_connection(id, transport_.is_connected);
    info_->user = [login = login_] { return login->name(); };
    access_.client_list.add(info_);
    const MutexLock lock(info_->mutex);
    info_->memory = &account;
  }
  void end();  // of the connection: no command begins any more

  // Calls back once, on any thread. The next command may come before that only if must_wait() allows.
  void execute(Args args, Instant now, Done done);

  // Whether the command has to wait until all before it have been answered. Those about one key may follow each other, since the shard
  // of their partition keeps their order. To be asked before each execute().
  bool must_wait(const Args& args);
  // Whether its answer may take as long as the client wants to wait.
  static bool may_block(const Args& args);
  static const redis::Command* row_for(const Args& args);  // null: there is no such command

  // Both with nothing under way. The samples from `first` on are new.
  void log_slow(std::span<const CommandCounts::Sample> samples, std::size_t first,
                const SentCommands& sent) const;
  void after_replies();  // what is pushed from now on follows them

  int protocol() const { return protocol_; }
  bool is_known() const { return login_->is_known(); }
  bool is_over() const { return is_over_; }  // once its last answer has been written
  bool is_subscribed() const { return is_subscribed_; }

 private:
  using Handler = void (RedisClient::*)(const Args& args, const Done& done);
  struct Watched {
    storage::Bucket database;
    std::string key;
    std::string digest;
  };
  static Handler handler_of(const redis::Command& command);  // unless it is about one key

  void run(Args args, Done done);
  // A database that does not exist is never open.
  void with_database(const Done& done, std::function<void()> then);
  // The database is there, as it was when this was last asked; it may have been dropped.
  bool is_open() const { return opened_ == opening(); }
  std::uint64_t opening() const;
  storage::Bucket database() const;  // as with_database() found it last

  // About the connection (client.cc).
  void ping(const Args& args, const Done& done);
  void echo(const Args& args, const Done& done);
  void hello(const Args& args, const Done& done);
  RedisReply greet(int protocol, std::string name);
  void select(const Args& args, const Done& done);
  static std::optional<int> selected_by(const Args& args);  // none: it is no valid SELECT
  void client(const Args& args, const Done& done);
  RedisReply level(const Args& args);
  RedisReply set_replies(const Args& args);
  void set_name(std::string name);
  void read_only(const Args& args, const Done& done);
  void reset(const Args& args, const Done& done);
  void quit(const Args& args, const Done& done);
  void multi(const Args& args, const Done& done);
  void exec(const Args& args, const Done& done);
  void discard(const Args& args, const Done& done);
  void watch(const Args& args, const Done& done);
  void unwatch(const Args& args, const Done& done);
  void charge_transaction();  // after each change of queued_ or watched_
  struct Transaction {
    Args command;  // executes what is about keys, as a whole
    std::vector<std::size_t>
        rest{};  // the others of what was queued: they are answered here, afterwards
  };
  std::optional<Transaction> as_one(const std::vector<Args>& queued,
                                    const std::vector<Watched>& watched_keys,
                                    const FunctionStore::Snapshot* functions) const;
  std::optional<Args> as_part(const Args& queued, const FunctionStore::Snapshot* functions) const;
  Task<RedisReply> run_transaction(std::vector<Args> queued, std::vector<Watched> watched);
  // The error that rejects the whole transaction, or null (space_check.cc). `queued` outlives the task.
  Task<RedisReply> check_space(const std::vector<Args>& queued) const;
  Task<RedisReply> run_queued(Args args);
  bool is_about_strict(const std::vector<Args>& queued, const std::vector<Watched>& watched) const;
  static bool needs_multi_key_atomicity(const redis::Command& command);
  Task<RedisReply> current_digest(Watched watched) const;

  static RedisReply no_answer() { return RedisReply::list(RedisReply::Kind::kSequence, {}); }

  // About users (user_commands.cc). Each check returns what a refused command is answered, or null.
  bool wait_for_users(const Args& args, const Done& done);
  RedisReply check_known(const std::string& command);
  RedisReply check_rate(const Args& args);
  RedisReply check_to_queue(const Args& args);
  void subscribe_while_permitted(PubSub::Space space, const Args& command);  // with one name
  void auth(const Args& args, const Done& done);
  void acl(const Args& args, const Done& done);

  // About the clients (client_commands.cc).
  void other_clients(const std::string& what, const Args& args, const Done& done);
  static RedisReply check_client_name(const std::string& name);  // an error, or null
  RedisReply set_client_library(const Args& args);
  void list_clients(const Args& args, const Done& done) const;
  void kill_clients(const Args& args, const Done& done);
  RedisReply pause_clients(const Args& args);
  bool put_off(const Args& args, const Done& done);
  void show_state();  // to those who list the clients
  void show_command(const std::string& name, Instant now);

  // Functions (function_commands.cc).
  void function(const Args& args, const Done& done);
  void fcall(const Args& args, const Done& done);
  static RedisReply read_fcall(const Args& args, const FunctionStore::Snapshot& all, Args& command);
  Task<FunctionStore::Read> functions_for(const std::vector<Args>& queued) const;
  FunctionStore::Client as_function_client() const;

  // Scripts (script_commands.cc).
  static RedisReply check_key_count(const Args& args);  // an error, or null
  static Args script_command(const Args& args, std::string source);
  void eval(const Args& args, const Done& done);
  RedisReply read_script(const Args& args, Args& command) const;  // an error, or null
  // Makes the script of an EVAL known, on trial. Returns as ScriptCache::add_on_trial().
  std::string try_script(const Args& args) const;
  static bool is_denied(const RedisReply& reply);  // or a command of that transaction
  bool lacks_script(const Args& args) const;       // this node, the one that an EVALSHA names
  // Once this node knows the script that an EVALSHA names, if any does.
  void with_script(const Args& args, const std::function<void()>& then);
  void load_script(const std::string& source, const Done& done);  // on the checking thread
  void script_exists(const Args& args, const Done& done);
  void script(const Args& args, const Done& done);

  // Failover (sentinel_commands.cc, cluster_commands.cc).
  void sentinel(const Args& args, const Done& done);
  void role(const Args& args, const Done& done);
  Task<Primaries::Node> shown_master() const;
  std::string replication_section(const Primaries::Node& master) const;  // of INFO
  void cluster(const Args& args, const Done& done);
  void asking(const Args& args, const Done& done);

  // Client-side caching (tracking_commands.cc).
  void set_tracking(const Args& args, const Done& done);
  void stop_tracking();
  RedisReply set_caching(const Args& args);
  RedisReply tracking_info() const;
  void track(const Args& args);  // before it is executed
  void track_keys(const Args& args, int database, bool caches);

  // Finding slow and unexpected commands (diagnostic_commands.cc).
  void slowlog(const Args& args, const Done& done);
  void latency(const Args& args, const Done& done);
  void monitor(const Args& args, const Done& done);
  void start_monitor();
  void stop_monitor();
  void show_to_monitors(const Args& args) const;

  // Messages (pubsub_commands.cc).
  void subscribe(const Args& args, const Done& done);
  RedisReply add_subscriptions(const Args& args);
  RedisReply remove_subscriptions(const Args& args);
  void unsubscribe(const Args& args, const Done& done);
  void publish(const Args& args, const Done& done);
  void publish_on(const std::string& channel, const std::string& payload, const Done& done);
  void pubsub(const Args& args, const Done& done);
  void unsubscribe_all();
  RedisReply subscription(const std::string& command, RedisReply name) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(subscribing_);
  void note_subscriptions() ABSL_EXCLUSIVE_LOCKS_REQUIRED(subscribing_);  // after each change

  // About the size limit of the selected database (limit_commands.cc).
  struct Usage {  // as its primaries tell
    std::int64_t bytes = 0;
    std::int64_t evicted_keys = 0;
    bool is_complete = true;  // all of them have answered
    bool is_enforced = true;  // they know the same limit as this node
  };
  redis::SizeLimit size_limit() const;
  Task<Usage> usage_of(redis::SizeLimit limit) const;
  Task<Usage> usage_for_info(const redis::SizeLimit& limit) const;
  Task<v1::Failure> create_for_limit(v1::SetBucketLimitRequest request) const;
  Task<RedisReply> set_size_limit(v1::SetBucketLimitRequest request) const;

  // About the server (server_commands.cc).
  void command(const Args& args, const Done& done);  // introspection_commands.cc
  void info(const Args& args, const Done& done);
  Task<RedisReply> collect_info(Args args) const;  // info_command.cc
  std::string server_section() const;
  std::string budget_lines() const;  // of INFO memory (client.cc)
  void config(const Args& args, const Done& done);
  void set_config(const Args& args, const Done& done) const;
  void modules(const Args& args, const Done& done);
  void time(const Args& args, const Done& done);
  // `known`: subcommands that were given with a wrong number of arguments, if they are given.
  static RedisReply no_such_subcommand(const Args& args,
                                       std::initializer_list<std::string_view> known);

  // About how keys are kept (object_commands.cc).
  void object(const Args& args, const Done& done);
  void memory(const Args& args, const Done& done);

  // Multi-key commands: node/redis/multi_key/multi_key.h.
  void multi_key(const Args& args, const Done& done);
  void copy(const Args& args, const Done& done);
  void move(const Args& args, const Done& done);
  void block(const Args& args, const Done& done);  // BLPOP and the like (blocking_commands.cc)
  void read_streams(const Args& args, const Done& done);  // one try of XREAD or XREADGROUP
  void wait(const Args& args, const Done& done);          // for other replicas, or for disks

  // About all keys (keyspace_commands.cc).
  void scan(const Args& args, const Done& done);
  void keys(const Args& args, const Done& done);
  void randomkey(const Args& args, const Done& done);
  void dbsize(const Args& args, const Done& done);
  void flushdb(const Args& args, const Done& done);
  void flushall(const Args& args, const Done& done);

  RedisAccess& access_;
  MemoryAccount& memory_;
  const std::shared_ptr<RedisLogin> login_;
  RedisCalls calls_;
  const std::uint64_t id_;
  const Transport transport_;
  const std::shared_ptr<RedisClientInfo> info_;
  std::atomic<bool> is_put_off_{false};  // the last command, by CLIENT PAUSE
  std::string name_;
  int protocol_ = 2;
  bool are_users_stale_ = false;  // as must_wait() has found, so the command is alone
  bool is_over_ = false;
  std::atomic<bool> is_silent_{false};  // CLIENT REPLY OFF
  bool skips_next_ = false;             // CLIENT REPLY SKIP
  int database_ = 0;
  std::atomic<std::uint64_t> opened_{0};          // opening() of the database that was found last
  std::atomic<bool> is_single_partition_{false};  // that database
  std::atomic<bool> is_strict_{false};            // likewise
  std::optional<std::vector<Args>> queued_;       // since MULTI
  int queued_database_ = 0;                       // that will be selected at its end
  bool is_queue_broken_ = false;                  // it holds a command that cannot be
  std::atomic<bool> is_executing_{false};         // what was queued
  std::vector<Watched> watched_;                  // by WATCH
  std::optional<TrackingMode> tracking_;
  bool has_tracked_reads_ = false;  // since after_replies()
  redis::StreamReader stream_reader_;
  std::size_t queued_bytes_ = 0;
  std::size_t watched_bytes_ = 0;
  std::size_t published_bytes_ = 0;  // since it last waited for the shard
  std::atomic<bool> is_ended_{false};
  std::atomic<bool> is_subscribed_{false};  // every command asks, so this needs no lock
  Mutex subscribing_;
  std::array<std::set<std::string>, PubSub::kSpaces.size()> subscriptions_
      ABSL_GUARDED_BY(subscribing_);
  std::size_t subscribed_bytes_ ABSL_GUARDED_BY(subscribing_) = 0;
};

}  // namespace kv
