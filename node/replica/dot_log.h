// The dot log of one replica: maps each dot to the key that it wrote, while a peer may lack the dot.
//
// Consecutive dots of one batch share a stored value (storage/log_codec.h) if the directory's format
// allows it. Reads see entries that are not flushed yet, and return the engine's errors.
// Not thread-safe: part of one replica.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "node/base/types.h"
#include "node/storage/log_codec.h"
#include "node/storage/view.h"

namespace kv {

class DotLog {
 public:
  explicit DotLog(Partition partition) : partition_(partition) {}

  // Lets entries share a stored value from now on.
  void allow_groups() { has_groups_ = true; }

  // add() may buffer its entry. flush() moves the buffer into the batch, and drop_unflushed() clears it.
  void add(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry);
  void flush(storage::WriteBatch& batch);
  void drop_unflushed() { open_.clear(); }

  // Visits the run's entries in ascending order, until `visit` returns false.
  absl::Status visit(const storage::View& view, const Clock::Run& run,
                     storage::LogVisitor visit) const;
  // Like visit(), but skips unreadable entries of a corrupt log. If reads failed, returns one of their
  // errors, preferring any other to DATA_LOSS.
  absl::Status visit_readable(const storage::View& view, const Clock::Run& run,
                              storage::LogVisitor visit) const;

  // Returns the stored values that name dots of the run, each with the dot under which it is stored.
  using Values = std::vector<std::pair<Dot, std::string>>;
  absl::StatusOr<Values> read(storage::WriteBatch& batch, const storage::View& view,
                              const Clock::Run& run);
  // Erases the entries of `dots` from those values. Each of `kept` stays as a value of its own.
  void forget(storage::WriteBatch& batch, const Values& values, const Clock& dots,
              const Clock& kept = {});
  // Stores such a kept entry for a dot that the log never named.
  void keep(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry) const;
  // Erases a kept entry.
  void forget_kept(storage::WriteBatch& batch, Dot dot) const;

 private:
  bool visit_open(const Clock::Run& run, storage::LogVisitor visit) const;
  absl::Status scan(const storage::View& view, const Clock::Run& run,
                    absl::FunctionRef<bool(Dot, std::string_view)> visit) const;

  Partition partition_;
  bool has_groups_ = false;
  storage::LogGroup open_;  // The entries that are not in the batch yet.
};

}  // namespace kv
