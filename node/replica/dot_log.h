// The dot log of one replica: maps each dot to the key that it wrote, while a peer may lack the dot.
//
// Consecutive dots share a stored value (storage/log_codec.h) if the directory's format allows it. Each
// actor has one *open* group of entries in memory. It can stay open over many commits, while the
// journal (storage/journal.h) makes its entries durable. Reads see open groups too, and return the
// engine's errors.
// Not thread-safe: part of one replica.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "node/base/types.h"
#include "node/replica/dirty_mark.h"
#include "node/storage/log_codec.h"
#include "node/storage/view.h"

namespace kv {

class DotLog {
 public:
  // Storing a group sets `dirty`, which must outlive the log. The record that is written then makes
  // the group's sections in the journal obsolete, so that no entry is replayed after it was stored.
  DotLog(Partition partition, DirtyMark& dirty) : partition_(partition), dirty_(dirty) {}

  // Lets entries share a stored value from now on.
  void allow_groups() { has_groups_ = true; }

  // Adds an entry to its actor's open group, after a flush() if it does not fit there.
  void add(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry);
  // Writes the open groups (the entries that are still in memory) to the batch, and closes them.
  void flush(storage::WriteBatch& batch);
  // Like flush(), but leaves the groups open. For a batch that is read and never committed.
  void copy_open_groups(storage::WriteBatch& batch) const;
  void drop_unflushed() { open_.clear(); }
  bool has_open_groups() const { return !open_.empty(); }

  // Returns the open entries that the journal lacks. The views are valid until the log changes.
  using Runs = absl::InlinedVector<storage::LogRun, 4>;
  Runs take_unjournaled();
  // Opens entries again that were read from the journal. They must come in the journal's order.
  void replay(const storage::LogRun& run);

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
  const storage::LogGroup* find_open(Actor actor) const;
  storage::LogGroup& open_group(Actor actor);  // Adds an empty group if the actor has none.
  absl::Status scan(const storage::View& view, const Clock::Run& run,
                    absl::FunctionRef<bool(Dot, std::string_view)> visit) const;

  Partition partition_;
  DirtyMark& dirty_;
  bool has_groups_ = false;
  std::vector<storage::LogGroup> open_;  // None is empty.
};

}  // namespace kv
