// The dot log of one replica: which key each dot was a write to, as long as another replica may lack it.
//
// Dots that follow each other in one batch share a value (storage/log_codec.h), if the format of the
// directory allows it. Whoever reads or forgets entries need not know that. Reads see what has been
// added, and fail as the engine does. Not thread-safe: part of one replica.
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

  void allow_groups() { has_groups_ = true; }

  // It is in the batch after flush() at the latest.
  void add(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry);
  void flush(storage::WriteBatch& batch);
  void drop_unflushed() { open_.clear(); }

  // The entries of the run, ascending, until `visit` returns false.
  absl::Status visit(const storage::View& view, const Clock::Run& run,
                     storage::LogVisitor visit) const;
  // The same of a damaged log, without what cannot be read. Returns a failure;
  // DATA_LOSS only if there was no other.
  absl::Status visit_readable(const storage::View& view, const Clock::Run& run,
                              storage::LogVisitor visit) const;

  // The values that name dots of a run, each with the dot under which it is stored.
  using Values = std::vector<std::pair<Dot, std::string>>;
  absl::StatusOr<Values> read(storage::WriteBatch& batch, const storage::View& view,
                              const Clock::Run& run);
  // Erases the entries of `dots` from those values. Each of `kept` stays as a value of its own.
  void forget(storage::WriteBatch& batch, const Values& values, const Clock& dots,
              const Clock& kept = {});
  // Of an entry that was kept so.
  void forget_kept(storage::WriteBatch& batch, Dot dot) const;

 private:
  bool visit_open(const Clock::Run& run, storage::LogVisitor visit) const;
  absl::Status scan(const storage::View& view, const Clock::Run& run,
                    absl::FunctionRef<bool(Dot, std::string_view)> visit) const;

  Partition partition_;
  bool has_groups_ = false;
  storage::LogGroup open_;  // not in the batch yet
};

}  // namespace kv
