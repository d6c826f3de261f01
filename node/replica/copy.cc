// A replica that is in step with the writer copies a write: it stores the record that it was sent,
// without decoding it or reading what is there.
//
// Replicas with equal clocks hold equal objects, with three exceptions. Either may hold what its
// clock does not say yet (contexts, a full transfer). Either may be unfit. And one may have dropped
// a marker or an expired version before the other. So both sides check the first two, and compare a
// digest of the perishable versions beside that of the clock. Every other write is joined.
#include <algorithm>

#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/storage/database.h"
#include "node/storage/plain_record.h"

namespace kv {

// None: the clock does not say what is stored.
std::optional<std::uint64_t> Replica::state_of(std::string_view key, const Policy& policy) const {
  bool is_ahead = !ahead_.has_value() || !ahead_->empty() || !context_cursor_.empty();
  if (KV_PLANTED(kCopiedWhileAhead)) is_ahead = false;
  if (is_ahead || !is_fit()) return std::nullopt;
  std::uint64_t clock = state_.clock.digest();
  if (KV_PLANTED(kCopiedOutOfStep)) clock = 0;
  // Of the leaves of a database only counters hold what perishes.
  bool may_perish = PolicyKind{key.front()} != PolicyKind::kRedis || policy.adds();
  if (KV_PLANTED(kCopiedDespiteGarbage)) may_perish = false;
  if (!may_perish) return clock;
  return state_.perishables.has_value() ? std::optional(clock ^ *state_.perishables) : std::nullopt;
}

// Precondition: the write has not been made yet.
void Replica::offer_copy(Delta& delta, const Policy& policy, const Object& before) const {
  const auto is_replaced = [&](const Version& version) {
    return !drop_time(version).has_value() && delta.context.contains(version.dot);
  };
  const bool leaves_marker = !delta.version.value.has_value() && policy.is_ordered();
  if (peers_.empty() || delta.request.has_value() || delta.version.expires.ms != 0 ||
      leaves_marker || storage::is_strict(delta.key) || storage::is_end(delta.key) ||
      !std::all_of(before.versions.begin(), before.versions.end(), is_replaced))
    return;
  // What the context names beyond the clock would be stored with the version.
  if (delta.context.minus(state_.clock) != Clock{delta.version.dot}) return;
  const std::optional<std::uint64_t> state = state_of(delta.key, policy);
  if (!state.has_value()) return;
  delta.state = *state;
  delta.replaces = before.versions.empty() ? Replaces::kNothing : Replaces::kValue;
}

absl::StatusOr<std::optional<storage::PlainRecord>> Replica::copy(Transaction& tx,
                                                                  const Group& group,
                                                                  const GroupWrite& write) {
  if (write.replaces == Replaces::kUnknown) return std::nullopt;
  const storage::PlainRecord plain = storage::read_plain(write.record).value();
  if (state_.clock.contains(plain.dot) ||
      state_of(write.key, storage::policy_of(write.key)) != write.state)
    return std::nullopt;
  // What is hidden depends on what was stored.
  if (!ended_.empty() && ended_.find(storage::collection_prefix(write.key)) != nullptr)
    return std::nullopt;
  // The deletes of a sweep change nothing that is shown, which only a join finds out.
  if (!plain.value.has_value() && ended_.flush_over(write.key) != nullptr) return std::nullopt;
  absl::Status ready = conflicts_.ready(tx.view);
  if (ready.ok() && !conflicts_.empty())
    ready = conflicts_.take_back_seen(tx, to_delta(group, write));
  if (!ready.ok()) return noted(ready);
  KV_MARK(kWriteCopied);
  touch();
  state_.clock.add(plain.dot);
  add_to_log(tx.batch, plain.dot, {false, write.key});
  if (KV_PLANTED(kDotWithoutObject) && plain.dot.counter % 16 == 0) return plain;
  count(state_.live_keys, write.replaces == Replaces::kValue, plain.value.has_value());
  if (news_ != nullptr) news_->leaves.note(write.key);
  if (write.replaced_time.at.ms != 0) unfile_time(tx.batch, write.key, write.replaced_time);
  const WallMs due = storage::due_time(write.key, plain.value.value_or(""), plain.until);
  if (due.ms != 0) file_time(tx.batch, write.key, {due, plain.dot.actor});
  if (news_ != nullptr && news_->leaves.meter() != nullptr) {
    LeafWatch::Resize resize{std::nullopt, 0, due};
    if (write.replaces == Replaces::kNothing) resize.before = 0;
    if (plain.value.has_value()) resize.after = write.key.size() + plain.value->size();
    news_->leaves.meter()->on_resize(partition_, write.key, resize);
  }
  Residents* const residents = residents_;
  if (KV_PLANTED(kCopyLeavesResident)) residents_ = nullptr;
  store(tx.batch, write.key, plain.value.has_value() ? write.record : "");
  if (KV_PLANTED(kCopyLeavesResident)) residents_ = residents;
  announce(tx.batch, write.key, Clock{plain.dot});
  return plain;
}

}  // namespace kv
