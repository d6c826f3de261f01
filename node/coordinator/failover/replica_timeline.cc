#include "node/coordinator/failover/replica_timeline.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

// The interval at which statuses and requests for missing writes are repeated.
constexpr std::int64_t kRepeatStatusMs = 100;
// The first and the longest wait for two replicas to open a timeline, before another is proposed.
constexpr std::int64_t kFirstPatienceMs = 1000;
constexpr std::int64_t kLongestPatienceMs = 3'600'000;
// A low disk may have no room to stage a rollback, and gets no deletes to free some until it gives up.
constexpr std::int64_t kLowDiskPatienceMs = 10'000;
constexpr std::int64_t kBetweenScanStepsUs = 100;

TimelinePeer seated_peer(const std::array<NodeIndex, kSeats>& seats, unsigned seat) {
  return {seats[seat % kSeats], seat % kSeats};
}

}  // namespace

ReplicaTimeline::ReplicaTimeline(TimelineContext& context, Replica& replica,
                                 const std::array<NodeIndex, kSeats>& seats,
                                 storage::TimelineRecord record, std::uint64_t sequence)
    : context_(context),
      replica_(replica),
      seat_(static_cast<unsigned>(std::ranges::find(seats, context.peer_states.self) -
                                  seats.begin())),
      peers_{seated_peer(seats, seat_ + 1), seated_peer(seats, seat_ + 2)},
      record_(std::move(record)),
      synced_(record_.state),
      sequence_(sequence),
      patience_ms_(kFirstPatienceMs) {
  if (record_.actor != replica.actor()) note_loss(/*even_synced=*/false);
}

const TimelinePeer& ReplicaTimeline::other_than(const TimelinePeer& peer) const {
  return peers_[peers_[0].seat() == peer.seat() ? 1 : 0];
}

const TimelinePeer& ReplicaTimeline::peer_in_seat(unsigned seat) const {
  return peers_[peers_[0].seat() == seat ? 0 : 1];
}

unsigned ReplicaTimeline::other_seats() const {
  return seat_bit(peers_[0].seat()) | seat_bit(peers_[1].seat());
}

bool ReplicaTimeline::is_up(const TimelinePeer& peer) const {
  return context_.peer_states.is_up(peer.node());
}

ReplicaTimeline::Health ReplicaTimeline::health() const {
  if (replica_.is_corrupt() || replica_.is_incomplete()) return Health::kIncomplete;
  return context_.is_low_on_disk ? Health::kLowOnDisk : Health::kFit;
}

bool ReplicaTimeline::is_fit(const TimelinePeer& peer) const {
  return is_up(peer) && (peer.status() == nullptr || peer.status()->health == Health::kFit);
}

// ---- Commands and messages ----------------------------------------------------------------------

bool ReplicaTimeline::is_serving() const {
  return confirmed_ != 0 && confirmed_ == state().current && confirmed_ == synced_.opened &&
         peers_[0].state().current <= confirmed_ && peers_[1].state().current <= confirmed_;
}

// Without two fit replicas the timeline may never open, and reads and deletes must not wait for that.
bool ReplicaTimeline::may_serve() {
  if (is_serving()) return true;
  is_wanted_ = is_active_ = true;
  return health() != Health::kFit || (!is_fit(peers_[0]) && !is_fit(peers_[1]));
}

Clock ReplicaTimeline::withheld_by_peers() const {
  Clock dots;
  for (const TimelinePeer& peer : peers_)
    if (peer.status() != nullptr) dots.join(peer.status()->withheld);
  return dots;
}

void ReplicaTimeline::note_command(bool may_be_rolled_back) {
  if (KV_PLANTED(kRollsBackAcknowledged) && !may_be_rolled_back) return;
  if (!may_be_rolled_back || !is_serving()) return keep_tail();
  if (record_.before_tail.has_value()) return;
  record_.before_tail = replica_.clock();
  is_changed_ = true;
}

// After a loss this replica may have forgotten a timeline that it opened with the third one. Until
// it has heard from that one, it takes writes only from a peer that has promised to keep them.
bool ReplicaTimeline::accepts_writes_of(const TimelinePeer& peer) const {
  if (synced_.current != state().current || attempt_.has_value()) return false;
  if (state().current == 0 || (state().unheard & seat_bit(other_than(peer).seat())) == 0)
    return true;
  return peer.state().current == state().current && (peer.state().doubted & seat_bit(seat_)) != 0;
}

