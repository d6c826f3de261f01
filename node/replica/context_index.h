// The stored index of the objects that keep a context, and the progress of stripping those contexts.
//
// An object keeps a context while it knows of dots that the replica clock lacks: it is *ahead* of the
// clock. Garbage collection visits all such objects in a *pass* (strip_contexts in
// garbage_collection.h). During a repair nearly every new object is ahead, so passes are scheduled
// such that all of them together read a small multiple of the bytes that were stored.
//
// Every `clock` below is the replica clock. Not thread-safe: part of one replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/types.h"
#include "node/causality/clock.h"
#include "node/resolution/object.h"
#include "node/storage/view.h"

namespace kv {

class ContextIndex {
 public:
  explicit ContextIndex(Partition partition) : partition_(partition) {}

  // Follows a change of a stored object from `before` to `after`.
  void update(storage::WriteBatch& batch, std::string_view key, const Object& before,
              const Object& after, const Clock& clock);
  // Records that the current pass has read an object and left it as it is.
  void note_skipped(std::string_view key, const Object& object, const Clock& clock);

  // Returns false only if no object is ahead of the clock.
  bool may_be_ahead() const { return !ahead_.has_value() || !ahead_->empty() || !cursor_.empty(); }

  // Returns true if a pass should go on now, and starts one if one is due. `is_converged` says that
  // no peer has anything more to send. A pass is due in these cases:
  //  - The clock covers all contexts.
  //  - It covers part of them, and much more has been stored than the last pass had to skip.
  //  - The replicas have converged, and a context can shrink or an object awaits republishing.
  bool start_or_resume_pass(const Clock& clock, bool is_converged);
  // True during a pass that began after the replicas had converged. What the clock lacks then is lost.
  bool is_converged_pass() const { return is_converged_pass_; }
  // Returns the next `limit` storage keys of the pass. The pass ends when there are fewer.
  absl::StatusOr<std::vector<std::string>> next_keys(const storage::View& view, std::size_t limit);
  // Makes the pass continue at `key`, the first result of next_keys() that was not handled.
  void resume_at(const std::string& key) { cursor_ = key; }
  // Schedules another pass, because this one skipped objects after a failed read.
  void repeat_pass() { ahead_.reset(); }

  // An object of a causal policy that stays ahead is republished once. These track whether it was.
  bool needs_republishing(std::string_view key) const;
  void note_republished(const std::string& key) { republished_.insert(key); }

  // Returns how many dots of contexts the clock covers, and at least 1 during a pass.
  std::uint64_t backlog(const Clock& clock) const;

  // Forgets the pass and all contexts, for use after the partition has been erased.
  void reset() { *this = ContextIndex(partition_); }

 private:
  void note_ahead(std::string_view key, const Object& object, const Clock& dots,
                  const Clock& clock);
  bool is_pass_due(const Clock& clock, bool is_converged) const;

  Partition partition_;
  std::string cursor_;  // The storage key at which the pass goes on, or "" between passes.
  bool is_converged_pass_ = false;
  // The union of the stored contexts, or nullopt if a pass has to find it.
  std::optional<Clock> ahead_;
  // The sizes of the objects that the last pass skipped, and of those that have been stored with a
  // context since it began.
  std::uint64_t skipped_bytes_ = 0;
  std::uint64_t stored_bytes_ = 0;
  // Some object needs republishing, or has a version whose dot the clock lacks.
  bool awaits_republishing_ = false;
  std::set<std::string, std::less<>> republished_;
};

}  // namespace kv
