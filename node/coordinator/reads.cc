#include "node/coordinator/reads.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/coordinator/scans/scan.h"
#include "node/coordinator/session.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/visible_range.h"
#include "node/replica/offered_clock.h"
#include "node/replica/scrub.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr std::int64_t kPatienceGrows = 4;
// For a replica of another region, until its round trip is known.
constexpr std::int64_t kFarPatienceUs = 350'000;
// So often a large read that waits for its session's writes looks whether others need its turn.
constexpr std::int64_t kSessionKeepsTurnMs = 1000;

// A replica that is corrupt, or began empty and has yet to catch up, leaves the answer to others.
bool serves(const Replica& replica) {
  if (KV_PLANTED(kUnfitServes)) return true;
  return replica.is_in_sync();
}

// `from` is the key of a get, or the start of a scan.
bool is_paused_from(const Replica& replica, std::string_view from) {
  return replica.transactional().is_installing() && !from.empty() && layout::is_redis(from);
}

Clock clock_for_read_of(const Replica& replica, const std::string& key) {
  return key == clock_query_key(true) ? offered_clock(replica) : replica.clock();
}

std::size_t bytes_of_values(const Object& object) {
  std::size_t bytes = 0;
  for (const Version& version : object.versions)
    bytes += version.value.has_value() ? version.value->size() : 0;
  return bytes;
}

std::size_t bytes_of_values(const std::vector<Item>& items) {
  std::size_t bytes = 0;
  for (const Item& item : items) bytes += bytes_of_values(item.object);
  return bytes;
}

// True if a get returns the stored object as it is. What is visible of a Redis key depends on others.
bool is_plain_key(std::string_view key) { return !layout::is_redis(key); }

// Reads one replica's answer to a scan, for this node or for a peer.
template <typename Scan>
absl::Status read_for_scan(const Replica& replica, const Step& step, std::string_view from,
                           const Scan& scan, std::vector<Item>& items, bool& more) {
  // The first byte of a key is its policy.
  if (!from.empty() && is_plain_key(from) && scan.end.starts_with(from.front()))
    return replica.scan(step.tx.view, from, scan.end, scan.max_items, scan.max_bytes, items, more,
                        scan.is_reverse);
  return read_visible_range(keyspace_of(replica), step.tx.view, step.now.wall, from, scan.end,
                            scan.max_items, scan.max_bytes, items, more);
}

// Adds the joined object to the reply of a get.
void add_item(ClientReadReply& reply, const Transaction& tx, std::string key, Joined joined,
              const Policy& policy) {
  // A write with the token must not replace values that only an unchecked clock has hidden.
  Clock hidden;
  if (tx.doubt.is_unchecked)
    for (const Version& version : joined.object.versions)
      if (is_expired(version, tx.wall) && !is_emptied(version)) hidden.add(version.dot);
  reply.items.push_back(to_read_item(std::move(key), std::move(joined), policy, tx.earliest()));
  Clock& seen = reply.items.back().token.context;
  if (!hidden.empty()) seen = seen.minus(hidden);
}

}  // namespace

Reads::Reads(const PeerStates& peer_states, const Replicas& replicas, std::size_t max_pending,
             std::int64_t spare_after_ms, std::uint64_t first_request,
             std::int64_t repair_bytes_per_s, Snapshots::Source snapshots,
             MergeStrings merge_strings, ReadWindow window)
    : peer_states_(peer_states),
      replicas_(replicas),
      max_pending_(max_pending),
      spare_after_ms_(spare_after_ms),
      next_request_(first_request),
      repairs_(peer_states.self, repair_bytes_per_s),
      // Its requests are of the same kind, so their numbers stay far from these.
      snapshots_(peer_states, replicas, std::move(snapshots), max_pending,
                 first_request ^ (1ULL << 63), merge_strings),
      merge_strings_(merge_strings),
      window_(std::move(window)) {}

ReadCounters Reads::counters() const {
  ReadCounters counters = counters_;
  counters.repairs = repairs_.sent();
  counters.repairs_skipped = repairs_.skipped();
  return counters;
}

void Reads::start(Step& step, ClientGet get) {
  Query query{.client = get.id,
              .partition = get.partition,
              .key = std::move(get.key),
              .level = peer_states_.effective(get.level),
              .deadline = get.deadline,
              .session = std::move(get.session)};
  if (!answer_directly(step, query)) begin(step, std::move(query));
}

