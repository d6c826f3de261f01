// What replicas with equal clocks compare in order to find silent differences. The protocol is in
// node/replication/scrub.h, and Replica::mend() repairs an object that differs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "node/replica/replica.h"

namespace kv {

// True unless the version is a tombstone or expires.
inline bool is_lasting(const Version& version) { return !drop_time(version).has_value(); }

// True if the version lasts, or is a value that expires after `horizon`. Only such versions are compared,
// because one replica may drop the others earlier than another. A horizon of 0 admits no expiring value.
inline bool outlasts(const Version& version, WallMs horizon) {
  return is_lasting(version) ||
         (horizon.ms > 0 && version.value.has_value() && version.expires > horizon);
}

struct LastingRange {
  std::vector<Item> items;   // The objects, with their contexts and the versions that are compared.
  std::string last;          // The last storage key covered, or "" for the end of the partition.
  bool more = false;         // The byte limit cut the range short.
  std::uint64_t digest = 0;  // Covers keys, dots, timestamps and values, but not contexts.
  std::size_t bytes = 0;     // The size of all keys and values that were read.
};

// Reads the storage keys in (after, last] from the engine, up to `max_bytes` but at least one object.
// An empty bound means that end of the partition.
absl::StatusOr<LastingRange> read_lasting(const Replica& replica, const storage::View& view,
                                          const std::string& after, const std::string& last,
                                          std::size_t max_bytes, WallMs horizon = {});

}  // namespace kv
