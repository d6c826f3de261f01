// Usage: three_cores LOAD OPERATIONS DIRECTORY
//
// Three cores with RocksDB and the message codec, in one thread and in simulated time, so that each
// run does the same work. Requests arrive in groups of 32: Redis commands at the primary of one partition,
// puts and gets at all three nodes and for 64 partitions. `scripts/bench instructions` counts what happens
// inside measured(): the operations, their replication and garbage collection. Sockets, the protocols of
// clients and RocksDB's own threads are not in it.
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/calls.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/coordinator/request_id.h"
#include "node/core/core.h"
#include "node/messages/message_codec.h"
#include "node/redis/scripts.h"
#include "node/ring/topology_codec.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/rocksdb/rocksdb_engine.h"
#include "node/runtime/shard/live_ring.h"
#include "node/server/bootstrap.h"
#include "node/server/options.h"
#include "node/storage/collections.h"

// Callgrind finds it by this name.
extern "C" void measured(const std::function<void()>& work) { work(); }

namespace kv {
namespace {

using redis::Args;

constexpr std::uint16_t kNodes = 3;
constexpr std::size_t kGroup = 32;
constexpr std::int64_t kGroupMs = 2;
// Enough for a queue to drop its oldest finished jobs.
constexpr std::size_t kWarmUpGroups = 4;
// Enough to elect a primary, and for garbage collection to finish.
constexpr std::int64_t kRestMs = 5000;
// Shorter than that rest, so that the count includes the expiry of request ids.
constexpr std::int64_t kShortRequestWindowMs = 1000;
constexpr std::int64_t kStartWallMs = 1'800'000'000'000;
constexpr std::uint64_t kKeys = 100'000;

void check(const absl::Status& status) { KV_CHECK(status.ok(), status.ToString().c_str()); }

template <typename T>
T checked(absl::StatusOr<T> result) {
  check(result.status());
  return *std::move(result);
}

// No setting depends on the machine. Nothing listens at the addresses.
Config configuration(int partitions) {
  std::string text =
      absl::StrCat("cluster = 'bench'\npartitions = ", partitions, "\n[server]\nshards = 1\n");
  absl::StrAppend(&text, "[storage]\nblock_cache_bytes = '256MiB'\n");
  for (int i = 0; i < kNodes; ++i)
    absl::StrAppend(&text, "[[node]]\nid = 'n", i, "'\nclient = '127.0.0.1:1", i,
                    "'\npeer = '127.0.0.1:2", i, "'\n");
  return checked(parse_config(text, "three_cores"));
}

struct Node {
  Node(const ServerOptions& options, NodeIndex self)
      : rings(checked(make_ring(options.config)), 1) {
    storage::RocksdbOptions rocksdb;
    rocksdb.data_dir = options.data_dir;
    const MemoryPlan memory = memory_plan(options.config);
    rocksdb.block_cache_bytes = memory.block_cache;
    rocksdb.write_buffer_bytes = memory.write_buffer_bytes;
    engine = checked(storage::RocksdbEngine::open(rocksdb));
    CoreOptions of_core = shard_options(options, rings.latest(), 0).core;
    of_core.key_cache_bytes = memory.key_cache;
    of_core.format = kLatestFormat;  // as in a new directory
    of_core.requests.window_ms = kShortRequestWindowMs;
    of_core.run_script =
        scripts::charged_to(MemoryBudget::unlimited(), scripts::memory_of_script(std::nullopt));
    core.emplace(of_core, rings.latest(), self, *engine, Rng(self.value + 1));
    check(core->recover(false));
  }

  LiveRing rings;
  std::unique_ptr<storage::RocksdbEngine> engine;
  std::optional<Core> core;
  std::vector<Event> inbox;
  Instant wake_at;
};

class ThreeCores {
 public:
  ThreeCores(const std::string& directory, int partitions) {
    ServerOptions options;
    options.config = configuration(partitions);
    for (std::uint16_t i = 0; i < kNodes; ++i) {
      options.node = absl::StrCat("n", i);
      options.data_dir = absl::StrCat(directory, "/", options.node);
      nodes_.push_back(std::make_unique<Node>(options, NodeIndex{i}));
      for (std::uint16_t peer = 0; peer < kNodes; ++peer) {
        if (peer == i) continue;
        nodes_[i]->inbox.emplace_back(PeerUp{NodeIndex{peer}});
        nodes_[i]->inbox.emplace_back(WallHeard{NodeIndex{peer}, own_wall(now())});
      }
    }
    rest();
    for (const auto& node : nodes_)
      KV_CHECK(node->core->ring().format() == kLatestFormat,
               "the cluster has voted for the latest format");
  }

