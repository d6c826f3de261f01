// Deletes the keys of databases whose time is over.
//
// Until then they are hidden. A key is deleted like any other, by a write that names what it has seen; so nobody may have given it more
// time unseen. Every other replica must know its time, and must have heard of a write that was made here after it. By then the key is
// hidden there, too, and whatever was done to it before has come here.
//
// With a grace, a majority takes the place of all once that has passed. It has every time that was acknowledged at QUORUM.
#include <algorithm>

#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/replica/due_entries.h"
#include "node/replica/replica.h"
#include "node/storage/database.h"
#include "node/storage/field_times.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// Deleting something costs as much as looking at so many log entries, or more.
constexpr std::size_t kDeleteCosts = 4;

// Whoever has set the time deletes the key. Others do it so much later, in case that node is gone.
constexpr std::int64_t kOthersDeleteAfterMs = 30'000;

// How far another node's clock may be from this one's.
std::int64_t skew_ms(const HlcClock& hlc) { return hlc.latest_elsewhere(WallMs{}).wall_ms(); }

}  // namespace

WallMs Replica::filed_at(KeyTime time) const {
  const std::int64_t wait_ms = time.by == state_.actor ? 0 : kOthersDeleteAfterMs;
  return WallMs{std::max<std::int64_t>(time.at.ms + wait_ms, 2)};
}

void Replica::file_time(storage::WriteBatch& batch, std::string_view key, KeyTime time) {
  drop_later(batch, key, filed_at(time));
}

// An entry of an actor that this replica had before is missed, and goes when it is due.
void Replica::unfile_time(storage::WriteBatch& batch, std::string_view key, KeyTime time) const {
  const WallMs at = filed_at(time);
  if (at >= next_due_) batch.erase(Family::kMeta, storage::due_key(partition_, at, key));
}

void Replica::delete_later(storage::WriteBatch& batch, const std::string& expiry, WallMs at) {
  batch.put(Family::kMeta, storage::expiry_key(partition_, at, expiry), "");
  next_expiry_ = std::min(next_expiry_, at);
}

bool Replica::is_settled_at_majority(const Grace& grace, const Clock& dots) const {
  if (KV_PLANTED(kGraceWithoutMajority)) return true;
  return grace.majority.would_suffice([&](NodeIndex node) {
    if (node == grace.self) return is_fit() && durable_.covers(dots);
    const auto peer = peers_.find(node);
    return peer != peers_.end() && peer->second.is_fit && peer->second.settled.covers(dots);
  });
}

absl::StatusOr<std::size_t> Replica::delete_expired(Transaction& tx, HlcClock& hlc, WallMs wall,
                                                    std::size_t limit,
                                                    const std::optional<Grace>& grace) {
  const auto hear = [](Notices& notices, const auto& is_heard) {
    if (!notices.pending.has_value() || !is_heard(notices.pending->first)) return;
    notices.heard = notices.pending->second;
    notices.pending.reset();
  };
  hear(to_all_, [&](Dot dot) { return state_.pruned.contains(dot); });
  if (grace.has_value())
    hear(to_majority_, [&](Dot dot) { return is_settled_at_majority(*grace, Clock{dot}); });
  WallMs until = peers_.empty() ? wall : to_all_.heard;
  if (grace.has_value()) until = std::max(until, to_majority_.heard);
  if (KV_PLANTED(kExpiredUnheard)) until = wall;
  std::size_t left = limit;
  if (next_expiry_ <= until) {
    const WallMs from = std::exchange(next_expiry_, WallMs{INT64_MAX});
    const absl::Status status = delete_expired_since(tx, hlc, {wall, until, grace}, from, left);
    if (!status.ok()) next_expiry_ = std::min(next_expiry_, from);
    if (!status.ok()) return status;
    if (next_expiry_ <= until) return limit;
  }
  const WallMs everywhere{wall.ms - skew_ms(hlc)};
  absl::Status noticed = give_notice(tx, hlc, to_all_, everywhere);
  if (noticed.ok() && grace.has_value())
    noticed = give_notice(tx, hlc, to_majority_, std::min(everywhere, grace->over));
  if (!noticed.ok()) return noticed;
  return limit - left;
}

// Once for all keys that have expired meanwhile. Most often some write is made anyway until upkeep looks again.
absl::Status Replica::give_notice(Transaction& tx, HlcClock& hlc, Notices& notices, WallMs at) {
  if (peers_.empty() || next_expiry_ > at) return absl::OkStatus();
  if (!notices.pending.has_value()) {
    notices.pending = {next_dot(), at};
    return absl::OkStatus();
  }
  if (state_.clock.contains(notices.pending->first)) return absl::OkStatus();
  std::string key;
  const std::string end = storage::prefix_end(storage::expiry_prefix(partition_));
  const absl::Status scanned =
      tx.view.scan(Family::kMeta, storage::expiry_key(partition_, next_expiry_, ""), end,
                   [&](std::string_view entry, std::string_view) {
                     key = storage::due_of_key(entry).storage_key;
                     return false;
                   });
  if (!scanned.ok() || key.empty()) return noted(scanned);
  return write(tx, hlc, {.key = key, .token = Token{}}).status();  // changes nothing
}

