// Every setting, once: type, name, default, what it may be (rules.h), and one sentence.
//
// Config (config.h) has a member for each, the parser reads them, and `kvnode --settings` prints them. A new one is a line here, a row in
// docs/configuration.md, which a test compares with this list, and the code that uses it. What settings demand of each other is in
// config.cc.
#pragma once

#include <cstddef>
#include <cstdint>

#include "node/base/limits.h"

namespace kv {

constexpr std::int64_t kMinuteMs = 60'000;
constexpr std::int64_t kHourMs = 60 * kMinuteMs;
constexpr std::uint64_t kKiB = 1 << 10;
constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kGiB = 1 << 30;
constexpr std::uint64_t kTiB = 1024 * kGiB;

// Whatever is bounded in bytes must hold the largest request, or that request could never pass.
constexpr std::uint64_t kMinQueueBytes = 2 * kMaxBatchBytes;

enum class TlsRequired : std::uint8_t { kNothing, kNodes, kEverything };
enum class RedisMode : std::uint8_t { kStandalone, kReplicated, kCluster };

}  // namespace kv

// clang-format off

// Before the first section.
#define KV_CLUSTER_SETTINGS(X) \
  X(std::string, cluster, "", rule::required(rule::name("dunlin")), \
    "A node rejects a data directory or a peer of another cluster.") \
  X(std::uint32_t, partitions, 64, rule::number(1, kMaxPartitions), \
    "Parts of the key space, a power of two.") \
  X(std::uint32_t, replicas, 3, rule::number(1, kMaxReplicas), \
    "Nodes that hold each key (N).") \
  X(std::set<std::uint32_t>, bucket_replicas, {}, rule::numbers(1, kMaxReplicas), \
    "Other numbers of replicas that buckets may have.") \
  X(Level, default_level, Level::kQuorum, \
    rule::one_of<Level>({{"quorum", Level::kQuorum}, {"local", Level::kLocal}}), \
    "The consistency level of plain reads and writes that name none.")

// [[node]], once for each.
#define KV_NODE_SETTINGS(X) \
  X(std::string, id, "", rule::required(rule::name("n1")), \
    "Decides, with zone and region, what the node holds.") \
  X(std::string, client, "", rule::required(rule::address("127.0.0.1:7101")), \
    "Where clients connect to it.") \
  X(std::string, peer, "", rule::required(rule::address("127.0.0.1:7201")), \
    "Where the other nodes connect to it.") \
  X(std::string, zone, "", rule::zone("rack1"), \
    "The failure domain: a rack or an availability zone.") \
  X(std::string, region, "", rule::zone("eu"), \
    "Nodes that are near each other. All nodes have one, or none.") \
  X(std::string, listen_client, "", rule::address("0.0.0.0:7101", "client"), \
    "Where it listens for clients, if that is not where they reach it.") \
  X(std::string, listen_peer, "", rule::address("0.0.0.0:7201", "peer"), \
    "Where it listens for the other nodes, if that is not where they reach it.") \
  X(std::string, metrics, "", rule::address("127.0.0.1:7401"), \
    "Where it shows the cluster to a browser, and its metrics.") \
  X(std::string, redis, "", rule::address("127.0.0.1:6379"), \
    "Where Redis clients connect to it.") \
  X(std::string, http, "", rule::address("127.0.0.1:7501"), \
    "Where it serves the HTTP API.")

#define KV_STORAGE_SETTINGS(X) \
  X(std::size_t, block_cache_bytes, 0, rule::bytes(kMiB, kTiB, "what is left of the budget", kGiB), \
    "Memory for data read from disk.") \
  X(std::size_t, write_buffer_bytes, 0, rule::bytes(kMiB, 4 * kGiB, "4 to 32 MiB, by the budget", 16 * kMiB), \
    "Memory for data not yet in tables.") \
  X(std::size_t, change_log_bytes, 128 * kMiB, rule::bytes(kMiB, kTiB), \
    "Log of writes that is kept for watchers that return with a token.") \
  /* Promised: what was acknowledged at durability `os` is on disk after 100 ms. */ \
  X(std::int64_t, sync_interval_ms, 100, rule::ms(1, 100), \
    "How long a write at durability `os` may wait until it is on disk.") \
  X(std::int64_t, expiry_grace_ms, 0, (rule::Number{1, 8760 * kHourMs, " ms", "never", kMinuteMs}), \
    "How long an expired Redis key waits for a replica that is down, before a majority deletes it.") \
  X(bool, expect_data, false, rule::flag(), \
    "Whether the nodes have data, so that none may start on an empty directory.")

#define KV_LIMITS_SETTINGS(X) \
  X(std::size_t, memory_bytes, 0, rule::bytes(192 * kMiB, 4 * kTiB, "1/8 of the memory, more if that is small", 4 * kGiB), \
    "The memory budget, to which all buffers and caches are charged.") \
  X(std::size_t, max_pending_requests, 10'000, rule::number(1, 1'000'000), \
    "Requests that a shard holds at once.") \
  X(std::size_t, max_pending_bytes, 0, rule::bytes(kMinQueueBytes, 64 * kGiB, "64 MiB, less with a small budget", 64 * kMiB), \
    "Size of the requests that a shard holds at once.") \
  X(std::size_t, max_replication_in_flight_bytes, 0, rule::bytes(kMinQueueBytes, 4 * kGiB, "16 MiB, less with a small budget", 16 * kMiB), \
    "Bytes sent to one peer and not yet acknowledged.") \
  X(std::uint64_t, max_dot_log_entries, 250'000, rule::number(100, 1'000'000'000), \
    "Writes of a partition that its log names for replicas that lack them.") \
  X(std::size_t, max_watchers, 1000, rule::number(1, 100'000), \
    "Watches (`kv watch`) at the same time.")

