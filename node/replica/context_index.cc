#include "node/replica/context_index.h"

#include <algorithm>

#include "node/storage/keys.h"

namespace kv {
namespace {

// True if the replica clock has over 1,000 runs, as during a rebuild. Nearly every object is then
// ahead, and a pass each time the clock grows would take longer than the rebuild itself.
bool is_clock_fragmented(const Clock& clock) {
  constexpr std::size_t kManyRuns = 1000;
  return clock.runs().size() > kManyRuns;
}

}  // namespace

void ContextIndex::update(storage::WriteBatch& batch, std::string_view key, const Clock& before,
                          const Clock& after, const Clock& clock) {
  if (!after.empty()) note_ahead(key, after, clock);
  if (before.empty() == after.empty()) return;
  if (after.empty())
    batch.erase(storage::Family::kMeta, storage::context_key(partition_, key));
  else
    batch.put(storage::Family::kMeta, storage::context_key(partition_, key), "");
}

void ContextIndex::note_ahead(std::string_view key, const Clock& context, const Clock& clock) {
  if (is_clock_fragmented(clock)) ahead_.reset();
  if (ahead_.has_value()) ahead_->join(context.minus(clock));
  awaits_republishing_ |= needs_republishing(key);
}

bool ContextIndex::start_or_resume_pass(const Clock& clock,
                                        absl::FunctionRef<bool()> is_converged) {
  if (is_clock_fragmented(clock)) return false;
  if (!cursor_.empty()) return true;
  const bool is_covered = !ahead_.has_value() || !ahead_->intersect(clock).empty();
  if (!is_covered && !(awaits_republishing_ && is_converged())) return false;
  ahead_.emplace();
  awaits_republishing_ = false;
  return true;
}

absl::StatusOr<std::vector<std::string>> ContextIndex::next_keys(const storage::View& view,
                                                                 std::size_t limit) {
  const std::string prefix = storage::context_prefix(partition_);
  auto keys =
      view.keys(storage::Family::kMeta, prefix + cursor_, storage::prefix_end(prefix), limit);
  if (!keys.ok()) return keys;
  for (std::string& key : *keys) key.erase(0, prefix.size());
  cursor_ = keys->size() < limit ? "" : storage::next_key(keys->back());
  return keys;
}

bool ContextIndex::needs_republishing(std::string_view key) const {
  return !storage::policy_of(key).is_ordered() && !republished_.contains(key);
}

std::uint64_t ContextIndex::backlog(const Clock& clock) const {
  const std::uint64_t covered = ahead_.has_value() ? ahead_->intersect(clock).count() : 0;
  return std::max<std::uint64_t>(covered, cursor_.empty() ? 0 : 1);
}

void ContextIndex::reset() {
  cursor_.clear();
  ahead_.reset();
  republished_.clear();
}

}  // namespace kv
