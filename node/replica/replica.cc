#include "node/replica/replica.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/resolution/sums.h"
#include "node/storage/database.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

Actor fresh_actor(Rng& rng) {
  Actor actor{rng.next()};
  while (actor.id == 0) actor.id = rng.next();
  return actor;
}

namespace {

// A delete's marker exists in buckets of ordered policies only.
bool leaves_version(const Policy& policy, const Version& version) {
  if (version.value.has_value()) return true;
  if (KV_PLANTED(kDeleteLeavesNothing)) return false;
  if (KV_PLANTED(kCausalDeleteStays)) return true;
  return policy.is_ordered();
}

// What a client sees of the object; the rest has expired.
Object unexpired(Object object, WallMs now) {
  if (KV_PLANTED(kConditionSeesExpired)) return object;
  object.versions = without_expired(std::move(object.versions), now);
  return object;
}

// What a write adds to a counter, 0 if it does not.
std::int64_t amount_of(const Policy& policy, const std::optional<std::string>& value) {
  std::int64_t amount = 0;
  const bool adds = policy.adds() && value.has_value() && absl::SimpleAtoi(*value, &amount);
  return adds ? amount : 0;
}

// Apart from markers and resets. A dot always means the same version.
bool same_values(const Object& a, const Object& b) {
  const auto values = [](const Object& object) {
    absl::InlinedVector<Dot, 4> dots;
    for (const Version& version : object.versions)
      if (is_value(version)) dots.push_back(version.dot);
    return dots;
  };
  return values(a) == values(b);
}

// A version brings its own dot along, also when it came in answer to another: if it stayed unnamed and its issuer lost it, the
// clocks of two replicas could be equal and their objects not.
Clock dots_with_versions(const Item& item) {
  Clock dots = item.dots;
  if (KV_PLANTED(kVersionUnnamed)) return dots;
  for (const Version& version : item.object.versions) dots.add(version.dot);
  return dots;
}

// Then it takes the place of what is there.
bool has_seen_all(const Delta& delta, const Object& object) {
  return object.context.empty() && leaves_version(storage::policy_of(delta.key), delta.version) &&
         std::all_of(object.versions.begin(), object.versions.end(),
                     [&](const Version& each) { return delta.context.contains(each.dot); });
}

// A version that the transfer has shown to be gone, and that this replica knows nothing of.
bool brings_back(const Item& item, const Transfer& transfer, const Clock& known) {
  if (KV_PLANTED(kTransferForgetsGone)) return false;
  if (item.key > transfer.last) return false;
  const bool brings = std::any_of(
      item.object.versions.begin(), item.object.versions.end(), [&](const Version& version) {
        return transfer.clock->contains(version.dot) && !known.contains(version.dot);
      });
  if (brings) KV_MARK(kTransferRaced);
  return brings;
}

// What was here and is later than a request, of which an attempt that was made later now takes its place; or null.
const Version* undone_by(const std::vector<std::pair<Dot, Hlc>>& late, const Object& before,
                         const Object& joined) {
  if (late.empty() || before.versions.empty() || joined.versions.empty()) return nullptr;
  const Version& was = before.versions.front();
  const Version* latest = latest_of(joined.versions);
  const bool is_undone = std::any_of(late.begin(), late.end(), [&](const auto& attempt) {
    return attempt.first == latest->dot && attempt.second < was.hlc;
  });
  if (KV_PLANTED(kLaterAttemptCounts)) return nullptr;
  return is_undone ? &was : nullptr;
}

}  // namespace

Replica::Replica(Partition partition, storage::ReplicaState state,
                 const std::vector<NodeIndex>& others, ReplicaNews* news, Residents* residents)
    : partition_(partition),
      news_(news),
      residents_(residents),
      state_(std::move(state)),
      durable_(state_.clock),
      log_(partition),
      object_key_(storage::partition_prefix(partition)),
      ended_(partition),
      conflicts_(partition) {
  if (state_.live_keys == 0 && state_.markers == 0) state_.perishables = 0;
  for (const NodeIndex other : others) peers_[other];
  if (state_.rebuilding) unheard_.insert(others.begin(), others.end());
}

