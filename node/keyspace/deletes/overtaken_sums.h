// The counter sums that a lazy delete of this replica has hidden, and that still need a reset.
//
// A counter has one running sum for each actor (node/resolution/sums.h). If an actor adds to its sum
// before it learns of the delete, the new version is visible and includes the deleted amount: the
// hidden sum is *overtaken*. The delete's writer then subtracts that amount by a reset. The list is
// bounded and kept only in memory. If an entry is lost, the amount stays. Not thread-safe.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/deletes/sweeper.h"
#include "node/replica/replica.h"

namespace kv {

class OvertakenSums {
 public:
  OvertakenSums(Replica& replica, Sweeper& sweeper) : replica_(replica), sweeper_(sweeper) {}

  // Records the sums with dots in `deleted` that are overtaken as a counter leaf changes from
  // `before` to `after`.
  void note(std::string_view storage_key, const Object& before, const Object& after,
            const Clock& deleted);
  // Writes resets until none is owed or `budget` is spent.
  absl::Status write_resets(Transaction& tx, HlcClock& hlc, std::size_t& budget);

  std::size_t size() const { return entries_.size(); }
  void clear() { entries_.clear(); }

 private:
  struct Entry {
    std::string storage_key;
    Version sum;
  };

  Replica& replica_;
  Sweeper& sweeper_;
  std::vector<Entry> entries_;
};

}  // namespace kv
