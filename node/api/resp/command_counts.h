// How often each command was sent, how long the answers took, and how many were errors: INFO commandstats. And how long all commands
// took together. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/messages/redis_reply.h"
#include "node/service/request_meter.h"

namespace kv {

class CommandCounts {
 public:
  // By their numbers.
  explicit CommandCounts(const std::vector<std::string_view>& names)
      : names_(names), counts_(names.size()) {}

  // Of one command. Those that are answered together are added together: all connections share the counts.
  struct Sample {
    std::size_t number = kNone;
    std::int64_t us = 0;
    bool is_rejected = false;  // not begun
    bool has_failed = false;
  };
  static constexpr std::size_t kNone = SIZE_MAX;
  static Sample sample(std::size_t number, std::int64_t us, const RedisReply& reply);
  void add(const Sample* first, const Sample* end);
  void clear();
  std::string lines() const;  // as INFO has them

  // Since the start, whatever was cleared.
  using Times = std::array<std::uint64_t, RequestMeter::kBoundsUs.size() + 1>;  // by class
  Times times() const;

 private:
  struct Count {
    std::atomic<std::uint64_t> calls{0};
    std::atomic<std::uint64_t> us{0};
    std::atomic<std::uint64_t> rejected{0};  // not begun
    std::atomic<std::uint64_t> failed{0};
  };
  const std::vector<std::string_view>& names_;
  std::vector<Count> counts_;
  std::array<std::atomic<std::uint64_t>, std::tuple_size_v<Times>> times_{};
};

}  // namespace kv