bool Reads::answer_directly(Step& step, Query& query) {
  if (query.level != Level::kOne || query.session.has_value() || !is_plain_key(query.key) ||
      !peer_states_.is_up(peer_states_.self) || pending_.size() >= max_pending_)
    return false;
  const Replica* const here = replica_here(query.partition);
  if (here == nullptr || !serves(*here)) return false;
  auto object = read_visible_object(keyspace_of(*here), step.tx.view, step.now.wall, query.key);
  if (!object.ok()) {
    step.effects.warnings.push_back(absl::StrCat("read: ", object.status().ToString()));
    return false;
  }
  if (bytes_of_values(*object) > window_.small_bytes()) {
    query.read_ahead = *std::move(object);
    return false;
  }
  const Policy& policy = storage::policy_of(query.key);
  auto& reply = std::get<ClientReadReply>(step.effects.replies.emplace_back(ClientReadReply{}));
  reply.id = query.client;
  reply.replicas = {peer_states_.self};
  add_item(reply, step.tx, std::move(query.key),
           sole_answer(*std::move(object), here->clock(), here->state().floor, policy), policy);
  return true;
}

std::optional<std::uint64_t> Reads::comparable_state(const Replica& replica,
                                                     std::string_view key) const {
  if (has_transfers_ == nullptr || !is_plain_key(key) || storage::is_strict(key) ||
      has_transfers_(replica.partition()))
    return std::nullopt;
  return replica.state_digest(key, storage::policy_of(key));
}

void Reads::start(Step& step, ClientScan scan) {
  scan.level = peer_states_.effective(scan.level);
  std::optional<ClientScan> to_take;
  if (scan.use == SnapshotUse::kTake || scan.use == SnapshotUse::kTakeAtPrimary)
    to_take = scan;
  else if (scan.use != SnapshotUse::kNone)
    return snapshots_.start(step, std::move(scan));
  begin(step, {.client = scan.id,
               .partition = scan.partition,
               .key = std::move(scan.from),
               .level = scan.level,
               .deadline = scan.deadline,
               .session = std::move(scan.session),
               .is_scan = true,
               .end = std::move(scan.end),
               .max_items = scan.max_items,
               .max_bytes = scan.max_bytes,
               .to_take = std::move(to_take),
               .from_one_replica = scan.from_one_replica,
               .is_reverse = scan.is_reverse});
}

std::vector<NodeIndex> Reads::askable(Partition partition, Level level, Instant now) const {
  std::vector<NodeIndex> nodes = peer_states_.reachable(partition);
  latencies_.sort(nodes, now);
  peer_states_.prefer_near(nodes, level);
  const auto here = replicas_.find(partition);
  if (here == replicas_.end()) return nodes;
  if (!serves(here->second)) std::erase(nodes, peer_states_.self);
  const auto is_in_sync = [&](NodeIndex node) {
    return node == peer_states_.self || here->second.peers().at(node).is_in_sync;
  };
  if (!std::ranges::all_of(nodes, is_in_sync))  // Partitioning allocates.
    std::stable_partition(nodes.begin(), nodes.end(), is_in_sync);
  return nodes;
}

void Reads::avoid_partial_state(Pending& pending) const {
  if (pending.key.empty() || !layout::is_redis(pending.key)) return;
  const Replica* const here = replica_here(pending.partition);
  if (here == nullptr || !here->is_in_sync()) return;
  if (here->transactional().is_installing()) {
    std::erase_if(pending.candidates, [&](NodeIndex node) {
      return node == peer_states_.self ||
             (pending.level == Level::kOne && !peer_states_.is_near(node));
    });
  } else if (here->transactional().is_incomplete()) {
    std::stable_partition(
        pending.candidates.begin(), pending.candidates.end(), [&](NodeIndex node) {
          return node != peer_states_.self && peer_states_.is_near(node) &&
                 here->peers().at(node).applied.covers(here->transactional().skipped());
        });
  }
}

const Replica* Reads::replica_here(Partition partition) const {
  const auto here = replicas_.find(partition);
  const bool is_one =
      here != replicas_.end() && peer_states_.ring.is_replica(partition, peer_states_.self);
  return is_one ? &here->second : nullptr;
}

bool Reads::may_serve_later(Partition partition) const {
  const Replica* const here = replica_here(partition);
  return here != nullptr && (!here->is_in_sync() || here->transactional().is_installing()) &&
         !here->is_corrupt();
}

void Reads::on_new_ring(Step& step, const std::set<Partition>& changed) {
  std::vector<std::uint64_t> requests;
  for (const auto& [request, pending] : pending_)
    if (changed.contains(pending.partition)) requests.push_back(request);
  for (const std::uint64_t request : requests) {
    KV_MARK(kReadBeganAnew);
    begin_anew(step, pending_.find(request));
  }
}

// With another number, so that no earlier answer counts.
void Reads::begin_anew(Step& step, Iterator it, std::size_t turn_bytes) {
  Query query = std::move(it->second);
  forget(it);
  begin(step, std::move(query), turn_bytes);
}

// Logins and all other requests wait for the catalog.
bool Reads::takes_turns(const Pending& pending) const {
  return pending.partition != peer_states_.ring.catalog() && !pending.to_take.has_value();
}

