// What one command changes in one Redis key, and where such changes are stored.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/keyspace/keyspace.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv {

struct LeafWrite {
  std::string leaf;                  // The leaf's storage key.
  std::optional<std::string> value;  // Nullopt deletes the leaf.
  Hlc after{};                       // The write must get a later timestamp than this.
  // These three are as in Version.
  WallMs until{};
  Hlc ttl_origin{};
  Preference preference{};
};

struct KeyChange {
  bool is_cleared = false;  // All that the key holds is deleted before the writes.
  std::vector<LeafWrite> writes;
  // The new expiry in milliseconds since 1970, 0 for "never", or nullopt to leave it alone.
  std::optional<std::int64_t> expiry;

  // True if the last write gives the key a new string.
  bool assigns_string() const {
    return !writes.empty() && writes.back().value.has_value() &&
           layout::is_string(writes.back().leaf);
  }
};

// The replica and transaction that a command writes to. Not thread-safe.
struct WriteTarget {
  Keyspace& keyspace;
  Transaction& tx;
  HlcClock& hlc;
  std::vector<Delta>& deltas;  // Collects the writes, for replication.

  // Appends the delta of a successful write, or returns the error of a failed one.
  absl::Status append(absl::StatusOr<Delta>&& delta) const {
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
    return absl::OkStatus();
  }
  absl::Status write(KeyWrite&& change) const {
    return append(keyspace.replica().write(tx, hlc, std::move(change)));
  }
};

}  // namespace kv
