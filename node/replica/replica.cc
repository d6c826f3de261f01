#include "node/replica/replica.h"

#include <algorithm>
#include <iterator>
#include <limits>

#include "absl/container/inlined_vector.h"
#include "absl/strings/numbers.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/replica/requests/strict_archive.h"
#include "node/replica/scrub.h"
#include "node/resolution/sums.h"
#include "node/ring/topology.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// The record of one write, or none if it has no request id.
using RequestOfWrite = absl::InlinedVector<storage::RequestRecord, 1>;

// True if the write stores a version. A delete leaves a tombstone only under an ordered policy.
bool leaves_version(const Policy& policy, const Version& version) {
  if (version.value.has_value()) return true;
  if (KV_PLANTED(kDeleteLeavesNothing)) return false;
  if (KV_PLANTED(kCausalDeleteStays)) return true;
  return policy.is_ordered();
}

// Returns the object without its expired versions, as a client sees it.
Object unexpired(Object object, WallMs now) {
  if (KV_PLANTED(kConditionSeesExpired)) return object;
  object.versions = without_expired(std::move(object.versions), now);
  return object;
}

// Returns what a write adds to a counter, or 0 for any other write.
std::int64_t amount_of(const Policy& policy, const std::optional<std::string>& value) {
  std::int64_t amount = 0;
  const bool adds = policy.adds() && value.has_value() && absl::SimpleAtoi(*value, &amount);
  return adds ? amount : 0;
}

// True if the objects differ at most in tombstones and resets. Equal dots mean equal versions.
bool same_values(const Object& a, const Object& b) {
  const auto values = [](const Object& object) {
    absl::InlinedVector<Dot, 4> dots;
    for (const Version& version : object.versions)
      if (is_value(version)) dots.push_back(version.dot);
    return dots;
  };
  return values(a) == values(b);
}

// Returns the item's dots and those of its versions. If a version were stored without its dot and its
// writer lost it, two replicas could have equal clocks and different objects.
Clock dots_with_versions(const Item& item) {
  Clock dots = item.dots;
  if (KV_PLANTED(kVersionUnnamed)) return dots;
  for (const Version& version : item.object.versions) dots.add(version.dot);
  return dots;
}

// True if joining the delta leaves only the delta's version.
bool has_seen_all(const Delta& delta, const Object& object) {
  return object.context.empty() && leaves_version(storage::policy_of(delta.key), delta.version) &&
         std::all_of(object.versions.begin(), object.versions.end(),
                     [&](const Version& each) { return delta.context.contains(each.dot); });
}

// True if the item has a version that is new here, but that the transfer has shown to be superseded.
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

// Returns the timestamp that a new write must be ordered after.
Hlc latest_seen(const Object& object, const KeyWrite& write, Hlc floor) {
  const Hlc of_object = greatest_hlc(object);
  const Hlc of_token = write.token.has_value() ? write.token->hlc : Hlc{};
  Hlc seen = std::max({of_object, of_token, floor, write.after});
  if (KV_PLANTED(kTimeIgnoresObject)) seen = std::max({of_token, floor, write.after});
  if (KV_PLANTED(kTimeIgnoresToken)) seen = std::max({of_object, floor, write.after});
  if (KV_PLANTED(kTimeIgnoresFloor)) seen = std::max({of_object, of_token, write.after});
  if (KV_PLANTED(kTimeIgnoresSession)) seen = std::max({of_object, of_token, floor});
  return seen;
}

// Returns when a write with a TTL or an expiry time expires.
WallMs expiry_of(const KeyWrite& write, const Transaction& tx) {
  const std::int64_t at = write.expires_ms != 0 ? std::max(write.expires_ms, tx.expired_by().ms + 1)
                                                : tx.latest().ms + write.ttl_ms;
  return WallMs{std::clamp<std::int64_t>(at, kResetTime.ms + 1, kMaxExpiresMs)};
}

// Returns the record of an attempt that is the key's latest write at this replica.
storage::RequestRecord record_of_latest(const RequestId& id, Dot dot, Hlc hlc,
                                        const Attempt& attempt) {
  storage::RequestRecord record{.id = id, .dot = dot, .hlc = hlc, .attempt = attempt};
  if (attempt.is_described()) record.lost_to = Hlc{};
  return record;
}

// Resolves the versions by the key's policy, and journals those that an ordered policy drops. A
// renewal stands for its original, and is no lost write if the winner's side `has_seen` that.
void resolve_and_journal(Conflicts& conflicts, Transaction& tx, const std::string& key,
                         std::vector<Version>& versions,
                         absl::FunctionRef<bool(const Version& renewal)> has_seen) {
  if (versions.size() < 2) return;
  const Policy& policy = storage::policy_of(key);
  // A strict version that loses was built upon, or never confirmed.
  if (!policy.is_ordered() || storage::is_strict(key)) return policy.resolve(versions);
  std::vector<Version> all = versions;
  policy.resolve(versions);
  std::erase_if(all, [&](const Version& each) {
    return is_renewal(each) && each.dot != versions.front().dot && has_seen(each);
  });
  for (Version& each : all) {
    each.dot = origin_of(each);
    each.renewal = {};
  }
  conflicts.note(tx, key, all, *std::ranges::find(all, origin_of(versions.front()), &Version::dot));
}

// Where readers see one of several concurrent values, journals the others that a write supersedes.
void journal_unseen(Conflicts& conflicts, ReplicaOwner* owner, Transaction& tx, const Delta& write,
                    const std::vector<Version>& versions, const ObservedKey* observed,
                    Hlc expired_before) {
  if (KV_PLANTED(kConflictOfSeen)) conflicts.note(tx, write.key, versions, write.version);
  if (versions.size() < 2) return;
  const Policy& policy = storage::policy_of(write.key);
  if (!policy.shows_one()) return;
  // A version is no rival if another replica knows it to be replaced.
  std::vector<Version> rivals = versions;
  std::erase_if(rivals, [&](const Version& each) {
    return each.hlc < expired_before ||
           (observed != nullptr && !dots_of(observed->object).contains(each.dot)) ||
           (owner != nullptr && !owner->can_conflict(write.key, each));
  });
  if (rivals.size() < 2) return;
  const Version winner = policy.shown(rivals).front();
  std::erase_if(rivals, [&](const Version& each) { return !write.context.contains(each.dot); });
  conflicts.note(tx, write.key, rivals, winner);
}

// Returns which of the versions `left` after a join beat the item's only version, if one did. `gone`
// is what the stored object already knew to be superseded.
std::optional<Ack::Lost> find_lost(const Item& item, const Clock& gone,
                                   const std::vector<Version>& left) {
  if (item.object.versions.size() != 1 || left.empty()) return std::nullopt;
  if (!storage::policy_of(item.key).latest_wins()) return std::nullopt;
  const Dot came = item.object.versions.front().dot;
  const Version* latest = latest_of(left);
  if (latest->dot == came || origin_of(*latest) == came || gone.contains(came)) return std::nullopt;
  return Ack::Lost{came, origin_of(*latest), latest->hlc};
}

// True if the write simply replaces `before` by a plain record or by nothing, so that a replica with
// the same object can copy it. `clock` is the replica clock before the write.
bool is_plain_overwrite(const Delta& delta, const Policy& policy, const Object& before,
                        const Clock& clock) {
  const auto is_replaced = [&](const Version& version) {
    return is_lasting(version) && delta.context.contains(version.dot);
  };
  const bool leaves_tombstone = !delta.version.value.has_value() && policy.is_ordered();
  if (delta.version.expires.ms != 0 || leaves_tombstone || storage::is_strict(delta.key) ||
      !std::all_of(before.versions.begin(), before.versions.end(), is_replaced))
    return false;
  // What the context names beyond the clock would be stored with the version.
  return delta.context.minus(clock) == Clock{delta.version.dot};
}