// The replica here, which shows the size before any other sends a value. False: the read waits.
bool Reads::ask_first(Step& step, Iterator it, std::size_t turn_bytes) {
  Pending& pending = it->second;
  if (!pending.candidates.empty() && pending.candidates.front() == peer_states_.self)
    ask_next(step, it->first, pending);
  const std::size_t here = pending.answers.empty() ? 0 : bytes_of_values(pending.answers[0].items);
  const ReadWindow::Read read{it->first, pending.level, std::max(here, turn_bytes)};
  if (turn_bytes > 0) {
    window_.enter(read, step.now.mono);
  } else if (here <= window_.small_bytes() || !takes_turns(pending)) {
    return true;
  } else if (!window_.try_enter(read, step.now.mono)) {
    await_turn(step, it, here);
    return false;
  }
  pending.turn = Turn::kTaken;
  pending.patience_ms += slow_transfer_us(read.bytes) / 1000;  // each spare would send it again
  return true;
}

// Not until its deadline: under overload every read would begin too late to end in time.
void Reads::await_turn(Step& step, Iterator it, std::size_t bytes) {
  Pending& pending = it->second;
  pending.turn = Turn::kAwaited;
  pending.waiting.clear();
  pending.answers.clear();
  window_.enqueue({it->first, pending.level, bytes});
  const Instant now = step.now.mono;
  set_wake(it->first, pending, after_us(now, elapsed_us(now, pending.deadline) / 4 * 3));
}

void Reads::give_up_turn(Step& step, Iterator it) {
  const Pending& pending = it->second;
  const Instant again =
      after_ms(step.now.mono, std::min(pending.patience_ms, spare_after_ms_ * kPatienceGrows));
  retry_at(it, again);
}

// The read remembers which replicas have answered, for its error message.
void Reads::retry_at(Iterator it, Instant again) {
  Pending& pending = it->second;
  pending.turn = Turn::kGivenUp;
  pending.waiting.clear();
  for (Answer& answer : pending.answers) answer.items.clear();
  window_.leave(it->first, pending.level);
  set_wake(it->first, pending,
           after_ms(again, spare_after_ms_) < pending.deadline ? again : kNever);
}

bool Reads::lacks_replicas(const Pending& pending) const {
  const std::size_t later =
      !pending.quorum.has(peer_states_.self) && may_serve_later(pending.partition) ? 1 : 0;
  return pending.answers.size() + pending.waiting.size() + later < pending.quorum.needed();
}

void Reads::begin(Step& step, Query query, std::size_t turn_bytes) {
  Quorum quorum =
      Quorum::for_read(peer_states_.ring, query.partition, query.level, peer_states_.self);
  const Instant deadline = query.deadline;
  Pending pending{std::move(query), std::move(quorum), deadline, spare_after_ms_};
  pending.candidates = askable(pending.partition, pending.level, step.now.mono);
  avoid_partial_state(pending);
  const std::size_t wanted = pending.quorum.needed();
  pending.answers.reserve(wanted);
  const std::uint64_t request = next_request_++;
  const auto it = pending_.emplace(request, std::move(pending)).first;
  wakes_.emplace(it->second.wake_at, request);
  bool is_full = pending_.size() > max_pending_;
  if (KV_PLANTED(kPendingUnbounded)) is_full = false;
  if (is_full)
    return fail(
        step, it, absl::StatusCode::kResourceExhausted,
        absl::StrCat(max_pending_, " reads are in progress at ",
                     peer_states_.ring.node_id(peer_states_.self), ", the limit; try again later"));
  if (it->second.candidates.size() < wanted &&
      (peer_states_.count_reachable(it->second.partition, it->second.level) < wanted ||
       !may_serve_later(it->second.partition)))
    return fail(
        step, it, absl::StatusCode::kUnavailable,
        peer_states_.count_reachable(it->second.partition, it->second.level) < wanted
            ? peer_states_.too_few(it->second.partition, it->second.level)
            : absl::StrCat("the replica at ", peer_states_.ring.node_id(peer_states_.self),
                           " is corrupt and serves no requests, and too few others are left for ",
                           to_string(it->second.level)));
  if (KV_PLANTED(kSessionAtReplicasOnly) && it->second.session.has_value() &&
      !replicas_.contains(it->second.partition))
    return fail(step, it, absl::StatusCode::kUnavailable, "stale: no replica is here");
  if (!ask_first(step, it, turn_bytes)) return;
  while (it->second.answers.size() + it->second.waiting.size() < wanted &&
         !it->second.candidates.empty())
    ask_next(step, request, it->second);
  if (it->second.quorum.suffices() && is_served(it->second)) return finish(step, it);
  if (lacks_replicas(it->second))
    return fail(
        step, it, absl::StatusCode::kInternal,
        absl::StrCat("the replica here could not read its disk, and too few others are left for ",
                     to_string(it->second.level)));
  if (!it->second.is_scan) {
    ++counters_.asked;
    hedges_.earn();
  }
  wait_on(step, request, it->second);
  go_on(step, it);
}

