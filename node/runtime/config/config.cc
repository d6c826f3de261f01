#include "node/runtime/config/config.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstdio>
#include <map>
#include <memory>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/config/config_reader.h"
#include "node/runtime/config/memory_plan.h"
#include "node/runtime/config/toml_tree.h"

namespace kv {
namespace {

using Section = ConfigReader::Section;

// Reads a setting of `section` into the member of `into` that has its name.
#define KV_READ(type, name, initial, rule, sentence) reader.read(section, #name, rule, into.name);

void read_cluster(ConfigReader& reader, Config& into, bool joins) {
  Section section = reader.root();
  section.is_partial = joins;
  KV_CLUSTER_SETTINGS(KV_READ)
  if (!std::has_single_bit(into.partitions))
    reader.add_error(ConfigReader::line_of(section, "partitions"),
                     absl::StrCat("partitions = ", into.partitions),
                     absl::StrCat("a power of two from 1 to ", kMaxPartitions));
  if (joins) into.bucket_replicas.clear();  // as the cluster has it
}

// Where an id or address was used first, for the error about its second use.
class Uses {
 public:
  explicit Uses(ConfigReader& reader) : reader_(reader) {}

  void add(const Section& node, const std::string& key, const std::string& value) {
    if (value.empty()) return;  // absent or refused already
    const int line = ConfigReader::line_of(node, key);
    const auto [at, is_new] = lines_.try_emplace(value, line);
    if (is_new) return;
    const std::string first =
        at->second < kFirstVariable ? absl::StrCat("line ", at->second) : reader_.place(at->second);
    reader_.add_error(line, absl::StrCat("node.", key, " = \"", value, "\" again"),
                      absl::StrCat("one that is not used yet; ", first, " has it"));
  }

