// Keeps a number of requests under way at nodes, and notes how long each took: a closed loop, or at a given rate. Costs little, for it may share
// its processors with the nodes: few threads, messages that are used again, no retries.
#pragma once

#include <absl/status/statusor.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/src/load/histogram.h"
#include "client/src/load/workload.h"
#include "kv/credentials.h"
#include "kv/types.h"

namespace kv::client::load {

struct LoadOptions {
  std::vector<std::string> endpoints{};  // the callers are spread over them
  std::string bucket{};
  Level level = Level::kQuorum;
  Durability durability = Durability::kOs;
  std::chrono::milliseconds timeout = kDefaultTimeout;  // of each request
  std::size_t callers = 32;                             // requests under way at once
  std::size_t pipeline = 1;  // operations in one request; more than 1: in a Batch
  // Operations a second, of all callers together; 0: as many as are answered. Their times then count from when they were due, so that
  // none that had to wait for a caller looks quick.
  std::uint64_t rate = 0;
  std::size_t value_size = 100;
  std::chrono::milliseconds warmup{2'000};  // answered but not counted
  std::chrono::milliseconds duration{10'000};
  Credentials credentials{};
  bool unary_only = false;  // Otherwise single gets and puts share streams, as in the library.
  bool request_ids = true;
};

// What became of all operations of one kind.
struct Outcomes {
  Histogram latency{};  // of those that succeeded
  std::uint64_t errors = 0;
  std::uint64_t absent = 0;  // of those that succeeded: gets that found no value
};

struct LoadReport {
  std::array<Outcomes, kKinds> by_kind{};
  std::chrono::nanoseconds measured{0};
  std::uint64_t streamed = 0;  // Operations that succeeded on a shared stream.
  // Different reasons of errors, and how often each was given. Only some, when there are many.
  std::vector<std::pair<Failure, std::uint64_t>> failures{};
};

class LoadGenerator {
 public:
  // Connects to every endpoint. kInvalidArgument: one is malformed; kUnavailable: one cannot be connected to within the
  // timeout. `workload` outlives the generator.
  static absl::StatusOr<std::unique_ptr<LoadGenerator>> create(const LoadOptions& options,
                                                               Workload& workload);
  ~LoadGenerator();
  LoadGenerator(const LoadGenerator&) = delete;
  LoadGenerator& operator=(const LoadGenerator&) = delete;

  // Once: begins to send, and returns at once.
  void start();

  // Ends it before its time. Safe in any thread.
  void stop();

  // Operations answered since start(), with those of the warm-up, and how many of them failed.
  std::pair<std::uint64_t, std::uint64_t> answered() const;

  // After start(): waits for the end, and for the answers to what is still under way then.
  LoadReport finish();

 private:
  class Worker;
  struct Shared;

  LoadGenerator(const LoadOptions& options, Workload& workload);

  std::unique_ptr<Shared> shared_;
  std::vector<std::unique_ptr<Worker>> workers_;
};

}  // namespace kv::client::load
