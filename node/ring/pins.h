// Redis databases whose only primary is in one region: the versions of the topology that say so.
//
// Pure functions, like those of plan.h. A plan stays as it is.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "node/ring/topology.h"

namespace kv {

constexpr std::size_t kMaxPins = 256;

struct PinChange {
  std::string bucket{};
  std::string region{};        // empty: the pin is removed
  std::uint32_t bucket_n = 0;  // as in Pin
};

// `now` itself if the bucket is pinned there already. The caller has checked what kind of bucket it is.
absl::StatusOr<Topology> pinned(const Topology& now, const PinChange& change);

// FAILED_PRECONDITION if a database would be left without a replica in its region.
absl::Status check_pins(const Topology& topology);

}  // namespace kv