// What an object's tombstones and expiring versions contribute to the counts and indexes.
struct Perishables {
  bool has_tombstone = false;
  std::uint64_t digest = 0;        // See storage::ReplicaState::perishables.
  std::vector<WallMs> drop_times;  // The object's entries in the due index.
  Clock kept;                      // The dots whose log entries were kept when the log was cut.
};

Perishables summarize_perishables(const Replica& replica, const Object& object) {
  Perishables found;
  for (const Version& version : object.versions) {
    const auto at = drop_time(version);
    if (!at.has_value()) continue;
    found.has_tombstone |= !version.value.has_value();
    found.digest ^= Clock{version.dot}.digest();
    const auto& installation = replica.state().installation;
    bool may_go = replica.is_stable(version.dot) ||
                  (installation.has_value() && installation->stable.contains(version.dot));
    if (KV_PLANTED(kExpiredDroppedUnstable)) may_go = true;
    // Every value that expires is indexed, even if it must stay: watchers learn of it by the entry.
    const bool expires =
        version.value.has_value() && (version.lineage || version.expires > kEmptiedTime);
    if (expires || (may_go && !is_needed(version, object.versions)))
      found.drop_times.push_back(*at);
    if (!may_go && replica.state().cut.contains(version.dot)) found.kept.add(version.dot);
  }
  return found;
}

// Updates a count of objects with some property, and returns whether it changed. It stops at 0:
// copies are counted by their writer's word, so silent corruption can leave the count too low.
bool recount(std::uint64_t& counter, bool had, bool has) {
  if (has == had || (had && counter == 0)) return false;
  counter = has ? counter + 1 : counter - 1;
  return true;
}

absl::Status paused_error() {
  return absl::UnavailableError("the replica is installing a repair; try again");
}

// Keeps the items with keys in (after, last], and adds an empty item for each other key of `local`.
// An empty `last` means the end of the partition. `items` must be in key order.
void cover_range(std::vector<Item>& items, const std::string& after, const std::string& last,
                 const std::vector<Item>& local) {
  std::erase_if(items, [&](const Item& item) {
    return item.key <= after || (!last.empty() && item.key > last);
  });
  const auto sent = static_cast<std::ptrdiff_t>(items.size());
  const auto by_key = [](const Item& a, const Item& b) { return a.key < b.key; };
  for (const Item& item : local)
    if (!std::binary_search(items.begin(), items.begin() + sent, item, by_key))
      items.push_back({item.key, {}, {}});
}

// Appends the objects of one or more ranges to `items`, until it reaches a limit.
struct RangeReader {
  Partition partition;
  std::size_t max_items;
  std::size_t max_bytes;
  std::vector<Item>& items;
  std::uint64_t& io_bytes;
  std::size_t bytes = 0;
  std::optional<std::string> stopped_at{};  // The first key that had no room.

  absl::Status read(const storage::View& view, std::string_view from, std::string_view end,
                    bool is_reverse) {
    KV_CHECK(max_items > 0, "a range of nothing has no end");
    const std::string first = storage::object_key(partition, from);
    const std::string to =
        end.empty() ? storage::partition_end(partition) : storage::object_key(partition, end);
    absl::Status corrupt;
    const storage::Visitor add = [&](std::string_view key, std::string_view value) {
      key.remove_prefix(sizeof partition.value);
      if (items.size() >= max_items || (!items.empty() && bytes >= max_bytes)) {
        stopped_at = key;
        return false;
      }
      io_bytes += value.size();
      auto object = storage::decode_object(value);
      if (!object.ok()) {
        corrupt = object.status();
        return false;
      }
      items.push_back({std::string(key), *std::move(object), {}});
      bytes += item_bytes(items.back());
      return true;
    };
    const absl::Status status = is_reverse ? view.scan_reverse(Family::kObjects, first, to, add)
                                           : view.scan(Family::kObjects, first, to, add);
    return status.ok() ? corrupt : status;
  }
};

void advance_covered(PeerClock& peer, const Clock& durable) {
  if (!peer.to_be_covered.has_value() || !durable.covers(peer.to_be_covered->clock)) return;
  peer.covered_since = peer.to_be_covered->version;
  peer.to_be_covered.reset();
}

}  // namespace

Actor fresh_actor(Rng& rng) {
  Actor actor{rng.next()};
  while (actor.id == 0) actor.id = rng.next();
  return actor;
}

std::size_t item_bytes(const Item& item) {
  std::size_t bytes = item.key.size() + 64;
  for (const Version& version : item.object.versions)
    bytes += 32 + (version.value ? version.value->size() : 0) +
             (version.lineage ? version.lineage->requests.size() * sizeof(Lineage::Request) : 0);
  return bytes;
}

void erase_partition(storage::WriteBatch& batch, Partition partition) {
  const std::string from = storage::partition_prefix(partition);
  const std::string to = storage::partition_end(partition);
  batch.erase_range(Family::kObjects, from, to);
  batch.erase_range(Family::kLog, from, to);
  for (const std::string& index :
       {storage::context_prefix(partition), storage::due_prefix(partition),
        storage::expiry_prefix(partition), storage::conflict_prefix(partition),
        storage::requests_prefix(partition), storage::request_age_prefix(partition),
        storage::orphans_prefix(partition), storage::pins_prefix(partition),
        storage::staged_prefix(partition), storage::generations_key(partition),
        storage::indexes_prefix(partition)})
    batch.erase_range(Family::kMeta, index, storage::prefix_end(index));
  batch.erase(Family::kMeta, storage::replica_key(partition));
  batch.erase(Family::kMeta, storage::timeline_key(partition));
}

Replica::Replica(Partition partition, storage::ReplicaState state,
                 const std::vector<NodeIndex>& others, ReplicaEvents* events)
    : partition_(partition),
      events_(events),
      state_(std::move(state)),
      dirty_(partition, events),
      durable_(state_.clock),
      log_(partition, dirty_),
      due_(storage::due_prefix(partition)),
      contexts_(partition),
      requests_(partition, state_.requests),
      conflicts_(partition),
      transactional_(state_, peers_, dirty_),
      object_key_(storage::partition_prefix(partition)) {
  if (state_.live_keys == 0 && state_.markers == 0) state_.perishables = 0;
  for (const NodeIndex other : others) peers_[other];
  if (state_.rebuilding) awaited_peers_.insert(others.begin(), others.end());
}

void Replica::set_owner(ReplicaOwner* owner) {
  owner_ = owner;
  transactional_.set_owner(voted_format_ >= kOrderFormat ? owner : nullptr);
}

// ---- Reads --------------------------------------------------------------------------------------

absl::StatusOr<std::string_view> Replica::checked(absl::StatusOr<std::string_view> record) const {
  if (record.ok()) {
    object_io_bytes_ += record->size();
    return record;
  }
  KV_MARK(kDiskReadFailed);
  if (KV_PLANTED(kReadErrorIsAbsence)) return std::string_view();
  return record_if_corrupt(record.status());
}

absl::StatusOr<Object> Replica::decode(std::string_view record) const {
  if (record.empty()) return Object{};
  auto object = storage::decode_object(record);
  if (!object.ok()) return record_if_corrupt(object.status());
  return object;
}

absl::StatusOr<Object> Replica::read(const storage::View& view, std::string_view key) const {
  if (owner_ == nullptr) return read_uncached(view, key);
  const auto stored = checked(owner_->read_record(view, key));
  if (!stored.ok()) return stored.status();
  return decode(*stored);
}

absl::StatusOr<Object> Replica::read_uncached(const storage::View& view,
                                              std::string_view key) const {
  auto bytes = view.get(Family::kObjects, storage::object_key(partition_, key));
  if (!bytes.ok()) return record_if_corrupt(bytes.status());
  if (!bytes->has_value()) return Object{};
  object_io_bytes_ += (*bytes)->size();
  auto object = storage::decode_object(**bytes);
  if (!object.ok()) return record_if_corrupt(object.status());
  return object;
}

