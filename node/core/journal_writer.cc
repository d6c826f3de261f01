#include "node/core/journal_writer.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// A journal of this size is full. That also bounds the open groups of the dot logs in memory.
constexpr std::size_t kMaxJournalBytes = 1 << 20;
// A commit checkpoints this many replicas, or as many as its row has sections. So no request waits
// for a whole checkpoint, and the checkpoint ends before the journal has grown by much.
constexpr std::size_t kReplicasPerCommit = 4;

// Erases the rows, and clears the set.
void erase_rows(storage::WriteBatch& batch, Clock& rows) {
  for_each_dot(rows, [&](Dot row) {
    batch.erase(storage::Family::kLog, storage::log_key(storage::kJournalPartition, row));
  });
  rows = rows.intersect({});
}

}  // namespace

void JournalWriter::recover(const Clock& stored_rows, std::uint64_t position) {
  next_number_ = std::max<std::uint64_t>(position, 1);
  for (const Clock::Run& run : stored_rows.runs()) {
    if ((run.actor.id - 1) % options_.shards != options_.shard) continue;
    rows_.add_run(run);
    next_number_ = std::max(next_number_, run.last + 1);
  }
}

void JournalWriter::flush(storage::WriteBatch& batch) {
  const std::size_t sections = row_.sections();
  if (sections == 0) return;
  const Dot name{storage::journal_actor(options_.shard), next_number_++};
  const std::string_view row = row_.take();
  batch.put(storage::Family::kLog, storage::log_key(storage::kJournalPartition, name), row);
  rows_.add(name);
  bytes_ += row.size();
  if (retired_.empty() &&
      (rows_.count() >= options_.max_journal_rows || bytes_ >= kMaxJournalBytes))
    begin_checkpoint();
  if (!retired_.empty()) continue_checkpoint(batch, std::max(sections, kReplicasPerCommit));
}

void JournalWriter::begin_checkpoint() {
  KV_MARK(kJournalCheckpoint);
  std::swap(retired_, rows_);
  bytes_ = 0;
  for (const auto& [partition, replica] : replicas_)
    if (replica.log().has_open_groups()) to_checkpoint_.push_back(partition);
  if (KV_PLANTED(kCheckpointOmitsReplica) && !to_checkpoint_.empty()) to_checkpoint_.pop_back();
}

void JournalWriter::continue_checkpoint(storage::WriteBatch& batch, std::size_t replicas) {
  for (; replicas > 0 && !to_checkpoint_.empty(); --replicas, to_checkpoint_.pop_back())
    if (const auto here = replicas_.find(to_checkpoint_.back()); here != replicas_.end())
      here->second.checkpoint(batch);
  if (to_checkpoint_.empty()) erase_rows(batch, retired_);
}

void JournalWriter::erase_if_obsolete(storage::WriteBatch& batch) {
  if (rows_.empty() && retired_.empty()) return;
  for (const auto& [partition, replica] : replicas_)
    if (replica.log().has_open_groups()) return;
  erase_rows(batch, retired_);
  erase_rows(batch, rows_);
  to_checkpoint_.clear();
  bytes_ = 0;
}

}  // namespace kv
