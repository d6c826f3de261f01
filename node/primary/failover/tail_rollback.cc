#include "node/primary/failover/tail_rollback.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

// A low disk may have no room to stage a rollback, and gets no deletes to free some until it gives up.
constexpr std::int64_t kLowDiskPatienceMs = 10'000;

}  // namespace

bool TailRollback::expects_page(NodeIndex from, Timeline stamp) const {
  return attempt_.has_value() && replica_.transactional().rollback().has_value() &&
         from == attempt_->source && stamp == attempt_->timeline;
}

void TailRollback::cancel() {
  attempt_.reset();
  replica_.transactional().set_rollback(std::nullopt);
}

Clock TailRollback::rolled_back_before() const {
  Clock dots;
  for (const auto& [timeline, ranges] : state().rollbacks)
    if (timeline >= state().current) dots.join(ranges);
  return dots.intersect(replica_.clock());
}

TailRollback::Verdict TailRollback::advance(Step& step) {
  if (!record_.before_tail.has_value()) {
    cancel();
    return Verdict::kWait;
  }
  bool is_deposed = false;
  const TimelinePeer* source = nullptr;
  for (const TimelinePeer& peer : peers_) {
    if (!peers_.is_up(peer) || peer.state().opened <= state().current) continue;
    is_deposed = true;
    if (peer.status()->health != TimelineStatus::Health::kIncomplete &&
        (source == nullptr || (attempt_ && attempt_->source == peer.node())))
      source = &peer;
  }
  // A rollback goes on when its source reconnects, so that it also ends on a link that flaps.
  const bool hears_nobody = std::none_of(
      peers_.begin(), peers_.end(),
      [&](const TimelinePeer& peer) { return peers_.is_up(peer) && peer.status() != nullptr; });
  if (!is_deposed && !hears_nobody) cancel();
  if (!is_deposed) return Verdict::kWait;

  const bool is_in_doubt =
      state().current == 0 || state().current < state().merge_below || state().doubted != 0;
  const bool lacks_room = context_.is_low_on_disk && attempt_.has_value() &&
                          after_ms(attempt_->since, kLowDiskPatienceMs) <= step.now.mono;
  bool merges = source == nullptr || replica_.is_corrupt() || lacks_room ||
                (is_in_doubt && rolled_back_before().empty());
  if (KV_PLANTED(kTailMerges)) merges = true;
  if (!merges) return prepare(step, *source);
  KV_MARK(kTailMergedInDoubt);
  return Verdict::kKeep;
}

TailRollback::Verdict TailRollback::prepare(Step& step, const TimelinePeer& source) {
  const Partition partition = replica_.partition();
  const Clock& source_has = source.status()->clock;
  const bool has_lost_some = replica_.transactional().rollback().has_value() &&
                             !source_has.covers(replica_.transactional().rollback()->source_has);
  if (!attempt_.has_value() || has_lost_some || attempt_->source != source.node() ||
      attempt_->timeline != source.state().current) {
    cancel();
    attempt_ = {source.node(), source.state().current, step.now.mono,
                TailScan(source_has.minus(rolled_back_before()), context_.max_key_bytes)};
    context_.host.restart_replication(step, partition);
  }
  if (replica_.transactional().rollback().has_value() || replica_.transactional().is_installing() ||
      context_.host.is_writing_parts(partition))
    return Verdict::kWait;
  TailScan& scan = attempt_->scan;
  const absl::StatusOr<bool> is_complete = scan.advance(replica_, step.tx.view);
  if (!scan.dots().intersect(*record_.before_tail).empty()) return Verdict::kKeep;
  if (!is_complete.ok())
    return Verdict::kWait;  // The read is tried again, unless it has made the replica corrupt.
  if (!*is_complete) return Verdict::kScanning;
  if (scan.dots().empty()) return Verdict::kKeep;
  // The peers will acknowledge these dots as no-ops, which must not count for the commands.
  context_.host.abandon_commands(step, partition);
  replica_.transactional().set_rollback(
      scan.rollback_from(source.node(), source_has.intersect(replica_.clock())));
  context_.host.restart_replication(step, partition);
  return Verdict::kWait;
}

std::optional<TailRollback::Done> TailRollback::take_done(Step& step) {
  if (!attempt_.has_value() || !replica_.transactional().take_rolled_back()) return std::nullopt;
  KV_MARK(kTailRolledBack);
  const std::uint64_t writes = attempt_->scan.named_writes();
  context_.rolled_back_writes += writes;
  step.effects.warnings.push_back(absl::StrCat(
      "partition ", replica_.partition().value, ": rolled back ", writes,
      " writes of Redis commands that were never acknowledged, because another primary has taken "
      "over; `kv conflicts` lists the values"));
  Done done{attempt_->timeline, attempt_->scan.enclosing_ranges()};
  attempt_.reset();
  return done;
}

}  // namespace kv
