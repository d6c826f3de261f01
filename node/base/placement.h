// How keys are divided among partitions.
#pragma once

#include <cstdint>

#include "proto/shared/hash_slot.h"

namespace kv {

// A bucket's layout is fixed when it is created. Only Redis databases have another one than kHashed.
enum class BucketLayout : std::uint8_t {
  kHashed,  // A hash of the bucket's name and the key selects the partition.
  kSingle,  // All keys are in one partition.
  kSlots,   // Each partition holds one range of hash slots.
};

// The first disk format that has buckets of layout kSlots.
constexpr std::uint32_t kSlotsFormat = 3;

// What determines a key's partition. storage::placement_of() computes it for Ring::partition_of().
struct KeyPlacement {
  std::uint64_t number = 0;  // A hash, or a hash slot.
  bool is_slot = false;

  // Returns the key's partition among `partitions`, which must be a power of two.
  constexpr std::uint32_t among(std::uint32_t partitions) const {
    return static_cast<std::uint32_t>(is_slot ? number * partitions / kHashSlots
                                              : number & (partitions - 1));
  }
  bool operator==(const KeyPlacement&) const = default;
};

}  // namespace kv
