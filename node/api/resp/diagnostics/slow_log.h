// The slow commands of this node's clients (SLOWLOG), and the longest time of each second that had
// one (LATENCY). Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "node/base/mutex.h"
#include "node/redis/table/arguments.h"

namespace kv {

class SlowLog {
 public:
  static constexpr std::int64_t kMostEntries = 1024;

  // As CONFIG SET changes them.
  std::atomic<std::int64_t> slower_than_us{10'000};  // negative: nothing is logged
  std::atomic<std::int64_t> max_entries{128};
  std::atomic<std::int64_t> spike_from_ms{0};  // 0: none is noted

  struct Entry {
    std::int64_t at_s = 0;  // since 1970
    std::int64_t us = 0;
    redis::Args args{};
    std::string address{};
    std::string client_name{};
    std::int64_t id = 0;  // set by add()
  };
  void add(Entry entry);
  std::vector<Entry> latest(std::size_t most) const;  // the newest first
  std::size_t size() const;
  void clear();
  std::size_t bytes() const { return bytes_; }

  struct Spike {
    std::int64_t at_s = 0;
    std::int64_t ms = 0;
  };
  struct Spikes {
    std::vector<Spike> recent{};  // the oldest first
    std::int64_t longest_ms = 0;
  };
  void add_spike(Spike spike);
  Spikes spikes() const;
  bool clear_spikes();  // false: there was none

 private:
  mutable Mutex mutex_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mutex_);
  std::int64_t next_id_ ABSL_GUARDED_BY(mutex_) = 0;
  Spikes spikes_ ABSL_GUARDED_BY(mutex_);
  std::atomic<std::size_t> bytes_{0};
};

}  // namespace kv