bool ReplicaTimeline::admits(NodeIndex from, Timeline stamp, bool is_page) {
  const TimelinePeer& peer = peers_[peers_[0].node() == from ? 0 : 1];
  if (peer.node() != from) return false;
  if (stamp == state().current && accepts_writes_of(peer)) return true;
  if (is_page && attempt_.has_value() && replica_.rollback().has_value() &&
      from == attempt_->source && stamp == attempt_->timeline)
    return true;
  KV_MARK(kOtherTimelineRefused);
  (is_page ? refused_ : missed_) |= seat_bit(peer.seat());
  is_active_ = true;
  return false;
}

void ReplicaTimeline::on_status(NodeIndex from, TimelineStatus status) {
  TimelinePeer& peer = peers_[peers_[0].node() == from ? 0 : 1];
  if (peer.node() != from) return;
  peer.receive(std::move(status));
  learn_from(peer);
  is_active_ = true;
}

void ReplicaTimeline::on_connection_changed(NodeIndex node) {
  for (TimelinePeer& peer : peers_) {
    if (peer.node() != node) continue;
    peer.reset();
    refused_ &= ~seat_bit(peer.seat());
    is_active_ = true;
  }
}

void ReplicaTimeline::note_loss(bool even_synced) {
  record_.actor = replica_.actor();
  // Since an owner synced its opening, it has acknowledged no command of another primary.
  const bool is_owner = state().opened != 0 && state().opened == state().current &&
                        owner_seat(state().opened) == seat_;
  change().unheard |= even_synced || !is_owner ? other_seats() : 0;
  for (TimelinePeer& peer : peers_) peer.reset();
  announce();
  if (!even_synced) return;
  change().merge_below = std::max(state().merge_below, state().current);
  change().doubted |= seat_bit(seat_);
  cancel_rollback();
}

void ReplicaTimeline::announce() {
  ++sequence_;
  is_active_ = true;
}

// A loss is reported at once, because the clock already shows it.
TimelineStatus ReplicaTimeline::own_status() const {
  TimelineStatus status{.state = synced_, .clock = replica_.clock(), .sequence = sequence_};
  status.state.unheard |= state().unheard;
  status.state.merge_below = state().merge_below;
  if (replica_.is_installing()) status.clock.join(replica_.state().installation->clock);
  status.is_offering = is_offering_ && synced_.proposed == state().proposed;
  status.health = health_;
  status.withheld = withheld_;
  return status;
}

void ReplicaTimeline::advance(Step& step) {
  if (const Health now = health(); std::exchange(health_, now) != now) announce();
  if (!is_active_) return;
  finish_rollback(step);
  if (record_.actor != replica_.actor()) note_loss(/*even_synced=*/true);
  const Instant now = step.now.mono;
  const bool repeats = repeat_at_ <= now;
  if (repeats) repeat_at_ = after_ms(now, kRepeatStatusMs);
  wake_at_ = kNever;

  for (const TimelinePeer& peer : peers_) update_doubt(peer);
  decide_tail(step);
  for (const TimelinePeer& peer : peers_) follow(step, peer);
  if (Clock withheld = withheld_dots(replica_);
      withheld != withheld_ && (repeats || withheld_.empty())) {
    withheld_ = std::move(withheld);
    announce();
  }
  bool is_waiting = propose_if_needed(now) || attempt_.has_value() || !withheld_.empty();

  for (TimelinePeer& peer : peers_) {
    if (!is_up(peer)) continue;
    const bool lacks = catch_up_with(peer);
    const bool is_pending = lacks || !peer.has_acknowledged(sequence_);
    is_waiting |= is_pending;
    const bool sends = peer.is_owed(sequence_) || (is_pending && repeats);
    if (sends) {
      TimelineStatus status = own_status();
      status.wants_answer = lacks && repeats;  // The peer may have lost what is awaited.
      step.effects.send(peer.node(), replica_.partition(), peer.address(std::move(status)));
    }
    if (peer.state().current != state().current || !accepts_writes_of(peer)) continue;
    if ((refused_ & seat_bit(peer.seat())) != 0) {
      refused_ &= ~seat_bit(peer.seat());
      context_.hooks.restart_replication(step, replica_.partition());
    } else if ((missed_ & seat_bit(peer.seat())) != 0 ||
               (sends && !replica_.clock().covers(peer.entry_clock()))) {
      missed_ &= ~seat_bit(peer.seat());
      step.outbox.exchanges.emplace_back(replica_.partition(), peer.node());
    }
  }
  is_active_ = is_waiting;
  if (is_waiting) wake_at_ = std::min(wake_at_, repeat_at_);
}