std::vector<ReplicaObject> Reads::objects_of(const Pending& pending) {
  std::vector<ReplicaObject> objects;
  objects.reserve(pending.answers.size());
  for (const Answer& answer : pending.answers) {
    const Answer& held = answer.is_same ? pending.answers.front() : answer;
    // A scan has no single object, and its session looks at the clocks only.
    objects.push_back(
        {pending.is_scan ? nullptr : &held.items.front().object, &held.clock, answer.floor});
  }
  return objects;
}

bool Reads::is_served(const Pending& pending) {
  return !pending.session.has_value() || covers(objects_of(pending), *pending.session);
}

// Enough replicas have answered, perhaps: that is all, unless they lack what the client's session
// has seen.
void Reads::go_on(Step& step, Iterator it) {
  Pending& pending = it->second;
  if (!pending.quorum.suffices()) return;
  if (is_served(pending)) return finish(step, it);
  if (!pending.candidates.empty()) KV_MARK(kSessionAskedAnother);
  while (!pending.candidates.empty()) ask_next(step, it->first, pending);
  if (pending.waiting.empty()) ask_other_regions(step, it->first, pending);
  if (!pending.waiting.empty()) return;
  const std::size_t replicas = peer_states_.ring.replicas(pending.partition).size();
  if (pending.answers.size() < replicas ||
      peer_states_.count_reachable(pending.partition) < replicas) {
    if (pending.turn == Turn::kTaken) give_up_turn(step, it);
    return;  // who has not answered now may have it
  }
  KV_MARK(kSessionLost);
  fail(step, it, absl::StatusCode::kFailedPrecondition,
       absl::StrCat("stale: the session has seen writes that none of the key's ", replicas,
                    " replicas has: they were lost with a disk, or the session is of another "
                    "cluster; begin a new one"));
}

// The session has been elsewhere, and its writes have not arrived here yet.
void Reads::ask_other_regions(Step& step, std::uint64_t request, Pending& pending) {
  if (pending.level != Level::kLocal || std::exchange(pending.has_left_region, true)) return;
  pending.candidates = askable(pending.partition, Level::kAll, step.now.mono);
  std::erase_if(pending.candidates, [&](NodeIndex node) { return peer_states_.is_near(node); });
  while (!pending.candidates.empty()) ask_next(step, request, pending);
}

// A spare replica would be just as far away, so only other regions' lateness is worth one. In the
// past if a replica of this region is waited for, too.
Instant Reads::far_answers_due(const Pending& pending, Instant now) const {
  Instant due{};
  if (pending.quorum.suffices()) return due;
  for (const Asked& asked : pending.waiting) {
    if (peer_states_.is_near(asked.node)) return {};
    const std::int64_t usual_us = latencies_.p95_us(asked.node, now);
    due = std::max(
        due, after_us(asked.at, usual_us > 0 ? usual_us + spare_after_ms_ * 1000 : kFarPatienceUs));
  }
  return due;
}

// For a spare one as long as there is one; then ever longer.
void Reads::wait_on(Step& step, std::uint64_t request, Pending& pending) {
  if (pending.candidates.empty()) pending.patience_ms *= kPatienceGrows;
  if (pending.turn == Turn::kTaken && pending.quorum.suffices())
    pending.patience_ms = std::min(pending.patience_ms, kSessionKeepsTurnMs);
  const Instant spare_at = after_ms(step.now.mono, pending.patience_ms);
  const std::int64_t hedge_us = hedge_after_us(pending, step.now.mono);
  const bool hedges = hedge_us > 0 && hedge_us < pending.patience_ms * 1000;
  pending.spare_at = hedges ? spare_at : kNever;
  set_wake(request, pending, hedges ? after_us(step.now.mono, hedge_us) : spare_at);
}

std::int64_t Reads::hedge_after_us(const Pending& pending, Instant now) const {
  constexpr std::int64_t kLeastUs = 1000;
  if (pending.is_scan || pending.candidates.empty()) return 0;
  std::int64_t longest = 0;
  for (const Asked& asked : pending.waiting) {
    const std::int64_t us = latencies_.p95_us(asked.node, now);
    if (us == 0) return 0;
    longest = std::max({longest, us, kLeastUs});
  }
  return longest;
}

// Before its time, as a hedge, only while the budget lasts. What is waited for in vain counts as
// slow, as far as it is known.
bool Reads::may_ask_spare(Step& step, std::uint64_t request, Pending& pending) {
  const Instant spare_at = std::exchange(pending.spare_at, kNever);
  if (spare_at == kNever) {
    ++counters_.spares;
    KV_MARK(kReadSpare);
    for (const Asked& asked : pending.waiting)
      latencies_.note(asked.node, elapsed_us(asked.at, step.now.mono), step.now.mono);
    return true;
  }
  if (!hedges_.spend()) {
    KV_MARK(kHedgeRefused);
    set_wake(request, pending, spare_at);
    return false;
  }
  ++counters_.hedges;
  KV_MARK(kReadHedged);
  return true;
}