Residents& Replica::residents() const {
  if (residents_ == nullptr) {
    own_residents_ = std::make_unique<Residents>(0);
    residents_ = own_residents_.get();
  }
  return *residents_;
}

absl::StatusOr<std::string_view> Replica::record(const storage::View& view, std::string_view prefix,
                                                 std::string_view leaf) const {
  return checked(residents().get(view, {partition_, prefix, state_.live_keys}, leaf));
}

absl::StatusOr<std::string_view> Replica::checked(absl::StatusOr<std::string_view> record) const {
  if (record.ok()) return record;
  KV_MARK(kDiskReadFailed);
  if (KV_PLANTED(kReadErrorIsAbsence)) return std::string_view();
  return noted(record.status());
}

absl::Status Replica::visit_records(const storage::View& view, std::string_view prefix,
                                    std::string_view from, std::string_view end,
                                    ResidentKey::Visitor visit) const {
  return noted(residents().scan(view, {partition_, prefix, state_.live_keys}, from, end, visit));
}

absl::StatusOr<std::uint64_t> Replica::digest(const storage::View& view,
                                              std::string_view prefix) const {
  auto digest = residents().digest(view, {partition_, prefix, state_.live_keys});
  return digest.ok() ? digest : noted(digest.status());
}

absl::StatusOr<Object> Replica::decode(std::string_view record) const {
  if (record.empty()) return Object{};
  auto object = storage::decode_object(record);
  if (!object.ok()) return noted(object.status());
  return object;
}

absl::StatusOr<Object> Replica::read(const storage::View& view, std::string_view key) const {
  const auto stored = checked(residents().get(view, partition_, key));
  if (!stored.ok()) return stored.status();
  return decode(*stored);
}

absl::StatusOr<Object> Replica::read_stored(const storage::View& view,
                                            const std::string& object_key) const {
  auto bytes = view.get(Family::kObjects, object_key);
  if (!bytes.ok()) return noted(bytes.status());
  if (!bytes->has_value()) return Object{};
  auto object = storage::decode_object(**bytes);
  if (!object.ok()) return noted(object.status());
  return object;
}

