// A Redis server or the nodes of Dunlin, reached over a connection that is replaced when it breaks.
//
// Callers always use the database numbers of the source. The Server of Dunlin translates them.
#pragma once

#include <map>
#include "client/cli/commands/migrate/database_map.h"
#include "client/cli/commands/migrate/dialogue.h"
#include "client/cli/commands/migrate/key_copy.h"

namespace kv::cli::migrate {

// The database argument for a command that uses no database.
constexpr std::uint64_t kAnyDatabase = ~std::uint64_t{0};

std::int64_t wall_ms();

class Server {
 public:
  enum class Kind { kRedis, kDunlin };
  using Greeting = std::function<void(Link&)>;  // begins each connection
  using Runner = std::function<std::vector<Reply>(const std::vector<Words>&)>;

  // Connects to the first of the endpoints that answers.
  Server(Kind kind, std::vector<Endpoint> endpoints, DatabaseMap databases, Greeting greeting,
         const Dialogue& dialogue);

  // Returns a reply for each command, or throws Broken. An unsharded database of Dunlin gets the
  // commands in one transaction, which is cheaper. Redis and sharded databases get a pipeline, in
  // which the commands for each key keep their order.
  std::vector<Reply> run_once(std::uint64_t database, const std::vector<Words>& commands);
  // Whether those were sent again one by one, after a transaction that may have had an effect.
  bool may_have_repeated() const { return may_have_repeated_; }
  // For commands that may be executed twice, like all below.
  std::vector<Reply> run(std::uint64_t database, const std::vector<Words>& commands);
  Reply ask(const Words& command, std::uint64_t database = kAnyDatabase);
  Reply require(const Words& command, std::uint64_t database = kAnyDatabase);  // an error is Fatal
  void retry(const std::function<void()>& attempt);
  // `check` follows the greeting of each later connection.
  void on_reconnect(Greeting check) { on_reconnect_ = std::move(check); }
  void disconnect() { link_.reset(); }
  // Throws Fatal for an error reply to a command that is indispensable.
  [[noreturn]] void reject(const std::string& command, const Reply& reply) const;

  // Pages to read at once. A reply counts against the server's maxmemory, and could evict keys.
  // `overhead` is the number of further bytes in the replies for each key.
  std::vector<Words> cut_by_size(std::uint64_t database, const Words& keys,
                                 std::int64_t overhead = 0);
  // Reads whole keys, with two commands for each. If a runner is given, it sends the commands.
  std::vector<KeyCopy> read(std::uint64_t database, const Words& keys,
                            const Runner& runner = nullptr);
  void scan(std::uint64_t database, const std::function<void(const Words&)>& page);
  bool is_empty(std::uint64_t database);
  // Counts the databases that have keys, by the server's own numbers.
  std::map<std::uint64_t, std::uint64_t> key_counts();
  // Their code by name. None: the server does not tell.
  std::optional<std::map<std::string, std::string>> libraries();

  // Sends the command without arguments, so it must be one that needs some.
  bool knows(const std::string& command);
  const Endpoint& endpoint() const { return endpoints_.front(); }

  const DatabaseMap& databases() const { return databases_; }
  bool is_chosen(std::uint64_t database) const {
    return databases_.target_of(database).has_value();
  }
  // Whether the database is chosen, and gets a number that Dunlin has.
  bool can_store(std::uint64_t database) const {
    return databases_.target_of(database).value_or(kDatabases) < kDatabases;
  }

 private:
  const char* name() const { return kind_ == Kind::kDunlin ? "Dunlin" : "the source"; }
  void connect();
  Reply select(std::uint64_t database);
  bool is_sharded();
  std::vector<Reply> send_pipeline(const std::vector<Words>& commands);
  std::vector<Reply> send_transaction(const std::vector<Words>& commands);

  const Kind kind_;
  std::vector<Endpoint> endpoints_;  // the current one first
  const DatabaseMap databases_;
  const Greeting greeting_;
  Greeting on_reconnect_;
  const Dialogue& dialogue_;
  std::unique_ptr<Link> link_;
  std::uint64_t selected_ = 0;             // the server's own number
  std::map<std::uint64_t, bool> sharded_;  // by that number
  bool may_have_repeated_ = false;
  std::map<std::string, bool> known_;
};

struct TargetSettings {
  std::vector<Endpoint> nodes{};
  std::string level{};
  DatabaseMap databases{};
};

// The connection sees whole databases, even if the nodes are in cluster mode.
// A writer has a name, and waits until no other connection has it: commands on an earlier
// connection must not overtake those on a new one.
Server connect_target(const TargetSettings& settings, const std::string& writer,
                      const Dialogue& dialogue);

}  // namespace kv::cli::migrate
