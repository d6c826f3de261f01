// What scripts write with redis.log. They cannot fill a disk with it. Thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "node/base/mutex.h"
#include "node/runtime/log/log.h"

namespace kv::scripts {

class ScriptLog {
 public:
  using Clock = std::chrono::steady_clock;

  static constexpr std::size_t kBytesOfLine = 1024;
  static constexpr std::size_t kLinesAMinute = 1000;
  static constexpr std::size_t kBytesAMinute = 128 * 1024;

  static ScriptLog& of_node();

  // `text`: the first kBytesOfLine of a message that has `bytes`.
  void write(log::Level level, std::string_view text, std::size_t bytes,
             Clock::time_point now = Clock::now());
  // About every second. Once a minute is over, it logs how much was left out.
  void tick(Clock::time_point now = Clock::now());

  std::uint64_t lines_left_out() const;  // since the start

 private:
  struct Amount {
    std::uint64_t lines = 0;
    std::uint64_t bytes = 0;
  };

  mutable Mutex mutex_;
  Clock::time_point until_ ABSL_GUARDED_BY(mutex_){};  // the end of this minute
  Amount written_ ABSL_GUARDED_BY(mutex_);
  Amount left_out_ ABSL_GUARDED_BY(mutex_);
  std::uint64_t all_left_out_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace kv::scripts
