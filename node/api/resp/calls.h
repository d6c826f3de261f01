// A client's way to the data: hands commands to the shards that own their keys, and finds the databases.
//
// It remembers what other nodes have written for the client, so that it sees that in its next commands. Thread-safe; callbacks come on any
// thread, once each.
#pragma once

#include <array>
#include <atomic>
#include <bitset>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/resp/database/cursors.h"
#include "node/base/mutex.h"
#include "node/redis/database/key_counts.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/ring/ring.h"
#include "node/runtime/shard/shard.h"
#include "node/service/buckets/buckets.h"
#include "node/service/task.h"

namespace kv {

constexpr int kRedisDatabases = 16;
using DatabaseSet = std::bitset<kRedisDatabases>;  // by their numbers

// The bucket that clients see as a database by its number.
inline std::string redis_database(int number) { return "redis" + std::to_string(number); }
// None: it is no such bucket.
std::optional<int> number_of_database(std::string_view bucket);

class RedisLogin;
class SlotOwners;

class RedisCalls {
 public:
  using Args = redis::Args;
  using Done = redis::Runner::Done;
  using AllDone = redis::Runner::AllDone;

  struct Nodes {
    const Shards& shards;
    const Ring& ring;
    const Buckets& buckets;
    DatabaseSet strict_databases{};  // by the configuration
  };
  // What `nodes` names outlives it, and so does `is_stopping`.
  // `is_stopping`: what has many parts ends with an error after those that are under way.
  // `login`: whose rights each key is checked against; null: it is the node itself.
  RedisCalls(const Nodes& nodes, Level level, const std::atomic<bool>& is_stopping,
             const RedisLogin* login = nullptr)
      : shards_(nodes.shards),
        ring_(nodes.ring),
        buckets_(nodes.buckets),
        strict_databases_(nodes.strict_databases),
        level_(level),
        is_stopping_(is_stopping),
        login_(login) {}

  // What is not begun any more is answered so.
  static RedisReply stopping();

  // How many replicas must know of a command, and tell what they know before it.
  Level level() const { return level_; }
  void set_level(Level level) { level_ = level; }
  void set_durability(Durability durability) { durability_ = durability; }
  // READONLY: reads are served by this node's replica as it is.
  void set_may_be_stale(bool may_be) { may_be_stale_ = may_be; }
  // Restricts visible_partitions() to those that this node owns. `owners` must outlive this object.
  // Null lifts the restriction.
  void set_slot_owners(const SlotOwners* owners) { slot_owners_ = owners; }
  // The commands of run() then take effect in their order, and are dropped if they wait long and the client goes. `is_connected` outlives it.
  void set_connection(std::uint64_t id, const std::function<bool()>& is_connected) {
    connection_ = id;
    is_connected_ = &is_connected;
  }
  // Of the client's next command. One with parts runs alone, and goes on after a part of unknown outcome. Any other ends its connection
  // then, and what was pipelined behind it must not be executed.
  void set_has_parts(bool has) { has_parts_ = has; }
  // Whether a reply since the last call may lack a change that this node has already reported to
  // tracking clients (tracking.h). No invalidation would follow it.
  bool take_uncacheable() { return is_uncacheable_.exchange(false); }

  // Finds the database: a bucket of policy redis, or a strict one. If there is none, `database` is the one that the first command to store
  // something will create. The error is null, or says why there is no database.
  using OpenDone =
      std::function<void(const storage::Bucket& database, bool exists, RedisReply error)>;
  void open(const std::string& name, OpenDone done) const;

  // Runs a command in the partition of its redis::routing_key().
  void run(const storage::Bucket& database, Args args, Done done) const;
  // Several at once; the answers are in their order. Of very many, later ones are refused without being begun if earlier ones fail in a
  // way that they would share.
  void run_all(const storage::Bucket& database, std::vector<Args> commands, AllDone done) const;

