#include "node/runtime/shard/live_ring.h"

#include <algorithm>
#include <iterator>

namespace kv {

std::shared_ptr<const Ring> LiveRing::accept(const Topology& later) {
  const MutexLock lock(mutex_);
  if (later.version <= latest_.version()) return nullptr;
  latest_.take(later);
  return told_[later.version] = std::make_shared<const Ring>(latest_);
}

bool LiveRing::on_shown(std::uint32_t shard, std::uint64_t version) {
  const MutexLock lock(mutex_);
  versions_[shard] = version;
  const auto later = told_.upper_bound(*std::min_element(versions_.begin(), versions_.end()));
  if (later == told_.begin()) return false;
  shown_.take(*std::prev(later)->second);
  told_.erase(told_.begin(), later);
  return true;
}

}  // namespace kv