absl::StatusOr<Delta> Replica::write(Transaction& tx, HlcClock& hlc, KeyWrite write,
                                     const ObservedKey* observed) {
  Delta delta;
  delta.key = std::move(write.key);
  const std::string& key = delta.key;
  const std::optional<Token>& token = write.token;
  const WallMs wall = tx.wall;
  auto object = read(tx.view, key);
  if (!object.ok()) return object.status();
  const absl::Status ready = conflicts_.ready(tx.view);
  if (!ready.ok()) return noted(ready);
  const Object& current = observed != nullptr ? observed->object : *object;
  const bool has_expired = std::any_of(current.versions.begin(), current.versions.end(),
                                       [&](const Version& each) { return is_expired(each, wall); });
  const Clock spared = spared_by(key, write, *object);
  const bool is_part = has_expired || !spared.empty();
  Object part = is_part ? unexpired(current, wall) : Object{};
  std::erase_if(part.versions, [&](const Version& each) { return spared.contains(each.dot); });
  const Object& seen_by_client = is_part ? part : current;  // until it is changed
  const Policy& policy = storage::policy_of(key);
  const bool is_for_policy = write.condition == Condition::kAbsent && policy.first_wins();
  const absl::Status met =
      is_for_policy ? absl::OkStatus() : check_condition(seen_by_client, write.condition, token);
  if (!met.ok()) return met;
  const Traits before = traits_of(key, *object);
  const bool was_hidden = is_hidden(key, *object);
  Dot dot = next_dot();
  KV_CHECK(!state_.clock.contains(dot),
           "an actor's own dots have no holes, and none is issued twice");
  if (KV_PLANTED(kCounterRestarts)) dot.counter = durable_.base(state_.actor) + 1;

  // Markers that others have dropped are not ahead of their clocks, nor are those ahead of this one by more than the limit.
  const Hlc floor =
      unheard_.empty() ? state_.floor : std::max(state_.floor, hlc.latest_elsewhere(wall));
  const Hlc of_object = greatest_hlc(*object);
  const Hlc of_token = token.has_value() ? token->hlc : Hlc{};
  Hlc seen = std::max({of_object, of_token, floor, write.after});
  if (KV_PLANTED(kTimeIgnoresObject)) seen = std::max({of_token, floor, write.after});
  if (KV_PLANTED(kTimeIgnoresToken)) seen = std::max({of_object, floor, write.after});
  if (KV_PLANTED(kTimeIgnoresFloor)) seen = std::max({of_object, of_token, write.after});
  if (KV_PLANTED(kTimeIgnoresSession)) seen = std::max({of_object, of_token, floor});
  std::vector<storage::RequestRecord> requests;
  if (write.request.has_value())
    requests.push_back({*write.request, dot, {}, amount_of(policy, write.value)});
  const bool is_delete = !write.value.has_value();
  auto change = policy.admit(seen_by_client, dot, std::move(write.value),
                             token.has_value() ? &token->context : nullptr);
  if (!change.ok()) return change.status();
  // Before the vote, a node that shows a reset as 0 may still serve sharded databases.
  if (is_delete && voted_format_ < 2 && storage::is_of_spread(key))
    change = Change{{}, std::move(change->context)};
  if (observed != nullptr) change->context.join(observed->superseded);
  delta.context = spared.empty() ? std::move(change->context) : change->context.minus(spared);
  for (const Version& version : current.versions)
    if (is_expired(version, wall)) delta.context.add(version.dot);
  delta.context.add(dot);
  delta.version = {dot, hlc.tick(wall, seen), std::move(change->value), change->expires};
  delta.version.until = write.until;
  delta.request = write.request;
  if (write.expires_ms != 0 || write.ttl_ms > 0) {
    const std::int64_t at =
        write.expires_ms != 0 ? std::max(write.expires_ms, wall.ms + 1) : wall.ms + write.ttl_ms;
    delta.version.expires = WallMs{std::clamp<std::int64_t>(at, kResetTime.ms + 1, kMaxExpiresMs)};
  }

  KV_ISSUED(delta);
  const bool leaves_orphans = file_orphans(tx, key, *object, true);
  if (before.times.size() < 2 && !leaves_orphans) offer_copy(delta, policy, *object);
  if (before.times.size() == 1) delta.replaced_time = before.times.front();
  note_unshown(tx, delta, object->versions, observed);
  if (KV_PLANTED(kForgetsSuperseded) && peers_.empty())
    for (const Version& old : object->versions)
      if (old.dot.actor != state_.actor)
        state_.clock = state_.clock.minus(Clock{old.dot}.intersect(delta.context));
  discard(*object, delta.context);
  if (leaves_version(policy, delta.version)) object->versions.push_back(delta.version);
  sort_by_dot(object->versions);
  resolve(tx, key, object->versions);
  mark_processed(tx.batch, key, Clock{dot}, perishables_of(*object), requests);
  const bool is_shown = !was_hidden || !is_hidden(key, *object);
  save(tx.batch, key, *std::move(object), before, is_shown);
  if (storage::is_end(key)) end_of(tx.view, key).IgnoreError();
  for (storage::RequestRecord& record : requests) {
    if (KV_PLANTED(kRequestUnrecorded)) break;
    record.hlc = delta.version.hlc;
    remember(tx.batch, record);
  }
  announce(tx.batch, key, Clock{dot});
  return delta;
}

void Replica::resolve(Transaction& tx, const std::string& key, std::vector<Version>& versions) {
  if (versions.size() < 2) return;
  const Policy& policy = storage::policy_of(key);
  // A strict version that loses was built upon, or never confirmed.
  if (!policy.is_ordered() || storage::is_strict(key)) return policy.resolve(versions);
  const std::vector<Version> all = versions;
  policy.resolve(versions);
  conflicts_.note(tx, key, all, versions.front());
}

