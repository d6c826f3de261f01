// Tells whether the cluster is *busy*: some node serves operations of clients at a notable rate.
// Restores and imports, whose own batches do not count, then yield to those clients. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

#include "node/base/mutex.h"
#include "node/base/time.h"

namespace kv {

class ForegroundLoad {
 public:
  // Health checks and an operator's commands stay below this rate.
  static constexpr std::int64_t kBusyRequestsPerS = 100;
  // The rate is measured over at least this time.
  static constexpr std::int64_t kWindowMs = 200;
  // A peer counts as busy for this long after it has said so in a heartbeat.
  static constexpr std::int64_t kPeerBusyMs = 1000;

  // Returns the one that all ports and connections of this process share.
  static ForegroundLoad& of_process();

  void count_requests(std::uint64_t count) {
    requests_.fetch_add(count, std::memory_order_relaxed);
  }
  void note_busy_peer(Instant now);

  bool is_node_busy(Instant now);
  bool is_cluster_busy(Instant now);

 private:
  std::atomic<std::uint64_t> requests_ = 0;  // Since `measured_at_`.
  Mutex mutex_;
  Instant measured_at_ ABSL_GUARDED_BY(mutex_){};
  bool is_busy_ ABSL_GUARDED_BY(mutex_) = false;
  Instant peer_busy_until_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace kv