absl::Status Replica::read_range(const storage::View& view, std::string_view from,
                                 std::string_view end, std::size_t max_items, std::size_t max_bytes,
                                 std::vector<Item>& items, bool& more) const {
  RangeReader reader{partition_, max_items, max_bytes, items, object_io_bytes_};
  const absl::Status status = reader.read(view, from, end, false);
  more = reader.stopped_at.has_value();
  return record_if_corrupt(status);
}

absl::Status Replica::scan(const storage::View& view, std::string_view from, std::string_view end,
                           std::size_t max_items, std::size_t max_bytes, std::vector<Item>& items,
                           bool& more, bool is_reverse) const {
  RangeReader reader{partition_, max_items, max_bytes, items, object_io_bytes_};
  std::vector<storage::KeyRange> parts = empty_ranges_.parts_to_read(from, end);
  if (is_reverse) std::ranges::reverse(parts);
  for (const storage::KeyRange& part : parts) {
    const absl::Status status = reader.read(view, part.from, part.end, is_reverse);
    if (!status.ok()) return record_if_corrupt(status);
    if (reader.stopped_at.has_value()) break;
  }
  more = reader.stopped_at.has_value();
  if (more && is_reverse)
    empty_ranges_.on_scanned(storage::next_key(*reader.stopped_at), end, items);
  else
    empty_ranges_.on_scanned(from, more ? std::string_view(*reader.stopped_at) : end, items);
  return absl::OkStatus();
}

// ---- The commit path ----------------------------------------------------------------------------

CopyHint Replica::commit(Transaction& tx, const ObjectChange& change) {
  // Neither the old nor the new object of a copy has a context or a perishable version.
  const bool is_copy = change.cause == ChangeCause::kCopy;
  if (!is_copy) reindex(tx.batch, change.key, *change.before, *change.after);
  if (!transactional_.are_present() && transactional_.contains(change.key))
    transactional_.mark_present();
  if (events_ != nullptr) {
    const Object without_siblings;  // A copy leaves at most one version.
    events_->full_keys.on_change(partition_, change.key,
                                 is_copy ? without_siblings : *change.after);
  }
  ObjectObserver* const observer = owner_;
  const CopyHint hint = observer != nullptr ? observer->before_store(tx, change) : CopyHint{};

  const bool is_live = is_copy ? !change.record.empty() : has_value(*change.after);
  bool was_live =
      is_copy ? change.copied_write->replaces == Replaces::kValue : has_value(*change.before);
  // The versions that scrub restores were counted when they were written.
  if (change.cause == ChangeCause::kMend) was_live = is_live;
  if (KV_PLANTED(kKeysMiscounted) && !is_copy && !is_live) was_live = false;
  if (recount(state_.live_keys, was_live, is_live)) request_flush();

  object_io_bytes_ += change.record.size();
  if (change.record.empty()) {
    tx.batch.erase(Family::kObjects, object_key(change.key));
    empty_ranges_.on_erased(change.key);
  } else {
    tx.batch.put(Family::kObjects, object_key(change.key), change.record);
    empty_ranges_.on_stored(change.key);
  }
  if (observer != nullptr) observer->after_store(tx, change);
  return hint;
}

CopyHint Replica::encode_and_commit(Transaction& tx, ChangeCause cause, std::string_view key,
                                    const Object& before, Object& after) {
  static thread_local std::string record;  // Keeps its memory, up to kLargestKept bytes.
  constexpr std::size_t kLargestKept = 64 << 10;
  strip(after, state_.clock);
  record.clear();
  if (!after.empty()) storage::append_object(record, after);
  const CopyHint hint = commit(tx, {cause, key, record, &before, &after});
  if (record.size() > kLargestKept) {
    record.clear();
    record.shrink_to_fit();
  }
  return hint;
}

void Replica::reindex(storage::WriteBatch& batch, std::string_view key, const Object& before,
                      const Object& after) {
  contexts_.update(batch, key, before, after, state_.clock);
  if (std::ranges::all_of(before.versions, is_lasting) &&
      std::ranges::all_of(after.versions, is_lasting))
    return;
  const Perishables old = summarize_perishables(*this, before);
  const Perishables now = summarize_perishables(*this, after);
  if (recount(state_.markers, old.has_tombstone, now.has_tombstone)) request_flush();
  if (state_.perishables.has_value() && old.digest != now.digest) {
    *state_.perishables ^= old.digest ^ now.digest;
    request_flush();
  }
  for (const WallMs at : old.drop_times) due_.erase(batch, key, at);
  for (const WallMs at : now.drop_times) due_.add(batch, key, at);
  for_each_dot(old.kept.minus(now.kept), [&](Dot dot) { log_.forget_kept(batch, dot); });
  // A version whose dot was deferred has no log entry by which it would be found once it is stable.
  if (KV_PLANTED(kDeferredTombstoneStays)) return;
  for_each_dot(now.kept.intersect(before.context), [&](Dot dot) {
    log_.keep(batch, dot, {true, std::string(key), {}});
  });
}

std::string_view Replica::object_key(std::string_view key) {
  object_key_.resize(sizeof partition_.value);
  return object_key_.append(key);
}

void Replica::add_to_log(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry) {
  if (KV_PLANTED(kLogOwnOnly) && dot.actor != state_.actor) return;
  log_.add(batch, dot, entry);
  if (events_ != nullptr) ++events_->logged;
}

void Replica::mark_processed(storage::WriteBatch& batch, const std::string& key, const Clock& dots,
                             const Clock& perishable,
                             std::span<const storage::RequestRecord> requests) {
  const Clock fresh = dots.minus(state_.clock);
  state_.clock.join(fresh);
  log_processed(batch, key, fresh, perishable, requests);
}

void Replica::log_processed(storage::WriteBatch& batch, const std::string& key, const Clock& fresh,
                            const Clock& perishable,
                            std::span<const storage::RequestRecord> requests) {
  if (fresh.empty()) return;
  request_flush();
  if (transactional_.contains(key))
    for (const Clock::Run& run : fresh.runs()) transactional_.on_processed({run.actor, run.last});
  if (peers_.empty()) {
    state_.pruned.join(fresh);  // nobody will ever ask for them
    mark_dirty();
    return;
  }
  for_each_dot(fresh, [&](Dot dot) {
    storage::LogEntry entry{perishable.contains(dot), key, {}};
    const auto end = std::partition_point(requests.begin(), requests.end(),
                                          [&](const auto& each) { return each.dot <= dot; });
    if (end != requests.begin() && std::prev(end)->dot == dot)
      entry.request = std::prev(end)->id.name;
    add_to_log(batch, dot, entry);
  });
}

// ---- Local changes ------------------------------------------------------------------------------

absl::StatusOr<Delta> Replica::write(Transaction& tx, HlcClock& hlc, KeyWrite write,
                                     const ObservedKey* observed) {
  if (transactional_.is_paused(write.key)) return paused_error();
  const auto stored = read(tx.view, write.key);
  if (!stored.ok()) return stored.status();
  absl::Status ready = conflicts_.ready(tx.view);
  if (ready.ok() && write.request.has_value()) ready = requests_.ready(tx.view);
  if (!ready.ok()) return record_if_corrupt(ready);

  auto decision = decide(tx, write, *stored, observed);
  if (!decision.ok()) return decision.status();
  Delta delta = make_version(tx, hlc, write, *stored, *decision);
  store(tx, write, *stored, observed, *decision, delta);
  return delta;
}

