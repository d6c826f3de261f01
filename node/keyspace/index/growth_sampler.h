// Picks out growing collections in constant memory, since a replica does not know their sizes.
//
// Collections share a few counters of their net growth. Whichever fills a counter is picked. So a
// collection is picked about once for every `interval` leaves that it grows by, and a queue of
// steady length hardly ever. Every `prefix` is a Collection::prefix. Not thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "node/base/hash.h"

namespace kv {

class GrowthSampler {
 public:
  explicit GrowthSampler(std::size_t interval) : interval_(interval) {}

  // Records a new leaf, and returns whether its collection is picked.
  bool note_added(std::string_view prefix) {
    // The counters are reassigned now and then, so that one collection cannot mask another forever.
    if (++added_ % kReassignAfter == 0) multiplier_ *= kOddConstant;
    std::uint32_t& growth = counter_of(prefix);
    if (++growth < interval_) return false;
    growth = 0;
    return true;
  }

  void note_removed(std::string_view prefix) {
    if (std::uint32_t& growth = counter_of(prefix); growth > 0) --growth;
  }

 private:
  static constexpr unsigned kBits = 5;
  static constexpr std::uint64_t kReassignAfter = 8192;
  static constexpr std::uint64_t kOddConstant = 0x9e3779b97f4a7c15;

  std::uint32_t& counter_of(std::string_view prefix) {
    return counters_[stable_hash(prefix) * multiplier_ >> (64 - kBits)];
  }

  const std::size_t interval_;
  std::uint64_t added_ = 0;
  std::uint64_t multiplier_ = 1;
  std::array<std::uint32_t, 1U << kBits> counters_{};
};

}  // namespace kv
