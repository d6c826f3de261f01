#include "node/replica/ended.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/resolution/sums.h"
#include "node/storage/database.h"
#include "node/storage/keys.h"
#include "node/storage/record_codec.h"

namespace kv {

using storage::Family;

namespace {

// Before anything that is due by its time: so this part of the index names only these.
constexpr WallMs kEndsAt{1};

// Deleting a leaf costs as much as looking at so many log entries, or more.
constexpr std::size_t kLeafCosts = 4;

// Whoever has deleted the key deletes its leaves. Others do it so much later, in case that node is gone.
constexpr std::int64_t kOthersDeleteLeavesAfterMs = 600'000;

// Whoever has ended a key provisionally settles that. Others do it so much later, likewise.
constexpr std::int64_t kOthersSettleAfterMs = 30'000;

// Writes that a delete had not seen, and that are looked at to find those to the same key. Keys that expire are many, and mostly small.
constexpr std::uint64_t kMostUnseen = 10'000;
constexpr std::uint64_t kMostUnseenOfExpired = 100;

// Provisional ends wait in memory for every replica, and each keeps versions in the key's leaves. Beyond so many in a partition, or of one
// key, what has expired is deleted at once.
constexpr std::size_t kMostEnded = 50'000;
constexpr std::size_t kMostEndings = 8;

// Sums that wait in memory for their resets. Beyond so many, what was deleted of a sum returns.
constexpr std::size_t kMostOvertaken = 20'000;

// Whether the object has a later version of this sum.
bool continues(const Object& object, const Version& sum) {
  return std::any_of(object.versions.begin(), object.versions.end(), [&](const Version& each) {
    return is_value(each) && each.dot.actor == sum.dot.actor &&
           each.dot.counter > sum.dot.counter && sum_in(each).began == sum_in(sum).began;
  });
}

enum class Standing { kHolds, kUnclear, kVoid };

Standing standing_of(const Ending& ending, const std::vector<Ending>& all, const Object& times,
                     const Clock& clock) {
  const auto time = std::find_if(times.versions.begin(), times.versions.end(),
                                 [&](const Version& each) { return each.dot == *ending.time; });
  if (time == times.versions.end())
    return clock.contains(*ending.time) || times.context.contains(*ending.time)
               ? Standing::kVoid
               : Standing::kUnclear;
  Standing standing = Standing::kHolds;
  for (const Version& other : times.versions) {
    if (ending.hidden.seen.contains(other.dot) || !is_earlier(*time, other)) continue;
    const bool cancels = storage::expiry_ms(other.value.value_or("")) == 0;
    if (cancels && time->until.ms == 0) continue;  // another time than this
    const bool is_of_next_life = std::any_of(all.begin(), all.end(), [&](const Ending& known) {
      return known.dot.actor == other.dot.actor && known.dot.counter < other.dot.counter &&
             known.at >= ending.hidden.expired;
    });
    if (is_of_next_life) continue;
    if (clock.base(other.dot.actor) >= other.dot.counter) return Standing::kVoid;
    standing = Standing::kUnclear;  // its writer's end may be in the gap
  }
  return standing;
}

}  // namespace

// If the key has expired by a later time, it has by all earlier ones.
void Ended::Delete::judge(const Object& times, const Clock& clock) {
  holding.reset();
  is_unclear = false;
  for (const Ending& ending : endings) {
    if (!ending.time.has_value()) continue;
    const Standing standing = standing_of(ending, endings, times, clock);
    is_unclear |= standing == Standing::kUnclear;
    const bool is_later = !holding.has_value() || ending.hidden.expired > holding->hidden.expired;
    if (standing != Standing::kVoid && is_later) holding = ending;
  }
  hidden = {};
  for (const Ending& ending : endings)
    if (!ending.time.has_value() ||
        (holding.has_value() && ending.hidden.expired <= holding->hidden.expired))
      hidden.join(ending.hidden);
}

bool Ended::Delete::is_by(Actor actor) const {
  return std::any_of(writes.runs().begin(), writes.runs().end(),
                     [&](const Clock::Run& run) { return run.actor == actor; });
}

Hidden Ended::Delete::final_by(Actor actor) const {
  Hidden all;
  for (const Ending& ending : endings)
    if (!ending.time.has_value() && ending.dot.actor == actor) all.join(ending.hidden);
  return all;
}

void Ended::note_overtaken(const std::string& key, const Object& before, const Object& after,
                           Actor own) {
  if ((deletes_.empty() && !is_flushing_) || !storage::policy_of(key).adds()) return;
  if (KV_PLANTED(kDeletedSumReturns)) return;
  Hidden hidden;
  if (const Delete* ended = find(storage::collection_prefix(key)); ended != nullptr)
    hidden = ended->final_by(own);
  if (const Flush* flush = flush_over(key); flush != nullptr) hidden.join(flush->end.final_by(own));
  for (const Version& sum : before.versions)
    if (is_value(sum) && hidden.seen.contains(sum.dot) && continues(after, sum) &&
        overtaken_.size() < kMostOvertaken)
      overtaken_.push_back({key, sum});
}

absl::Status Ended::ready(const storage::View& view) {
  if (is_ready_) return absl::OkStatus();
  std::vector<std::string> keys;
  const absl::Status scanned = view.scan(Family::kMeta, storage::due_key(partition_, kEndsAt, ""),
                                         storage::due_key(partition_, WallMs{kEndsAt.ms + 1}, ""),
                                         [&](std::string_view entry, std::string_view) {
                                           const std::string_view key =
                                               storage::due_of_key(entry).storage_key;
                                           if (storage::is_end(key)) keys.emplace_back(key);
                                           return true;
                                         });
  if (!scanned.ok()) return scanned;
  std::vector<Object> objects;
  for (const std::string& key : keys) {
    const auto bytes = view.get(Family::kObjects, storage::object_key(partition_, key));
    if (!bytes.ok()) return bytes.status();
    auto object = bytes->has_value() ? storage::decode_object(**bytes) : Object{};
    if (!object.ok()) return object.status();
    objects.push_back(*std::move(object));
  }
  for (std::size_t i = 0; i < keys.size(); ++i) add(keys[i], objects[i]);
  is_ready_ = true;
  return absl::OkStatus();
}

std::optional<Hidden> Ended::note(storage::WriteBatch& batch, const std::string& end_key,
                                  const Object& object) {
  const std::string entry = storage::due_key(partition_, kEndsAt, end_key);
  if (!object.versions.empty()) {
    batch.put(Family::kMeta, entry, "");
    if (is_ready_) add(end_key, object);
    return std::nullopt;
  }
  batch.erase(Family::kMeta, entry);
  if (storage::is_flush(end_key)) {
    flushes_.erase(storage::flushed_prefix(end_key));
    note_flushes();
    return std::nullopt;
  }
  auto gone = deletes_.extract(std::string(storage::collection_prefix(end_key)));
  return gone.empty() ? Hidden{} : std::move(gone.mapped().hidden);
}

void Ended::add(const std::string& end_key, const Object& object) {
  if (object.versions.empty()) return;
  Delete ended{end_key};
  for (const Version& version : object.versions) {
    const Ending& ending = ended.endings.emplace_back(ending_in(version));
    ended.writes.add(version.dot);
    ended.at = std::max(ended.at, ending.at);
    ended.is_provisional |= ending.time.has_value();
  }
  if (storage::is_flush(end_key)) return add_flush(std::move(ended));
  Delete& known = deletes_[std::string(storage::collection_prefix(end_key))];
  ended.hidden = std::move(known.hidden);  // until it is judged
  known = std::move(ended);
}

Ended::Delete* Ended::find(std::string_view prefix) {
  const auto it = deletes_.find(prefix);
  return it == deletes_.end() ? nullptr : &it->second;
}

// ---- Of a replica: what is shown ------------------------------------------------------------------------------------

absl::StatusOr<Ended::Delete*> Replica::end_of(const storage::View& view,
                                               std::string_view leaf) const {
  const absl::Status ready = ended_.ready(view);
  if (!ready.ok()) return noted(ready);
  if (ended_.is_flushing() && storage::is_flush(leaf)) judge_flush(view, leaf);
  Ended::Delete* ended = ended_.empty() ? nullptr : ended_.find(storage::collection_prefix(leaf));
  if (ended == nullptr) return ended;
  Object times;
  if (ended->is_provisional) {
    auto expiry = read(view, storage::beside(leaf, storage::kExpiryField));
    if (!expiry.ok()) return expiry.status();
    const auto strings = read_strings(view, leaf);
    if (!strings.ok()) return strings.status();
    // A time that has yet to arrive may be in either leaf.
    if (voted_format_ >= 2) expiry->context = expiry->context.intersect(strings->context);
    times = storage::times_of(*std::move(expiry), *strings);
  }
  const Hidden before = ended->hidden;
  ended->judge(times, state_.clock);
  if (ended->hidden == before) return ended;
  if (!ended->hidden.empty() && ended->hidden.seen.covers(before.seen))
    cut_watched(view, *ended);
  else
    drop_watched(ended->end_key);
  return ended;
}

absl::StatusOr<Replica::KeyEnd> Replica::ended(const storage::View& view,
                                               const storage::Bucket& database,
                                               const std::string& name) const {
  const absl::Status ready = ended_.ready(view);
  if (!ready.ok()) return noted(ready);
  if (ended_.empty() && !ended_.is_flushing()) return KeyEnd{};
  const std::string leaf = storage::end_key(database, name);
  const auto found = end_of(view, leaf);
  if (!found.ok()) return found.status();
  KeyEnd all;
  if (*found != nullptr) all = {(*found)->hidden, (*found)->holding.has_value()};
  all.is_of_key = !all.hidden.empty();
  if (const Ended::Flush* flush = ended_.flush_over(leaf); flush != nullptr) {
    all.flushed = &flush->end.hidden;
    all.hidden.join(*all.flushed);
    all.is_everything =
        flush->written.has_value() && !flush->written->contains(storage::collection_prefix(leaf));
  }
  return all;
}

absl::StatusOr<Object> Replica::read_shown(const storage::View& view,
                                           const std::string& leaf) const {
  const auto ended = end_of(view, leaf);
  if (!ended.ok()) return ended.status();
  auto object = read(view, leaf);
  if (object.ok() && *ended != nullptr)
    (*ended)->hidden.erase_from(storage::policy_of(leaf), *object);
  if (object.ok()) hide_flushed(leaf, *object);
  return object;
}

bool Replica::is_hidden(const std::string& key, const Object& object) const {
  if (ended_.empty() && !ended_.is_flushing()) return false;
  const auto is_hidden_by = [&](const Ended::Delete* ended) {
    return ended != nullptr && !ended->hidden.empty() &&
           std::none_of(object.versions.begin(), object.versions.end(), [&](const Version& each) {
             return is_value(each) && !ended->hidden.has(storage::policy_of(key), each);
           });
  };
  const Ended::Flush* flush = ended_.flush_over(key);
  return (flush != nullptr && is_hidden_by(&flush->end)) ||
         is_hidden_by(ended_.find(storage::collection_prefix(key)));
}

absl::Status Replica::hide_ended(const storage::View& view, std::vector<Item>& items) const {
  for (Item& item : items) {
    const auto ended = end_of(view, item.key);
    if (!ended.ok()) return ended.status();
    hide_flushed(item.key, item.object);
    if (*ended != nullptr) (*ended)->hidden.erase_from(storage::policy_of(item.key), item.object);
    if (storage::is_timed(item.key) || storage::is_end(item.key)) item.object.versions.clear();
    if (!storage::is_expiry(item.key)) continue;
    const auto times = times_of(view, item.key);
    if (!times.ok()) return times.status();
    item.object.versions.clear();
    const std::optional<Version>& counts = times->counts;
    if (counts.has_value() && storage::expiry_ms(counts->value.value_or("")) != 0)
      item.object.versions.push_back({counts->dot, counts->hlc, counts->value});
  }
  return absl::OkStatus();
}

// ---- Writes ---------------------------------------------------------------------------------------------------------

absl::StatusOr<Delta> Replica::end(Transaction& tx, HlcClock& hlc, const storage::Bucket& database,
                                   const std::string& name) {
  auto before = ended(tx.view, database, name);
  if (!before.ok()) return before.status();
  before->hidden.seen.join(state_.clock);
  return write(tx, hlc,
               {.key = storage::end_key(database, name), .value = encode_ending({before->hidden})});
}

// A replica that knows no provisional ends would take the hidden time for the key's.
bool Replica::may_end_provisionally(const storage::Bucket& database,
                                    const std::string& name) const {
  if (KV_PLANTED(kExpiryCertain)) return false;
  const auto knows = [](const auto& peer) { return peer.second.knows_provisional_ends; };
  if (peers_.empty() || !std::all_of(peers_.begin(), peers_.end(), knows)) return false;
  const Ended::Delete* ended = ended_.find(storage::leaves_under(database, name, {}).from);
  if (ended == nullptr) return ended_.all().size() < kMostEnded;
  std::set<std::pair<Actor, std::optional<Dot>>> unrepeated;
  for (const Ending& each : ended->endings) unrepeated.emplace(each.dot.actor, each.time);
  return unrepeated.size() < kMostEndings;
}

absl::StatusOr<Delta> Replica::end_provisionally(Transaction& tx, HlcClock& hlc,
                                                 const storage::Bucket& database,
                                                 const std::string& name, Dot time,
                                                 WallMs expired) {
  return write(tx, hlc,
               {.key = storage::end_key(database, name),
                .value = encode_ending({{state_.clock, expired}, time}),
                .token = Token{}});
}

// New writes overtake those that anti-entropy has yet to bring. A replica that got the new time
// without the end would take the key for renewed, and its own next time would revive it for good.
// So the end is repeated with each time, until every replica is known to have it.
absl::Status Replica::second_end(Transaction& tx, HlcClock& hlc, const storage::Bucket& database,
                                 const std::string& name, std::vector<Delta>& deltas) {
  const Ended::Delete* ended = ended_.find(storage::leaves_under(database, name, {}).from);
  if (ended == nullptr || !ended->holding.has_value()) return absl::OkStatus();
  const WallMs expired = ended->holding->hidden.expired;
  std::optional<Dot> first;
  Clock repeats;
  for (const Ending& each : ended->endings) {
    if (each.dot.actor != state_.actor || each.at < expired) continue;
    const Dot begun = deltas.empty() ? Dot{} : deltas.front().version.dot;
    const bool is_of_command = begun.actor == state_.actor && begun.counter <= each.dot.counter;
    if (is_of_command) return absl::OkStatus();
    if (!first.has_value())
      first = each.dot;
    else if (each.time == ended->holding->time && each.hidden == ended->holding->hidden)
      repeats.add(each.dot);
  }
  const auto has_it = [&](const auto& peer) { return peer.second.applied.contains(*first); };
  if (first.has_value() && std::all_of(peers_.begin(), peers_.end(), has_it))
    return absl::OkStatus();
  auto delta = write(tx, hlc,
                     {.key = ended->end_key,
                      .value = encode_ending(*ended->holding),
                      .token = Token{repeats, {}},
                      .after = hlc_from_wall(expired)});
  if (!delta.ok()) return delta.status();
  deltas.push_back(*std::move(delta));
  return absl::OkStatus();
}

// Who removes an element means it in any case; who removes a time means the one that is shown.
Clock Replica::spared_by(const std::string& key, const KeyWrite& write,
                         const Object& object) const {
  if (ended_.empty() || write.token.has_value() || object.versions.empty()) return {};
  const Ended::Delete* ended = ended_.find(storage::collection_prefix(key));
  if (ended == nullptr || !ended->holding.has_value() || key == ended->end_key) return {};
  const bool is_time = storage::is_expiry(key) || storage::is_timed(key);
  Clock spared;
  for (const Version& version : object.versions)
    if ((write.value.has_value() || is_time || version.until.ms != 0) &&
        ended->hidden.has(storage::policy_of(key), version))
      spared.add(version.dot);
  return spared;
}

// ---- What is in memory of a key -------------------------------------------------------------------------------------

std::optional<LeafWatch::Keys> Replica::unseen_by(const storage::View& view,
                                                  const Ended::Delete& ended,
                                                  std::string_view prefix) const {
  LeafWatch::Keys left;
  const Clock unseen = state_.clock.minus(ended.hidden.seen).minus(ended.writes);
  bool is_known =
      unseen.count() <= (ended.hidden.expired.ms == 0 ? kMostUnseen : kMostUnseenOfExpired) &&
      unseen.intersect(state_.pruned).empty();
  for (const Clock::Run& run : unseen.runs()) {
    if (!is_known) break;
    const auto note = [&](Dot, const storage::LogEntry& entry) {
      if (entry.storage_key.starts_with(prefix)) left.emplace(entry.storage_key);
      return true;
    };
    is_known = log_.visit(view, run, note).ok();
  }
  return is_known ? std::optional(std::move(left)) : std::nullopt;
}

// It is made up of what the end had not seen.
void Replica::cut_watched(const storage::View& view, const Ended::Delete& ended) const {
  if (news_ == nullptr) return;
  const std::string prefix(storage::collection_prefix(ended.end_key));
  const std::optional<LeafWatch::Keys> left = unseen_by(view, ended, prefix);
  if (!left.has_value()) return drop_watched(ended.end_key);
  std::vector<std::string_view> leaves;
  leaves.reserve(left->size());
  for (const std::string_view key : *left) leaves.push_back(key.substr(prefix.size()));
  residents().cut_indexes({partition_, prefix}, leaves);
}

// It is read again, and whoever waits for an element looks again.
void Replica::drop_watched(const std::string& end_key) const {
  if (news_ == nullptr) return;
  const std::string_view prefix = storage::collection_prefix(end_key);
  residents().lose_indexes({partition_, prefix});
  for (const char kind : storage::kOrdered)
    news_->leaves.note(storage::ordered_prefix(prefix, kind));
  if (news_->leaves.meter() != nullptr) news_->leaves.meter()->on_change_of_key(partition_, prefix);
}

// An end by expiry may have been taken back, and then its leaves are still there.
void Replica::unwatch_ended(const std::string& end_key, const Hidden& was) const {
  if (was.expired.ms != 0) return drop_watched(end_key);
  residents().lose_indexes({partition_, storage::collection_prefix(end_key)}, true);
}

// ---- Upkeep ---------------------------------------------------------------------------------------------------------

// What has yet to arrive would not be deleted with the rest. A write that no replica has any more is
// not waited for.
bool Replica::awaits_writes(const Ended::Delete& ended) const {
  const bool lacks_some = ended.is_unclear || !state_.clock.covers(ended.hidden.seen);
  return lacks_some && !peers_.empty() && !is_level();
}

absl::StatusOr<std::size_t> Replica::delete_ended(Transaction& tx, HlcClock& hlc,
                                                  std::size_t limit) {
  const absl::Status ready = ended_.ready(tx.view);
  if (!ready.ok()) return noted(ready);
  std::size_t left = limit;
  if (const absl::Status status = reset_overtaken(tx, hlc, left); !status.ok()) return status;
  if (ended_.empty() && ended_.flushes().empty()) return limit - left;
  const Clock stable = state_.pruned.minus(state_.cut);
  std::vector<std::string> to_settle;
  std::vector<std::string> done;
  for (auto& [prefix, ended] : ended_.all()) {
    if (left == 0) break;
    const bool is_own = ended.is_by(state_.actor);
    const std::int64_t wait_ms =
        ended.is_provisional ? kOthersSettleAfterMs : kOthersDeleteLeavesAfterMs;
    if (!is_own && tx.wall.ms < ended.at.ms + wait_ms) continue;
    if (ended.is_provisional && !stable.covers(ended.writes)) {
      const absl::Status status = sweep_final(tx, hlc, ended, prefix, left);
      if (!status.ok()) return status;
      continue;
    }
    if (!ended.after.has_value()) {
      if (const auto judged = end_of(tx.view, ended.end_key); !judged.ok()) return judged.status();
      if (awaits_writes(ended)) continue;
      if (ended.is_provisional) {
        left -= std::min(left, kLeafCosts);
        to_settle.push_back(ended.end_key);
        continue;
      }
      const absl::Status status = delete_some(tx, hlc, ended, prefix, left);
      if (!status.ok()) return status;
    }
    // Everybody has deleted the leaves before anybody hears that they are no longer hidden.
    if (ended.after.has_value() && stable.covers(*ended.after)) done.push_back(ended.end_key);
  }
  // Every sweep goes on in every turn, or the other replicas would take it for stalled.
  std::size_t sweeps = 0;
  for (const auto& [prefix, flush] : ended_.flushes()) sweeps += flush.is_swept ? 0 : 1;
  const std::size_t share = std::max<std::size_t>(left / std::max<std::size_t>(sweeps, 1), 1);
  for (auto& [prefix, flush] : ended_.flushes()) {
    std::size_t unused = share;
    if (const absl::Status status = sweep(tx, hlc, flush, prefix, unused); !status.ok())
      return status;
    left = unused == 0 ? 0 : left - std::min(left, share - unused);
    Ended::Delete& ended = flush.end;
    const bool is_overdue = tx.wall.ms >= ended.at.ms + kOthersDeleteLeavesAfterMs;
    if (flush.is_swept && is_overdue && !ended.after.has_value()) ended.after = state_.clock;
    if (ended.after.has_value() && stable.covers(*ended.after)) done.push_back(ended.end_key);
  }
  for (const std::string& end_key : to_settle)
    if (const absl::Status status = settle_end(tx, hlc, end_key); !status.ok()) return status;
  for (const std::string& end_key : done) {
    auto deleted = write(tx, hlc, {.key = end_key});
    if (!deleted.ok()) return deleted.status();
    deletes_.push_back(*std::move(deleted));
  }
  return limit - left;
}

absl::Status Replica::reset_overtaken(Transaction& tx, HlcClock& hlc, std::size_t& left) {
  for (auto& all = ended_.overtaken(); !all.empty() && left > 0; all.pop_back()) {
    const auto& [key, sum] = all.back();
    left -= std::min(left, kLeafCosts);
    auto object = read(tx.view, key);
    if (!object.ok()) return object.status();
    if (!continues(*object, sum) || dots_of(*object).contains(sum.dot)) continue;
    // A delete resets the versions that it finds, so the old one is put back for it in this batch.
    const Traits before = traits_of(key, *object);
    const Object stored = *object;
    object->versions.push_back(sum);
    sort_by_dot(object->versions);
    save(tx.batch, key, *object, before);
    auto reset = write(tx, hlc, {.key = key, .token = Token{Clock{sum.dot}, {}}});
    if (!reset.ok()) {
      save(tx.batch, key, stored, traits_of(key, *object));
      return reset.status();
    }
    deletes_.push_back(*std::move(reset));
  }
  return absl::OkStatus();
}

// A key that expires more often than its ends become stable always has a provisional one. Its earlier
// lives would pile up.
absl::Status Replica::sweep_final(Transaction& tx, HlcClock& hlc, Ended::Delete& ended,
                                  const std::string& prefix, std::size_t& left) {
  if (ended.has_swept_final) return absl::OkStatus();
  Ended::Delete part{.end_key = ended.end_key, .hidden = ended.final_by(state_.actor)};
  if (!part.hidden.empty()) {
    part.next = ended.next;
    const absl::Status status = delete_some(tx, hlc, part, prefix, left);
    if (!status.ok()) return status;
  }
  ended.has_swept_final = part.hidden.empty() || part.after.has_value();
  ended.next = ended.has_swept_final ? "" : part.next;
  return absl::OkStatus();
}

// What is unclear even now stays so, and then nothing is deleted: the key's times alone decide.
absl::Status Replica::settle_end(Transaction& tx, HlcClock& hlc, const std::string& end_key) {
  const Ended::Delete& ended = *ended_.find(storage::collection_prefix(end_key));
  Hidden gone = ended.is_unclear ? Hidden{} : ended.hidden;
  for (const Ending& ending : ended.endings)
    if (!ending.time.has_value()) gone.join(ending.hidden);
  KeyWrite settled{.key = end_key};
  if (!gone.empty()) settled.value = encode_ending({gone});
  auto delta = write(tx, hlc, std::move(settled));
  if (!delta.ok()) return delta.status();
  deletes_.push_back(*std::move(delta));
  return absl::OkStatus();
}

absl::Status Replica::delete_some(Transaction& tx, HlcClock& hlc, Ended::Delete& ended,
                                  const std::string& prefix, std::size_t& left) {
  std::vector<Item> items;
  bool more = false;
  const absl::Status scanned =
      read_range(tx.view, ended.next.empty() ? prefix : ended.next, storage::prefix_end(prefix),
                 left / kLeafCosts + 1, kMaxValueBytes, items, more);
  if (!scanned.ok()) return scanned;
  for (const Item& item : items) {
    const Clock dead = ended.hidden.dots_in(storage::policy_of(item.key), item.object);
    left -= std::min(left, dead.empty() ? 1 : kLeafCosts);
    // The end of a key may hide more than a flush does.
    if (dead.empty() || storage::is_end(item.key)) continue;
    auto deleted = write(tx, hlc, {.key = item.key, .token = Token{dead, {}}});
    if (!deleted.ok()) return deleted.status();
    deletes_.push_back(*std::move(deleted));
  }
  if (!items.empty()) ended.next = storage::next_key(items.back().key);
  if (more) left = 0;  // it goes on in the next turn
  if (!more) ended.after = state_.clock;
  return absl::OkStatus();
}

// Nobody waits for them, so the other replicas let everything else go first.
std::vector<Delta> Replica::take_deletes() {
  for (Delta& each : deletes_) each.is_bulk = true;
  return std::exchange(deletes_, {});
}

}  // namespace kv
