// One run: a cluster, a workload, nemeses; then everything is mended, must become equal, and is read and judged.
//
// Leaves a folder with history.jsonl, verdict.txt, plot.svg, config.toml and each node's log. To be called from the main
// thread before any other has been started: the run enters namespaces of its own. Errors of the machine are thrown.
#pragma once

#include <cstdint>
#include <filesystem>
#include <stdexcept>
#include <string>
#include <vector>

#include "jepsen-style-tests/checkers/verdict.h"
#include "jepsen-style-tests/process/jepsen/client_pool.h"
#include "jepsen-style-tests/workloads/workload.h"

namespace kv::jepsen {

// TLS for everything and required logins: never, all the time, or from plain to that and back .
inline constexpr char kSecurityOff[] = "off";
inline constexpr char kSecurityOn[] = "on";
inline constexpr char kThereAndBack[] = "there-and-back";

struct RunOptions {
  std::string workload{};
  std::vector<std::string> nemeses{};
  std::uint64_t seed = 1;
  std::int64_t seconds = 60;  // of faults
  // After so much of it everything is mended and must become equal.
  std::int64_t round_seconds = 30;
  std::uint32_t nodes = 3;      // 3 to 7
  std::uint32_t regions = 1;    // 1 to 3
  std::int64_t delay_ms = 100;  // the round trip between two of them
  ClientPoolOptions client_pool{};
  std::filesystem::path folder{};  // of the results; empty: one in the build folder, by what is run
  std::string binary{};            // kvnode
  // The kvnode of a release. If set, the cluster starts with it, and is upgraded under load before the faults begin.
  std::string upgrade_from{};
  bool keep_data = false;
  std::string security = kSecurityOff;
};

// What is printed of a run is this, and the evidence.
struct RunResult {
  bool good = false;
  std::uint64_t acknowledged = 0;
  std::uint64_t refused = 0;
  std::uint64_t unknown = 0;
  std::size_t faults = 0;
  std::string text{};  // verdict and evidence, for people
};

// Thrown by run: this machine, or this user, cannot do what the nemeses need. Says what is missing.
struct NotPossible : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// Preconditions: the workload and all nemeses exist; there and back with neither nemeses nor watchers; regions
// if any of them needs some, and then no nemesis that changes the members.
RunResult run(const RunOptions& options);

}  // namespace kv::jepsen
