#include "node/runtime/shard/cache_shares.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace kv {
namespace {

constexpr std::size_t kKeptPartOfShare = 8;

// Raises `sizes` towards `wishes` by equal amounts, until their sum reaches `total`.
void raise_fairly(std::vector<std::size_t>& sizes, const std::vector<std::size_t>& wishes,
                  std::size_t total) {
  std::vector<std::pair<std::size_t, std::size_t>> lacking;  // The bytes, and the shard.
  for (std::size_t i = 0; i < sizes.size(); ++i)
    if (wishes[i] > sizes[i]) lacking.emplace_back(wishes[i] - sizes[i], i);
  std::sort(lacking.begin(), lacking.end());
  std::size_t left = total - std::accumulate(sizes.begin(), sizes.end(), std::size_t{0});
  std::size_t takers = lacking.size();
  for (const auto& [bytes, shard] : lacking) {
    const std::size_t given = std::min(bytes, left / takers--);
    sizes[shard] += given;
    left -= given;
  }
}

}  // namespace

CacheShares::CacheShares(std::size_t total_bytes, std::size_t shards)
    : total_bytes_(total_bytes), shares_(shards, Share{.budget = total_bytes / shards}) {}

std::size_t CacheShares::budget_of(std::size_t shard) const {
  const MutexLock lock(mutex_);
  return shares_[shard].budget;
}

std::vector<std::size_t> CacheShares::targets(Instant now) const {
  const std::size_t count = shares_.size();
  std::vector<std::size_t> sizes(count, total_bytes_ / count / kKeptPartOfShare);
  std::vector<std::size_t> wishes(count);
  for (const bool includes_idle : {false, true}) {
    for (std::size_t i = 0; i < count; ++i)
      if (includes_idle || now < shares_[i].busy_until) wishes[i] = shares_[i].wanted;
    raise_fairly(sizes, wishes, total_bytes_);
  }
  wishes.assign(count, total_bytes_);
  raise_fairly(sizes, wishes, total_bytes_);
  return sizes;
}

void CacheShares::adjust(std::size_t shard, Use use, Instant now,
                         const std::function<void(std::size_t bytes)>& resize) {
  std::size_t budget = 0;
  {
    const MutexLock lock(mutex_);
    Share& own = shares_[shard];
    own.wanted = use.bytes + use.bytes / 2;
    if (use.lookups - own.lookups >= kBusyLookups) {
      own.lookups = use.lookups;
      own.busy_until = after_ms(now, kIdleMs);
    }
    std::size_t unassigned = total_bytes_;
    for (const Share& each : shares_) unassigned -= each.budget;
    const std::size_t filled = std::min(use.bytes, own.budget);
    budget = std::clamp(targets(now)[shard], filled - std::min(filled, kShrinkStepBytes),
                        own.budget + unassigned);
    if (budget == own.budget) return;
    own.budget = std::max(own.budget, budget);
  }
  resize(budget);
  const MutexLock lock(mutex_);
  shares_[shard].budget = budget;
}

}  // namespace kv
