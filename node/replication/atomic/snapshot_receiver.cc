#include "node/replication/atomic/snapshot_receiver.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/replication/atomic/snapshot_sender.h"
#include "node/replication/push_receiver.h"

namespace kv {
namespace {

// The queueing that pages aim at between regions. Pushes aim at more, so they go first.
constexpr std::int64_t kSnapshotQueueingMs = 100;
// The most bytes that an essential repair may stage on a low disk.
constexpr std::uint64_t kMaxStagedOnLowDisk = 4 << 20;
// Between regions the time for a page doubles up to so many times, because the link may be slow.
constexpr int kMaxRetryDoublings = 2;
// A connected source in another region is not replaced before it has left so many retries unanswered.
constexpr int kRetriesOfFarSource = 2;
// The first and the longest wait after a transfer was dropped for lack of space.
constexpr std::int64_t kFirstSpaceBackoffMs = 60'000;
constexpr std::int64_t kMaxSpaceBackoffMs = 3'600'000;

// A join needs only the dot of a version that the replica has already processed. So a full transfer
// stages no second copy of the values that did not change.
void omit_known_values(SyncPage& page, const Clock& known) {
  for (Item& item : page.items)
    for (Version& version : item.object.versions)
      if (version.value.has_value() && known.contains(version.dot)) version.value->clear();
}

}  // namespace

SnapshotReceiver::SnapshotReceiver(const ReplicationOptions& options, const PeerStates& peer_states,
                                   Replicas& replicas, const PushReceiver& pushes,
                                   const RepairSpace& space, Rng rng)
    : options_(options),
      peer_states_(peer_states),
      replicas_(replicas),
      pushes_(pushes),
      space_(space),
      rng_(rng),
      installer_(replicas, options.page.bytes) {}

// ---- Starting and dropping transfers ------------------------------------------------------------

void SnapshotReceiver::want(Step& step, NodeIndex peer, const Replica& replica) {
  const Partition partition = replica.partition();
  const std::optional<Rollback>& rollback = replica.transactional().rollback();
  if (replica.transactional().is_installing() ||
      (rollback.has_value() ? rollback->source != peer : pushes_.is_draining(partition)))
    return;
  if (!has_room(partition)) {
    if (short_of_room_.insert(partition).second)
      step.effects.warnings.push_back(absl::StrCat("partition ", partition.value,
                                                   ": the disk has no room to stage a repair, so "
                                                   "this replica keeps its last whole state and "
                                                   "stays behind the others; free some space"));
    return;
  }
  short_of_room_.erase(partition);
  if (const auto it = backoffs_.find(partition);
      it != backoffs_.end() && step.now.mono < it->second.until)
    return;
  const Name name{partition, peer_states_.is_near(peer)};
  if (const auto it = transfers_.find(name); it != transfers_.end()) {
    if (it->second.rollback == rollback &&
        (it->second.peer == peer || !gives_way(it->second, step.now.mono)))
      return;
    drop(it);
  }
  start(peer, replica, step.now.mono);
}

SnapshotReceiver::Incoming& SnapshotReceiver::start(NodeIndex peer, const Replica& replica,
                                                    Instant now) {
  next_wake_ = std::min(next_wake_, after_ms(now, 1));
  const Name name{replica.partition(), peer_states_.is_near(peer)};
  Incoming transfer{peer,
                    rng_.next(),
                    replica.actor(),
                    replica.transactional().rollback(),
                    now,
                    snapshot_page_limits(options_.page).bytes};
  return transfers_.emplace(name, std::move(transfer)).first->second;
}

// Erasing the pages frees the disk again, and an immediate retry would only fill it once more.
void SnapshotReceiver::back_off(Step& step, Partition partition, const Incoming& transfer) {
  Backoff& backoff = backoffs_[partition];
  backoff.ms = std::clamp(2 * backoff.ms, kFirstSpaceBackoffMs, kMaxSpaceBackoffMs);
  backoff.until = after_ms(step.now.mono, backoff.ms);
  step.effects.warnings.push_back(absl::StrCat(
      "partition ", partition.value, ": the disk ran low after a repair had staged ",
      transfer.staged_bytes >> 20, " MiB. They are erased, and the next attempt is in ",
      backoff.ms / 60'000, " min or after a restart; free some space or enlarge the disk"));
}

bool SnapshotReceiver::is_progressing(const Incoming& transfer) const {
  return transfer.is_complete() || (peer_states_.is_up(transfer.peer) && transfer.retries == 0);
}

// When a flapping link returns, another peer may connect a moment before the source does.
bool SnapshotReceiver::gives_way(Incoming& transfer, Instant now) const {
  const bool may_be_slow = transfer.source.has_value() && peer_states_.is_up(transfer.peer) &&
                           !peer_states_.is_near(transfer.peer) &&
                           transfer.retries <= kRetriesOfFarSource;
  if (is_progressing(transfer) || may_be_slow) return false;
  transfer.contested_since = std::min(transfer.contested_since, now);
  const std::int64_t patience_ms = peer_states_.is_near(transfer.peer)
                                       ? options_.probe_interval_ms / 10
                                       : options_.probe_interval_ms * 2;
  return !transfer.source.has_value() || after_ms(transfer.contested_since, patience_ms) <= now;
}

bool SnapshotReceiver::is_repairing(const Replica& replica) const {
  for (const bool is_near : {false, true})
    if (const auto it = transfers_.find({replica.partition(), is_near});
        it != transfers_.end() && is_progressing(it->second))
      return true;
  return replica.transactional().is_installing();
}

bool SnapshotReceiver::is_obsolete(const Name& name, const Incoming& transfer, Instant now) const {
  const auto here = replicas_.find(name.partition);
  if (here == replicas_.end()) return true;
  const Replica& replica = here->second;
  return replica.is_corrupt() || replica.actor() != transfer.actor ||
         !replica.peers().contains(transfer.peer) ||
         peer_states_.is_near(transfer.peer) != name.is_near ||
         replica.transactional().rollback() != transfer.rollback || !has_room(name.partition) ||
         after_ms(transfer.progress_at, kMaxTransferIdleMs) <= now;
}

SnapshotReceiver::All::iterator SnapshotReceiver::drop(All::iterator it) {
  const auto [partition, is_near] = it->first;
  installer_.drop(partition, it->second.id);
  if (const auto here = replicas_.find(partition); is_near && here != replicas_.end())
    here->second.transactional().set_staging_nearby(false);
  return transfers_.erase(it);
}

void SnapshotReceiver::forget(Partition partition) {
  for (const bool is_near : {false, true})
    if (const auto it = transfers_.find({partition, is_near}); it != transfers_.end()) drop(it);
}

// ---- Fetching pages -----------------------------------------------------------------------------

bool SnapshotReceiver::on_page(Step& step, NodeIndex from, Replica& replica, const SyncPage& page) {
  const Instant now = step.now.mono;
  const auto it = transfers_.find({replica.partition(), peer_states_.is_near(from)});
  if (it == transfers_.end() || it->second.peer != from || it->second.id != page.request ||
      is_obsolete(it->first, it->second, now))
    return false;
  Incoming& transfer = it->second;
  const SnapshotPage name = page.snapshot.value();
  const auto asked = transfer.asked.find(name.number);
  if (asked == transfer.asked.end() ||
      (transfer.source.has_value() && transfer.source->snapshot != name.id))
    return false;
  if (page.is_refused || (name.number == 0 && transfer.rollback.has_value() &&
                          !page.applied.covers(transfer.rollback->source_has))) {
    drop(it);
    if (page.is_refused && page.full) start(from, replica, now).asks_for_full = true;
    return false;
  }
  if (name.number == 0)
    transfer.source = {name.id, page.applied, page.stable, page.full, !page.unfit, page.lost_data};
  // After a retry it is unknown which request the page answers.
  if (!peer_states_.is_near(from) && transfer.retries == 0)
    pace_of(from).on_delivered(transfer.page_bytes, elapsed_us(asked->second, now),
                               awaited_bytes(from));
  transfer.asked.erase(asked);
  if (page.more) {
    KV_MARK(kSnapshotStaged);
  } else {
    transfer.pages = name.number + 1;
    transfer.asked.erase(transfer.asked.lower_bound(transfer.pages), transfer.asked.end());
  }
  std::size_t bytes = 1;
  for (const Item& item : page.items) bytes += item_bytes(item);
  transfer.page_bytes = std::max(bytes, (3 * transfer.page_bytes + bytes) / 4);
  SyncPage staged = page;
  if (!transfer.rollback.has_value()) omit_known_values(staged, replica.clock());
  for (const Item& item : staged.items) transfer.staged_bytes += item_bytes(item);
  if (space_.is_low && transfer.staged_bytes > kMaxStagedOnLowDisk) {
    exceeds_reserve_.insert(replica.partition());
    drop(it);
    return false;
  }
  transfer.is_peer_busy = page.busy;
  transfer.progress_at = now;
  transfer.retry_at = kNever;
  transfer.retries = 0;
  transfer.contested_since = kNever;
  installer_.stage(step, replica, std::move(staged));
  return true;
}

void SnapshotReceiver::on_peer_up(NodeIndex peer, Instant now) {
  for (auto& [name, transfer] : transfers_) {
    if (transfer.peer != peer || transfer.asked.empty()) continue;
    if (transfer.source.has_value()) KV_MARK(kSnapshotResumed);
    transfer.retry_at = now;
    transfer.retries = 0;
    transfer.contested_since = kNever;
  }
}

void SnapshotReceiver::ask(Step& step, const Replica& replica, Incoming& transfer,
                           bool has_clients) {
  const Instant now = step.now.mono;
  if (transfer.retry_at <= now) {
    ++transfer.retries;
    transfer.retry_at = kNever;
    for (const auto& [page, at] : std::exchange(transfer.asked, {}))
      send_request(step, replica, transfer, page);
  }
  // Filling an empty replica yields to clients. For any other replica, a quorum may be waiting.
  const bool yields = !replica.is_in_sync() && (has_clients || transfer.is_peer_busy);
  while (may_ask_more(transfer, yields))
    send_request(step, replica, transfer, transfer.next_page++);
  if (transfer.retry_at == kNever && !transfer.asked.empty()) {
    const int doublings = peer_states_.is_near(transfer.peer)
                              ? 0
                              : std::clamp(transfer.retries - 1, 0, kMaxRetryDoublings);
    transfer.retry_at = after_ms(now, options_.overdue_ms << doublings);
  }
  next_wake_ = std::min(next_wake_, transfer.retry_at);
}

bool SnapshotReceiver::may_ask_more(const Incoming& transfer, bool yields) {
  if (transfer.next_page == 0) {
    const auto open = std::count_if(transfers_.begin(), transfers_.end(), [&](const auto& each) {
      return each.second.peer == transfer.peer && each.second.next_page > 0;
    });
    return static_cast<std::size_t>(open) < options_.max_sessions_per_peer;
  }
  if (!transfer.source.has_value() || transfer.next_page >= transfer.pages) return false;
  if (transfer.asked.empty()) return true;
  if (transfer.next_page >= transfer.asked.begin()->first + kMaxPagesAhead) return false;
  if (!peer_states_.is_near(transfer.peer))
    return awaited_bytes(transfer.peer) < pace_of(transfer.peer).window();
  return !yields && transfer.asked.size() < kSnapshotPagesPerPage &&
         awaited_bytes(transfer.peer) < options_.max_in_flight_bytes;
}

void SnapshotReceiver::send_request(Step& step, const Replica& replica, Incoming& transfer,
                                    std::uint64_t page) {
  SyncRequest request;
  request.request = transfer.id;
  request.snapshot = {transfer.source.has_value() ? transfer.source->snapshot : 0, page};
  if (page == 0) {
    request.applied = replica.clock();
    request.is_incomplete = replica.transactional().is_incomplete();
    request.full = transfer.asks_for_full;
    if (transfer.rollback.has_value()) {
      request.full |= transfer.rollback->is_full;
      request.keys = transfer.rollback->keys;
    }
  }
  transfer.asked[page] = step.now.mono;
  step.effects.send(transfer.peer, replica.partition(), std::move(request));
}

std::size_t SnapshotReceiver::awaited_bytes(NodeIndex peer) const {
  std::size_t bytes = 0;
  for (const auto& [name, transfer] : transfers_)
    if (transfer.peer == peer) bytes += transfer.asked.size() * transfer.page_bytes;
  return bytes;
}

std::uint64_t SnapshotReceiver::staged_bytes() const {
  std::uint64_t bytes = 0;
  for (const auto& [name, transfer] : transfers_) bytes += transfer.staged_bytes;
  return bytes;
}

Pace& SnapshotReceiver::pace_of(NodeIndex peer) {
  return paces_.try_emplace(peer, options_.max_in_flight_bytes, kSnapshotQueueingMs).first->second;
}

// ---- Finishing ----------------------------------------------------------------------------------

bool SnapshotReceiver::try_finish(Step& step, Replica& replica, const Incoming& transfer,
                                  Progress& progress) {
  if (!transfer.source.has_value() || replica.transactional().is_installing()) return false;
  const Source& source = *transfer.source;
  if (!transfer.rollback.has_value() && replica.clock().covers(source.clock)) {
    replica.note_caught_up(transfer.peer, source.is_in_sync, source.has_lost_data);
    return true;
  }
  if (!transfer.is_complete()) return false;
  installer_.begin(step, replica,
                   {.transfer = transfer.id,
                    .pages = transfer.pages,
                    .clock = source.clock,
                    .stable = source.stable,
                    .is_full = source.is_full});
  installed_.insert_or_assign(replica.partition(),
                              Installed{transfer.peer, transfer.actor, source});
  progress.begun.push_back(replica.partition());
  if (transfer.rollback.has_value()) progress.rolled_back.push_back(replica.partition());
  return true;
}

SnapshotReceiver::Progress SnapshotReceiver::flush(Step& step, bool has_clients) {
  Progress progress;
  if (!space_.is_low) exceeds_reserve_.clear();
  if (step.now.mono < space_.full_until) {
    next_wake_ = space_.full_until;
    return progress;
  }
  for (auto it = transfers_.begin(); it != transfers_.end();) {
    if (space_.is_low && it->second.staged_bytes > kMaxStagedOnLowDisk) {
      back_off(step, it->first.partition, it->second);
      it = drop(it);
      continue;
    }
    const bool is_over = is_obsolete(it->first, it->second, step.now.mono) ||
                         try_finish(step, replicas_.at(it->first.partition), it->second, progress);
    it = is_over ? drop(it) : std::next(it);
  }
  progress.ended = installer_.run(step, has_clients);
  next_wake_ = installer_.next_wake();
  for (const Partition partition : progress.ended) {
    Replica& replica = replicas_.at(partition);
    backoffs_.erase(partition);
    const auto entry = installed_.extract(partition);
    if (entry.empty()) continue;  // It began before a restart.
    const auto& [peer, actor, source] = entry.mapped();
    if (actor == replica.actor() && replica.peers().contains(peer))
      replica.note_caught_up(peer, source.is_in_sync, source.has_lost_data);
  }
  for (auto& [name, transfer] : transfers_) {
    Replica& replica = replicas_.at(name.partition);
    if (peer_states_.is_up(transfer.peer)) ask(step, replica, transfer, has_clients);
    if (name.is_near) replica.transactional().set_staging_nearby(is_progressing(transfer));
  }
  return progress;
}

}  // namespace kv
