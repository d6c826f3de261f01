#include "node/replica/due_index.h"

#include <algorithm>
#include <vector>

namespace kv {

using storage::Family;

void DueIndex::add(storage::WriteBatch& batch, std::string_view key, WallMs at) {
  batch.put(Family::kMeta, storage::time_index_key(prefix_, at, key), "");
  next_ = std::min(next_, at);
}

void DueIndex::erase(storage::WriteBatch& batch, std::string_view key, WallMs at) const {
  batch.erase(Family::kMeta, storage::time_index_key(prefix_, at, key));
}

absl::Status DueIndex::scan(const storage::View& view, WallMs until, std::size_t most,
                            absl::FunctionRef<void(const storage::Due&)> visit) const {
  std::size_t visited = 0;
  return view.scan(Family::kMeta, storage::time_index_key(prefix_, std::max(next_, kFirstTime), ""),
                   storage::prefix_end(prefix_), [&](std::string_view entry, std::string_view) {
                     const storage::Due due = storage::due_of_key(entry);
                     visit(due);
                     return ++visited <= most && due.at <= until;
                   });
}

absl::Status DueIndex::process(const storage::View& view, WallMs until, std::size_t& budget,
                               Handler handle) {
  if (until < next_) return absl::OkStatus();
  std::vector<std::pair<std::string, WallMs>> entries;
  absl::Status status = scan(view, until, budget, [&](const storage::Due& due) {
    entries.emplace_back(due.storage_key, due.at);
  });
  if (!status.ok()) return status;
  // The handler may add entries that are due before the remaining ones.
  const WallMs from = std::exchange(next_, WallMs{INT64_MAX});
  for (const auto& [key, at] : entries) {
    if (at > until || budget == 0) {
      next_ = std::min(next_, at);
      break;
    }
    --budget;
    status = handle(key, at);
    if (!status.ok()) {
      next_ = std::min(next_, from);
      break;
    }
  }
  return status;
}

std::uint64_t DueIndex::backlog(const storage::View& view, WallMs until, std::size_t most) const {
  if (until < next_) return 0;
  std::size_t count = 0;
  const auto add_if_due = [&](const storage::Due& due) { count += due.at <= until ? 1 : 0; };
  scan(view, until, most, add_if_due).IgnoreError();
  return std::min(count, most);
}

}  // namespace kv
