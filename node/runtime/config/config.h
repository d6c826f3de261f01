// A cluster's configuration file: one TOML file, the same for every node of the cluster.
//
// settings.h lists the settings, and docs/configuration.md explains them. Everything in a file is checked. A key that is not known is
// refused, never ignored: a misspelt limit would otherwise be no limit.
//
// Errors are for the person who wrote the file: one line for each thing that is wrong, in the order
// of the file, as "FILE:LINE: found WHAT; expected WHAT".
//
// Plain data and pure functions, but for load_config, which reads a file. Safe from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/base/types.h"
#include "node/runtime/config/environment.h"
#include "node/runtime/config/settings.h"
#include "node/runtime/log/log.h"

namespace kv {

#define KV_MEMBER(type, name, initial, rule, sentence) type name = initial;

struct ConfigNode {
  KV_NODE_SETTINGS(KV_MEMBER)
};

// Sizes in bytes, times in milliseconds.
struct Config {
  KV_CLUSTER_SETTINGS(KV_MEMBER)
  std::vector<ConfigNode> nodes;  // in the order of the file; at least one

  struct Storage {
    KV_STORAGE_SETTINGS(KV_MEMBER)
  } storage;
  struct Limits {
    KV_LIMITS_SETTINGS(KV_MEMBER)
  } limits;
  struct Replication {
    KV_REPLICATION_SETTINGS(KV_MEMBER)
  } replication;
  struct Clock {
    KV_CLOCK_SETTINGS(KV_MEMBER)
  } clock;
  struct Server {
    KV_SERVER_SETTINGS(KV_MEMBER)
  } server;
  struct Tls {
    KV_TLS_SETTINGS(KV_MEMBER)
  } tls;
  struct Log {
    KV_LOG_SETTINGS(KV_MEMBER)
  } log;
};

#undef KV_MEMBER

constexpr std::size_t kMaxConfigBytes = 1 << 20;
constexpr std::size_t kMaxConfigLineBytes = 1024;

// NOT_FOUND or PERMISSION_DENIED when the file cannot be read, INVALID_ARGUMENT for what is in it.
absl::StatusOr<Config> load_config(const std::string& path, bool joins = false,
                                   const std::vector<Variable>& variables = {});

// `filename`: for the errors only. `joins`: of a node that asks a member about the cluster. So the file need not describe it, and
// `bucket_replicas` does not count. `variables`: settings that count instead of those in the file.
absl::StatusOr<Config> parse_config(std::string_view text, const std::string& filename,
                                    bool joins = false,
                                    const std::vector<Variable>& variables = {});

// One line for each node: id, client address, peer address, zone ("-" if none) and, if it has one,
// region, with tabs between.
std::string list_nodes(const Config& config);

}  // namespace kv