absl::StatusOr<Replica::Decision> Replica::decide(const Transaction& tx, KeyWrite& write,
                                                  const Object& stored,
                                                  const ObservedKey* observed) {
  // The client sees neither expired versions nor those that the owner spares.
  const Object& current = observed != nullptr ? observed->object : stored;
  const WallMs expired_by = tx.expired_by();
  const auto has_expired = [&](const Version& each) { return is_expired(each, expired_by); };
  const WriteRules rules =
      owner_ != nullptr ? owner_->rules_for(write.key, write, stored) : WriteRules{};
  const Clock& spared = rules.spared;
  const bool is_part = std::ranges::any_of(current.versions, has_expired) || !spared.empty();
  Object part = is_part ? unexpired(current, expired_by) : Object{};
  std::erase_if(part.versions, [&](const Version& each) { return spared.contains(each.dot); });
  const Object& seen_by_client = is_part ? part : current;

  const Policy& policy = storage::policy_of(write.key);
  const bool is_for_policy = write.condition == Condition::kAbsent && policy.first_wins();
  const absl::Status met = is_for_policy
                               ? absl::OkStatus()
                               : check_condition(seen_by_client, write.condition, write.token);
  if (!met.ok()) return met;
  // A read by a faster clock covers a number that is still alive here. A put would merge with it.
  if (write.condition == Condition::kCurrent && policy.takes_numbers() && write.token.has_value() &&
      write.token->values == 0U && end_of_window(seen_by_client.versions) > WallMs{})
    return absl::AbortedError("the key's window has not ended on every node yet; read it again");
  std::optional<Version> renewed;
  if (write.renews) {
    if (count_values(seen_by_client.versions) == 0)
      return absl::NotFoundError("the key has no value");
    renewed = seen_by_client.versions.front();
    // Other replicas describe their versions without the values.
    if (!dots_of(stored).contains(renewed->dot))
      return absl::UnavailableError("the value has not reached this replica yet; try again");
    write.value = std::exchange(renewed->value, std::nullopt);
  }

  Dot dot = next_dot();
  KV_CHECK(!state_.clock.contains(dot),
           "an actor's own dots have no holes, and none is issued twice");
  if (KV_PLANTED(kCounterRestarts)) dot.counter = durable_.base(state_.actor) + 1;
  const std::int64_t amount = write.request.has_value() ? amount_of(policy, write.value) : 0;
  auto change = policy.admit(seen_by_client, dot, std::move(write.value),
                             write.token.has_value() ? &write.token->context : nullptr,
                             write.is_restored ? kRestoredSiblingLimits : SiblingLimits{});
  if (absl::IsFailedPrecondition(change.status()) && events_ != nullptr)
    events_->full_keys.on_rejected_put(partition_, write.key, seen_by_client);
  if (!change.ok()) return change.status();
  if (rules.omits_reset) change = Change{{}, std::move(change->context)};

  // The write also supersedes what other replicas know to be replaced, and the expired versions.
  if (observed != nullptr) change->context.join(observed->superseded);
  if (!spared.empty()) change->context = change->context.minus(spared);
  for (const Version& version : current.versions) {
    if (has_expired(version)) change->context.add(version.dot);
    if (is_renewal(version) && change->context.contains(version.dot))
      change->context.add(origin_of(version));
  }
  return Decision{policy, dot, *std::move(change), amount, std::move(renewed)};
}

Delta Replica::make_version(const Transaction& tx, HlcClock& hlc, KeyWrite& write,
                            const Object& stored, Decision& decision) const {
  // A new actor may not know the peers' floors, but those are not ahead of the peers' wall clocks.
  const Hlc floor =
      awaited_peers_.empty() ? state_.floor : std::max(state_.floor, hlc.latest_elsewhere(tx.wall));
  const Hlc seen = latest_seen(stored, write, floor);
  Change& change = decision.change;
  Delta delta;
  delta.key = std::move(write.key);
  delta.context = std::move(change.context);
  delta.context.add(decision.dot);
  delta.version = {decision.dot, hlc.tick(tx.wall, seen), std::move(change.value),
                   change.expires.value_or(WallMs{})};
  delta.version.until = write.until;
  delta.version.ttl_origin = write.ttl_origin;
  delta.version.preference = write.preference;
  if (KV_PLANTED(kWindowExtended)) change.expires.reset();
  if ((write.expires_ms != 0 || write.ttl_ms > 0) && !change.expires.has_value())
    delta.version.expires = expiry_of(write, tx);
  if (KV_PLANTED(kRenewalTakesNewTime)) decision.renewed.reset();
  if (const auto& renewed = decision.renewed; renewed.has_value()) {
    KV_MARK(kRenewed);
    // The step of 2 also beats a correction of the renewed version (Corrector::restore).
    delta.version.renewal = {origin_of(*renewed),
                             std::max(delta.version.hlc, Hlc{renewed->renewal.at.bits + 2})};
    delta.version.hlc = renewed->hlc;
  }
  if (write.request.has_value()) {
    delta.request = write.request;
    delta.attempt = write.attempt;
    if (delta.attempt.has_checked_order())
      delta.attempt.follows = std::max(seen, write.attempt.follows);
  }
  KV_ISSUED(delta);
  return delta;
}

void Replica::store(Transaction& tx, const KeyWrite& write, const Object& stored,
                    const ObservedKey* observed, const Decision& decision, Delta& delta) {
  const std::string& key = delta.key;
  const Dot dot = decision.dot;
  const Policy& policy = decision.policy;
  // A replica in the same state may copy the write without reading. Earlier releases would copy it
  // without recording its request id.
  std::optional<std::uint64_t> copy_state;
  const bool may_be_copied = !delta.request.has_value() || voted_format_ >= kRequestsFormat;
  if (!peers_.empty() && may_be_copied && is_plain_overwrite(delta, policy, stored, state_.clock))
    copy_state = state_digest(key, policy);
  journal_unseen(conflicts_, owner_, tx, delta, stored.versions, observed, write.expired_before);
  if (KV_PLANTED(kForgetsSuperseded) && peers_.empty())
    for (const Version& old : stored.versions)
      if (old.dot.actor != state_.actor)
        state_.clock = state_.clock.minus(Clock{old.dot}.intersect(delta.context));

  // The versions that the write has not seen are concurrent with it. The policy decides among them.
  Object after{std::move(spare_versions_), stored.context, stored.voted};
  after.context.join(delta.context);
  for (const Version& version : stored.versions)
    if (!delta.context.contains(version.dot)) after.versions.push_back(version);
  if (leaves_version(policy, delta.version)) after.versions.push_back(delta.version);
  sort_by_dot(after.versions);
  resolve_and_journal(conflicts_, tx, key, after.versions, [&](const Version& renewal) {
    return delta.context.contains(origin_of(renewal));
  });

  RequestOfWrite requests;
  if (delta.request.has_value()) {
    requests.push_back(record_of_latest(*delta.request, dot, delta.version.hlc, delta.attempt));
    requests.back().amount = decision.amount;
  }
  if (transactional_.contains(key)) delta.predecessors = transactional_.begin_local_write();
  mark_processed(tx.batch, key, Clock{dot}, perishables_of(after), requests);
  const CopyHint hint = encode_and_commit(tx, ChangeCause::kWrite, key, stored, after);
  after.versions.clear();
  spare_versions_ = std::move(after.versions);
  if (KV_PLANTED(kRequestUnrecorded)) requests.clear();
  add_requests(tx, requests);
  tx.batch.announce(object_key(key), Clock{dot});

  delta.replaced_time = hint.replaced_time;
  if (copy_state.has_value() && hint.allows_copy) {
    delta.state = *copy_state;
    delta.replaces = stored.versions.empty() ? Replaces::kNothing : Replaces::kValue;
  }
}

absl::Status Replica::clean_up(Transaction& tx, HlcClock& hlc, KeyWrite change) {
  auto delta = write(tx, hlc, std::move(change));
  if (!delta.ok()) return delta.status();
  if (delta->predecessors.has_value() && !peers_.empty())
    transactional_.add_clean_up(*std::move(delta));
  return absl::OkStatus();
}

