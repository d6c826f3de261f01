// The list of a replica's generations of request records, and its stored form.
//
// A *generation* holds the records that arrived within about a quarter of the window. Only the newest
// one can be *open* for new records. A generation is erased as a whole, one window after it was closed.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/base/time.h"
#include "node/base/types.h"
#include "node/storage/view.h"

namespace kv {

class NameFilter;

struct RequestGeneration {
  std::uint64_t number = 0;  // At least 1.
  std::uint64_t size = 0;
  // When the generation was opened or, once it is closed, a time after the arrival of all its records.
  // It is 0 while a closed generation waits for a trustworthy clock.
  WallMs time{};
  bool is_closed = false;
  bool has_strict = false;  // Some of its records belong to strict keys.

  // The remaining members are not stored.
  std::shared_ptr<NameFilter> filter{};
  // Set while the filter is being rebuilt: the position of the last record that it has been given.
  std::optional<std::string> filtered_to{};
  // The position up to which the expired generation has been searched for records to keep.
  std::string swept_to{};
};

struct RequestGenerations {
  std::uint64_t legacy_size = 0;         // The number of records in legacy_requests.h.
  std::vector<RequestGeneration> all{};  // Oldest first.
};

// Stores the list. This is needed after every change, except when only the newest generation grows.
void store_generations(storage::WriteBatch& batch, Partition partition,
                       const RequestGenerations& generations);

// `size` is the number of all request records, from which that of the newest generation follows.
absl::StatusOr<RequestGenerations> read_generations(const storage::View& view, Partition partition,
                                                    std::uint64_t size);

}  // namespace kv
