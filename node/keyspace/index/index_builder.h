// Builds stored indexes (stored_indexes.h) in the background on every replica, so that a new primary
// finds them ready.
//
// A collection is queued when it grows, when a command asks for that, or by the *survey*: a single
// pass over the replica's Redis keys that finds the large collections of an earlier disk format. The
// queue and all progress are stored, so the work resumes after a restart.
#pragma once

#include <cstddef>
#include <cstdint>

#include "node/keyspace/keyspace.h"

namespace kv {

// Reads about `limit` leaves, and returns how much of that it used. Less means that no work is left.
// It also replays the redo log of the pages after a start, and asks for checkpoints (index_pages.h).
absl::StatusOr<std::size_t> build_indexes(Keyspace& keyspace, Transaction& tx, std::size_t limit);

// Returns the number of queued collections, up to `limit`, plus 1 while the survey is running.
std::uint64_t index_backlog(const Keyspace& keyspace, const storage::View& view,
                            std::uint64_t limit);

}  // namespace kv