void Reads::ask_next(Step& step, std::uint64_t request, Pending& pending) {
  const NodeIndex node = pending.candidates.front();
  pending.candidates.erase(pending.candidates.begin());
  if (node == peer_states_.self) return ask_here(step, pending);
  pending.waiting.push_back({node, step.now.mono});
  ask(step, request, pending, node);
}

void Reads::ask(Step& step, std::uint64_t request, const Pending& pending, NodeIndex node) const {
  const bool is_limited = pending.turn == Turn::kNeedsNone && takes_turns(pending);
  const std::size_t limit =
      is_limited ? pending.max_bytes + window_.unasked_bytes(pending_.size()) : 0;
  if (pending.is_scan)
    step.effects.send(
        node, pending.partition,
        ScanChunkRequest{request,
                         pending.key,
                         pending.end,
                         pending.max_items,
                         pending.max_bytes,
                         pending.to_take.has_value() ? SnapshotUse::kPrepare : SnapshotUse::kNone,
                         0,
                         {},
                         limit,
                         pending.is_reverse});
  else
    step.effects.send(node, pending.partition,
                      ReadRequest{request, pending.key, limit, pending.local_state});
}

void Reads::ask_here(Step& step, Pending& pending) {
  const Replica& replica = replicas_.at(pending.partition);
  if (is_paused_from(replica, pending.key)) return;
  Answer answer{peer_states_.self,
                {},
                false,
                clock_for_read_of(replica, pending.key),
                replica.state().floor,
                replica.state().reserved};
  absl::Status status;
  if (pending.is_scan) {
    status = read_for_scan(replica, step, pending.key, pending, answer.items, answer.more);
  } else {
    auto object =
        pending.read_ahead.has_value()
            ? absl::StatusOr<Object>(*std::exchange(pending.read_ahead, std::nullopt))
            : read_visible_object(keyspace_of(replica), step.tx.view, step.now.wall, pending.key);
    status = object.status();
    // A replica empties an expired value by itself, which its state does not show. And ALL is to
    // tell whether the stored objects really agree.
    if (object.ok() && pending.answers.empty() && !pending.session.has_value() &&
        pending.level != Level::kAll && std::ranges::all_of(object->versions, is_lasting))
      pending.local_state = comparable_state(replica, pending.key);
    if (object.ok()) answer.items.push_back({"", *std::move(object), {}});
  }
  if (!status.ok()) {
    step.effects.warnings.push_back(absl::StrCat("read: ", status.ToString()));
    return;
  }
  pending.quorum.acknowledge(answer.node);
  std::erase_if(pending.answers, [&](const Answer& old) { return old.node == answer.node; });
  pending.answers.push_back(std::move(answer));
}

// Whoever has not answered; or everybody, if those who have lack something that they may have got
// meanwhile.
void Reads::ask_again(Step& step, std::uint64_t request, Pending& pending) {
  if (!pending.quorum.suffices()) {
    KV_MARK(kReadAskedAgain);
    const Replica* const here = replica_here(pending.partition);
    if (here != nullptr && here->is_in_sync() && !pending.quorum.has(peer_states_.self))
      ask_here(step, pending);  // it has caught up meanwhile
    for (const Asked& asked : pending.waiting) ask(step, request, pending, asked.node);
    return;
  }
  KV_MARK(kSessionWaited);
  pending.waiting.clear();
  pending.candidates = askable(pending.partition, Level::kAll, step.now.mono);
  while (!pending.candidates.empty()) ask_next(step, request, pending);
}

void Reads::on_read_request(Step& step, NodeIndex from, Partition partition,
                            const ReadRequest& request) const {
  const auto it = replicas_.find(partition);
  if (it == replicas_.end() || is_paused_from(it->second, request.key)) return;
  if (!serves(it->second)) {
    KV_MARK(kUnfitAsked);
    return;  // the coordinator asks another replica
  }
  bool is_same =
      request.state.has_value() && request.state == comparable_state(it->second, request.key);
  if (KV_PLANTED(kSameUncompared)) is_same = request.state.has_value();
  if (is_same) {
    KV_MARK(kReadSame);
    return step.effects.send(from, partition,
                             ReadReply{request.request, {}, {}, it->second.state().floor, 0, true});
  }
  auto object =
      read_visible_object(keyspace_of(it->second), step.tx.view, step.now.wall, request.key);
  // No answer after an error: the coordinator asks another replica, and never takes damage for absence.
  if (!object.ok())
    return step.effects.warnings.push_back(
        absl::StrCat("read for a peer: ", object.status().ToString()));
  const std::size_t bytes = bytes_of_values(*object);
  if (request.withhold_above != 0 && bytes > request.withhold_above)
    return step.effects.send(from, partition, ReadReply{request.request, {}, {}, {}, bytes});
  step.effects.send(
      from, partition,
      ReadReply{request.request, *std::move(object), clock_for_read_of(it->second, request.key),
                it->second.state().floor});
}