// ---- Entering and opening -----------------------------------------------------------------------

void ReplicaTimeline::learn_from(const TimelinePeer& peer) {
  const storage::TimelineState& theirs = peer.state();
  if (theirs.merge_below > state().merge_below) change().merge_below = theirs.merge_below;
  for (const auto& [timeline, dots] : theirs.rollbacks) remember_rollback(timeline, dots);
  if (theirs.opened != 0 && owner_seat(theirs.opened) == seat_)
    confirmed_ = std::max(confirmed_, theirs.opened);
}

void ReplicaTimeline::follow(Step& step, const TimelinePeer& peer) {
  if (peer.status() == nullptr) return;
  const storage::TimelineState& theirs = peer.state();
  if (theirs.current > state().current &&
      (!record_.before_tail.has_value() || theirs.current == state().proposed))
    enter(step, theirs.current);
  const bool is_invited = peer.status()->is_offering && partner_seat(theirs.proposed) == seat_ &&
                          theirs.proposed > std::max(state().current, state().proposed);
  // Whoever has missed an opening must first decide about its tail.
  if (is_invited && state().opened <= theirs.current && theirs.opened <= state().current)
    enter(step, theirs.proposed);
  // Once the owner has opened, it holds the partner's tail.
  if (theirs.opened != 0 && theirs.opened == state().current &&
      partner_seat(theirs.opened) == seat_)
    keep_tail();
}

void ReplicaTimeline::enter(Step& step, Timeline timeline) {
  cancel_rollback();
  change().current = timeline;
  change().doubted &= seat_bit(seat_);
  for (const TimelinePeer& peer : peers_) update_doubt(peer);
  // Background writes that precede the owner's first command belong to its tail, too.
  if (timeline == state().proposed && !record_.before_tail.has_value())
    record_.before_tail = replica_.clock();
  behind_since_ = kNever;
  context_.hooks.restart_replication(step, replica_.partition());
}

void ReplicaTimeline::update_doubt(const TimelinePeer& peer) {
  if (peer.status() == nullptr || peer.state().current != state().current) return;
  const bool may_have_forgotten = (peer.state().unheard & seat_bit(other_than(peer).seat())) != 0;
  const bool is_doubted = (state().doubted & seat_bit(peer.seat())) != 0;
  if (may_have_forgotten != is_doubted) change().doubted ^= seat_bit(peer.seat());
}

bool ReplicaTimeline::catch_up_with(const TimelinePeer& peer) {
  const Timeline current = state().current;
  if (peer.status() == nullptr || peer.state().current != current) return false;
  const unsigned pair = seat_bit(owner_seat(current)) | seat_bit(partner_seat(current));
  // The partner opens last, so it has given up its right to roll back before the first command.
  const bool is_next = owner_seat(current) == seat_ || peer.state().opened == current;
  const bool opens = is_next && state().opened < current && state().proposed <= current &&
                     pair == (seat_bit(seat_) | seat_bit(peer.seat()));
  const bool is_unheard = (state().unheard & seat_bit(peer.seat())) != 0;
  if (!opens && !is_unheard) return false;
  if (replica_.is_installing() || !replica_.clock().covers(peer.entry_clock())) return true;

  change().unheard &= ~seat_bit(peer.seat());
  if (state().unheard == 0) change().doubted &= ~seat_bit(seat_);
  if (!opens) return false;
  KV_MARK(kTimelineOpened);
  change().opened = current;
  // One of the two may have acknowledged a command of the third replica, and lost it.
  if (((state().unheard | peer.state().unheard) & ~pair) != 0)
    change().merge_below = std::max(state().merge_below, current);
  return false;
}

// ---- Proposing ----------------------------------------------------------------------------------