void Replica::note_unshown(Transaction& tx, const Delta& write,
                           const std::vector<Version>& versions, const ObservedKey* observed) {
  if (KV_PLANTED(kConflictOfSeen)) conflicts_.note(tx, write.key, versions, write.version);
  if (versions.size() < 2) return;
  const Policy& policy = storage::policy_of(write.key);
  if (!policy.shows_one() || storage::is_end(write.key) || storage::is_timed(write.key)) return;
  // A version is no rival if another replica knows it to be replaced, or if it belongs to a Redis
  // key that had expired or was deleted before the key was used again.
  std::vector<Version> rivals = versions;
  std::erase_if(rivals, [&](const Version& each) {
    return (observed != nullptr && !dots_of(observed->object).contains(each.dot)) ||
           is_hidden(write.key, {{each}, {}});
  });
  if (rivals.size() < 2) return;
  const Version winner = policy.shown(rivals).front();
  std::erase_if(rivals, [&](const Version& each) { return !write.context.contains(each.dot); });
  conflicts_.note(tx, write.key, rivals, winner);
}

absl::Status Replica::retract_conflicts(Transaction& tx, const Retraction& retraction) {
  absl::Status status = conflicts_.ready(tx.view);
  if (status.ok()) status = conflicts_.retract(tx, retraction);
  return noted(status);
}

absl::Status Replica::apply(Transaction& tx, const Delta& delta, const Transfers& transfers) {
  absl::Status ready = conflicts_.ready(tx.view);
  if (ready.ok()) ready = conflicts_.take_back_seen(tx, delta);
  if (!ready.ok()) return noted(ready);
  const bool is_known = state_.clock.contains(delta.version.dot);
  if (is_known) KV_MARK(kDeltaRepeated);
  // The dot may have come without its request: by a full transfer, or from a read.
  if (is_known && !delta.request.has_value()) return absl::OkStatus();
  if (KV_PLANTED(kDotWithoutObject) && delta.version.dot.counter % 16 == 0) {
    mark_processed(tx.batch, delta.key, Clock{delta.version.dot}, {});
    return absl::OkStatus();
  }
  // Most deltas have seen all that is here, so that only their own version is left: this does what apply_items() would, without copies.
  const auto mine = read(tx.view, delta.key);
  if (!mine.ok()) return mine.status();
  if (!delta.request.has_value() && transfers.empty() && has_seen_all(delta, *mine)) {
    const Traits before = traits_of(delta.key, *mine);
    const bool was_hidden = is_hidden(delta.key, *mine);
    Object object{{delta.version}, delta.context};
    mark_processed(tx.batch, delta.key, Clock{delta.version.dot}, perishables_of(object));
    lost_.reset();
    file_orphans(tx, delta.key, *mine, false);
    ended_.note_overtaken(delta.key, *mine, object, state_.actor);
    const bool is_shown = !was_hidden || !is_hidden(delta.key, object);
    save(tx.batch, delta.key, std::move(object), before, is_shown);
    if (storage::is_end(delta.key)) end_of(tx.view, delta.key).IgnoreError();
    announce(tx.batch, delta.key, Clock{delta.version.dot});
    return absl::OkStatus();
  }
  std::vector<Item> items(1);  // filled in place: a value may be large
  items[0].key = delta.key;
  if (delta.request.has_value())
    items[0].requests.push_back({*delta.request, delta.version.dot, delta.version.hlc, 0});
  if (is_known) return apply_items(tx, items, transfers, Clock{});
  if (leaves_version(storage::policy_of(delta.key), delta.version))
    items[0].object.versions.push_back(delta.version);
  items[0].object.context = delta.context;
  items[0].dots.add(delta.version.dot);
  return apply_items(tx, items, transfers, Clock{});
}

