// Reads the journal's row in a commit, for the checks that follow the commits of a node.
#pragma once

#include "node/base/check.h"
#include "node/storage/journal.h"
#include "node/storage/keys.h"

namespace kv::sim {

inline void for_each_journal_section(
    const storage::WriteBatch& batch,
    absl::FunctionRef<void(const storage::JournalSection&)> visit) {
  const std::string first = storage::partition_prefix(storage::kJournalPartition);
  const auto& changes = batch.changes();
  for (auto it = changes.lower_bound({storage::Family::kLog, first});
       it != changes.end() && it->first.first == storage::Family::kLog; ++it) {
    const auto& row = it->second.value;
    if (!row.has_value()) continue;
    const absl::Status read = storage::visit_journal_row(*row, visit);
    KV_CHECK(read.ok(), "what a core writes can be read");
  }
}

}  // namespace kv::sim
