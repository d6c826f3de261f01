#include "node/runtime/shard/foreground_load.h"

namespace kv {

ForegroundLoad& ForegroundLoad::of_process() {
  static ForegroundLoad load;
  return load;
}

void ForegroundLoad::note_busy_peer(Instant now) {
  const MutexLock lock(mutex_);
  peer_busy_until_ = after_ms(now, kPeerBusyMs);
}

bool ForegroundLoad::is_node_busy(Instant now) {
  const MutexLock lock(mutex_);
  if (const std::int64_t ms = elapsed_us(measured_at_, now) / 1000; ms >= kWindowMs) {
    const auto requests = static_cast<std::int64_t>(requests_.exchange(0));
    is_busy_ = requests * 1000 >= kBusyRequestsPerS * ms;
    measured_at_ = now;
  }
  return is_busy_;
}

bool ForegroundLoad::is_cluster_busy(Instant now) {
  if (is_node_busy(now)) return true;
  const MutexLock lock(mutex_);
  return now < peer_busy_until_;
}

}  // namespace kv