absl::Status Replica::apply(Transaction& tx, const Repair& repair, const Transfers& transfers) {
  const Dot dot = repair.version.dot;
  bool is_known = state_.clock.contains(dot);
  if (KV_PLANTED(kRepairOverwrites)) is_known = false;
  if (is_known) return absl::OkStatus();
  KV_MARK(kRepairTaken);
  std::vector<Item> items(1);
  items[0].key = repair.key;
  items[0].object.versions.push_back(repair.version);
  items[0].dots.add(dot);
  // What this replica passes on with the version is then as much as those knew who had it.
  items[0].object.context = repair.known;
  if (KV_PLANTED(kRepairMarksBelow)) items[0].dots.add_run({dot.actor, 1, dot.counter});
  if (KV_PLANTED(kRepairOverwrites)) {
    auto mine = read(tx.view, repair.key);
    if (!mine.ok()) return mine.status();
    const Traits before = traits_of(repair.key, *mine);
    mark_processed(tx.batch, repair.key, items[0].dots, perishables_of(items[0].object));
    save(tx.batch, repair.key, std::move(items[0].object), before);
    return absl::OkStatus();
  }
  return apply_items(tx, items, transfers, Clock{});
}

// All or nothing: every object is read before the first is changed. The dots of all items enter the clock first, so that the
// objects need no context for what the others bring.
absl::Status Replica::apply_items(Transaction& tx, const std::vector<Item>& items,
                                  const Transfers& transfers, const Clock& their_clock) {
  const absl::Status ready = conflicts_.ready(tx.view);
  if (!ready.ok()) return noted(ready);
  std::vector<Object> mine;
  std::map<std::size_t, Requested> requested;  // by place in `items`; of those that have any
  mine.reserve(items.size());
  for (const Item& item : items) {
    auto object = read(tx.view, item.key);
    if (!object.ok()) return object.status();
    if (!item.requests.empty()) {
      auto found = look_up(tx.view, item);
      if (!found.ok()) return found.status();
      requested.emplace(mine.size(), *std::move(found));
    }
    mine.push_back(*std::move(object));
  }
  const Clock known = state_.clock;
  for (const Item& item : items) {
    mark_processed(tx.batch, item.key, dots_with_versions(item), perishables_of(item.object),
                   item.requests);
  }
  const Requested none;
  for (std::size_t i = 0; i < items.size(); ++i) {
    const auto found = requested.find(i);
    join_item(tx, items[i], their_clock, known, transfers, std::move(mine[i]),
              found == requested.end() ? none : found->second);
  }
  for (const auto& [i, found] : requested)
    for (const storage::RequestRecord& request : found.fresh) remember(tx.batch, request);
  return absl::OkStatus();
}

// `known`: the clock from before the items' dots entered it.
void Replica::join_item(Transaction& tx, const Item& item, const Clock& their_clock,
                        const Clock& known, const Transfers& transfers, Object mine,
                        const Requested& requested) {
  if (KV_PLANTED(kPagedMarkerIgnored) && !their_clock.empty() && !markers_of(item.object).empty()) {
    state_.floor = std::max(state_.floor, greatest_hlc(item.object));
    return;
  }
  if (KV_PLANTED(kJoinForgetsTheirClock) && !their_clock.empty())
    return join_item(tx, item, Clock{}, known, transfers, std::move(mine), requested);
  const Object before = mine;
  for (const Transfer& transfer : transfers)
    if (brings_back(item, transfer, known)) mine.context.join(*transfer.clock);
  const Clock gone = mine.context;
  join(mine, known, item.object, their_clock);
  const Version* undone = undone_by(requested.late, before, mine);
  // Its sender has seen it, and sends more than the attempt: that may have replaced it.
  if (undone != nullptr && their_clock.contains(undone->dot) &&
      dots_with_versions(item).minus(known).count() > 1)
    undone = nullptr;
  if (undone != nullptr)
    storage::policy_of(item.key).resolve(mine.versions);
  else
    resolve(tx, item.key, mine.versions);
  note_lost(item, gone, mine.versions);
  if (!mine.versions.empty() && !item.object.versions.empty() &&
      mine.versions.front().dot != item.object.versions.front().dot)
    KV_MARK(kDeltaLost);
  strip(mine, state_.clock);
  if (!mine.context.empty()) KV_MARK(kContextOutlivedPage);
  if (mine.versions.size() > 1) KV_MARK(kSiblingsJoined);
  // Announced is also what lost against a version that was here, and what goes without a dot: the sender knew it to be gone.
  Clock fresh = dots_with_versions(item).minus(known);
  if (undone != nullptr) {
    Clock hidden = dots_of(mine);
    hidden.add(undone->dot);
    correct(tx.batch, item.key, mine, {undone->value, std::move(hidden)}, fresh, undone->expires);
  }
  drop_deleted(tx.batch, item.key, dots_of(before), mine, requested, fresh);
  for (const storage::RequestRecord& own : requested.superfluous)
    take_back(tx.batch, item.key, mine, own, requested, fresh);
  const bool values_differ = !same_values(mine, before);
  bool announced = values_differ || !fresh.empty();
  if (KV_PLANTED(kWatchForgetsLost)) announced = values_differ;
  if (announced && fresh.empty()) KV_MARK(kAnnouncedWithoutDot);
  if (announced && !values_differ) KV_MARK(kAnnouncedUnchanged);
  if (mine != before || announced) {
    file_orphans(tx, item.key, before, false);
    ended_.note_overtaken(item.key, before, mine, state_.actor);
    const bool is_shown = !is_hidden(item.key, before) || !is_hidden(item.key, mine);
    save(tx.batch, item.key, std::move(mine), traits_of(item.key, before), is_shown);
    if (storage::is_end(item.key)) end_of(tx.view, item.key).IgnoreError();
  }
  if (KV_PLANTED(kWatchForgetsGone) && fresh.empty()) return;
  if (announced) announce(tx.batch, item.key, fresh);
}