  const Ring& ring() const { return nodes_[0]->rings.latest(); }

  // Queues a request at a node. All requests that are queued there share a commit.
  template <typename Request>
  void submit(NodeIndex at, Request request, std::int64_t timeout_ms) {
    request.id = ++last_id_;
    request.deadline = from_now(timeout_ms);
    nodes_[at.value]->inbox.emplace_back(std::move(request));
    ++submitted_;
  }
  // Runs until all queued requests are answered, and returns the replies in the order of the requests.
  template <typename Reply>
  std::vector<Reply> answers() {
    const Instant deadline = from_now(kRedisPatienceMs);
    while (replies_.size() < submitted_) {
      KV_CHECK(time_ < deadline, "every request is answered");
      pass(kGroupMs);
    }
    std::vector<Reply> replies;
    replies.reserve(std::exchange(submitted_, 0));
    for (auto& [id, reply] : replies_) replies.push_back(std::get<Reply>(std::move(reply)));
    replies_.clear();
    return replies;
  }
  Instant from_now(std::int64_t ms) const { return after_ms(time_, ms); }

  void rest() { pass(kRestMs); }

  // Otherwise the count lacks work that a node would still have to do.
  void check_finished() const {
    const auto applied = [](const Node& node) {
      std::map<Partition, std::uint64_t> digests;
      for (const ReplicaClocks& replica : node.core->inspect().clocks())
        digests[replica.partition] = replica.applied;
      return digests;
    };
    for (const auto& node : nodes_) {
      KV_CHECK(applied(*node) == applied(*nodes_[0]), "all replicas have all writes");
      const CoreStatus status = node->core->status(now());
      KV_CHECK(status.dot_log_entries == 0, "garbage collection has finished");
      KV_CHECK(status.request_ids == 0, "all request ids have expired");
    }
  }

 private:
  Now now() const { return {time_, WallMs{kStartWallMs + time_.us / 1000}}; }

  // Messages and syncs take no time.
  void pass(std::int64_t ms) {
    const Instant end = after_ms(time_, ms);
    while (time_ < end) {
      Instant next = end;
      for (std::uint16_t i = 0; i < kNodes; ++i)
        if (!nodes_[i]->inbox.empty() || nodes_[i]->wake_at <= time_) take_turn(NodeIndex{i});
      for (const auto& node : nodes_)
        next = std::min(next, node->inbox.empty() ? node->wake_at : time_);
      time_ = std::max(next, after_us(time_, 1));
    }
  }

  // What Shard does with a group.
  void take_turn(NodeIndex self) {
    Node& node = *nodes_[self.value];
    for (Event& event : node.inbox) node.core->step(std::move(event), now());
    node.inbox.clear();
    Effects& effects = node.core->flush(now());
    if (!effects.batch.empty()) check(node.engine->commit(effects.batch));
    if (effects.sync) {
      check(node.engine->sync());
      node.inbox.emplace_back(Synced{});
    }
    for (const Envelope& envelope : effects.messages) {
      const std::string bytes = encode_message(envelope.message);
      for (const NodeIndex to : envelope.to)
        nodes_[to.value]->inbox.emplace_back(FromPeer{self, checked(decode_message(bytes))});
    }
    for (ClientReply& reply : effects.replies) {
      const std::uint64_t id = std::visit([](const auto& answer) { return answer.id; }, reply);
      replies_[id] = std::move(reply);
    }
    if (!effects.topology.empty())
      if (auto next = node.rings.accept(checked(decode_topology(effects.topology))))
        node.inbox.emplace_back(NewTopology{std::move(next)});
    node.wake_at = effects.wake_at;
  }

  std::vector<std::unique_ptr<Node>> nodes_;
  Instant time_{1'000'000};
  std::uint64_t last_id_ = 0;
  std::size_t submitted_ = 0;                     // Since the last answers().
  std::map<std::uint64_t, ClientReply> replies_;  // To those requests, by id.
};

std::string value() { return std::string(100, 'v'); }
std::string any_key(Rng& rng, std::uint64_t keys = kKeys) {
  return absl::StrCat("key:", kKeys + rng.below(keys));
}

// ---- Redis commands -----------------------------------------------------------------------------

// The clients of a database in one partition.
class RedisClients {
 public:
  explicit RedisClients(ThreeCores& cores) : cores_(cores) {
    database_.layout = BucketLayout::kSingle;
    const std::string key = storage::leaves_under(database_, "k", {}).from;
    partition_ = cores.ring().partition_of(storage::placement_of(key), 0);
    primary_ = run({{"SET", "first", "1"}}).front().at;
  }

