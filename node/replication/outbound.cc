#include "node/replication/outbound.h"

#include "node/base/check.h"
#include "node/base/simulation.h"

namespace kv {

void Outbound::clear() {
  sent_.clear();
  bytes_ = 0;
  paused_ = false;
}

void Outbound::connect() {
  clear();
  up_ = true;
}

void Outbound::disconnect() {
  clear();
  up_ = false;
}

bool Outbound::admit(Partition partition, Dot dot, std::size_t bytes, Instant now,
                     std::size_t writes) {
  if (!up_ || paused_) return false;
  bool is_full = !sent_.empty() && bytes_ + bytes > max_bytes_;
  if (KV_PLANTED(kWindowUnbounded)) is_full = false;
  if (is_full) {
    paused_ = true;
    return false;
  }
  sent_.push_back({partition, dot, bytes, now, writes});
  bytes_ += bytes;
  return true;
}

bool Outbound::acknowledge(Partition partition, const Clock& dots) {
  // Acknowledgements come in the order of sending but for what another partition's or an earlier message delayed, so the
  // search ends soon after the front.
  std::uint64_t left = dots.count();
  for (auto it = sent_.begin(); it != sent_.end() && left > 0; ++it) {
    if (it->acknowledged || it->partition != partition || !dots.contains(it->dot)) continue;
    it->acknowledged = true;
    left -= std::min<std::uint64_t>(left, it->writes);
  }
  while (!sent_.empty() && sent_.front().acknowledged) {
    KV_CHECK(bytes_ >= sent_.front().bytes, "what is acknowledged was counted");
    bytes_ -= sent_.front().bytes;
    sent_.pop_front();
  }
  if (!paused_ || !sent_.empty()) return false;
  paused_ = false;
  return true;
}

bool Outbound::give_up_overdue(Instant now) {
  if (next_overdue() > now) return false;
  clear();
  return true;
}

}  // namespace kv