#define KV_REPLICATION_SETTINGS(X) \
  X(std::int64_t, probe_interval_ms, 1000, rule::ms(10, kHourMs), \
    "How often replicas compare what they hold, on average.") \
  X(std::int64_t, heartbeat_interval_ms, 250, rule::ms(10, kMinuteMs), \
    "How often a node sends each peer a heartbeat.") \
  X(std::int64_t, failure_timeout_ms, 2000, rule::ms(20, 10 * kMinuteMs), \
    "A peer silent for this long is not alive.") \
  X(std::size_t, page_bytes, 64 * kKiB, rule::bytes(4 * kKiB, 4 * kMiB), \
    "The size of one page of anti-entropy.") \
  X(std::size_t, scrub_bytes_per_s, 256 * kKiB, rule::bytes(kKiB, kGiB), \
    "How fast the background scrub reads all data, to find corruption.")

#define KV_CLOCK_SETTINGS(X) \
  X(std::int64_t, max_skew_ms, 500, rule::ms(1, kHourMs), \
    "A node whose wall clock is further than this from the majority's uses their time instead.")

#define KV_SERVER_SETTINGS(X) \
  X(std::uint32_t, shards, 0, rule::number(1, 64, "one for every four cores, as memory allows", 2), \
    "How many threads can execute requests at the same time.") \
  X(std::string, redis_password_file, "", rule::file("/etc/dunlin/redis-password"), \
    "The first line is the password of Redis clients.") \
  X(Level, redis_level, Level::kOne, \
    rule::one_of<Level>({{"one", Level::kOne}, {"local", Level::kLocal}, {"quorum", Level::kQuorum}, {"all", Level::kAll}}), \
    "The default consistency level of Redis clients.") \
  X(Durability, redis_durability, Durability::kOs, \
    rule::one_of<Durability>({{"os", Durability::kOs}, {"disk", Durability::kDisk}}), \
    "How durable a Redis write is before it is acknowledged.") \
  X(RedisMode, redis_mode, RedisMode::kStandalone, \
    rule::one_of<RedisMode>({{"standalone", RedisMode::kStandalone}, {"replicated", RedisMode::kReplicated}, \
                             {"cluster", RedisMode::kCluster}}), \
    "What the nodes look like to Redis clients.") \
  X(std::string, redis_master_name, "dunlin", rule::name("dunlin"), \
    "The name that `SENTINEL MASTERS` lists besides `mymaster`.") \
  X(std::set<std::uint32_t>, redis_databases, {}, rule::numbers(0, 15), \
    "Redis databases that are not strict or sharded, and need no majority at their first use.") \
  X(std::set<std::uint32_t>, strict_databases, {}, rule::numbers(0, 15), \
    "The Redis databases that are strict.") \
  X(std::set<std::uint32_t>, slot_databases, {}, rule::numbers(0, 15), \
    "The Redis databases that are divided by the hash slots of Redis Cluster.") \
  X(std::set<std::string>, status_page_hosts, {}, rule::hosts(), \
    "Further host names by which browsers may open the status page.") \
  X(std::set<std::string>, http_hosts, {}, rule::hosts(), \
    "Further host names by which clients may call the HTTP API.")

#define KV_TLS_SETTINGS(X) \
  X(std::string, certificate, "", rule::file("/etc/dunlin/tls/node.crt"), \
    "The node's certificate, with any intermediate certificates.") \
  X(std::string, key, "", rule::file("/etc/dunlin/tls/node.key"), \
    "The private key of that certificate.") \
  X(std::string, authority, "", rule::file("/etc/dunlin/tls/ca.crt"), \
    "The CA certificates for nodes and users.") \
  X(TlsRequired, required, TlsRequired::kNothing, \
    rule::one_of<TlsRequired>({{"nothing", TlsRequired::kNothing}, {"nodes", TlsRequired::kNodes}, \
                               {"everything", TlsRequired::kEverything}}), \
    "Which connections must use TLS.") \
  X(bool, plain_passwords, false, rule::flag(), \
    "Whether users on other machines may send their passwords without TLS.")

#define KV_LOG_SETTINGS(X) \
  X(log::Format, format, log::Format::kHuman, \
    rule::one_of<log::Format>({{"human", log::Format::kHuman}, {"json", log::Format::kJson}}), \
    "Lines for people, or one JSON object a line.") \
  X(log::Level, level, log::Level::kInfo, \
    rule::one_of<log::Level>({{"debug", log::Level::kDebug}, {"info", log::Level::kInfo}, {"warn", log::Level::kWarn}, \
                              {"error", log::Level::kError}}), \
    "Minimum severity to log.")

// In the order of the manual: the section's name, its list, and its member in Config.
#define KV_SECTIONS(X) \
  X(storage, KV_STORAGE_SETTINGS) \
  X(limits, KV_LIMITS_SETTINGS) \
  X(replication, KV_REPLICATION_SETTINGS) \
  X(clock, KV_CLOCK_SETTINGS) \
  X(server, KV_SERVER_SETTINGS) \
  X(tls, KV_TLS_SETTINGS) \
  X(log, KV_LOG_SETTINGS)