  // run() and run_all(), to be awaited. Not for single-key commands of clients: a task allocates.
  Task<RedisReply> reply_to(storage::Bucket database, Args args) const;
  Task<std::vector<RedisReply>> replies_to(storage::Bucket database,
                                           std::vector<Args> commands) const;

  redis::Runner runner(const storage::Bucket& database) const;

  Partition partition_of(const storage::Bucket& database, const std::string& key) const;

  // Returns true if each partition's primary executes all of its writes, and multi-key commands as a
  // whole. For a sharded database, older releases do neither, so that holds from format 3 on.
  bool has_one_order(const storage::Bucket& database) const;

  // Calls back once the key may have something, or with 0 at the deadline (ClientControl::AwaitKey).
  void await(const storage::Bucket& database, const std::string& key, Instant until,
             Done done) const;
  // Once the stream has changed.
  void await_change(const storage::Bucket& database, const std::string& key, Instant until,
                    Done done) const;

  // To the clients of the other nodes, as far as they can be reached.
  // `done` gets the number of these nodes.
  void publish(const std::string& channel, const std::string& payload, Done done) const;
  // Answers the node id of the primary of a single-partition database: that of this region, or the
  // pinned one. "" if there is none.
  void find_primary(const storage::Bucket& database, Done done) const;

  // How many replicas beside the one that took them have all that this client has written; an error: nobody could tell by then.
  // `asks_far`: replicas in other regions are asked what they have, for a later call.
  void count_confirmed(const storage::Bucket& database, Instant until, Done done,
                       bool asks_far = false) const;
  // Two numbers: whether the replica that took them has them on its disk, and how many others have.
  void count_on_disk(const storage::Bucket& database, Instant until, Done done,
                     bool asks_far = false) const;

  // Scripts, by their SHA-1, that each node is to know: for a month after they were kept last, and in no database that clients see.
  void keep_script(const std::string& sha1, const std::string& source, Done done) const;
  void find_script(const std::string& sha1, Done done) const;  // its source, or null
  void have_scripts(const std::vector<std::string>& sha1s, AllDone done) const;  // 1 or 0 for each
  void forget_scripts(Done done) const;

  struct Found {
    std::string name;
    std::string type;
  };
  struct KeyPage {
    std::vector<Found> keys{};
    bool has_more = true;
    Cursors::Position next{};
    RedisReply error{};  // or null

    // Appends the keys of a reply to kListKeys, and advances `next.after`.
    void add(RedisReply reply);
  };

  // Keys from a position on, of one partition after another, until `count` have been looked at.
  // It may leave out those that do not begin with `prefix`.
  Task<KeyPage> list_keys(storage::Bucket database, Cursors::Position from, std::size_t count,
                          std::string prefix = "") const;
  // For a loop over all keys, which begins with an empty page. An error if the node is stopping.
  Task<KeyPage> page_after(const storage::Bucket& database, const KeyPage& last,
                           const std::string& prefix = "") const;
  std::uint32_t partitions(const storage::Bucket& database) const {
    return database.is_single_partition() ? 1 : ring_.partitions();
  }
  // Returns those of the database's partitions, counted from 0 and in ascending order, whose keys
  // are listed, counted and flushed. Cluster clients send such commands to every master.
  std::vector<std::uint32_t> visible_partitions(const storage::Bucket& database) const;
  // Returns true if those are only the partitions that this node owns.
  bool sees_owned_only(const storage::Bucket& database) const;

  // Each of these may end with an error.
  Task<RedisReply> count_keys(storage::Bucket database) const;
  Task<RedisReply> random_key(storage::Bucket database, std::uint64_t seed) const;  // or null
  struct Counts {
    std::map<int, redis::KeyTally> databases{};  // by their numbers
    RedisReply error{};                          // why some are missing; or null
  };
  // `is_local`: the databases are those of this node's copy of the catalog.
  Task<Counts> count_all(bool is_local) const;
  Task<RedisReply> clear(storage::Bucket database) const;
  Task<RedisReply> clear_all() const;

