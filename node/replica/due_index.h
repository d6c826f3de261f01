// A stored index of objects that need attention at a certain time, ordered by that time.
//
// The index remembers a lower bound of its earliest entry. So it costs no read while nothing is due,
// and a scan starts behind the erased entries, which the engine would have to skip one by one.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "node/base/time.h"
#include "node/storage/keys.h"
#include "node/storage/view.h"

namespace kv {

class DueIndex {
 public:
  // Entries before this time are never due. The replica's owner uses them to list objects that it must
  // find again after a restart.
  static constexpr WallMs kFirstTime{2};

  // `prefix` is storage::due_prefix() or storage::expiry_prefix() of a partition.
  explicit DueIndex(std::string prefix) : prefix_(std::move(prefix)) {}

  // Returns a time before which nothing is due. It is 0 until the index has been scanned.
  WallMs next() const { return next_; }

  // Adds or erases the entry for the object with storage key `key` at time `at`.
  void add(storage::WriteBatch& batch, std::string_view key, WallMs at);
  void erase(storage::WriteBatch& batch, std::string_view key, WallMs at) const;

  // Calls `handle` for the entries that are due by `until`, earliest first, and stops at its first
  // failure. `handle` must erase its entry, and may add others. Each entry costs one unit of
  // `budget`, and `handle` may take more. If next() <= `until` afterwards, entries are left.
  using Handler = absl::FunctionRef<absl::Status(const std::string& key, WallMs at)>;
  absl::Status process(const storage::View& view, WallMs until, std::size_t& budget,
                       Handler handle);

  // Returns how many entries are due by `until`, up to `most`. A failed read ends the count.
  std::uint64_t backlog(const storage::View& view, WallMs until, std::size_t most) const;

  // Forgets the lower bound, for use after the partition has been erased.
  void reset() { next_ = {}; }

 private:
  // Visits up to `most` entries that are due by `until`, and the entry after them.
  absl::Status scan(const storage::View& view, WallMs until, std::size_t most,
                    absl::FunctionRef<void(const storage::Due&)> visit) const;

  std::string prefix_;
  WallMs next_{};
};

}  // namespace kv