absl::Status Replica::vote(Transaction& tx, const std::string& key, const Object& held,
                           const Version& version) {
  const std::vector<storage::RequestRecord> archived = archived_by(version);
  const absl::Status status = requests_.add_missing(tx, archived);
  update_request_count();
  if (!status.ok()) return record_if_corrupt(status);
  if (version.dot == next_dot()) KV_ISSUED((Delta{key, version, Clock{version.dot}}));
  const bool is_new = !state_.clock.contains(version.dot);
  Object after{{version}, held.context, version.hlc};
  mark_processed(tx.batch, key, Clock{version.dot}, perishables_of(after), archived);
  encode_and_commit(tx, ChangeCause::kVote, key, held, after);
  if (is_new) tx.batch.announce(object_key(key), Clock{version.dot});
  return absl::OkStatus();
}

absl::Status Replica::mend(Transaction& tx, const std::string& key,
                           const std::vector<Version>& lasting, WallMs horizon) {
  auto object = read_uncached(tx.view, key);
  if (!object.ok()) return object.status();
  const Object before = *object;
  std::erase_if(object->versions, [&](const Version& each) { return outlasts(each, horizon); });
  object->versions.insert(object->versions.end(), lasting.begin(), lasting.end());
  sort_by_dot(object->versions);
  storage::policy_of(key).resolve(object->versions);
  if (*object == before) return absl::OkStatus();
  encode_and_commit(tx, ChangeCause::kMend, key, before, *object);
  tx.batch.announce(object_key(key), {});
  return absl::OkStatus();
}

void Replica::rewrite(Transaction& tx, std::string_view key, const Object& before, Object after) {
  encode_and_commit(tx, ChangeCause::kRewrite, key, before, after);
}

// ---- Changes from other replicas ----------------------------------------------------------------

// Replicas with equal clocks hold equal objects, with three exceptions. An object may be ahead of the
// clock. A replica may be out of sync. And one may have dropped a tombstone or an expired version
// before the other. So both sides rule out the first two, and the digest covers perishable versions.
std::optional<std::uint64_t> Replica::state_digest(std::string_view key,
                                                   const Policy& policy) const {
  bool is_ahead = contexts_.may_be_ahead();
  if (KV_PLANTED(kCopiedWhileAhead)) is_ahead = false;
  if (is_ahead || !is_in_sync() || transactional_.is_installing()) return std::nullopt;
  std::uint64_t clock = state_.clock.digest();
  if (KV_PLANTED(kCopiedOutOfStep)) clock = 0;
  bool may_perish = owner_ == nullptr || owner_->may_hold_garbage(key, policy);
  if (KV_PLANTED(kCopiedDespiteGarbage)) may_perish = false;
  if (!may_perish) return clock;
  return state_.perishables.has_value() ? std::optional(clock ^ *state_.perishables) : std::nullopt;
}

absl::StatusOr<std::optional<storage::PlainRecord>> Replica::copy(Transaction& tx,
                                                                  const Group& group,
                                                                  const GroupWrite& write) {
  if (write.replaces == Replaces::kUnknown) return std::nullopt;
  const storage::PlainRecord plain = storage::read_plain(write.record).value();
  if (state_.clock.contains(plain.dot) ||
      state_digest(write.key, storage::policy_of(write.key)) != write.state)
    return std::nullopt;
  if (owner_ != nullptr && !owner_->accepts_copy(write.key, !plain.value.has_value()))
    return std::nullopt;
  const auto is_new = is_new_request(tx.view, write.request);
  if (!is_new.ok()) return is_new.status();
  if (!*is_new) return std::nullopt;
  absl::Status ready = conflicts_.ready(tx.view);
  if (ready.ok() && !conflicts_.empty())
    ready = conflicts_.take_back_seen(tx, to_delta(group, write));
  if (!ready.ok()) return record_if_corrupt(ready);
  KV_MARK(kWriteCopied);
  request_flush();
  state_.clock.add(plain.dot);
  if (transactional_.contains(write.key)) transactional_.on_processed(plain.dot);
  storage::LogEntry entry{false, write.key};
  if (write.request.has_value()) {
    KV_MARK(kRequestCopied);
    entry.request = write.request->name;
    RequestOfWrite requests{
        record_of_latest(*write.request, plain.dot, plain.hlc, write.attempt.value())};
    if (KV_PLANTED(kCopyForgetsRequest)) requests.clear();
    add_requests(tx, requests);
  }
  add_to_log(tx.batch, plain.dot, entry);
  if (KV_PLANTED(kDotWithoutObject) && plain.dot.counter % 16 == 0) return plain;
  commit(tx, {.cause = ChangeCause::kCopy,
              .key = write.key,
              .record = plain.value.has_value() ? write.record : "",
              .copied_write = &write,
              .copied_version = &plain});
  tx.batch.announce(object_key(write.key), Clock{plain.dot});
  return plain;
}

absl::Status Replica::apply(Transaction& tx, const Delta& delta, const Transfers& transfers) {
  if (transactional_.is_paused(delta.key)) return paused_error();
  absl::Status ready = conflicts_.ready(tx.view);
  if (ready.ok()) ready = conflicts_.take_back_seen(tx, delta);
  if (!ready.ok()) return record_if_corrupt(ready);
  const bool is_known = state_.clock.contains(delta.version.dot);
  if (is_known) KV_MARK(kDeltaRepeated);
  // The dot may have come without its request: by a full transfer, or from a read.
  if (is_known && !delta.request.has_value()) return absl::OkStatus();
  if (KV_PLANTED(kDotWithoutObject) && delta.version.dot.counter % 16 == 0) {
    mark_processed(tx.batch, delta.key, Clock{delta.version.dot}, {});
    return absl::OkStatus();
  }
  // Most deltas supersede all that is stored. This shortcut spares them the copies of apply_items().
  const auto mine = read(tx.view, delta.key);
  if (!mine.ok()) return mine.status();
  const auto is_new = is_new_request(tx.view, delta.request);
  if (!is_new.ok()) return is_new.status();
  RequestOfWrite requests;
  if (delta.request.has_value())
    requests.push_back(
        record_of_latest(*delta.request, delta.version.dot, delta.version.hlc, delta.attempt));
  if (*is_new && !is_known && transfers.empty() && !transactional_.is_installing() &&
      has_seen_all(delta, *mine)) {
    Object object{{delta.version}, delta.context};
    mark_processed(tx.batch, delta.key, Clock{delta.version.dot}, perishables_of(object), requests);
    add_requests(tx, requests);
    lost_.reset();
    encode_and_commit(tx, ChangeCause::kJoin, delta.key, *mine, object);
    tx.batch.announce(object_key(delta.key), Clock{delta.version.dot});
    return absl::OkStatus();
  }
  std::vector<Item> items(1);  // filled in place: a value may be large
  items[0].key = delta.key;
  items[0].requests.assign(requests.begin(), requests.end());
  if (is_known) return apply_items(tx, items, transfers, Clock{});
  if (leaves_version(storage::policy_of(delta.key), delta.version))
    items[0].object.versions.push_back(delta.version);
  items[0].object.context = delta.context;
  items[0].dots.add(delta.version.dot);
  return apply_items(tx, items, transfers, Clock{});
}

void Replica::inherit(const Clock& context) {
  inherited_.join(context);
  inherited_ = inherited_.minus(state_.clock);
}

bool Replica::has_inherited_effect(const storage::View& view, const Delta& delta,
                                   const Transfers& transfers) const {
  const Dot dot = delta.version.dot;
  const auto reflects_it = [dot](const Transfer& transfer) {
    return transfer.clock->contains(dot);
  };
  const bool is_transferred = std::ranges::any_of(transfers, reflects_it);
  if (!is_transferred && !inherited_.contains(dot)) return false;
  if (!storage::policy_of(delta.key).latest_wins() || transactional_.contains(delta.key))
    return false;
  const auto object = read(view, delta.key);
  return is_transferred || (object.ok() && object->context.contains(dot));
}

