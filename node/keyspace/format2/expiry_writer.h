// Writes the expiry of one key for one command until format 3 is voted, in the forms that
// stored_expiry.h describes. Not thread-safe.
#pragma once

#include <cstdint>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/keyspace/key_change.h"
#include "node/keyspace/key_view.h"

namespace kv::format2 {

class ExpiryWriter {
 public:
  ExpiryWriter(KeyView& view, const WriteTarget& target) : view_(view), target_(target) {}

  // Adds the writes of the expiry to `change`. Then disposes of what must not outlive the change: a
  // cleared key, or the remains of an expired one. It may call `delete_key` for that.
  absl::Status prepare(KeyChange& change, absl::FunctionRef<absl::Status()> delete_key);

  // If `write` is to leaf `e` or `E`, keeps it from superseding the expiry of a string that has yet
  // to arrive. That string would otherwise never expire.
  absl::Status spare_early_expiries(KeyWrite& write);

 private:
  void add_expiry(KeyChange& change);
  // Handles a command that does not end by assigning the string.
  void add_separate_expiry(KeyChange& change, std::int64_t ms);
  // Deletes the leaves `e` and `E`. If `first` is true, that precedes the other writes, so that the
  // key cannot expire between two batches.
  void remove_expiry_leaves(KeyChange& change, bool first);
  // Disposes of what is still stored of an absent key, before the key is written again.
  absl::Status hide_leftovers(absl::FunctionRef<absl::Status()> delete_key);

  KeyView& view_;
  const WriteTarget& target_;
};

}  // namespace kv::format2
