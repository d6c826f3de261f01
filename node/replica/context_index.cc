#include "node/replica/context_index.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// A pass that may skip objects again waits until so many times their size has been stored.
constexpr std::uint64_t kStoredPerSkippedByte = 4;

// Returns about what reading the object costs, in bytes.
std::uint64_t size_of_object(std::string_view key, const Object& object) {
  constexpr std::uint64_t kOverheadBytes = 64;
  std::uint64_t bytes = kOverheadBytes + key.size();
  for (const Version& version : object.versions)
    if (version.value.has_value()) bytes += version.value->size();
  return bytes;
}

}  // namespace

void ContextIndex::update(storage::WriteBatch& batch, std::string_view key, const Object& before,
                          const Object& after, const Clock& clock) {
  if (!after.context.empty()) {
    stored_bytes_ += size_of_object(key, after);
    note_ahead(key, after, after.context, clock);
  }
  if (before.context.empty() == after.context.empty()) return;
  if (after.context.empty())
    batch.erase(storage::Family::kMeta, storage::context_key(partition_, key));
  else
    batch.put(storage::Family::kMeta, storage::context_key(partition_, key), "");
}

// A converged pass has stripped all that it can, so the covered rest must not start another one.
void ContextIndex::note_skipped(std::string_view key, const Object& object, const Clock& clock) {
  skipped_bytes_ += size_of_object(key, object);
  note_ahead(key, object, is_converged_pass_ ? object.context.minus(clock) : object.context, clock);
}

void ContextIndex::note_ahead(std::string_view key, const Object& object, const Clock& dots,
                              const Clock& clock) {
  if (ahead_.has_value()) ahead_->join(dots);
  if (!awaits_republishing_)
    awaits_republishing_ = needs_republishing(key) || !clock.covers(dots_of(object));
}

bool ContextIndex::is_pass_due(const Clock& clock, bool is_converged) const {
  if (!ahead_.has_value() || (is_converged && awaits_republishing_)) return true;
  if (ahead_->intersect(clock).empty()) return false;
  if (KV_PLANTED(kContextsStrippedEagerly)) return true;
  return is_converged || clock.covers(*ahead_) ||
         stored_bytes_ >= kStoredPerSkippedByte * skipped_bytes_;
}

bool ContextIndex::start_or_resume_pass(const Clock& clock, bool is_converged) {
  if (!cursor_.empty()) return true;
  is_converged_pass_ = false;
  if (!is_pass_due(clock, is_converged)) return false;
  is_converged_pass_ = is_converged;
  ahead_.emplace();
  skipped_bytes_ = stored_bytes_ = 0;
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

}  // namespace kv
