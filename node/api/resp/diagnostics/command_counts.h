// How often each command was sent, how long the answers took, and how many were errors: for INFO,
// LATENCY HISTOGRAM and the metrics. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/mutex.h"
#include "node/messages/redis_reply.h"
#include "node/redis/table/command_table.h"
#include "node/service/redis_metrics.h"

namespace kv {

class CommandCounts {
 public:
  // Of one command. Those that are answered together are added together: all connections share the
  // counts.
  struct Sample {
    std::size_t number = kNone;
    std::int64_t us = 0;
    std::uint32_t hits = 0;  // keys that a read has found, as far as its reply tells
    std::uint32_t misses = 0;
    bool is_rejected = false;  // not begun
    bool has_failed = false;
  };
  static constexpr std::size_t kNone = SIZE_MAX;
  static Sample sample(const redis::Command& command, std::int64_t us, const RedisReply& reply);
  void add(const Sample* first, const Sample* end);

  struct Total : RedisMetrics::Command {
    std::uint64_t rejected = 0;  // of its errors
  };
  std::vector<Total> since_start() const;  // by the numbers of the commands
  using Times = std::array<std::uint64_t, RequestMeter::kBoundsUs.size() + 1>;  // by class
  Times times() const;                                                          // of all of them

  // The rest counts from the last reset.
  void reset();
  std::vector<Total> since_reset() const;  // of the commands that were sent
  std::uint64_t hits() const { return hits_; }
  std::uint64_t misses() const { return misses_; }
  std::string command_lines() const;  // INFO commandstats
  std::string latency_lines() const;  // INFO latencystats

  // The last class has no upper bound; it is shown with twice its lower one.
  static std::int64_t bound_us(std::size_t time_class);

 private:
  struct Count {
    std::array<std::atomic<std::uint64_t>, std::tuple_size_v<Times>> times{};
    std::atomic<std::uint64_t> us{0};
    std::atomic<std::uint64_t> rejected{0};
    std::atomic<std::uint64_t> failed{0};
  };
  std::vector<Count> counts_ = std::vector<Count>(redis::command_names().size());
  std::atomic<std::uint64_t> hits_{0};
  std::atomic<std::uint64_t> misses_{0};
  mutable Mutex mutex_;
  std::vector<Total> at_reset_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