 private:
  struct Group;
  void run_next(const std::shared_ptr<Group>& group) const;
  void control(ClientControl request, Done done) const;
  ClientCommand make(Partition partition, const storage::Bucket& database, Args args,
                     Level level) const;
  ClientCommand make(const storage::Bucket& database, Args args) const;  // about the key args[1]
  void submit(const storage::Bucket& database, ClientCommand command, Done done) const;
  void send(const storage::Bucket& database, ClientCommand command, Done done) const;
  v1::Bucket definition(const std::string& name) const;  // of a database that is to be created
  void find(const std::string& name, OpenDone done) const;
  void create_if_stored(const storage::Bucket& database, ClientCommand command, Done done) const;
  // The least of the answers to a command about each partition in which the client has written.
  void count_written(const storage::Bucket& database, Instant until,
                     const std::function<void(ClientCommand&, const Clock& dots)>& ask,
                     Done done) const;
  // `place`: among the partitions of the database.
  Task<RedisReply> ask_partition(const storage::Bucket& database, std::uint32_t place,
                                 Args args) const;
  struct Tally {
    redis::KeyTally found{};
    RedisReply error{};  // or null
  };
  // `seed`: it picks a key, too.
  Task<Tally> tally(storage::Bucket database, std::uint32_t place,
                    std::optional<std::uint64_t> seed) const;
  Task<Tally> tally_all(storage::Bucket database) const;
  Task<Tally> tally_by_pages(storage::Bucket database, std::uint32_t place,
                             std::uint64_t seed) const;
  Task<RedisReply> clear_partitions(storage::Bucket database) const;
  Task<RedisReply> clear_by_pages(storage::Bucket database) const;
  RedisReply check_rights(ClientCommand& command) const;  // an error, or null
  void charge(const ClientCommandReply& reply) const;     // to the user's rate limit
  // As kListKeys answers it.
  void list_strict(const storage::Bucket& database, const ClientCommand& command,
                   const Done& done) const;
  void run_for_scripts(const Args& args, Done done) const;
  struct Databases {
    std::vector<storage::Bucket> all{};
    RedisReply error{};  // or null
  };
  Task<Databases> list_databases(bool is_local = false) const;
  // Two databases of one partition may have their primaries in different regions.
  using Place = std::pair<Partition, std::string>;
  Clock seen(Partition partition, const std::string& database) const;
  void note(Partition partition, const storage::Bucket& database,
            const ClientCommandReply& reply) const;

  const Shards& shards_;
  const Ring& ring_;
  const Buckets& buckets_;
  const DatabaseSet strict_databases_;
  std::atomic<Level> level_;
  Durability durability_ = Durability::kOs;
  std::atomic<const SlotOwners*> slot_owners_{nullptr};
  std::atomic<bool> has_parts_{false};
  std::atomic<bool> may_be_stale_{false};
  mutable std::atomic<bool> is_uncacheable_{false};
  mutable std::atomic<std::uint64_t> connection_{0};
  // Databases that open() did not find when it looked last, by their numbers.
  mutable std::array<std::atomic<bool>, kRedisDatabases> was_missing_{};
  // Where each is if it has a single partition, plus 1; 0: not worked out yet. Its name decides.
  mutable std::array<std::atomic<std::uint32_t>, kRedisDatabases> only_partitions_{};
  const std::function<bool()>* is_connected_ = nullptr;
  const std::atomic<bool>& is_stopping_;
  const RedisLogin* const login_;
  mutable std::atomic<bool> has_seen_{false};  // else `seen_` is empty, and needs no lock
  mutable Mutex mutex_;
  mutable std::map<Place, Clock> seen_ ABSL_GUARDED_BY(mutex_);
  struct Wrote {
    storage::Bucket database;
    Clock dots;
  };
  mutable std::map<Place, Wrote> wrote_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
