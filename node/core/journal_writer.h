// Writes one shard's journal (storage/journal.h), and keeps it short.
//
// When the journal is full, a *checkpoint* begins. Over the next commits, each replica that depends on
// the journal stores its record and log entries. The rows from before the checkpoint are then erased.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "node/core/options.h"
#include "node/replica/replica.h"
#include "node/storage/journal.h"

namespace kv {

class JournalWriter {
 public:
  // Both arguments outlive this object.
  JournalWriter(const CoreOptions& options, Replicas& replicas)
      : options_(options), replicas_(replicas) {}

  // Takes over this shard's stored rows, and its share of those of shards that no longer exist.
  // `position` is the engine's. Rows are numbered from there, so that no number is used twice.
  void recover(const Clock& stored_rows, std::uint64_t position);

  // Returns the row of the current commit, for Replica::flush().
  storage::JournalRow& row() { return row_; }
  // Adds the current commit's row to the batch, and continues a checkpoint if one is running.
  // Call it after Replica::flush() of all replicas.
  void flush(storage::WriteBatch& batch);
  // Erases all rows if no replica depends on them, as on an idle shard. Call it after flush().
  void erase_if_obsolete(storage::WriteBatch& batch);

 private:
  void begin_checkpoint();
  void continue_checkpoint(storage::WriteBatch& batch, std::size_t replicas);

  const CoreOptions& options_;
  Replicas& replicas_;
  storage::JournalRow row_;
  std::uint64_t next_number_ = 1;
  Clock rows_;             // The rows since the last checkpoint began.
  std::size_t bytes_ = 0;  // Their size, as far as this core has written them.
  Clock retired_;          // The rows that the running checkpoint will erase.
  std::vector<Partition> to_checkpoint_;
};

}  // namespace kv
