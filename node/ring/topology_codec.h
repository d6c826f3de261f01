// The document of node/ring/topology.h as bytes, on disk and between nodes. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "node/ring/topology.h"

namespace kv {

// Equal documents give equal bytes. The first byte is the format. So a release that does not know
// the format cannot read the document, and never stores or proposes a copy that lacks it.
std::string encode_topology(const Topology& topology);

// DATA_LOSS when the bytes are damaged, or no document that makes sense.
// FAILED_PRECONDITION when its format is above kLatestFormat.
absl::StatusOr<Topology> decode_topology(std::string_view bytes);

}  // namespace kv