// A replica also proposes if a peer stays in a later timeline that nobody opens, for example because
// its owner has died. The two could exchange no writes otherwise.
bool ReplicaTimeline::propose_if_needed(Instant now) {
  const bool is_wanted = std::exchange(is_wanted_, false) && !is_serving();
  const auto ahead = std::ranges::find_if(peers_, [&](const TimelinePeer& peer) {
    return is_up(peer) && peer.state().current > state().current;
  });
  const bool is_behind = ahead != peers_.end() && !attempt_.has_value();
  behind_since_ = is_behind ? std::min(behind_since_, now) : kNever;
  if (is_offering_ && !is_proposal_viable()) {
    is_offering_ = false;
    announce();
  }
  if (is_serving()) patience_ms_ = kFirstPatienceMs;
  const bool is_stuck = is_behind && after_ms(behind_since_, kFirstPatienceMs) <= now;
  if (attempt_.has_value() || (!is_wanted && !is_stuck)) return is_behind;

  if (!is_offering_) {
    const TimelinePeer* const partner = is_wanted ? best_partner() : &*ahead;
    if (partner != nullptr) propose(*partner, now);
  } else if (after_ms(proposed_at_, patience_ms_) <= now) {
    const TimelinePeer& other = other_than(peer_in_seat(partner_seat(state().proposed)));
    if (!is_fit(other) || !other.has_acknowledged(sequence_)) return true;
    patience_ms_ = std::min(2 * patience_ms_, kLongestPatienceMs);
    propose(other, now);
  }
  return true;
}

bool ReplicaTimeline::is_proposal_viable() const {
  const Timeline proposed = state().proposed;
  const TimelinePeer& partner = peer_in_seat(partner_seat(proposed));
  const TimelinePeer& other = other_than(partner);
  return !attempt_.has_value() && is_up(partner) && (is_fit(partner) || !is_fit(other)) &&
         std::max({state().current, partner.state().current, partner.state().proposed,
                   other.state().current}) <= proposed;
}

const TimelinePeer* ReplicaTimeline::best_partner() const {
  const auto cost = [&](const TimelinePeer& peer) {
    return std::tuple(!is_up(peer), !is_fit(peer), !replica_.peers().at(peer.node()).is_in_sync,
                      peer.state().current < state().current, replica_.debt(peer.node()).count());
  };
  const TimelinePeer& best = peers_[cost(peers_[0]) <= cost(peers_[1]) ? 0 : 1];
  return is_up(best) ? &best : nullptr;
}

void ReplicaTimeline::propose(const TimelinePeer& preferred, Instant now) {
  const TimelinePeer& other = other_than(preferred);
  const TimelinePeer& partner = is_fit(preferred) || !is_fit(other) ? preferred : other;
  Timeline highest = std::max(state().current, state().proposed);
  for (const TimelinePeer& peer : peers_)
    highest = std::max({highest, peer.state().current, peer.state().proposed});
  change().proposed = timeline_after(highest, seat_, partner.seat());
  is_offering_ = true;
  proposed_at_ = now;
}

// ---- The tail -----------------------------------------------------------------------------------

void ReplicaTimeline::keep_tail() {
  if (!record_.before_tail.has_value()) return;
  record_.before_tail.reset();
  is_changed_ = is_active_ = true;
  replica_.set_rollback(std::nullopt);
}

void ReplicaTimeline::cancel_rollback() {
  attempt_.reset();
  replica_.set_rollback(std::nullopt);
}

Clock ReplicaTimeline::rolled_back_before() const {
  Clock dots;
  for (const auto& [timeline, ranges] : state().rollbacks)
    if (timeline >= state().current) dots.join(ranges);
  return dots.intersect(replica_.clock());
}

