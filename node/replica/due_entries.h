// Works off an index of times (storage::due_key, storage::expiry_key), a few entries in each turn.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "node/base/time.h"
#include "node/storage/keys.h"
#include "node/storage/view.h"

namespace kv {

// Calls `handle(entry, due)` for the entries from `first` on that have `prefix` and are due by
// `until`, up to its first failure. Each costs one of `left`, and `handle` may take more.
// `next` is lowered to the time of the first entry that stays.
template <typename Handle>
absl::Status handle_due(const storage::View& view, const std::string& prefix,
                        const std::string& first, WallMs until, std::size_t& left, WallMs& next,
                        const Handle& handle) {
  std::vector<std::string> entries;  // and the next one that will be due
  const absl::Status scanned =
      view.scan(storage::Family::kMeta, first, storage::prefix_end(prefix),
                [&](std::string_view entry, std::string_view) {
                  entries.emplace_back(entry);
                  return entries.size() <= left && storage::due_of_key(entry).at <= until;
                });
  if (!scanned.ok()) return scanned;
  for (const std::string& entry : entries) {
    const storage::Due due = storage::due_of_key(entry);
    if (due.at > until || left == 0) {
      next = std::min(next, due.at);
      break;
    }
    --left;
    if (absl::Status handled = handle(entry, due); !handled.ok()) return handled;
  }
  return absl::OkStatus();
}

}  // namespace kv
