#include "node/feed/journal_follower.h"

#include <string>

#include "node/storage/journal.h"
#include "node/storage/keys.h"

namespace kv {

absl::Status JournalFollower::catch_up() {
  const std::uint64_t position = engine_.position();
  if (read_at_ == position) return absl::OkStatus();
  std::string from = storage::partition_prefix(storage::kJournalPartition);
  const auto known = last_rows_;
  for (const auto& [journal, last] : known) {
    absl::Status read = read_rows(from, storage::log_key(storage::kJournalPartition, {journal, 0}));
    if (!read.ok()) return read;
    from = storage::log_key(storage::kJournalPartition, {journal, last + 1});
  }
  absl::Status read = read_rows(from, "");
  if (read.ok()) read_at_ = position;
  return read;
}

absl::Status JournalFollower::read_rows(std::string_view from, std::string_view to) {
  absl::Status decoded;
  const auto add_row = [&](std::string_view key, std::string_view row) {
    const Dot name = storage::dot_of_log_key(key);
    decoded = storage::visit_journal_row(row, [&](const storage::JournalSection& section) {
      Journaled& journaled = journaled_[section.partition()][name.actor];
      if (journaled.actor != section.actor()) journaled = {section.actor(), {}};
      section.for_each_run([&](const storage::LogRun& run) { journaled.dots.add_run(run.dots); });
    });
    if (decoded.ok()) last_rows_[name.actor] = name.counter;
    return decoded.ok();
  };
  const absl::Status scanned = engine_.scan(storage::Family::kLog, from, to, add_row);
  return scanned.ok() ? decoded : scanned;
}

// A row that was erased before it was read is missing here, but then the record has its dots.
void JournalFollower::extend_clock(Partition partition, storage::ReplicaState& state) {
  for (auto& [journal, journaled] : journaled_[partition]) {
    journaled.dots = journaled.actor == state.actor ? journaled.dots.minus(state.clock) : Clock{};
    state.clock.join(journaled.dots);
  }
}

}  // namespace kv
