#include "node/redis/eviction/use_times.h"

#include <algorithm>

#include "node/base/hash.h"

namespace kv::redis {
namespace {

constexpr std::size_t kWays = 4;  // places that a hash can have
constexpr std::uint64_t kTimeBits = (std::uint64_t{1} << 42) - 1;

bool is_entry_of(std::uint64_t entry, std::uint64_t hash) {
  return ((entry ^ hash) & ~kTimeBits) == 0;
}

}  // namespace

std::uint64_t UseTimes::hash_of(std::string_view database, std::string_view key) {
  return stable_hash(key) + 3 * stable_hash(database);
}

WallMs UseTimes::note(std::uint64_t hash, WallMs now) {
  entries_.resize(size_);
  const std::size_t first = hash & (size_ - kWays);
  std::size_t place = first;
  for (std::size_t i = first; i < first + kWays; ++i) {
    if (is_entry_of(entries_[i], hash)) {
      place = i;
      break;
    }
    if ((entries_[i] & kTimeBits) < (entries_[place] & kTimeBits)) place = i;
  }
  const WallMs before = find(hash);
  entries_[place] = (hash & ~kTimeBits) | (static_cast<std::uint64_t>(now.ms) & kTimeBits);
  return before;
}

WallMs UseTimes::find(std::uint64_t hash) const {
  if (entries_.empty()) return {};
  const std::size_t first = hash & (size_ - kWays);
  for (std::size_t i = first; i < first + kWays; ++i)
    if (is_entry_of(entries_[i], hash))
      return WallMs{static_cast<std::int64_t>(entries_[i] & kTimeBits)};
  return {};
}

}  // namespace kv::redis