// `gone`: what the object that was here had seen to be superseded.
void Replica::note_lost(const Item& item, const Clock& gone, const std::vector<Version>& left) {
  lost_.reset();
  if (item.object.versions.size() != 1 || left.empty()) return;
  if (!storage::policy_of(item.key).latest_wins()) return;
  const Dot came = item.object.versions.front().dot;
  const Version* latest = latest_of(left);
  if (latest->dot != came && !gone.contains(came)) lost_ = {came, latest->dot, latest->hlc};
}

Replica::Traits Replica::traits_of(std::string_view key, const Object& object) const {
  Traits traits{has_value(object), false, !object.context.empty(), {}, {}};
  if (traits.value) traits.bytes = key.size();
  for (const Version& version : object.versions) {
    if (version.value.has_value()) traits.bytes += version.value->size();
    if (version.value.has_value())
      if (const WallMs due = storage::due_time(key, *version.value, version.until); due.ms != 0)
        traits.times.push_back({due, version.dot.actor});
    const auto at = drop_time(version);
    if (!at.has_value()) continue;
    traits.marker |= !version.value.has_value();
    traits.perishables ^= Clock{version.dot}.digest();
    bool may_go = is_stable(version.dot);
    if (KV_PLANTED(kExpiredDroppedUnstable)) may_go = true;
    // Every value that expires is filed, even if it must stay: watchers learn of it by the entry.
    const bool expires =
        version.value.has_value() && (version.lineage || version.expires > kEmptiedTime);
    if (expires || (may_go && !is_needed(version, object.versions)))
      traits.drop_times.push_back(*at);
    if (!may_go && state_.cut.contains(version.dot)) traits.kept.add(version.dot);
  }
  return traits;
}