absl::Status Replica::apply(Transaction& tx, const Repair& repair, const Transfers& transfers) {
  if (transactional_.contains(repair.key))
    return absl::OkStatus();  // It would be a part of a command.
  const Dot dot = repair.version.dot;
  bool is_known = state_.clock.contains(dot);
  if (KV_PLANTED(kRepairOverwrites)) is_known = false;
  if (is_known) return absl::OkStatus();
  KV_MARK(kRepairTaken);
  std::vector<Item> items(1);
  items[0].key = repair.key;
  items[0].object.versions.push_back(repair.version);
  items[0].dots.add(dot);
  // This replica then passes the version on with all that its holders knew.
  items[0].object.context = repair.known;
  inherit(repair.known);
  if (KV_PLANTED(kRepairMarksBelow)) items[0].dots.add_run({dot.actor, 1, dot.counter});
  if (KV_PLANTED(kRepairOverwrites)) {
    auto mine = read(tx.view, repair.key);
    if (!mine.ok()) return mine.status();
    mark_processed(tx.batch, repair.key, items[0].dots, perishables_of(items[0].object));
    rewrite(tx, repair.key, *mine, std::move(items[0].object));
    return absl::OkStatus();
  }
  return apply_items(tx, items, transfers, Clock{});
}

// Every object is read before the first is changed. The dots of all items enter the clock first, so
// that no object needs a context for the dots of the others.
absl::Status Replica::apply_items(Transaction& tx, const std::vector<Item>& items,
                                  const Transfers& transfers, const Clock& their_clock,
                                  const Clock& deferred) {
  const absl::Status ready = conflicts_.ready(tx.view);
  if (!ready.ok()) return record_if_corrupt(ready);
  std::vector<Object> mine;
  std::map<std::size_t, IncomingRequests> requests;  // By index into `items`.
  mine.reserve(items.size());
  for (const Item& item : items) {
    auto object = read(tx.view, item.key);
    if (!object.ok()) return object.status();
    if (!item.requests.empty() || storage::is_strict(item.key)) {
      auto found = classify_requests(tx.view, requests_, state_, item, *object);
      if (!found.ok()) return record_if_corrupt(found.status());
      requests.emplace(mine.size(), *std::move(found));
    }
    mine.push_back(*std::move(object));
  }
  const Clock known = state_.clock;
  const IncomingRequests none;
  const auto requests_of = [&](std::size_t i) -> const IncomingRequests& {
    const auto found = requests.find(i);
    return found == requests.end() ? none : found->second;
  };
  Clock arrived;  // Joined at once, because each join takes time in proportion to the clock's gaps.
  for (std::size_t i = 0; i < items.size(); ++i) {
    const Item& item = items[i];
    Clock fresh = (is_hidden(item) ? item.dots : dots_with_versions(item)).minus(known);
    if (!deferred.empty()) fresh = fresh.minus(deferred);
    log_processed(tx.batch, item.key, fresh, perishables_of(item.object), requests_of(i).all);
    arrived.join(fresh);
  }
  state_.clock.join(arrived);
  if (!their_clock.empty()) {
    Clock contexts = their_clock;
    for (const Item& item : items) contexts.join(item.object.context);
    inherit(contexts);
  }
  for (std::size_t i = 0; i < items.size(); ++i)
    join_item(tx, items[i], their_clock, known, transfers, mine[i], requests_of(i));
  for (const auto& [i, found] : requests) add_requests(tx, found.fresh);
  return absl::OkStatus();
}

void Replica::join_item(Transaction& tx, const Item& item, const Clock& their_clock,
                        const Clock& known, const Transfers& transfers, const Object& before,
                        const IncomingRequests& requests) {
  if (transactional_.is_paused(item.key) && state_.installation.value().rolled_back.has_value())
    return replace_item(tx, item, known, before);
  if (KV_PLANTED(kPagedMarkerIgnored) && !their_clock.empty() && !markers_of(item.object).empty()) {
    state_.floor = std::max(state_.floor, greatest_hlc(item.object));
    return;
  }
  if (KV_PLANTED(kJoinForgetsTheirClock) && !their_clock.empty())
    return join_item(tx, item, Clock{}, known, transfers, before, requests);
  Object mine = before;
  for (const Transfer& transfer : transfers)
    if (brings_back(item, transfer, known)) mine.context.join(*transfer.clock);
  if (const auto& installation = state_.installation;
      installation.has_value() &&
      brings_back(item, {installation->after, &installation->clock}, known))
    mine.context.join(installation->clock);
  const Clock gone = mine.context;
  join(mine, known, item.object, their_clock);
  const bool hidden = is_hidden(item);
  if (hidden) {
    mine.context = gone;
    mine.context.join(item.object.context);
  }
  const Version* undone = hidden_by_late_attempt(requests, before, mine);
  // If the sender knew that version and sends further writes, one of those may have replaced it.
  if (undone != nullptr && their_clock.contains(undone->dot) &&
      dots_with_versions(item).minus(known).count() > 1)
    undone = nullptr;
  const auto has_other_side_seen = [&](const Version& renewal) {
    const Dot original = origin_of(renewal);
    if (dots_of(before).contains(renewal.dot))
      return item.object.context.contains(original) || their_clock.contains(original);
    return known.contains(original) || gone.contains(original);
  };
  if (undone != nullptr)
    storage::policy_of(item.key).resolve(mine.versions);
  else
    resolve_and_journal(conflicts_, tx, item.key, mine.versions, has_other_side_seen);
  lost_ = find_lost(item, gone, mine.versions);
  if (!mine.versions.empty() && !item.object.versions.empty() &&
      mine.versions.front().dot != item.object.versions.front().dot)
    KV_MARK(kDeltaLost);
  strip(mine, state_.clock);
  if (!mine.context.empty()) KV_MARK(kContextOutlivedPage);
  if (mine.versions.size() > 1) KV_MARK(kSiblingsJoined);
  // Watchers also hear of writes that lost, and of versions that the join removed without a new dot.
  Clock fresh = dots_to_announce(item, known);
  // A version whose dot was deferred has been announced when it was stored.
  if (!hidden && !before.context.empty()) fresh = fresh.minus(dots_of(before));
  if (hidden) keep_perishables(tx.batch, item.key, mine);
  const auto get_next_dot = [this] { return next_dot(); };
  const auto on_issued = [&](Dot dot) {
    mark_processed(tx.batch, item.key, Clock{dot}, perishables_of(mine));
    fresh.add(dot);
    corrected_ = true;
  };
  Corrector corrector(item.key, mine, requests, get_next_dot, on_issued);
  if (undone != nullptr) corrector.restore(*undone);
  corrector.remove_deleted(before);
  for (const StoredRequest& own : requests.superfluous) corrector.undo(own, requests_, tx.batch);
  const bool values_differ = !same_values(mine, before);
  bool announced = values_differ || !fresh.empty();
  if (KV_PLANTED(kWatchForgetsLost)) announced = values_differ;
  if (announced && fresh.empty()) KV_MARK(kAnnouncedWithoutDot);
  if (announced && !values_differ) KV_MARK(kAnnouncedUnchanged);
  if (mine != before || announced)
    encode_and_commit(tx, ChangeCause::kJoin, item.key, before, mine);
  if (KV_PLANTED(kWatchForgetsGone) && fresh.empty()) return;
  if (announced) tx.batch.announce(object_key(item.key), fresh);
}

absl::Status Replica::apply_page(Transaction& tx, const SyncPage& page, const Transfers& transfers,
                                 std::size_t max_clock_runs) {
  KV_CHECK(!transactional_.is_installing(), "other pages wait until an installation has ended");
  // Before format 3, deletes of transactional keys go by the clock, so it must name their versions.
  const auto is_owned = [this](const Item& item) {
    return owner_ != nullptr && owner_->is_transactional(item.key);
  };
  const bool defers = page.full && std::ranges::none_of(page.items, is_owned);
  const Clock& deferred = state_.clock.runs().size() > max_clock_runs ? page.applied : page.stable;
  absl::Status status =
      apply_items(tx, page.items, transfers, page.applied, defers ? deferred : Clock{});
  if (status.ok()) status = apply_metadata(tx, page);
  if (KV_PLANTED(kTransferIgnoresAbsent)) return status;
  return status.ok() && page.full ? apply_absent(tx, page) : status;
}