void Reads::on_scan_request(Step& step, NodeIndex from, Partition partition,
                            const ScanChunkRequest& request) {
  if (request.use != SnapshotUse::kNone && request.use != SnapshotUse::kPrepare)
    return snapshots_.on_request(step, from, partition, request);
  const auto it = replicas_.find(partition);
  if (it == replicas_.end() || request.max_items == 0) return;
  if (!serves(it->second) || is_paused_from(it->second, request.from)) return;
  ScanChunkReply reply{request.request, {}, it->second.clock(), false, it->second.state().floor};
  if (request.use == SnapshotUse::kPrepare) {
    reply.state = SnapshotState::kReady;
    reply.reserved = it->second.state().reserved;
  }
  const absl::Status status =
      read_for_scan(it->second, step, request.from, request, reply.items, reply.more);
  const std::size_t bytes = bytes_of_values(reply.items);
  if (request.withhold_above != 0 && bytes > request.withhold_above)
    reply = {.request = request.request, .items = {}, .clock = {}, .withheld_bytes = bytes};
  if (status.ok())
    step.effects.send(from, partition, std::move(reply));
  else
    step.effects.warnings.push_back(absl::StrCat("scan for a peer: ", status.ToString()));
}

void Reads::on_read_reply(Step& step, NodeIndex from, Partition partition, ReadReply reply,
                          std::uint64_t version) {
  Answer answer{from, {}, false, std::move(reply.clock), reply.floor};
  answer.version = version;
  answer.withheld_bytes = reply.withheld_bytes;
  answer.is_same = reply.is_same;
  if (!reply.is_same) answer.items.push_back({"", std::move(reply.object), {}});
  take_answer(step, reply.request, partition, false, std::move(answer));
}

void Reads::on_scan_reply(Step& step, NodeIndex from, Partition partition, ScanChunkReply reply) {
  if (snapshots_.awaits(reply.request)) return snapshots_.on_reply(step, from, reply);
  Answer answer{from, std::move(reply.items), reply.more, std::move(reply.clock), reply.floor};
  if (reply.state == SnapshotState::kReady) answer.reserved = reply.reserved;
  answer.withheld_bytes = reply.withheld_bytes;
  take_answer(step, reply.request, partition, true, std::move(answer));
}

void Reads::take_answer(Step& step, std::uint64_t request, Partition partition, bool is_scan,
                        Answer answer) {
  const auto it = pending_.find(request);
  if (it == pending_.end() || it->second.partition != partition || it->second.is_scan != is_scan)
    return;
  Pending& pending = it->second;
  const auto asked = std::find_if(pending.waiting.begin(), pending.waiting.end(),
                                  [&](const Asked& one) { return one.node == answer.node; });
  if (asked == pending.waiting.end()) return;  // not asked, or has answered
  if (answer.is_same && !pending.local_state.has_value()) return;
  if (!is_scan) latencies_.note(answer.node, elapsed_us(asked->at, step.now.mono), step.now.mono);
  if (answer.withheld_bytes > 0) return await_turn(step, it, answer.withheld_bytes);
  pending.waiting.erase(asked);
  pending.quorum.acknowledge(answer.node);
  std::erase_if(pending.answers, [&](const Answer& old) { return old.node == answer.node; });
  pending.answers.push_back(std::move(answer));
  go_on(step, it);
}

void Reads::on_peer_down(Step& step, NodeIndex peer) {
  for (auto it = pending_.begin(); it != pending_.end();) {
    const auto next = std::next(it);
    Pending& pending = it->second;
    std::erase(pending.candidates, peer);
    if (std::erase_if(pending.waiting, [&](const Asked& one) { return one.node == peer; }) > 0) {
      if (!pending.candidates.empty()) {
        KV_MARK(kReadFailedOver);
        ask_next(step, it->first, pending);
      }
      if (pending.quorum.suffices())
        go_on(step, it);
      else if (lacks_replicas(pending) &&
               peer_states_.count_reachable(pending.partition, pending.level) >=
                   pending.quorum.needed() &&
               !peer_states_.is_up(peer))
        begin_anew(step, it);  // Another replica has connected since the read began.
      else if (lacks_replicas(pending))
        fail(step, it, absl::StatusCode::kUnavailable,
             peer_states_.too_few(pending.partition, pending.level));
    }
    it = next;
  }
}