void Replica::save(storage::WriteBatch& batch, const std::string& key, Object object,
                   const Traits& before, bool is_shown) {
  strip(object, state_.clock);
  // What is left of a hidden leaf shows nothing, but whoever lists keys has to read it.
  if (news_ != nullptr && (is_shown || !object.empty())) news_->leaves.note(key);
  const Traits now = traits_of(key, object);
  if (news_ != nullptr && news_->leaves.meter() != nullptr && is_shown) {
    WallMs due{};
    for (const KeyTime time : now.times) due = due.ms == 0 ? time.at : std::min(due, time.at);
    news_->leaves.meter()->on_resize(partition_, key, {before.bytes, now.bytes, due});
  }
  bool had_value = before.value;
  if (KV_PLANTED(kKeysMiscounted) && !now.value) had_value = false;
  count(state_.live_keys, had_value, now.value);
  count(state_.markers, before.marker, now.marker);
  if (state_.perishables.has_value() && before.perishables != now.perishables) {
    *state_.perishables ^= before.perishables ^ now.perishables;
    touch();
  }
  if (now.context) note_ahead(key, object.context);
  if (now.context && !before.context)
    batch.put(Family::kMeta, storage::context_key(partition_, key), "");
  if (before.context && !now.context)
    batch.erase(Family::kMeta, storage::context_key(partition_, key));
  for (const WallMs at : before.drop_times)
    batch.erase(Family::kMeta, storage::due_key(partition_, at, key));
  for (const WallMs at : now.drop_times) drop_later(batch, key, at);
  for (const KeyTime time : before.times) unfile_time(batch, key, time);
  for (const KeyTime time : now.times) file_time(batch, key, time);
  if (storage::is_end(key))
    if (const auto gone = ended_.note(batch, key, object); gone.has_value())
      unwatch_ended(key, *gone);
  for_each_dot(before.kept.minus(now.kept), [&](Dot dot) { log_.forget_kept(batch, dot); });
  static thread_local std::string record;  // keeps its memory
  constexpr std::size_t kLargestKept = 64 << 10;
  record.clear();
  if (!object.empty()) storage::append_object(record, object);
  store(batch, key, record, is_shown);
  if (record.size() > kLargestKept) std::string().swap(record);
}

// A copied write is counted by its writer's word, so a replica that damage has changed unnoticed may
// have counted too few.
void Replica::count(std::uint64_t& counter, bool had, bool has) {
  if (has == had || (had && counter == 0)) return;
  counter = has ? counter + 1 : counter - 1;
  touch();
}

std::string_view Replica::object_key(std::string_view key) {
  object_key_.resize(sizeof partition_.value);
  return object_key_.append(key);
}

void Replica::store(storage::WriteBatch& batch, std::string_view key, std::string_view record,
                    bool is_shown) {
  if (record.empty())
    batch.erase(Family::kObjects, object_key(key));
  else
    batch.put(Family::kObjects, object_key(key), record);
  if (ended_.is_flushing() && !record.empty() && ended_.note_written(key)) {
    const std::string_view prefix = storage::collection_prefix(key);
    cut_flushed(prefix, {key.substr(prefix.size())});
  }
  if (KV_PLANTED(kCacheStale)) return;
  if (residents_ != nullptr) residents_->put(partition_, key, record, is_shown);
}

void Replica::announce(storage::WriteBatch& batch, std::string_view key, const Clock& dots) {
  batch.announce(object_key(key), dots);
}

void Replica::add_to_log(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry) {
  if (KV_PLANTED(kLogOwnOnly) && dot.actor != state_.actor) return;
  log_.add(batch, dot, entry);
  if (news_ != nullptr) ++news_->logged;
}

void Replica::mark_processed(storage::WriteBatch& batch, const std::string& key, const Clock& dots,
                             const Clock& perishable,
                             const std::vector<storage::RequestRecord>& requests) {
  const Clock fresh = dots.minus(state_.clock);
  if (fresh.empty()) return;
  touch();
  state_.clock.join(fresh);
  if (peers_.empty()) {
    state_.pruned.join(fresh);  // nobody will ever ask for them
    return;
  }
  for_each_dot(fresh, [&](Dot dot) {
    storage::LogEntry entry{perishable.contains(dot), key, {}};
    for (const storage::RequestRecord& request : requests)
      if (request.dot == dot) entry.request = request.id.name;
    add_to_log(batch, dot, entry);
  });
}

void Replica::set_others(const std::vector<NodeIndex>& others) {
  std::vector<NodeIndex> gone;
  for (const auto& [peer, clock] : peers_)
    if (std::find(others.begin(), others.end(), peer) == others.end()) gone.push_back(peer);
  for (const NodeIndex peer : gone) {
    peers_.erase(peer);
    unheard_.erase(peer);
  }
  for (const NodeIndex peer : others) peers_[peer];
  if (!state_.rebuilding || is_catching_up()) return;
  state_.rebuilding = false;  // whoever it still waited for is gone
  touch();
}