absl::Status Replica::apply_metadata(Transaction& tx, const SyncPage& page) {
  transactional_.inherit_skipped(page.skipped);
  const absl::Status status = record_if_corrupt(requests_.add_missing(tx, page.requests));
  update_request_count();
  if (!status.ok()) return status;
  // Some of these dots may name tombstones that the sender has dropped.
  bool is_later = page.floor > state_.floor;
  if (KV_PLANTED(kFloorNotTaken)) is_later = false;
  if (is_later) raise_floor(page.floor);
  return absl::OkStatus();
}

absl::Status Replica::apply_absent(Transaction& tx, const SyncPage& page) {
  std::vector<Item> mine;
  bool more = false;
  const std::string end = storage::next_key(page.last);
  const absl::Status status = read_range(tx.view, storage::next_key(page.after), end,
                                         std::numeric_limits<std::size_t>::max(),
                                         std::numeric_limits<std::size_t>::max(), mine, more);
  if (!status.ok()) return status;
  std::map<std::string_view, bool> theirs;
  for (const Item& item : page.items) theirs[item.key] = true;
  for (const Item& item : mine)
    if (!theirs.contains(item.key))
      join_item(tx, {item.key, {}, {}}, page.applied, state_.clock, {}, item.object, {});
  return absl::OkStatus();
}

void Replica::finish_full_transfer(const Clock& theirs, const Clock& stable) {
  const Clock fresh = theirs.minus(state_.clock);
  if (fresh.empty()) return;
  state_.clock.join(fresh);
  if (KV_PLANTED(kClockReplaced)) state_.clock = theirs;
  state_.pruned.join(fresh);
  state_.cut.join(fresh.minus(stable));
  transactional_.on_unknown_dots();
  mark_dirty();
}

// ---- Atomic repair ------------------------------------------------------------------------------

absl::Status Replica::install(Transaction& tx, SyncPage page, std::size_t max_bytes) {
  storage::Installation& installation = state_.installation.value();
  absl::Status status = apply_metadata(tx, page);
  if (!status.ok()) return status;
  bool has_rest = page.is_part;
  if (page.full) {
    std::vector<Item> local;
    status =
        read_range(tx.view, storage::next_key(installation.after), storage::next_key(page.last),
                   std::numeric_limits<std::size_t>::max(), max_bytes, local, has_rest);
    if (!status.ok()) return status;
    if (has_rest) page.last = local.back().key;
    cover_range(page.items, installation.after, page.last, local);
  } else if (!installation.rolled_back.has_value()) {
    std::erase_if(page.items, [&](const Item& item) {
      return is_hidden(item) && state_.clock.covers(item.dots);
    });
  }
  status = apply_items(tx, page.items, {}, installation.clock, installation.stable);
  if (!status.ok()) return status;
  mark_dirty();
  installation.after = std::move(page.last);
  if (!has_rest && ++installation.next_page == installation.pages) end_installation();
  return absl::OkStatus();
}

void Replica::replace_item(Transaction& tx, const Item& item, const Clock& known,
                           const Object& before) {
  Object after = item.object;
  const Clock fresh = dots_to_announce(item, known);
  if (after == before && fresh.empty()) return;
  const Clock& undone = state_.installation.value().rolled_back.value();
  for (const Version& version : before.versions) {
    if (!undone.contains(version.dot) || !owner_->can_conflict(item.key, version)) continue;
    // If no version takes its place, the journal names the write itself as the winner.
    const Version* const latest = latest_of(after.versions);
    conflicts_.note(tx, item.key, {version},
                    latest != nullptr ? *latest : Version{version.dot, version.hlc, {}, {}});
  }
  keep_perishables(tx.batch, item.key, after);
  encode_and_commit(tx, ChangeCause::kRollBack, item.key, before, after);
  tx.batch.announce(object_key(item.key), fresh);
}

// The dot of a hidden version is announced with the page that names it, if any page does.
Clock Replica::dots_to_announce(const Item& item, const Clock& known) const {
  if (is_hidden(item) && !state_.installation.value().is_full) return item.dots.minus(known);
  return dots_with_versions(item).minus(known);
}

void Replica::keep_perishables(storage::WriteBatch& batch, std::string_view key,
                               const Object& object) {
  if (!state_.installation.value().is_full) return;
  const Clock unlogged =
      perishables_of(object).minus(state_.clock).minus(state_.installation.value().stable);
  for_each_dot(unlogged, [&](Dot dot) { log_.keep(batch, dot, {true, key, {}}); });
}

// Pages from the dot log have named all dots, so only a full transfer leaves any to add.
void Replica::end_installation() {
  const storage::Installation ended = transactional_.end_installation();
  finish_full_transfer(ended.clock, ended.stable);
  if (ended.rolled_back.has_value() && owner_ != nullptr) owner_->on_rolled_back();
}

// ---- Logs and indexes ---------------------------------------------------------------------------

absl::Status Replica::retract_conflicts(Transaction& tx, const Retraction& retraction) {
  absl::Status status = conflicts_.ready(tx.view);
  if (status.ok()) status = conflicts_.retract(tx, retraction);
  return record_if_corrupt(status);
}

absl::StatusOr<std::optional<storage::RequestRecord>> Replica::find_request(
    const storage::View& view, const RequestId& id) const {
  auto found = requests_.find(view, id);
  if (!found.ok()) return record_if_corrupt(found.status());
  return found;
}

absl::StatusOr<std::vector<StoredRequest>> Replica::find_attempts(const storage::View& view,
                                                                  const RequestId& id) const {
  auto found = requests_.named(view, id.name);
  if (!found.ok()) return record_if_corrupt(found.status());
  std::erase_if(*found, [&](const StoredRequest& each) { return each.id != id; });
  return found;
}

absl::StatusOr<std::size_t> Replica::maintain_requests(Transaction& tx, const RequestClocks& clocks,
                                                       const RequestLimits& limits,
                                                       std::size_t limit) {
  auto done =
      requests_.maintain(tx, clocks, limits, limit, [this](Dot dot) { return is_stable(dot); });
  update_request_count();
  if (!done.ok()) return record_if_corrupt(done.status());
  return done;
}

absl::StatusOr<bool> Replica::is_new_request(const storage::View& view,
                                             const std::optional<RequestId>& id) const {
  if (!id.has_value()) return true;
  const auto known = requests_.named(view, id->name);
  if (!known.ok()) return record_if_corrupt(known.status());
  return known->empty();
}

void Replica::add_requests(Transaction& tx, std::span<const storage::RequestRecord> requests) {
  for (const storage::RequestRecord& request : requests) requests_.add(tx, request);
  update_request_count();
}

void Replica::update_request_count() {
  if (std::exchange(state_.requests, requests_.size()) != requests_.size()) request_flush();
}

void Replica::mark_pruned(const Clock& dots, bool is_cut) {
  state_.pruned.join(dots);
  if (is_cut)
    state_.cut.join(dots);
  else
    state_.cut = state_.cut.minus(dots);
  mark_dirty();
}

void Replica::raise_floor(Hlc hlc) {
  state_.floor = std::max(state_.floor, hlc);
  mark_dirty();
}

// ---- The other replicas -------------------------------------------------------------------------

