// Where the snapshots of a bucket's partitions are held (node/coordinator/scans/snapshot_reads.h). The client keeps this, as bytes, so its scan can
// go on at any node. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/ring/ring.h"

namespace kv {

struct BucketSnapshot {
  struct Part {
    NodeIndex holder{};
    std::uint64_t number = 0;  // 0: it was not taken
  };
  Partition first{};
  std::vector<Part> parts{};  // of each partition from that one on
};

std::string encode_snapshot(const BucketSnapshot& snapshot);
absl::StatusOr<BucketSnapshot> decode_snapshot(std::string_view bytes, const Ring& ring);

}  // namespace kv