bool Replica::is_to_expire(const storage::View& view, const std::string& expiry, WallMs at) const {
  const auto due = view.get(Family::kMeta, storage::due_key(partition_, at, expiry));
  return due.ok() && due->has_value();
}

// A time that has been replaced is none any more. `leaf`, `at`: as it was filed.
void Replica::note_expired(const storage::View& view, const std::string& leaf, WallMs at) const {
  if (news_ == nullptr || !news_->wants_expired) return;
  const std::string expiry = storage::beside(leaf, storage::kExpiryField);
  // Whatever is written to the leaf that has the time notes it anew, such as what gives notice.
  const auto filed = view.get(Family::kMeta, storage::expiry_key(partition_, at, expiry));
  if (!filed.ok() || filed->has_value()) return;
  const auto times = times_of(view, expiry);
  if (!times.ok() || !times->counts.has_value()) return;
  if (storage::is_string(leaf) && times->counts->until.ms == 0) return;  // it is overridden
  const std::int64_t time = storage::expiry_ms(times->counts->value.value_or(""));
  if (time == at.ms || time + kOthersDeleteAfterMs == at.ms)
    news_->expired.push_back({partition_, expiry, time == at.ms});
}

// Nothing expires before `from`: so what was deleted lately, which the engine still skips one by one, is left out.
absl::Status Replica::delete_expired_since(Transaction& tx, HlcClock& hlc, const Expiring& expiring,
                                           WallMs from, std::size_t& left) {
  const auto remove = [&](const std::string& entry, const storage::Due& due) {
    tx.batch.erase(Family::kMeta, entry);
    const std::string time(due.storage_key);
    absl::Status deleted = storage::is_field_time(time)
                               ? delete_field(tx, hlc, expiring, time, left)
                               : delete_key(tx, hlc, expiring, time, left);
    if (!deleted.ok()) tx.batch.put(Family::kMeta, entry, "");
    return deleted;
  };
  return noted(handle_due(tx.view, storage::expiry_prefix(partition_),
                          storage::expiry_key(partition_, from, ""), expiring.until, left,
                          next_expiry_, remove));
}

// They were set for what another node has replaced meanwhile.
absl::Status Replica::forget_times(Transaction& tx, HlcClock& hlc, const std::string& expiry) {
  for (const char field : {storage::kExpiryField, storage::kTimedField}) {
    const std::string key = storage::beside(expiry, field);
    const auto object = read_shown(tx.view, key);
    if (!object.ok()) return object.status();
    if (object->versions.empty()) continue;
    const auto written = write(tx, hlc, {.key = key});
    if (!written.ok()) return written.status();
  }
  return absl::OkStatus();
}

absl::StatusOr<Object> Replica::read_strings(const storage::View& view,
                                             std::string_view leaf) const {
  const std::string key = storage::beside(leaf, storage::kStringField);
  const auto record = checked(residents().get(view, partition_, key));
  if (!record.ok()) return record.status();
  auto plain = storage::read_plain(*record);
  if (!plain.has_value()) return decode(*record);
  plain->value = "";
  return Object{{storage::to_version(*plain)}, {}};
}

bool Replica::Times::are_over(WallMs by) const {
  const auto is_over = [&](const Version& time) {
    const std::int64_t at = storage::due_ms(time.value.value_or(""));
    return at != 0 && at <= by.ms;
  };
  if (counts.has_value()) return is_over(*counts);
  return !all.versions.empty() && std::all_of(all.versions.begin(), all.versions.end(), is_over);
}

absl::StatusOr<Replica::Times> Replica::times_of(const storage::View& view,
                                                 std::string_view leaf) const {
  auto expiry = read_shown(view, storage::beside(leaf, storage::kExpiryField));
  if (!expiry.ok()) return expiry.status();
  auto strings = read_strings(view, leaf);
  if (!strings.ok()) return strings.status();
  const auto ended = end_of(view, leaf);
  if (!ended.ok()) return ended.status();
  if (*ended != nullptr) (*ended)->hidden.erase_from(policy(PolicyKind::kRegister), *strings);
  hide_flushed(storage::beside(leaf, storage::kStringField), *strings);
  Times times{storage::times_of(*std::move(expiry), *strings), {}};
  absl::Status status;
  const Version* counts = storage::time_of(times.all, *strings, [&] {
    auto timed = read_shown(view, storage::beside(leaf, storage::kTimedField));
    status = timed.status();
    return timed.ok() ? *std::move(timed) : Object{};
  });
  if (!status.ok()) return status;
  if (counts != nullptr) times.counts = *counts;
  return times;
}