void ReplicaTimeline::decide_tail(Step& step) {
  if (!record_.before_tail.has_value()) return cancel_rollback();
  bool is_deposed = false;
  const TimelinePeer* source = nullptr;
  for (const TimelinePeer& peer : peers_) {
    if (!is_up(peer) || peer.state().opened <= state().current) continue;
    is_deposed = true;
    if (peer.status()->health != Health::kIncomplete &&
        (source == nullptr || (attempt_ && attempt_->source == peer.node())))
      source = &peer;
  }
  // A rollback goes on when its source reconnects, so that it also ends on a link that flaps.
  const bool hears_nobody = std::ranges::none_of(
      peers_, [&](const TimelinePeer& peer) { return is_up(peer) && peer.status() != nullptr; });
  if (!is_deposed && !hears_nobody) cancel_rollback();
  if (!is_deposed) return;

  const bool is_in_doubt =
      state().current == 0 || state().current < state().merge_below || state().doubted != 0;
  const bool lacks_room = context_.is_low_on_disk && attempt_.has_value() &&
                          after_ms(attempt_->since, kLowDiskPatienceMs) <= step.now.mono;
  bool merges = source == nullptr || replica_.is_corrupt() || lacks_room ||
                (is_in_doubt && rolled_back_before().empty());
  if (KV_PLANTED(kTailMerges)) merges = true;
  if (!merges) return prepare_rollback(step, *source);
  KV_MARK(kTailMergedInDoubt);
  keep_tail();
}

void ReplicaTimeline::prepare_rollback(Step& step, const TimelinePeer& source) {
  const Partition partition = replica_.partition();
  const Clock& source_has = source.status()->clock;
  const bool has_lost_some =
      replica_.rollback().has_value() && !source_has.covers(replica_.rollback()->source_has);
  if (!attempt_.has_value() || has_lost_some || attempt_->source != source.node() ||
      attempt_->timeline != source.state().current) {
    cancel_rollback();
    attempt_ = {source.node(), source.state().current, step.now.mono,
                TailScan(source_has.minus(rolled_back_before()), context_.max_key_bytes)};
    context_.hooks.restart_replication(step, partition);
  }
  if (replica_.rollback().has_value() || replica_.is_installing() ||
      context_.hooks.is_writing_parts(partition))
    return;
  TailScan& scan = attempt_->scan;
  const absl::StatusOr<bool> is_complete = scan.advance(replica_, step.tx.view);
  if (!scan.dots().intersect(*record_.before_tail).empty()) return keep_tail();
  if (!is_complete.ok())
    return;  // The read is tried again, unless it has made the replica corrupt.
  if (!*is_complete) {
    wake_at_ = after_us(step.now.mono, kBetweenScanStepsUs);
    return;
  }
  if (scan.dots().empty()) return keep_tail();
  // The peers will acknowledge these dots as no-ops, which must not count for the commands.
  context_.hooks.abandon_commands(step, partition);
  replica_.set_rollback(scan.rollback_from(source.node(), source_has.intersect(replica_.clock())));
  context_.hooks.restart_replication(step, partition);
}

void ReplicaTimeline::finish_rollback(Step& step) {
  if (!attempt_.has_value() || !replica_.take_rolled_back()) return;
  KV_MARK(kTailRolledBack);
  const std::uint64_t writes = attempt_->scan.named_writes();
  context_.rolled_back_writes += writes;
  step.effects.warnings.push_back(absl::StrCat(
      "partition ", replica_.partition().value, ": rolled back ", writes,
      " writes of Redis commands that were never acknowledged, because another primary has taken "
      "over; `kv conflicts` lists the values"));
  remember_rollback(state().current, attempt_->scan.enclosing_ranges());
  record_.before_tail.reset();
  enter(step, attempt_->timeline);
}

void ReplicaTimeline::remember_rollback(Timeline timeline, const Clock& dots) {
  auto rollbacks = state().rollbacks;
  rollbacks[timeline].join(dots);
  if (rollbacks.size() > storage::kMaxRememberedRollbacks) rollbacks.erase(rollbacks.begin());
  if (rollbacks != state().rollbacks) change().rollbacks = std::move(rollbacks);
}

// ---- The disk -----------------------------------------------------------------------------------

storage::TimelineState& ReplicaTimeline::change() {
  is_changed_ = awaits_sync_ = true;
  return record_.state;
}

bool ReplicaTimeline::take_changed(Step& step) {
  finish_rollback(step);
  if (record_.actor != replica_.actor()) note_loss(/*even_synced=*/true);
  return std::exchange(is_changed_, false);
}

void ReplicaTimeline::on_sync_begun() {
  if (!is_changed_ && std::exchange(awaits_sync_, false)) syncing_ = state();
}

void ReplicaTimeline::on_synced() {
  if (!syncing_.has_value()) return;
  synced_ = *std::exchange(syncing_, std::nullopt);
  announce();
}

}  // namespace kv
