// The pages of anti-entropy: builds the one that answers a peer's request, and limits how much of it
// the peer joins at once with Replica::apply_page().
#pragma once

#include <cstddef>
#include <optional>
#include <span>

#include "node/replica/replica.h"

namespace kv {

// Sorts after every storage key. A full transfer whose cursor starts with it is sending request ids.
constexpr char kBehindAllKeys[] = "\xff";

// Joining a page reads the receiver's own objects of the same keys, which may be far larger than the
// page. One step reads about so many times PageLimits::bytes of them at most.
constexpr std::size_t kLocalBytesPerPageByte = 16;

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

// Returns how many of `items` can be joined by reading about `max_bytes` of the replica's objects. That
// is at least one, if there is any. Items that must arrive together are not separated.
absl::StatusOr<std::size_t> count_joinable(const Replica& replica, const storage::View& view,
                                           std::span<const Item> items, std::size_t max_bytes);

// If joining the page would read more than about `max_bytes` of the replica's objects, returns its
// first part, as if the sender had cut it there. Otherwise returns nullopt.
absl::StatusOr<std::optional<SyncPage>> shorten_page(const Replica& replica,
                                                     const storage::View& view,
                                                     const SyncPage& page, std::size_t max_bytes);

}  // namespace kv