void Replica::set_others(const std::vector<NodeIndex>& others) {
  std::vector<NodeIndex> gone;
  for (const auto& [peer, clock] : peers_)
    if (std::find(others.begin(), others.end(), peer) == others.end()) gone.push_back(peer);
  for (const NodeIndex peer : gone) {
    peers_.erase(peer);
    awaited_peers_.erase(peer);
    if (owner_ != nullptr) owner_->on_peer_removed(peer);
  }
  for (const NodeIndex peer : others) peers_[peer];
  if (!state_.rebuilding || is_catching_up()) return;
  state_.rebuilding = false;  // The peers that it waited for are gone.
  mark_dirty();
}

void Replica::note_peer(NodeIndex peer, const Clock& applied, const Clock& durable, bool is_in_sync,
                        std::uint64_t version, bool has_lost_data) {
  const auto it = peers_.find(peer);
  KV_CHECK(it != peers_.end(), "only replicas of the partition are noted");
  if (!applied.covers(it->second.applied)) KV_MARK(kPeerClockShrank);
  PeerClock& known = it->second;
  known.applied = applied;
  known.durable = durable;
  known.is_in_sync = is_in_sync;
  // The peer's first report under a version suffices, and is covered soonest.
  const std::uint64_t awaited = known.to_be_covered ? known.to_be_covered->version : 0;
  if (is_in_sync && version > std::max(known.covered_since, awaited)) {
    known.to_be_covered = {version, applied};
    advance_covered(known, durable_);
  }
  PeerClock::Statement& stated = known.stated.has_value() ? *known.stated : known.stated.emplace();
  stated.applied = applied;
  stated.durable = durable;
  if (!durable.covers(known.settled))  // it has lost its disk
    known.settled = known.settled.intersect(durable);
  if (state_.clock.covers(applied)) return note_caught_up(peer, is_in_sync, has_lost_data);
  end_rebuilding();
}

void Replica::note_peer_health(NodeIndex peer, bool is_in_sync, Instant now, bool is_rebuilding) {
  const auto it = peers_.find(peer);
  KV_CHECK(it != peers_.end(), "only replicas of the partition are noted");
  it->second.in_sync_at = is_in_sync ? std::optional(now) : std::nullopt;
  it->second.intact_at = is_in_sync || is_rebuilding ? std::optional(now) : std::nullopt;
  it->second.is_in_sync = is_in_sync;
}

void Replica::note_caught_up(NodeIndex peer, bool is_in_sync, bool has_lost_data) {
  // Of two empty replicas, one of which has lost its data, neither knows that there is nothing.
  if (is_in_sync || (!has_lost_data && !lost_data())) awaited_peers_.erase(peer);
  has_caught_up_ |= is_in_sync;
  if (KV_PLANTED(kCaughtUpWithAnyone)) has_caught_up_ = true;
  end_rebuilding();
}

void Replica::end_rebuilding() {
  if (!state_.rebuilding || is_catching_up()) return;
  state_.rebuilding = false;
  mark_dirty();
  KV_MARK(kRebuilt);
}

void Replica::note_acknowledged(NodeIndex peer, const Clock& dots, bool durable) {
  const auto it = peers_.find(peer);
  KV_CHECK(it != peers_.end(), "only replicas of the partition are noted");
  it->second.applied.join(dots);
  if (durable) it->second.durable.join(dots);
}

void Replica::settle_peers() {
  for (auto& [peer, clock] : peers_) {
    if (!clock.stated.has_value()) continue;
    if (!state_.clock.covers(clock.stated->applied)) continue;
    clock.settled = std::move(clock.stated->durable);
    clock.stated.reset();
  }
}

Clock Replica::debt(NodeIndex peer) const {
  const auto it = peers_.find(peer);
  return it == peers_.end() ? Clock{} : state_.clock.minus(it->second.applied);
}

bool Replica::owes_transfer(NodeIndex peer) const {
  const auto it = peers_.find(peer);
  return it != peers_.end() && !it->second.applied.covers(state_.cut);
}

bool Replica::is_converged() const {
  return !peers_.empty() && is_in_sync() &&
         std::all_of(peers_.begin(), peers_.end(),
                     [&](const auto& peer) { return peer.second.applied == state_.clock; });
}

// ---- Health -------------------------------------------------------------------------------------

absl::Status Replica::record_if_corrupt(absl::Status status) const {
  if (absl::IsDataLoss(status) && corruption_.empty()) {
    corruption_ = std::string(status.message());
    if (events_ != nullptr) events_->corrupt = true;
  }
  return status;
}

bool Replica::is_behind_itself(const Clock& clock) const {
  const std::uint64_t own = state_.clock.base(state_.actor);
  return std::any_of(clock.runs().begin(), clock.runs().end(), [&](const Clock::Run& run) {
    return run.actor == state_.actor && run.last > own;
  });
}

void Replica::renew_actor(Rng& rng) {
  state_.actor = fresh_actor(rng);
  if (owner_ != nullptr) owner_->on_new_actor();
  has_caught_up_ = false;
  mark_dirty();
  for (const auto& [peer, clock] : peers_) awaited_peers_.insert(peer);
}

void Replica::discard(storage::WriteBatch& batch, Rng& rng) {
  if (owner_ != nullptr) owner_->on_discard();
  log_.drop_unflushed();
  erase_partition(batch, partition_);
  state_ = {};
  state_.rebuilding = true;
  state_.perishables = 0;
  durable_ = {};
  contexts_.reset();
  due_.reset();
  requests_.reset();
  conflicts_.clear();
  corrected_ = false;
  transactional_.on_discard();
  corruption_.clear();
  for (auto& [peer, clock] : peers_) {
    clock.stated.reset();
    clock.settled = {};  // None of the peer's writes is here any more.
    clock.covered_since = 0;
    clock.to_be_covered.reset();
  }
  renew_actor(rng);
  KV_MARK(kDiscarded);
}

// ---- The replica record -------------------------------------------------------------------------

void Replica::reserve(Hlc ballot) {
  state_.reserved = std::max(state_.reserved, ballot);
  mark_dirty();
}

void Replica::set_forgot(bool forgot) {
  state_.forgot = forgot;
  mark_dirty();
}

void Replica::note_durable(const Clock& clock) {
  durable_.join(clock);
  for (auto& [peer, known] : peers_) advance_covered(known, durable_);
}

void Replica::use_format(std::uint32_t directory_format, std::uint32_t voted) {
  if (directory_format >= 2) log_.allow_groups();
  if (voted >= kRequestsFormat) requests_.allow_generations();
  voted_format_ = voted;
  set_owner(owner_);  // The vote may have made its keys transactional.
  expects_format_vote_ = voted < directory_format;
}

bool Replica::flush(storage::WriteBatch& batch, storage::JournalRow* journal) {
  if (owner_ != nullptr) owner_->flush(batch);
  if (dirty_.level() == DirtyMark::Level::kClean) return false;
  if (journal != nullptr && dirty_.level() == DirtyMark::Level::kJournal &&
      state_.skipped.empty()) {
    // A section needs a dot, because only its dots tell whether a later record includes it.
    if (const DotLog::Runs runs = log_.take_unjournaled(); !runs.empty()) {
      journal->add(partition_, state_, runs);
      dirty_.clear();
      return true;
    }
  }
  store_record(batch);
  return true;
}

void Replica::checkpoint(storage::WriteBatch& batch) {
  if (log_.has_open_groups()) store_record(batch);
}

void Replica::store_record(storage::WriteBatch& batch) {
  log_.flush(batch);
  dirty_.clear();
  if (!state_.skipped.empty()) state_.skipped = state_.skipped.minus(state_.clock);
  std::string record = storage::encode_replica(state_);
  if (KV_PLANTED(kRecordForgetsSome) && state_.clock.count() % 64 == 63) {
    storage::ReplicaState lacking = state_;
    lacking.clock = lacking.clock.minus(Clock{Dot{lacking.clock.runs().back().actor, 1}});
    record = storage::encode_replica(lacking);
  }
  batch.put(Family::kMeta, storage::replica_key(partition_), record);
}

}  // namespace kv
