// Request records as disk formats 1 and 2 store them: one table for the partition, and a second
// index by age from which they expire one by one.
//
// A replica adds records here until the cluster has voted for format 3. They are not converted:
// RequestIndex keeps finding them until the last one has expired.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "node/replica/requests/request_limits.h"
#include "node/replica/requests/request_table.h"
#include "node/replica/step.h"

namespace kv::legacy_requests {

RequestTable table(Partition partition);

// Stores a record that is not stored yet.
void add(storage::WriteBatch& batch, Partition partition, const storage::RequestRecord& request);

struct Progress {
  std::size_t visited = 0;
  std::size_t dropped = 0;
};
// Visits up to `limit` records whose window has passed at `wall`, and drops them unless they are
// kept for an absent replica. `size` is the number of all request records of the partition.
absl::StatusOr<Progress> drop_old(Transaction& tx, Partition partition, std::uint64_t size,
                                  WallMs wall, const RequestLimits& limits, std::size_t limit,
                                  absl::FunctionRef<bool(Dot)> is_stable);

// Returns the number of records up to the time `until`, at most `most`, or 0 if the read fails.
std::uint64_t count_until(const storage::View& view, Partition partition, WallMs until,
                          std::size_t most);

}  // namespace kv::legacy_requests