void Reads::set_wake(std::uint64_t request, Pending& pending, Instant at) {
  auto wake = wakes_.extract({pending.wake_at, request});
  pending.wake_at = std::min(at, pending.deadline);
  wake.value().first = pending.wake_at;
  wakes_.insert(std::move(wake));
}

void Reads::expire(Step& step) {
  while (!wakes_.empty() && wakes_.begin()->first <= step.now.mono) {
    const auto it = pending_.find(wakes_.begin()->second);
    KV_CHECK(it != pending_.end(), "every wake-up has its read");
    Pending& pending = it->second;
    if (pending.deadline <= step.now.mono || pending.turn == Turn::kAwaited) {
      give_up(step, it);
      continue;
    }
    if (pending.turn == Turn::kGivenUp) {
      begin_anew(step, it);
      continue;
    }
    // Only its session waits, for a replica that may never answer.
    const auto is_behind_it = [&](const auto& other) {
      return other.second.turn == Turn::kAwaited && other.second.level == pending.level;
    };
    if (pending.turn == Turn::kTaken && pending.quorum.suffices() &&
        pending.patience_ms * 1000 > kFarPatienceUs &&
        std::ranges::any_of(pending_, is_behind_it)) {
      give_up_turn(step, it);
      continue;
    }
    if (KV_PLANTED(kReadsNotSpared)) {
      wait_on(step, it->first, pending);
      go_on(step, it);
      continue;
    }
    if (const Instant due = far_answers_due(pending, step.now.mono); step.now.mono < due) {
      set_wake(it->first, pending, due);
      continue;
    }
    if (!pending.candidates.empty()) {
      if (!may_ask_spare(step, it->first, pending)) continue;
      ask_next(step, it->first, pending);
    } else {
      ask_again(step, it->first, pending);
    }
    wait_on(step, it->first, pending);
    go_on(step, it);
  }
  while (const auto read = window_.next(step.now.mono))
    begin_anew(step, pending_.find(read->request), read->bytes);
  window_.end_group(step.now.mono);
  snapshots_.expire(step);
}

// Its time is over.
void Reads::give_up(Step& step, Iterator it) {
  const Pending& pending = it->second;
  // A long scan outlasts its deadline as a rule, and only that code makes its client continue.
  if (pending.turn == Turn::kAwaited)
    return fail(
        step, it,
        pending.is_scan ? absl::StatusCode::kDeadlineExceeded
                        : absl::StatusCode::kResourceExhausted,
        absl::StrCat(
            "reads of large values take turns at ", peer_states_.ring.node_id(peer_states_.self),
            ", and earlier ones took too long; try again, with fewer at once or a longer timeout"));
  if (!pending.quorum.suffices())
    return fail(step, it, absl::StatusCode::kDeadlineExceeded,
                absl::StrCat("only ", pending.answers.size(), " of the ", pending.quorum.needed(),
                             " replicas that ", to_string(pending.level), " needs answered in time",
                             may_serve_later(pending.partition) &&
                                     !replica_here(pending.partition)->is_in_sync()
                                 ? absl::StrCat("; the one at ", peer_states_.being_rebuilt())
                                 : ""));
  if (pending.required.has_value())
    return fail(step, it, absl::StatusCode::kDeadlineExceeded,
                "the replicas of this Redis database differ, and none has caught up with the "
                "others in time; try again, or read at ONE");
  KV_MARK(kSessionStale);
  const std::vector<NodeIndex> answered = nodes_of(pending);
  std::string silent;
  for (const NodeIndex node : peer_states_.ring.replicas(pending.partition))
    if (std::ranges::count(answered, node) == 0)
      absl::StrAppend(&silent, silent.empty() ? "" : ", ", peer_states_.ring.node_id(node));
  fail(step, it, absl::StatusCode::kUnavailable,
       absl::StrCat("stale: the session has seen writes that no replica asked from ",
                    peer_states_.ring.node_id(peer_states_.self), " has yet",
                    silent.empty() ? "" : absl::StrCat(" (not answering: ", silent, ")"),
                    "; try again later, or at another node"));
}

Instant Reads::next_deadline() const {
  return std::min({wakes_.empty() ? kNever : wakes_.begin()->first, snapshots_.next_deadline(),
                   window_.next_wake()});
}

std::vector<NodeIndex> Reads::nodes_of(const Pending& pending) {
  std::vector<NodeIndex> nodes;
  nodes.reserve(pending.answers.size());
  for (const Answer& answer : pending.answers) nodes.push_back(answer.node);
  return nodes;
}

void Reads::take_snapshot(Step& step, Iterator it) {
  Pending& pending = it->second;
  std::vector<SnapshotReads::Prepared> replicas;
  replicas.reserve(pending.answers.size());
  for (Answer& answer : pending.answers)
    replicas.push_back({answer.node, std::move(answer.clock), answer.reserved});
  snapshots_.take(step, *std::move(pending.to_take), replicas);
  forget(it);
}

