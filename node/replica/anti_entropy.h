// The sending side of anti-entropy: builds the page that answers a peer's request. The peer joins it
// with Replica::apply_page().
#pragma once

#include <cstddef>

#include "node/replica/replica.h"

namespace kv {

struct PageLimits {
  std::size_t bytes = 256 * 1024;  // As item_bytes() counts them. The last object may exceed this.
  std::size_t dots = 4096;         // The most log entries, or request records, in one page.
};

// Returns the next page of what the requester lacks.
//
// Normally the dot log names the objects. If it no longer names all missing dots, the page only lists
// those in `unnamed`, and the requester must ask for a full transfer. That walks all objects in key
// order, and then the request ids. A corrupt replica omits what it cannot read from the log's pages,
// and refuses a full transfer with UNAVAILABLE.
absl::StatusOr<SyncPage> answer_sync(const Replica& replica, const storage::View& view,
                                     const SyncRequest& request, const PageLimits& limits);

// Returns an answer to the request that has the replica's clocks and no items.
SyncPage empty_answer(const Replica& replica, const SyncRequest& request);

// Like answer_sync(), but the page has all that the requester lacks, or else only `needs_snapshot`.
absl::StatusOr<SyncPage> answer_whole(const Replica& replica, const storage::View& view,
                                      const SyncRequest& request, const PageLimits& limits);

}  // namespace kv
