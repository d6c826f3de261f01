// The keys that one replica holds of a database, in their order.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "node/redis/key/key.h"

namespace kv::redis {

// One database at one replica and one moment: all that is needed to open any of its keys. It owns
// nothing that it refers to.
struct DatabaseView {
  const Keyspace& keyspace;
  const storage::View& view;
  WallMs now;
  const storage::Bucket& database;
  Orders* orders;
};

// Visits the stored names (names.h) of up to `count` keys that have leaves in the range, also of
// deleted and expired keys, but mostly not of flushed ones.
// Returns the storage key at which to go on; "": the range is exhausted.
// A key costs the same whatever it holds.
absl::StatusOr<std::string> visit_names(
    const DatabaseView& keys, const storage::KeyRange& range, std::size_t count,
    absl::FunctionRef<absl::Status(const std::string& stored)> visit);

struct KeyPage {
  struct Found {
    std::string name;
    KeyType type = KeyType::kNone;
  };
  std::vector<Found> keys;
  std::string last;  // the page after this one begins behind this key; empty: there is none
};

// Looks at up to `count` keys that begin with `prefix`, after the key `after`; "": from the first.
absl::StatusOr<KeyPage> keys_after(const DatabaseView& keys, const std::string& after,
                                   std::size_t count, const std::string& prefix = "");

}  // namespace kv::redis