  // Each command is of another connection, and all share a commit. None may fail.
  std::vector<ClientCommandReply> run(std::vector<Args> commands) {
    std::uint64_t connection = 0;
    for (Args& args : commands) {
      ClientCommand command;
      command.partition = partition_;
      command.database = database_.name;
      command.args = std::move(args);
      command.layout = BucketLayout::kSingle;
      command.connection = ++connection;
      command.is_patient = true;
      command.wanted_until = cores_.from_now(kDefaultDeadlineMs);
      cores_.submit(primary_, std::move(command), kRedisPatienceMs);
    }
    auto replies = cores_.answers<ClientCommandReply>();
    for (const ClientCommandReply& answer : replies)
      KV_CHECK(!answer.reply.is_error(), answer.reply.text.c_str());
    return replies;
  }

 private:
  ThreeCores& cores_;
  storage::Bucket database_{PolicyKind::kRedis, redis_database(0)};
  Partition partition_;
  NodeIndex primary_{0};
};

// A job queue. KEYS: the counter of ids, waiting jobs, active jobs, finished jobs, events.
constexpr char kAdd[] = R"(
  local id = redis.call('INCR', KEYS[1])
  local options = cjson.decode(ARGV[2])
  redis.call('HSET', 'job:' .. id, 'data', ARGV[1], 'attempts', options.attempts, 'state', 'waiting')
  redis.call('LPUSH', KEYS[2], id)
  redis.call('XADD', KEYS[5], 'MAXLEN', '~', 1000, '*', 'event', 'added', 'job', id)
  return id)";
constexpr char kTake[] = R"(
  local id = redis.call('RPOPLPUSH', KEYS[2], KEYS[3])
  redis.call('SET', 'lock:' .. id, ARGV[1], 'PX', 30000)
  redis.call('HSET', 'job:' .. id, 'state', 'active')
  redis.call('HINCRBY', 'job:' .. id, 'started', 1)
  redis.call('XADD', KEYS[5], 'MAXLEN', '~', 1000, '*', 'event', 'active', 'job', id)
  return {id, redis.call('HGETALL', 'job:' .. id)})";
constexpr char kFinish[] = R"(
  local id = ARGV[2]
  assert(redis.call('GET', 'lock:' .. id) == ARGV[1], 'the lock is lost')
  redis.call('DEL', 'lock:' .. id)
  assert(redis.call('LREM', KEYS[3], -1, id) == 1, 'the job is not active')
  redis.call('HSET', 'job:' .. id, 'state', 'finished', 'result', 'sent')
  redis.call('ZADD', KEYS[4], id, id)
  for _, old in ipairs(redis.call('ZRANGE', KEYS[4], 0, -101)) do
    redis.call('DEL', 'job:' .. old)
    redis.call('ZREM', KEYS[4], old)
  end
  redis.call('XADD', KEYS[5], 'MAXLEN', '~', 1000, '*', 'event', 'finished', 'job', id))";

Args script(const char* source, const std::string& first, const std::string& second) {
  return {redis::kEval, "ids",      source,   "5",   "ids", "waiting",
          "active",     "finished", "events", first, second};
}

void sets(RedisClients& clients, Rng& rng) {
  std::vector<Args> commands(kGroup);
  for (Args& command : commands) command = {"SET", any_key(rng), value()};
  clients.run(std::move(commands));
}

void hsets(RedisClients& clients, Rng& rng) {
  std::vector<Args> commands(kGroup);
  for (Args& command : commands) command = {"HSET", any_key(rng), "a", value(), "b", "1", "c", "2"};
  clients.run(std::move(commands));
}

void jobs(RedisClients& clients, Rng&) {
  clients.run(std::vector<Args>(kGroup, script(kAdd, value(), R"({"attempts": 3})")));
  std::vector<Args> finishes;
  finishes.reserve(kGroup);
  for (const ClientCommandReply& job :
       clients.run(std::vector<Args>(kGroup, script(kTake, "worker", ""))))
    finishes.push_back(script(kFinish, "worker", job.reply.items.at(0).text));
  clients.run(std::move(finishes));
}

// ---- Puts and gets ------------------------------------------------------------------------------

// The clients of the default bucket, which ask the nodes in turn. Each put has a request id, as those of
// the client libraries do.
class KeyValueClients {
 public:
  static constexpr std::uint64_t kReadKeys = 1024;

  explicit KeyValueClients(ThreeCores& cores) : cores_(cores) {}