void Replica::note_durable(const Clock& clock) {
  durable_.join(clock);
  for (auto& [peer, known] : peers_) note_covered(known);
}

void Replica::note_covered(PeerClock& peer) const {
  if (!peer.to_be_covered.has_value() || !durable_.covers(peer.to_be_covered->clock)) return;
  peer.covered_since = peer.to_be_covered->version;
  peer.to_be_covered.reset();
}

void Replica::note_peer(NodeIndex peer, const Clock& applied, const Clock& durable, bool is_fit,
                        std::uint64_t version, bool has_lost_data) {
  const auto it = peers_.find(peer);
  KV_CHECK(it != peers_.end(), "only replicas of the partition are noted");
  if (!applied.covers(it->second.applied)) KV_MARK(kPeerClockShrank);
  PeerClock& known = it->second;
  known.applied = applied;
  known.durable = durable;
  known.is_fit = is_fit;
  // The first that it has said at a version will do, and is covered soonest.
  const std::uint64_t awaited = known.to_be_covered ? known.to_be_covered->version : 0;
  if (is_fit && version > std::max(known.covered_since, awaited)) {
    known.to_be_covered = {version, applied};
    note_covered(known);
  }
  PeerClock::Statement& stated = known.stated.has_value() ? *known.stated : known.stated.emplace();
  stated.applied = applied;
  stated.durable = durable;
  if (!durable.covers(known.settled))  // it has lost its disk
    known.settled = known.settled.intersect(durable);
  if (state_.clock.covers(applied)) return note_caught_up(peer, is_fit, has_lost_data);
  end_rebuilding();
}

void Replica::note_caught_up(NodeIndex peer, bool is_fit, bool has_lost_data) {
  // Of two empty replicas, one of which has lost its data, neither knows that there is nothing.
  if (is_fit || (!has_lost_data && !lost_data())) unheard_.erase(peer);
  has_caught_up_ |= is_fit;
  if (KV_PLANTED(kCaughtUpWithAnyone)) has_caught_up_ = true;
  end_rebuilding();
}

void Replica::end_rebuilding() {
  if (!state_.rebuilding || is_catching_up()) return;
  state_.rebuilding = false;
  touch();
  KV_MARK(kRebuilt);
}

void Replica::note_acknowledged(NodeIndex peer, const Clock& dots, bool durable) {
  const auto it = peers_.find(peer);
  KV_CHECK(it != peers_.end(), "only replicas of the partition are noted");
  it->second.applied.join(dots);
  if (durable) it->second.durable.join(dots);
}

Clock Replica::debt(NodeIndex peer) const {
  const auto it = peers_.find(peer);
  return it == peers_.end() ? Clock{} : state_.clock.minus(it->second.applied);
}

bool Replica::owes_transfer(NodeIndex peer) const {
  const auto it = peers_.find(peer);
  return it != peers_.end() && !it->second.applied.covers(state_.cut);
}

void Replica::put_record(storage::WriteBatch& batch) const {
  std::string record = storage::encode_replica(state_);
  if (KV_PLANTED(kRecordForgetsSome) && state_.clock.count() % 64 == 63) {
    storage::ReplicaState lacking = state_;
    lacking.clock = lacking.clock.minus(Clock{Dot{lacking.clock.runs().back().actor, 1}});
    record = storage::encode_replica(lacking);
  }
  batch.put(Family::kMeta, storage::replica_key(partition_), record);
}

bool Replica::is_behind_itself(const Clock& clock) const {
  const std::uint64_t own = state_.clock.base(state_.actor);
  return std::any_of(clock.runs().begin(), clock.runs().end(), [&](const Clock::Run& run) {
    return run.actor == state_.actor && run.last > own;
  });
}

void Replica::renew_actor(Rng& rng) {
  state_.actor = fresh_actor(rng);
  to_all_ = to_majority_ = {};
  has_caught_up_ = false;
  touch();
  for (const auto& [peer, clock] : peers_) unheard_.insert(peer);
}

}  // namespace kv