// What is written at the same time elsewhere stays. A large key is deleted in steps, its time last, which hides the rest until then.
absl::Status Replica::delete_key(Transaction& tx, HlcClock& hlc, const Expiring& expiring,
                                 const std::string& expiry, std::size_t& left) {
  const auto& [wall, until, grace] = expiring;
  const auto begun = half_deleted_.extract(expiry);
  const auto times = times_of(tx.view, expiry);
  if (!times.ok()) return times.status();
  const auto& [all, counts] = *times;
  if (!times->are_over(until)) return absl::OkStatus();  // it has been set anew
  bool is_known = peers_.empty() || state_.pruned.covers(dots_of(all));
  if (!is_known && grace.has_value() && times->are_over(to_majority_.heard)) {
    is_known = is_settled_at_majority(*grace, dots_of(all));
    if (is_known) KV_MARK(kExpiredByMajority);
  }
  if (KV_PLANTED(kExpiredUnheard)) is_known = true;
  if (!is_known) {
    delete_later(tx.batch, expiry, wall);
    return absl::OkStatus();
  }
  if (!counts.has_value()) return forget_times(tx, hlc, expiry);
  const Dot time = counts->dot;
  const WallMs at{storage::expiry_ms(counts->value.value_or(""))};
  if (at.ms == 0) return absl::OkStatus();  // it is cancelled

  const storage::KeyRange range = storage::siblings_of(expiry);
  const bool is_begun = !begun.empty() && begun.mapped().time == time;
  const std::string& from = is_begun ? begun.mapped().next : range.from;
  std::vector<Item> items;
  bool more = false;
  const absl::Status scanned =
      read_range(tx.view, from, range.end, left / kDeleteCosts + 1, kMaxValueBytes, items, more);
  if (!scanned.ok()) return scanned;
  // Who writes the key anew deletes its time first. If that is not here yet, the rest of the new key is not to be touched.
  const auto is_new = [&](const Version& version) {
    return version.hlc.wall_ms() >= at.ms &&
           state_.clock.base(version.dot.actor) < version.dot.counter;
  };
  const bool is_renewed =
      !peers_.empty() && !is_level() &&
      std::any_of(items.begin(), items.end(), [&](const Item& item) {
        return std::any_of(item.object.versions.begin(), item.object.versions.end(), is_new);
      });
  if (is_renewed) {
    delete_later(tx.batch, expiry, wall);
    return absl::OkStatus();
  }
  // What was written later was written by who had not heard of the time, and stays. The times of writes are ahead of a clock by less.
  const std::int64_t end_ms = at.ms + 2 * skew_ms(hlc);
  Clock in_leaf;  // the times in leaf e: they all go, with what says whom they are for
  for (const Version& each : all.versions)
    if (each.until.ms == 0) in_leaf.add(each.dot);
  const auto delete_dead = [&](const std::string& key, const Object& found) {
    Clock dead;
    for (const Version& version : found.versions)
      if (version.hlc.wall_ms() <= end_ms || version.dot == time ||
          (storage::is_timed(key) &&
           in_leaf.contains({version.dot.actor, version.dot.counter + 1})))
        dead.add(version.dot);
    if (dead.empty()) return absl::OkStatus();
    left -= std::min(left, kDeleteCosts);
    return write(tx, hlc, {.key = key, .token = Token{dead, {}}}).status();
  };
  // Then the string goes last; and after it what keeps the times of other strings from counting.
  const bool is_of_string = counts->until.ms != 0;
  for (const Item& item : items) {
    left -= std::min<std::size_t>(left, 1);
    // What hides the elements of an earlier life stays as long as they do.
    if (item.key == expiry || storage::is_end(item.key)) continue;
    if (is_of_string && (storage::is_string(item.key) || storage::is_timed(item.key))) continue;
    const absl::Status deleted = delete_dead(item.key, item.object);
    if (!deleted.ok()) return deleted;
  }
  if (more) {
    half_deleted_[expiry] = {time, storage::next_key(items.back().key)};
    delete_later(tx.batch, expiry, until);
    return absl::OkStatus();
  }
  const auto delete_leaf = [&](char field) {
    const std::string key = storage::beside(expiry, field);
    const auto found = read(tx.view, key);
    return found.ok() ? delete_dead(key, *found) : found.status();
  };
  absl::Status status = is_of_string ? delete_leaf(storage::kStringField) : absl::OkStatus();
  if (status.ok() && !in_leaf.empty())
    status = write(tx, hlc, {.key = expiry, .token = Token{in_leaf, {}}}).status();
  if (status.ok() && news_ != nullptr) ++news_->expired_keys;
  return status.ok() && is_of_string ? delete_leaf(storage::kTimedField) : status;
}

}  // namespace kv
