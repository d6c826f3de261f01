// What replicas with equal clocks compare in order to find silent differences. The protocol is in
// node/replication/scrub.h, and Replica::mend() repairs an object that differs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/replica/replica.h"

namespace kv {

// True unless the version is a tombstone or expires. Only such *lasting* versions are compared,
// because one replica may drop the others earlier than another.
inline bool is_lasting(const Version& version) { return !drop_time(version).has_value(); }

struct LastingRange {
  std::vector<Item> items;   // The objects, with their lasting versions and their contexts.
  std::string last;          // The last storage key covered, or "" for the end of the partition.
  bool more = false;         // The byte limit cut the range short.
  std::uint64_t digest = 0;  // Covers keys, dots, timestamps and values, but not contexts.
  std::size_t bytes = 0;     // The size of all keys and values that were read.
};

// Reads the storage keys in (after, last] from the engine, up to `max_bytes` but at least one object.
// An empty bound means that end of the partition.
absl::StatusOr<LastingRange> read_lasting(const Replica& replica, const storage::View& view,
                                          const std::string& after, const std::string& last,
                                          std::size_t max_bytes);

}  // namespace kv