  void puts(Level level, Rng& rng) {
    for (std::size_t i = 0; i < kGroup; ++i) put(any_key(rng), level);
    await_puts();
  }
  // Writes the keys that gets() reads.
  void fill() {
    for (std::uint64_t i = 0; i < kReadKeys; ++i) put(absl::StrCat("key:", kKeys + i), Level::kAll);
    await_puts();
  }
  void gets(Level level, Rng& rng) {
    for (std::size_t i = 0; i < kGroup; ++i) {
      ClientGet get;
      get.key = storage::storage_key(bucket_, any_key(rng, kReadKeys));
      get.partition = partition_of(get.key);
      get.level = level;
      cores_.submit(next_node(), std::move(get), kDefaultDeadlineMs);
    }
    for (const ClientReadReply& reply : cores_.answers<ClientReadReply>())
      KV_CHECK(reply.items.size() == 1 && reply.items[0].versions.size() == 1,
               "every get finds its value");
  }

 private:
  void put(const std::string& key, Level level) {
    ClientWrite write;
    write.key = storage::storage_key(bucket_, key);
    write.value = value();
    write.level = level;
    write.request = checked(checked_request_id(absl::StrCat("request ", requests_), write));
    write.is_first_attempt = true;
    write.partition = partition_of(write.key);
    cores_.submit(next_node(), std::move(write), kDefaultDeadlineMs);
  }
  void await_puts() {
    for (const ClientWriteReply& reply : cores_.answers<ClientWriteReply>())
      KV_CHECK(reply.result.outcome == Outcome::kApplied, reply.result.message.c_str());
  }
  Partition partition_of(const std::string& key) const {
    return cores_.ring().partition_of(storage::placement_of(key), 0);
  }
  NodeIndex next_node() { return {static_cast<std::uint16_t>(requests_++ % kNodes)}; }

  ThreeCores& cores_;
  const storage::Bucket bucket_{PolicyKind::kLww, "default"};
  std::uint64_t requests_ = 0;
};

// ---- Measuring ----------------------------------------------------------------------------------

// Runs a few groups unmeasured, and then `groups` of them. After writes, the count includes the rest in
// which their garbage is collected.
void measure(ThreeCores& cores, std::size_t groups, bool writes,
             const std::function<void(Rng&)>& group) {
  Rng rng(1);
  for (std::size_t i = 0; i < kWarmUpGroups; ++i) group(rng);
  cores.rest();
  // Through this pointer the compiler can neither inline nor rename it.
  auto* const volatile call = &measured;
  call([&] {
    for (std::size_t i = 0; i < groups; ++i) group(rng);
    if (writes) cores.rest();
  });
  cores.check_finished();
}

// With few other partitions, the rest at the end costs next to nothing.
template <void (*kCommands)(RedisClients&, Rng&)>
void measure_commands(const std::string& directory, std::size_t groups) {
  ThreeCores cores(directory, 2);
  RedisClients clients(cores);
  measure(cores, groups, true, [&](Rng& rng) { kCommands(clients, rng); });
}

template <Level kLevel>
void measure_puts(const std::string& directory, std::size_t groups) {
  ThreeCores cores(directory, 64);
  KeyValueClients clients(cores);
  measure(cores, groups, true, [&](Rng& rng) { clients.puts(kLevel, rng); });
}

template <Level kLevel>
void measure_gets(const std::string& directory, std::size_t groups) {
  ThreeCores cores(directory, 64);
  KeyValueClients clients(cores);
  clients.fill();
  measure(cores, groups, false, [&](Rng& rng) { clients.gets(kLevel, rng); });
}

int run(const std::vector<std::string>& args) {
  const std::map<std::string, void (*)(const std::string&, std::size_t)> loads{
      {"put-one", measure_puts<Level::kOne>}, {"put-quorum", measure_puts<Level::kQuorum>},
      {"get-one", measure_gets<Level::kOne>}, {"get-quorum", measure_gets<Level::kQuorum>},
      {"set", measure_commands<sets>},        {"hset", measure_commands<hsets>},
      {"job", measure_commands<jobs>}};
  std::size_t operations = 0;
  if (args.size() != 3 || !loads.contains(args[0]) || !absl::SimpleAtoi(args[1], &operations) ||
      operations % kGroup != 0) {
    std::fputs("Usage: three_cores LOAD OPERATIONS DIRECTORY\n", stderr);
    std::fputs("LOAD is put-one, put-quorum, get-one, get-quorum, set, hset or job.\n", stderr);
    std::fputs("OPERATIONS is a multiple of 32, and DIRECTORY is empty.\n", stderr);
    return 2;
  }
  loads.at(args[0])(args[2], operations / kGroup);
  return 0;
}

}  // namespace
}  // namespace kv

int main(int argc, char** argv) { return kv::run({argv + 1, argv + argc}); }
