// One side of a migration, reached over a connection that is replaced when it breaks.
#pragma once

#include <map>
#include "client/cli/commands/migrate/dialogue.h"
#include "client/cli/commands/migrate/key_copy.h"

namespace kv::cli::migrate {

std::int64_t wall_ms();

// A point in the source's stream of writes.
struct Position {
  std::string history{};  // the replication id
  std::int64_t offset = 0;
};

class Server {
 public:
  using Greeting = std::function<void(Link&)>;  // begins each connection

  // Connects to the first of the endpoints that answers. `name`: for messages.
  Server(std::string name, std::vector<Endpoint> endpoints, Greeting greeting,
         const Dialogue& dialogue);

  // A reply for each command. They go in one transaction if the server takes them that way.
  // Throws Broken.
  std::vector<Reply> run_once(std::uint64_t database, const std::vector<Words>& commands);
  // Whether those were sent again one by one, after a transaction that may have had an effect.
  bool may_have_repeated() const { return may_have_repeated_; }
  // For commands that may be executed twice, like all below.
  std::vector<Reply> run(std::uint64_t database, const std::vector<Words>& commands);
  Reply ask(const Words& command, std::uint64_t database = 0);
  Reply require(const Words& command, std::uint64_t database = 0);  // an error is Fatal
  void retry(const std::function<void()>& attempt);
  // `check` follows the greeting of each later connection.
  void on_reconnect(Greeting check) { on_reconnect_ = std::move(check); }

  // Pages to read at once. A reply counts against the server's maxmemory, and could evict keys.
  std::vector<Words> cut_by_size(std::uint64_t database, const Words& keys);
  // `at`: gets the position at which the keys were read, all at one moment.
  std::vector<KeyCopy> read(std::uint64_t database, const Words& keys, Position* at = nullptr);
  void scan(std::uint64_t database, const std::function<void(const Words&)>& page);
  bool is_empty(std::uint64_t database);
  std::map<std::uint64_t, std::uint64_t> key_counts();  // of the databases that have keys
  Position position();
  // Their code by name. None: the server does not tell.
  std::optional<std::map<std::string, std::string>> libraries();

  bool knows(const std::string& command);
  const Endpoint& endpoint() const { return endpoints_.front(); }

 private:
  void connect();
  std::vector<Reply> read_between_writes(std::uint64_t database, std::vector<Words> commands);
  std::vector<Reply> exchange(const std::vector<Words>& commands);
  [[noreturn]] void reject(const std::string& command, const Reply& reply) const;

  const std::string name_;
  std::vector<Endpoint> endpoints_;  // the current one first
  const Greeting greeting_;
  Greeting on_reconnect_;
  const Dialogue& dialogue_;
  std::unique_ptr<Link> link_;
  std::uint64_t database_ = 0;
  Reply no_transaction_;  // why the last commands went one by one
  bool may_have_repeated_ = false;
  std::map<std::string, bool> known_;
};

Server connect_source(const Endpoint& endpoint, const Dialogue& dialogue);

struct TargetSettings {
  std::vector<Endpoint> nodes{};
  std::string level{};
};

// A writer has a name, and waits until no other connection has it: commands on an earlier
// connection must not overtake those on a new one.
Server connect_target(const TargetSettings& settings, const std::string& writer,
                      const Dialogue& dialogue);

}  // namespace kv::cli::migrate