bool Reads::join_chunks(Pending& pending, WallMs now, ClientReadReply& reply) const {
  std::vector<ScanAnswer> answers;
  answers.reserve(pending.answers.size());
  for (const Answer& answer : pending.answers)
    answers.push_back({&answer.items, answer.more, &answer.clock, answer.floor});
  if (pending.from_one_replica) {
    // Later attempts require no more than the first, so continuing writes cannot starve the read.
    if (!pending.required.has_value()) {
      Clock& required = pending.required.emplace();
      for (const ScanAnswer& answer : answers) required.join(*answer.clock);
    }
    const auto complete = std::ranges::find_if(
        answers, [&](const ScanAnswer& answer) { return answer.clock->covers(*pending.required); });
    if (complete != answers.end()) answers = {*complete};
  }
  join_scan(answers, now, reply, merge_strings_, pending.is_reverse);
  return reply.agreed || !pending.from_one_replica;
}

void Reads::await_catch_up(Step& step, Iterator it) {
  constexpr std::int64_t kFirstWaitMs = 2;
  constexpr std::int64_t kLongestWaitMs = 200;
  Pending& pending = it->second;
  for (const Answer& answer : pending.answers)
    if (answer.node != peer_states_.self)
      step.outbox.exchanges.emplace_back(pending.partition, answer.node);
  // These replicas may be unable to catch up, for example with full disks, while another has all
  // their writes. As long as one is awaited, the read's wake-ups ask all of them again.
  if (pending.catch_up_ms > 0) {
    while (!pending.candidates.empty()) ask_next(step, it->first, pending);
    if (!pending.waiting.empty()) return;
  }
  pending.catch_up_ms = std::clamp(2 * pending.catch_up_ms, kFirstWaitMs, kLongestWaitMs);
  retry_at(it, after_ms(step.now.mono, pending.catch_up_ms));
}

void Reads::finish(Step& step, Iterator it) {
  Pending& pending = it->second;
  if (pending.to_take.has_value()) return take_snapshot(step, it);
  ClientReadReply reply;
  reply.id = pending.client;
  reply.replicas = nodes_of(pending);
  std::sort(reply.replicas.begin(), reply.replicas.end());
  if (KV_PLANTED(kReplicaNamedTwice)) reply.replicas.back() = reply.replicas.front();
  if (pending.is_scan) {
    if (!join_chunks(pending, step.tx.earliest(), reply)) return await_catch_up(step, it);
    // Any write that these replicas have processed may be the reason why a key is missing.
    if (pending.session.has_value())
      for (const Answer& answer : pending.answers) reply.session.join(answer.clock);
  } else if (pending.local_state.has_value() &&
             std::all_of(pending.answers.begin() + 1, pending.answers.end(),
                         [](const Answer& answer) { return answer.is_same; })) {
    const Policy& policy = storage::policy_of(pending.key);
    Answer& local = pending.answers.front();
    for (const Answer& answer : pending.answers) local.floor = std::max(local.floor, answer.floor);
    add_item(reply, step.tx, std::move(pending.key),
             sole_answer(std::move(local.items.front().object), std::move(local.clock), local.floor,
                         policy),
             policy);
  } else {
    std::vector<ReplicaObject> objects = objects_of(pending);
    if (KV_PLANTED(kFirstAnswerWins) && !pending.session.has_value()) objects.resize(1);
    const Policy& policy = storage::policy_of(pending.key);
    Joined joined = join_answers(objects, policy, step.tx.earliest());
    if (!joined.agreed) KV_MARK(kReadDiffered);
    reply.agreed = joined.agreed;
    // An answer of a later version may have a disk format that no directory here is marked with.
    const bool is_behind = std::ranges::any_of(pending.answers, [&](const Answer& answer) {
      return answer.version > peer_states_.ring.version();
    });
    if (objects.size() > 1 && !is_behind)
      repairs_.repair(step, pending.partition, pending.key, policy, nodes_of(pending), objects,
                      joined);
    if (pending.session.has_value())
      reply.session = needs_after_read(*pending.session, objects, joined, policy);
    add_item(reply, step.tx, std::move(pending.key), std::move(joined), policy);
  }
  step.effects.replies.push_back(std::move(reply));
  forget(it);
}

void Reads::fail(Step& step, Iterator it, absl::StatusCode code, std::string why) {
  ClientReadReply reply;
  reply.id = it->second.client;
  reply.code = code;
  reply.message = std::move(why);
  step.effects.replies.push_back(std::move(reply));
  forget(it);
}

void Reads::forget(Iterator it) {
  if (it->second.turn != Turn::kNeedsNone) window_.leave(it->first, it->second.level);
  wakes_.erase({it->second.wake_at, it->first});
  pending_.erase(it);
}

}  // namespace kv
