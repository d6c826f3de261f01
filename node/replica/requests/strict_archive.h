// The request ids that have moved from the versions of strict keys into the request index
// (docs/design/strict-keys.md#retries).
//
// A version names the ids that it *archives*. Their records carry the version's dot, and every replica
// that has processed that dot has them. The dot log names only the last of these records, and each
// record names the one before it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "node/replica/requests/request_index.h"
#include "node/resolution/object.h"

namespace kv {

// A version holds at most this many request ids that it does not archive, and as many that it does.
constexpr std::size_t kMaxLineageRequests = 384;

// Returns the records that the version archives, in the order of their writes.
std::vector<storage::RequestRecord> archived_by(const Version& version);

// Returns the latest archived record of each of the names that has one.
absl::StatusOr<std::vector<storage::RequestRecord>> find_archived(
    const RequestIndex& index, const storage::View& view, const std::vector<std::uint64_t>& names);

}  // namespace kv
