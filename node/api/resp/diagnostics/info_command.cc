// INFO. Figures that a node does not have, or that a primary has not told, are left out.
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "node/api/resp/access.h"
#include "node/api/resp/auth/login.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/cluster/primary_finder.h"
#include "node/api/resp/cluster/sentinel_commands.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/database/limit_commands.h"
#include "node/api/resp/pubsub/pubsub.h"
#include "node/api/resp/resp.h"
#include "node/redis/eviction/size_limit.h"
#include "node/redis/scripts.h"
#include "node/redis/table/arguments.h"
#include "node/redis/table/commands.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/shard/clock.h"
#include "node/service/task.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// The sections that a client has asked for.
class InfoText {
 public:
  explicit InfoText(redis::Args args) : args_(std::move(args)) {}

  bool names(const char* section) const {
    return std::any_of(args_.begin() + 1, args_.end(), [&](const std::string& word) {
      return absl::EqualsIgnoreCase(word, section);
    });
  }
  bool wants(const char* section, bool by_default = true) const {
    return names(section) || names("all") || names("everything") ||
           (by_default && (args_.size() == 1 || names("default")));
  }
  // False: it is not wanted.
  bool begin(const char* section, bool by_default = true) {
    if (!wants(section, by_default)) return false;
    absl::StrAppend(&text_, text_.empty() ? "" : "\r\n", "# ", section, "\r\n");
    return true;
  }
  void add(const std::string& lines) { text_ += lines; }
  void add(const absl::AlphaNum& name, const absl::AlphaNum& value) {
    absl::StrAppend(&text_, name, ":", value, "\r\n");
  }
  RedisReply take() { return verbatim(std::move(text_)); }

 private:
  const redis::Args args_;
  std::string text_;
};

// A node that serves has loaded its data, and has no background saves.
constexpr char kPersistence[] =
    "loading:0\r\nasync_loading:0\r\nrdb_bgsave_in_progress:0\r\naof_enabled:1\r\n"
    "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0\r\n";

std::string in_units(std::uint64_t bytes) {
  constexpr std::array<char, 4> kUnits = {'K', 'M', 'G', 'T'};
  double size = static_cast<double>(bytes);
  std::size_t unit = 0;
  if (bytes < 1024) return absl::StrCat(bytes, "B");
  for (size /= 1024; size >= 1024 && unit + 1 < kUnits.size(); ++unit) size /= 1024;
  return absl::StrFormat("%.2f%c", size, kUnits[unit]);
}

// In bytes, from a line of /proc such as "VmRSS:   1234 kB".
std::uint64_t memory_of(const char* file, const std::string& name) {
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(name + ":")) return std::stoull(line.substr(name.size() + 1)) * 1024;
  return 0;
}

std::string memory_section() {
  const std::uint64_t used = memory_of("/proc/self/status", "VmRSS");
  const std::uint64_t peak = memory_of("/proc/self/status", "VmHWM");
  const std::uint64_t total = memory_of("/proc/meminfo", "MemTotal");
  return absl::StrCat("used_memory:", used, "\r\nused_memory_human:", in_units(used),
                      "\r\nused_memory_rss:", used, "\r\nused_memory_rss_human:", in_units(used),
                      "\r\nused_memory_peak:", peak, "\r\nused_memory_peak_human:", in_units(peak),
                      "\r\ntotal_system_memory:", total,
                      "\r\ntotal_system_memory_human:", in_units(total), "\r\n");
}

std::string limit_lines(const redis::SizeLimit& limit) {
  return absl::StrCat("maxmemory:", limit.max_bytes,
                      "\r\nmaxmemory_human:", in_units(limit.max_bytes),
                      "\r\nmaxmemory_policy:", redis::name_of(limit.eviction), "\r\n");
}

std::string cpu_section() {
  rusage used{};
  getrusage(RUSAGE_SELF, &used);
  const auto seconds = [](const timeval& time) {
    return absl::StrFormat("%d.%06d", time.tv_sec, time.tv_usec);
  };
  return absl::StrCat("used_cpu_sys:", seconds(used.ru_stime),
                      "\r\nused_cpu_user:", seconds(used.ru_utime), "\r\n");
}

void add_clients(InfoText& text, const RedisAccess& access) {
  text.add("connected_clients", access.clients.load());
  text.add("maxclients", access.max_clients);
  text.add("blocked_clients", access.blocked.load());
  text.add("tracking_clients", access.pubsub.tracking().clients());
}

void add_stats(InfoText& text, const RedisAccess& access) {
  text.add("total_connections_received", access.client_list.connections());
  text.add("total_commands_processed", access.commands.load());
  text.add("instantaneous_ops_per_sec", access.commands_per_s.load());
  text.add("total_net_input_bytes", access.bytes_in.load());
  text.add("total_net_output_bytes", access.bytes_out.load());
  text.add("rejected_connections", access.rejected_clients.load());
  text.add("total_error_replies", access.errors.count());
  std::uint64_t expired = 0;
  for (const auto& shard : access.nodes.shards.all()) expired += shard->expired_keys();
  text.add("expired_keys", expired);
  text.add("keyspace_hits", access.counts.hits());
  text.add("keyspace_misses", access.counts.misses());
  text.add("pubsub_channels", access.pubsub.count(PubSub::kChannel));
  text.add("pubsub_patterns", access.pubsub.count(PubSub::kPattern));
  text.add("pubsubshard_channels", access.pubsub.count(PubSub::kShardChannel));
  text.add("tracking_total_keys", access.pubsub.tracking().keys());
}

