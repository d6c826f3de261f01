// The stored index of the objects that keep a context, and the progress of stripping those contexts.
//
// An object keeps a context while it knows of dots that the replica clock lacks: it is *ahead* of the
// clock. Garbage collection visits all such objects in a *pass* whenever the clock has gained some of
// these dots (strip_contexts in garbage_collection.h). Every `clock` below is the replica clock.
// Not thread-safe: part of one replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/base/types.h"
#include "node/causality/clock.h"
#include "node/storage/view.h"

namespace kv {

class ContextIndex {
 public:
  explicit ContextIndex(Partition partition) : partition_(partition) {}

  // Follows a change of an object's stored context from `before` to `after`.
  void update(storage::WriteBatch& batch, std::string_view key, const Clock& before,
              const Clock& after, const Clock& clock);
  // Records that an object keeps `context`. A pass calls this for each object that it leaves as it is.
  void note_ahead(std::string_view key, const Clock& context, const Clock& clock);

  // Returns false only if no object is ahead of the clock.
  bool may_be_ahead() const { return !ahead_.has_value() || !ahead_->empty() || !cursor_.empty(); }

  // Returns true if a pass should go on now, and starts one if necessary. That is when the clock
  // covers part of a context, or when an object awaits republishing and the replicas have converged.
  bool start_or_resume_pass(const Clock& clock, absl::FunctionRef<bool()> is_converged);
  // Returns the next `limit` storage keys of the pass. The pass ends when there are fewer.
  absl::StatusOr<std::vector<std::string>> next_keys(const storage::View& view, std::size_t limit);
  // Schedules another pass, because this one skipped objects after a failed read.
  void repeat_pass() { ahead_.reset(); }

  // An object of a causal policy that stays ahead is republished once. These track whether it was.
  bool needs_republishing(std::string_view key) const;
  void note_republished(const std::string& key) { republished_.insert(key); }

  // Returns how many dots can be stripped from contexts now, and at least 1 during a pass.
  std::uint64_t backlog(const Clock& clock) const;

  // Forgets the pass and all contexts, for use after the partition has been erased.
  void reset();

 private:
  Partition partition_;
  std::string cursor_;  // The storage key at which the pass goes on, or "" between passes.
  // The dots that contexts name beyond the clock, or nullopt if a pass has to find them.
  std::optional<Clock> ahead_;
  bool awaits_republishing_ = false;  // needs_republishing() is true of an object that is ahead.
  std::set<std::string, std::less<>> republished_;
};

}  // namespace kv
