// Finds a former primary's *tail* in its dot log: the writes of transactional keys that the other
// replicas went on without. Writes of other keys may lie between them, and are not part of it.
//
// The log is read in bounded steps. Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "node/replica/replica.h"

namespace kv {

class TailScan {
 public:
  // `shared` has the dots that are not in the tail. If the tail's keys take more than `max_key_bytes`,
  // they are not listed, and the rollback needs a full transfer.
  TailScan(Clock shared, std::size_t max_key_bytes)
      : scanned_(std::move(shared)), key_bytes_left_(max_key_bytes) {}

  // Reads some more entries, and returns true if all dots of the replica's clock have been examined.
  // It may be called again when the clock has grown. A dot that has been cut from the log may
  // belong to any key, so it counts as part of the tail, and makes a full transfer necessary.
  absl::StatusOr<bool> advance(const Replica& replica, const storage::View& view);

  // Returns the dots of the tail that have been found so far.
  const Clock& dots() const { return dots_; }
  // Returns how many of them the log has named.
  std::uint64_t named_writes() const { return named_writes_; }
  // Returns for each actor the range from its first to its last dot in the tail.
  Clock enclosing_ranges() const;
  // Returns the request to roll the tail back to the state of `source`, which has `source_has`.
  Rollback rollback_from(NodeIndex source, Clock source_has) const;

 private:
  void add_key(std::string_view key);

  Clock scanned_;
  Clock dots_;
  std::uint64_t named_writes_ = 0;
  std::set<std::string> keys_;
  std::size_t key_bytes_left_;
  bool needs_full_transfer_ = false;
};

}  // namespace kv