 private:
  ConfigReader& reader_;
  std::map<std::string, int> lines_;
};

// Where the node itself listens. That may be all addresses of its machine ("0.0.0.0:7101"), so several nodes may say the same.
void check_listening(ConfigReader& reader, const Section& section, const ConfigNode& node) {
  const std::string& for_clients = node.listen_client.empty() ? node.client : node.listen_client;
  const std::string& for_peers = node.listen_peer.empty() ? node.peer : node.listen_peer;
  const bool listens_elsewhere = !node.listen_client.empty() || !node.listen_peer.empty();
  if (listens_elsewhere && for_clients == for_peers)
    reader.add_error(
        std::max(ConfigReader::line_of(section, "listen_client"),
                 ConfigReader::line_of(section, "listen_peer")),
        absl::StrCat("a node that listens at \"", for_peers, "\" for clients and for other nodes"),
        "two addresses");
  const auto refuse = [&](const char* key, const std::string& address, const char* expected) {
    reader.add_error(ConfigReader::line_of(section, key),
                     absl::StrCat("node.", key, " = \"", address, "\""), expected);
  };
  const auto is_taken = [&](const std::string& address) {
    return !address.empty() && (address == for_clients || address == for_peers);
  };
  constexpr const char* kFree = "an address that the node does not use for clients or other nodes";
  if (is_taken(node.metrics)) refuse("metrics", node.metrics, kFree);
  if (is_taken(node.redis)) {
    refuse("redis", node.redis, kFree);
  } else if (!node.redis.empty() && node.redis == node.metrics) {
    refuse("redis", node.redis, "an address that the node does not use for its metrics");
  }
  if (is_taken(node.http) ||
      (!node.http.empty() && (node.http == node.metrics || node.http == node.redis)))
    refuse("http", node.http, "an address that the node uses for nothing else");
}

void check_region(ConfigReader& reader, const Section& section, const ConfigNode& node,
                  const ConfigNode& first) {
  if (node.region.empty() == first.region.empty()) return;
  const bool has_one = !node.region.empty();
  reader.add_error(ConfigReader::line_of(section, has_one ? "region" : "id"),
                   absl::StrCat("a region for node \"", has_one ? node.id : first.id,
                                "\" and none for \"", has_one ? first.id : node.id, "\""),
                   "a region for all nodes, or for none");
}

void read_nodes(ConfigReader& reader, Config& config, bool joins) {
  Uses ids(reader);
  Uses addresses(reader);
  for (const Section& section : reader.sections("node")) {
    ConfigNode into;
    KV_NODE_SETTINGS(KV_READ)
    ids.add(section, "id", into.id);
    addresses.add(section, "client", into.client);
    addresses.add(section, "peer", into.peer);
    check_listening(reader, section, into);
    if (!config.nodes.empty()) check_region(reader, section, into, config.nodes.front());
    config.nodes.push_back(into);
  }
  if ((config.nodes.empty() && !joins) || config.nodes.size() > kMaxNodes) {
    reader.add_error(1, absl::StrCat(config.nodes.size(), " nodes"),
                     absl::StrCat("1 to ", kMaxNodes, " sections [[node]]"));
  }
  for (const std::uint32_t each : config.bucket_replicas)
    if (each > config.nodes.size() && !config.nodes.empty())
      reader.add_error(1,
                       absl::StrCat("bucket_replicas with ", each, " in it, and ",
                                    config.nodes.size(), " nodes"),
                       "at most as many replicas as there are nodes");
}

#define KV_READ_SECTION(name, list)                \
  {                                                \
    const Section section = reader.section(#name); \
    auto& into = config.name;                      \
    list(KV_READ)                                  \
  }

void read_sections(ConfigReader& reader, Config& config) { KV_SECTIONS(KV_READ_SECTION) }

void check_tls(ConfigReader& reader, const Config::Tls& tls) {
  std::string missing;
  int line = tls.required == TlsRequired::kNothing ? 0 : reader.line_of("tls", "required");
  for (const auto& [name, path] :
       {std::pair{"certificate", &tls.certificate}, std::pair{"key", &tls.key},
        std::pair{"authority", &tls.authority}}) {
    if (path->empty())
      absl::StrAppend(&missing, missing.empty() ? "" : ", ", name);
    else
      line = reader.line_of("tls", name);
  }
  if (line != 0 && !missing.empty())
    reader.add_error(line, "[tls] without " + missing,
                     "certificate, key and authority, which dunlin-certificates makes");
}

void check_memory(ConfigReader& reader, const Config& config) {
  const std::uint64_t given = config.limits.memory_bytes;
  if (given == 0 || plan_memory(config, {}).total() <= given) return;
  Config larger = config;  // some parts grow with the budget
  for (std::uint64_t total = 0;
       (total = plan_memory(larger, {}).total()) > larger.limits.memory_bytes;)
    larger.limits.memory_bytes = (total + kMiB - 1) / kMiB * kMiB;
  reader.add_error(reader.line_of("limits", "memory_bytes"),
                   absl::StrCat("limits.memory_bytes = ", given / kMiB,
                                " MiB, too little for the other settings"),
                   absl::StrCat("at least \"", larger.limits.memory_bytes / kMiB,
                                "MiB\"; or lower or remove block_cache_bytes, write_buffer_bytes, "
                                "max_pending_bytes, max_replication_in_flight_bytes or shards"));
}

void check_together(ConfigReader& reader, const Config& config) {
  check_memory(reader, config);
  check_tls(reader, config.tls);
  if (config.replication.failure_timeout_ms < 2 * config.replication.heartbeat_interval_ms)
    reader.add_error(
        std::max(reader.line_of("replication", "failure_timeout_ms"),
                 reader.line_of("replication", "heartbeat_interval_ms")),
        absl::StrCat("replication.failure_timeout_ms = ", config.replication.failure_timeout_ms,
                     " with heartbeat_interval_ms = ", config.replication.heartbeat_interval_ms),
        "a timeout of at least twice the interval, so that one late answer is not a failure");
  for (const std::uint32_t number : config.server.redis_databases)
    if (config.server.strict_databases.contains(number))
      reader.add_error(reader.line_of("server", "redis_databases"),
                       absl::StrCat(number, " in both server.redis_databases and strict_databases"),
                       "each database in one of them");
  for (const std::uint32_t number : config.server.slot_databases) {
    const bool is_strict = config.server.strict_databases.contains(number);
    if (is_strict || config.server.redis_databases.contains(number))
      reader.add_error(reader.line_of("server", "slot_databases"),
                       absl::StrCat(number, " in both server.slot_databases and ",
                                    is_strict ? "strict_databases" : "redis_databases"),
                       "each database in one of them");
  }
  if (config.server.shards > config.partitions)
    reader.add_error(reader.line_of("server", "shards"),
                     absl::StrCat("server.shards = ", config.server.shards, " with ",
                                  config.partitions, " partitions"),
                     "at most one shard for each partition");
}

// Bounds on what the parser is given: its recursion follows the length of a line.
absl::Status check_lengths(std::string_view text, const std::string& filename) {
  if (text.size() > kMaxConfigBytes) {
    return absl::InvalidArgumentError(absl::StrCat(filename, ":1: found ", text.size(),
                                                   " bytes; expected at most ", kMaxConfigBytes));
  }
  int line = 1;
  for (std::size_t start = 0; start < text.size(); ++line) {
    const std::size_t end = std::min(text.find('\n', start), text.size());
    if (end - start > kMaxConfigLineBytes) {
      return absl::InvalidArgumentError(absl::StrCat(filename, ":", line, ": found a line of ",
                                                     end - start, " bytes; expected at most ",
                                                     kMaxConfigLineBytes));
    }
    start = end + 1;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Config> parse_config(std::string_view text, const std::string& filename, bool joins,
                                    const std::vector<Variable>& variables) {
  if (const absl::Status lengths = check_lengths(text, filename); !lengths.ok()) return lengths;
  absl::StatusOr<TomlValue> tree = parse_toml(text, filename);
  if (!tree.ok()) return tree.status();
  add_variables(variables, *tree);
  std::vector<std::string> names;
  names.reserve(variables.size());
  for (const Variable& variable : variables) names.push_back(variable.name);
  ConfigReader reader(*tree, filename, names);
  Config config;
  read_cluster(reader, config, joins);
  read_nodes(reader, config, joins);
  read_sections(reader, config);
  check_together(reader, config);
  if (const absl::Status errors = reader.finish(); !errors.ok()) return errors;
  return config;
}

absl::StatusOr<Config> load_config(const std::string& path, bool joins,
                                   const std::vector<Variable>& variables) {
  const auto failed = [&path] {
    return absl::ErrnoToStatus(errno, absl::StrCat("cannot read the configuration ", path));
  };
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rb"),
                                                             std::fclose);
  if (file == nullptr) return failed();
  std::string text(kMaxConfigBytes + 1, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), file.get()));
  if (std::ferror(file.get()) != 0) return failed();
  return parse_config(text, path, joins, variables);
}

std::string list_nodes(const Config& config) {
  std::string lines;
  for (const ConfigNode& node : config.nodes) {
    absl::StrAppend(&lines, node.id, "\t", node.client, "\t", node.peer, "\t",
                    node.zone.empty() ? std::string("-") : node.zone,
                    node.region.empty() ? "" : "\t", node.region, "\n");
  }
  return lines;
}

}  // namespace kv
