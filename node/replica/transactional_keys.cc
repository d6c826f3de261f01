#include "node/replica/transactional_keys.h"

#include "node/base/check.h"
#include "node/base/simulation.h"

namespace kv {

void TransactionalKeys::mark_present() {
  was_used_ = true;
  if (!std::exchange(state_.is_transactional, true)) dirty_.set();
}

void TransactionalKeys::mark_absent() {
  if (std::exchange(state_.is_transactional, false)) dirty_.set();
}

void TransactionalKeys::begin_installation(storage::Installation installation) {
  KV_CHECK(!is_installing(), "one snapshot is installed at a time");
  installation.before = state_.clock;
  if (rollback_.has_value()) {
    KV_ROLLED_BACK(rollback_->dots);
    installation.rolled_back = std::move(rollback_->dots);
    rollback_.reset();
    has_rolled_back_ = true;
  }
  state_.installation = std::move(installation);
  dirty_.set();
}

storage::Installation TransactionalKeys::end_installation() {
  predecessors_.reset();
  return std::exchange(state_.installation, std::nullopt).value();
}

void TransactionalKeys::set_skipped(Clock dots) {
  if (!state_.skipped.covers(dots)) clock_after_skip_.reset();
  state_.skipped = std::move(dots);
  dirty_.set();
}

void TransactionalKeys::inherit_skipped(const Clock& dots) {
  if (dots.empty()) return;
  state_.skipped.join(dots);
  clock_after_skip_.reset();
  dirty_.set();
}

// What is known of a peer may be older than the skipped writes, unless it includes their successors.
void TransactionalKeys::forget_lost_predecessors() {
  if (!is_incomplete()) return;
  if (!clock_after_skip_.has_value()) clock_after_skip_ = state_.clock;
  Clock held;
  for (const auto& [peer, known] : peers_) {
    if (!known.applied.covers(*clock_after_skip_)) return;
    held.join(known.applied);
  }
  if (!held.covers(state_.skipped)) set_skipped(state_.skipped.intersect(held));
}

void TransactionalKeys::on_discard() {
  predecessors_.reset();
  clean_ups_.clear();
  rollback_.reset();
  clock_after_skip_.reset();
}

}  // namespace kv