void add_keyspace(InfoText& text, const RedisCalls::Counts& counts, const RedisLogin& login) {
  for (const auto& [database, found] : counts.databases) {
    if (found.keys == 0 || !login.may_read(redis_database(database), "")) continue;
    const std::int64_t mean_ms =
        found.expiring == 0 ? 0 : found.expiry_sum_s / found.expiring * 1000;
    text.add(absl::StrCat("db", database),
             absl::StrCat("keys=", found.keys, ",expires=", found.expiring,
                          ",avg_ttl=", std::max<std::int64_t>(0, mean_ms - wall_now().ms)));
  }
}

std::string server_section(RedisClient& client) {
  RedisAccess& access = client.access();
  const std::int64_t uptime_s = elapsed_us(access.started, monotonic_now()) / 1'000'000;
  return absl::StrCat(
      "redis_version:", redis::kVersion, "\r\ndunlin_version:", access.version,
      "\r\ndunlin_node:", access.node, "\r\nredis_mode:", client.mode_name(),
      "\r\nos:Linux\r\narch_bits:", 8 * sizeof(void*), "\r\nprocess_id:", getpid(),
      "\r\nrun_id:", access.run_id, "\r\nserver_time_usec:", wall_now().ms * 1000, "\r\ntcp_port:",
      client.info().local_address.substr(client.info().local_address.rfind(':') + 1),
      "\r\nuptime_in_seconds:", uptime_s, "\r\nuptime_in_days:", uptime_s / 86'400, "\r\n");
}

std::string budget_lines(RedisClient& client) {
  const MemoryBudget& budget = client.memory().budget();
  std::string lines =
      absl::StrCat("memory_budget:", budget.total(), "\r\nclient_memory:", budget.used(),
                   "\r\nmax_client_memory:", budget.limit(), "\r\nslowed_clients:", budget.slowed(),
                   "\r\nevicted_clients:", budget.disconnected(), "\r\n");
  absl::StrAppend(&lines, "number_of_cached_scripts:", client.access().scripts.count(), "\r\n");
  for (const MemoryBudget::Use& use : budget.uses())
    absl::StrAppend(&lines, "charged_", use.kind, ":", use.bytes, "\r\n");
  return lines;
}

std::string replication_section(RedisClient& client, const PrimaryFinder::Node& master) {
  std::string lines =
      master.is_self
          ? "role:master\r\n"
          : absl::StrCat("role:slave\r\nmaster_host:", master.host, "\r\nmaster_port:", master.port,
                         "\r\nmaster_link_status:up\r\nslave_read_only:0\r\n");
  lines += "connected_slaves:0\r\n";
  const Ring now(client.access().nodes.ring);  // one version
  const auto& pins = now.topology().pins;
  if (const auto pin = pins.find(client.database().name()); pin != pins.end())
    absl::StrAppend(&lines, "pinned_to:", pin->second.region, "\r\n");
  return lines;
}

Task<RedisReply> collect_info(RedisClient& client, Args args) {
  RedisAccess& access = client.access();
  InfoText text(std::move(args));
  const redis::SizeLimit limit = selected_size_limit(client);
  DatabaseUsage usage;
  if (text.wants("memory") || text.wants("stats")) usage = co_await usage_for_info(client, limit);
  PrimaryFinder::Node master;
  if (text.wants("replication")) master = co_await reported_master(client);
  RedisCalls::Counts counts;
  // The recent counts follow the node's mode, in which they may cover only its own slots.
  if (text.names("keyspace") || (text.wants("keyspace") && client.mode() != access.mode))
    counts = co_await client.calls().count_all(false);
  else if (text.wants("keyspace"))
    counts = co_await access.recent_counts.get();
  if (counts.error.is_error()) co_return counts.error;
  co_await access.delay(std::chrono::milliseconds(0));  // a shard's thread must not read /proc

  if (text.begin("Server")) text.add(server_section(client));
  if (text.begin("Clients")) add_clients(text, access);
  if (text.begin("Memory")) {
    text.add(memory_section());
    if (limit.max_bytes > 0 && usage.is_complete) text.add("used_memory_dataset", usage.bytes);
    text.add(limit_lines(limit) + budget_lines(client));
    text.add("used_memory_lua", client.memory().budget().used(MemoryKind::kLuaStates));
    text.add("used_memory_scripts", client.memory().budget().used(MemoryKind::kScripts));
  }
  if (text.begin("Persistence")) text.add(kPersistence);
  if (text.begin("Stats")) {
    add_stats(text, access);
    if (usage.is_complete) text.add("evicted_keys", usage.evicted_keys);
  }
  if (text.begin("Replication")) text.add(replication_section(client, master));
  if (text.begin("CPU")) text.add(cpu_section());
  if (text.begin("Commandstats", false)) text.add(access.counts.command_lines());
  if (text.begin("Errorstats")) text.add(access.errors.lines());
  if (text.begin("Latencystats", false)) text.add(access.counts.latency_lines());
  if (text.begin("Cluster"))
    text.add("cluster_enabled", client.mode() == RedisMode::kCluster ? 1 : 0);
  if (text.begin("Keyspace")) add_keyspace(text, counts, client.login());
  co_return text.take();
}

}  // namespace

void handle_info(RedisClient& client, const Args& args, const Done& done) {
  collect_info(client, args).start(done);
}

}  // namespace kv
