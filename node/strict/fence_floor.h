// How the fences of a partition are raised above those of another cluster, when its backup is
// restored.
//
// A key of a bucket that no client can name is deleted, with KeyWrite::after as the floor. Its
// coordinator proposes a ballot beyond that. Each replica that votes for it refuses all earlier
// ballots from then on, for every key, and every later round needs one of those replicas.
#pragma once

#include <string_view>

#include "node/storage/keys.h"

namespace kv::strict {

constexpr char kFloorBucket[] = "fence floor";

inline bool raises_floor(std::string_view storage_key) {
  return storage::bucket_of(storage_key) == kFloorBucket;
}

}  // namespace kv::strict
