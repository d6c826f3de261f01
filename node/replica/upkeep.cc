// What a replica forgets: log entries, markers, expired versions and contexts that nobody needs any more.
#include <algorithm>
#include <limits>

#include "absl/cleanup/cleanup.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/replica/due_entries.h"
#include "node/replica/replica.h"
#include "node/resolution/sums.h"
#include "node/storage/database.h"
#include "node/storage/field_times.h"
#include "node/storage/keys.h"

namespace kv {

using storage::Family;

namespace {

// To read so much of a value takes as long as all else that is done for an entry.
constexpr std::size_t kBytesAsAnEntry = 4096;

// An expired value that cannot be emptied yet is looked at again no sooner than this.
constexpr std::int64_t kSoonestAgainToEmptyMs = 250;

// What it costs to read it, beyond the entry that names it.
std::size_t cost_in_entries(const Object& object) {
  std::size_t entries = 0;
  for (const Version& version : object.versions)
    if (version.value.has_value()) entries += version.value->size() / kBytesAsAnEntry;
  return entries;
}

// The keys in [from, to), up to `limit`.
absl::StatusOr<std::vector<std::string>> keys_in(const storage::View& view, Family family,
                                                 const std::string& from, const std::string& to,
                                                 std::size_t limit) {
  std::vector<std::string> keys;
  const absl::Status status =
      view.scan(family, from, to, [&](std::string_view key, std::string_view) {
        keys.emplace_back(key);
        return keys.size() < limit;
      });
  if (!status.ok()) return status;
  return keys;
}

// Writes that the log still names, and whose versions are to be dropped one day, with their keys.
std::vector<std::pair<Dot, std::string>> perishables_in(const DotLog::Values& values,
                                                        const Clock::Run& run) {
  std::vector<std::pair<Dot, std::string>> found;
  for (const auto& [last, value] : values)
    storage::visit_log_value(last, value, [&](Dot dot, const storage::LogEntry& entry) {
      if (entry.perishable && dot.counter >= run.first && dot.counter <= run.last)
        found.emplace_back(dot, entry.storage_key);
      return true;
    });
  return found;
}

Clock dots_of_run(const Clock::Run& run) {
  Clock dots;
  dots.add_run(run);
  return dots;
}

}  // namespace

void Replica::settle() {
  for (auto& [peer, clock] : peers_) {
    if (!clock.stated.has_value()) continue;
    if (!state_.clock.covers(clock.stated->applied)) continue;
    clock.settled = std::move(clock.stated->durable);
    clock.stated.reset();
  }
}

absl::StatusOr<std::size_t> Replica::prune_log(Transaction& tx, WallMs wall, std::size_t limit) {
  if (KV_PLANTED(kPruneNever)) return 0;
  settle();
  // First, for that leaves little to be looked at.
  Clock stable = state_.cut.empty() ? durable_.minus(state_.pruned)
                                    : durable_.minus(state_.pruned.minus(state_.cut));
  if (stable.empty()) return 0;
  for (const auto& [peer, clock] : peers_) {
    if (KV_PLANTED(kPruneWithoutAbsent) && peer.value % 2 == 1) continue;
    const Clock* known = &clock.settled;
    if (KV_PLANTED(kPruneOnApplied)) known = &clock.applied;
    if (KV_PLANTED(kPruneOnAcknowledgements)) known = &clock.durable;
    stable = stable.intersect(*known);
  }
  std::size_t left = limit;
  for (Clock::Run run : stable.runs()) {
    if (left == 0) break;
    run.last = std::min(run.last, run.first + left - 1);
    if (const absl::Status status = prune_run(tx, wall, run, left); !status.ok()) return status;
  }
  return limit - left;
}

// Up to the first perishable entry whose object cannot be read: the entry stays, for nothing else names what is to be dropped.
// Large values use up `left` before the run is at its end.
absl::Status Replica::prune_run(Transaction& tx, WallMs wall, Clock::Run run, std::size_t& left) {
  const auto values = log_.read(tx.batch, tx.view, run);
  if (!values.ok()) return noted(values.status());
  Clock forgotten;
  const absl::Cleanup erase = [&] { log_.forget(tx.batch, *values, forgotten); };
  const auto forget = [&](const Clock& dots) {
    left -= std::min<std::size_t>(left, dots.count());
    forgotten.join(dots);
    state_.pruned.join(dots);
    state_.cut = state_.cut.minus(dots);
    touch();
    KV_MARK(kLogPruned);
  };
  if (KV_PLANTED(kPrunedThoughUnread)) forget(dots_of_run(run));
  for (const auto& [dot, key] : perishables_in(*values, run)) {
    auto object = read(tx.view, key);
    if (!object.ok()) return object.status();
    const std::size_t cost = cost_in_entries(*object);
    left -= std::min(left, cost);
    forget(dots_of_run({run.actor, run.first, dot.counter}));
    run.first = dot.counter + 1;
    // To expire takes a strict value a round of votes, and drop_due() begins only as many as there is room for.
    if (const auto& all = object->versions;
        all.size() == 1 && all.front().lineage && is_expired(all.front(), wall))
      drop_later(tx.batch, key, all.front().expires);
    else
      drop_perished(tx, wall, key, *std::move(object));
    if (cost > 0 && left == 0) return absl::OkStatus();
  }
  if (run.first <= run.last) forget(dots_of_run(run));
  return absl::OkStatus();
}

// Drops those of the key's markers and expired versions that the log no longer names, for then every replica has them on
// disk. In an ordered bucket later writes are ordered after them by the floor, which must not get ahead of the wall clock, or
// one false clock would move the whole partition: what is from the future waits for its time.
void Replica::drop_perished(Transaction& tx, WallMs wall, const std::string& key, Object object) {
  if (KV_PLANTED(kMarkersKept)) return;
  const bool is_ordered = storage::policy_of(key).is_ordered();
  const Traits before = traits_of(key, object);
  const std::vector<Version> all = object.versions;
  const auto gone = std::erase_if(object.versions, [&](const Version& version) {
    const auto at = drop_time(version);
    if (!at.has_value()) return false;
    const bool expires = version.value.has_value();
    // A majority deletes a strict value, so that waits for no replica that is away.
    if (version.lineage && is_expired(version, wall)) {
      ask_to_expire(tx.batch, key, version, wall);
      return false;
    }
    bool may_go = is_stable(version.dot);
    if (KV_PLANTED(kExpiredDroppedUnstable) && is_expired(version, wall)) may_go = true;
    if (!may_go || is_needed(version, all)) return false;
    if (*at > wall) {
      if (!expires) KV_MARK(kMarkerAhead);
      drop_later(tx.batch, key, *at);
      return false;
    }
    if (expires) KV_MARK(kExpiredDropped);
    if (!expires) KV_MARK(kMarkerDropped);
    touch();
    if (KV_PLANTED(kExpiredLeavesNoFloor) && expires) return true;
    if (is_ordered) state_.floor = std::max(state_.floor, version.hlc);
    return true;
  });
  if (gone > 0) save(tx.batch, key, std::move(object), before);
}

// By the clocks of a majority, since other replicas may get the version from here.
void Replica::empty_expired(Transaction& tx, WallMs wall, std::optional<WallMs> agreed,
                            const std::string& key, Object& object) {
  if (KV_PLANTED(kEmptiedByOwnClock)) agreed = wall;
  std::optional<Traits> before;
  for (Version& version : object.versions) {
    if (!may_be_emptied(version) || !is_expired(version, wall) || is_stable(version.dot)) continue;
    if (!agreed.has_value() || !is_expired(version, *agreed)) {
      // Ever more rarely, or all that has expired would be read again and again during an outage.
      const std::int64_t wait_ms =
          agreed.has_value() ? version.expires.ms - agreed->ms : wall.ms - version.expires.ms;
      drop_later(tx.batch, key, WallMs{wall.ms + std::max(wait_ms, kSoonestAgainToEmptyMs)});
      continue;
    }
    if (!before.has_value()) before = traits_of(key, object);
    KV_MARK(kExpiredEmptied);
    version.value = "";
    version.expires = kEmptiedTime;
  }
  if (before.has_value()) save(tx.batch, key, object, *before);
}

absl::StatusOr<std::size_t> Replica::cut_log(Transaction& tx, const std::vector<bool>& up,
                                             std::uint64_t max_entries, std::size_t limit) {
  if (KV_PLANTED(kLogUnbounded)) return 0;
  // What was pruned is part of the clock.
  std::uint64_t entries = state_.clock.count() - state_.pruned.count();
  if (entries <= max_entries) return 0;
  std::size_t done = 0;
  Clock logged = this->logged();
  entries = logged.count();
  struct Peer {
    bool is_up;
    Clock lacks;
    std::uint64_t lacks_count;
  };
  std::vector<Peer> peers;  // the first is given up first
  for (const auto& [peer, clock] : peers_) {
    Clock lacks = logged.minus(clock.durable);
    const std::uint64_t count = lacks.count();
    peers.push_back({up[peer.value], std::move(lacks), count});
  }
  std::stable_sort(peers.begin(), peers.end(), [](const Peer& a, const Peer& b) {
    return a.is_up != b.is_up ? b.is_up : a.lacks_count > b.lacks_count;
  });
  for (auto given_up = peers.begin(); given_up != peers.end(); ++given_up) {
    const std::uint64_t bound = given_up->is_up ? 2 * max_entries : max_entries;
    if (entries <= bound) break;
    Clock useless = logged;
    for (auto kept = given_up + 1; kept != peers.end(); ++kept)
      useless = useless.minus(kept->lacks);
    std::uint64_t left = std::min<std::uint64_t>(entries - bound, limit);
    for (Clock::Run run : useless.runs()) {
      if (left == 0) break;
      run.last = std::min(run.last, run.first + left - 1);
      const absl::Status status = cut_run(tx, run);
      if (!status.ok()) return status;
      left -= run.last - run.first + 1;
      done += run.last - run.first + 1;
      if (given_up->is_up) KV_MARK(kLogCutUnderPresent);
    }
    logged = this->logged();
    entries = logged.count();
  }
  return done;
}

absl::Status Replica::cut_run(Transaction& tx, const Clock::Run& run) {
  const auto values = log_.read(tx.batch, tx.view, run);
  if (!values.ok()) return noted(values.status());
  Clock kept;
  for (const auto& [dot, key] : perishables_in(*values, run)) {
    const auto object = read(tx.view, key);
    if (!object.ok()) return object.status();
    if (dots_of(*object).contains(dot)) kept.add(dot);
  }
  if (KV_PLANTED(kCutForgetsPerishable)) kept = Clock{};
  if (!kept.empty()) KV_MARK(kLogCutAroundMarker);
  const Clock cut = dots_of_run(run);
  log_.forget(tx.batch, *values, cut, kept);
  state_.pruned.join(cut);
  touch();
  KV_MARK(kLogCut);
  if (KV_PLANTED(kCutCountsAsPruned)) return absl::OkStatus();
  state_.cut.join(cut);
  return absl::OkStatus();
}

void Replica::drop_later(storage::WriteBatch& batch, std::string_view key, WallMs at) {
  batch.put(Family::kMeta, storage::due_key(partition_, at, key), "");
  next_due_ = std::min(next_due_, at);
}

absl::StatusOr<std::size_t> Replica::drop_due(Transaction& tx, WallMs wall, std::size_t limit,
                                              std::optional<WallMs> agreed) {
  if (wall < next_due_) return 0;
  // What comes in meanwhile may be due before the rest.
  const WallMs from = std::exchange(next_due_, WallMs{kMaxExpiresMs});
  std::size_t left = limit;
  const absl::Status status = drop_due_since(tx, wall, agreed, from, left);
  if (!status.ok()) next_due_ = std::min(next_due_, from);
  if (!status.ok()) return status;
  return next_due_ > wall ? limit - left : limit;
}

// Nothing is due before `from`: so what was dropped lately, which the engine still skips one by one, is left out.
absl::Status Replica::drop_due_since(Transaction& tx, WallMs wall, std::optional<WallMs> agreed,
                                     WallMs from, std::size_t& left) {
  const auto drop = [&](const std::string& entry, const storage::Due& due) -> absl::Status {
    const std::string key(due.storage_key);
    if (storage::is_field_time(key)) {
      tx.batch.erase(Family::kMeta, entry);
      note_expired_field(tx.view, key, due.at);
      delete_later(tx.batch, key, due.at);
      return absl::OkStatus();
    }
    if (storage::is_expiry(key) || storage::is_string(key)) {
      tx.batch.erase(Family::kMeta, entry);
      note_expired(tx.view, key, due.at);
      delete_later(tx.batch, storage::beside(key, storage::kExpiryField), due.at);
      return absl::OkStatus();
    }
    auto object = read(tx.view, key);
    if (!object.ok()) return object.status();
    left -= std::min(left, cost_in_entries(*object));
    empty_expired(tx, wall, agreed, key, *object);
    drop_perished(tx, wall, key, *std::move(object));
    tx.batch.erase(Family::kMeta, entry);
    return absl::OkStatus();
  };
  const WallMs first = std::max(from, WallMs{2});  // before that are the entries of Ended
  return noted(handle_due(tx.view, storage::due_prefix(partition_),
                          storage::due_key(partition_, first, ""), wall, left, next_due_, drop));
}

absl::StatusOr<std::size_t> Replica::drop_requests(Transaction& tx, WallMs wall,
                                                   const RequestLimits& limits, std::size_t limit) {
  if (KV_PLANTED(kRequestsNeverDropped)) return 0;
  if (state_.requests == 0) return 0;
  const std::string prefix = storage::request_age_prefix(partition_);
  WallMs over{wall.ms - limits.window_ms};
  if (KV_PLANTED(kRequestsDroppedEarly)) over = wall;
  const auto old = keys_in(tx.view, Family::kMeta, prefix,
                           storage::request_age_key(partition_, {WallMs{over.ms + 1}}), limit);
  if (!old.ok()) return noted(old.status());
  // A clock was far ahead: its writes are to be known no longer than others.
  const auto ahead =
      keys_in(tx.view, Family::kMeta,
              storage::request_age_key(partition_, {WallMs{wall.ms + limits.window_ms + 1}}),
              storage::prefix_end(prefix), limit);
  if (!ahead.ok()) return noted(ahead.status());
  const auto look_again = [&](const std::string& entry, WallMs at) {
    storage::RequestAge age = storage::request_age_of_key(entry);
    age.at = at;
    tx.batch.erase(Family::kMeta, entry);
    tx.batch.put(Family::kMeta, storage::request_age_key(partition_, age), "");
  };
  for (const std::string& entry : *ahead) {
    KV_MARK(kRequestAhead);
    look_again(entry, wall);
  }
  for (const std::string& entry : *old) {
    const storage::RequestAge age = storage::request_age_of_key(entry);
    bool is_lacked = !is_stable(age.dot);
    if (KV_PLANTED(kRequestsDroppedEarly)) is_lacked = false;
    if (is_lacked && state_.requests <= std::min(limits.most / 2, limits.most_for_absent)) {
      KV_MARK(kRequestKept);
      look_again(entry, WallMs{over.ms + limits.window_ms / 8 + 1});
      continue;
    }
    KV_MARK(kRequestDropped);
    tx.batch.erase(Family::kMeta, entry);
    tx.batch.erase(Family::kMeta, storage::request_key(partition_, age.name, age.dot));
    --state_.requests;
    touch();
  }
  return std::max(old->size(), ahead->size());
}

// Every replica has processed what this one has, and nothing else.
bool Replica::is_level() const {
  return !peers_.empty() && is_fit() &&
         std::all_of(peers_.begin(), peers_.end(),
                     [&](const auto& peer) { return peer.second.applied == state_.clock; });
}

absl::Status Replica::announce_ahead(Transaction& tx, HlcClock& hlc, const std::string& key,
                                     const Object& object) {
  if (KV_PLANTED(kAheadUnannounced)) return absl::OkStatus();
  if (storage::policy_of(key).is_ordered() || announced_.contains(key)) return absl::OkStatus();
  KV_MARK(kAheadAnnounced);
  const Token gone{state_.clock.minus(dots_of(object)), {}};
  const absl::Status written = write(tx, hlc, {.key = key, .token = gone}).status();
  if (written.ok()) announced_.insert(key);
  return written;
}

// While a replica is being filled, its clock is full of holes, and every context says more than it. They are gone through once it has
// closed them: each time that it grows would take longer than all the rest.
bool Replica::is_full_of_holes() const {
  constexpr std::size_t kManyRuns = 1000;
  return state_.clock.runs().size() > kManyRuns;
}

void Replica::note_ahead(const std::string& key, const Clock& context) {
  if (is_full_of_holes()) ahead_.reset();
  if (ahead_.has_value()) ahead_->join(context.minus(state_.clock));
  unannounced_ |= !storage::policy_of(key).is_ordered() && !announced_.contains(key);
}

// All contexts are gone through, `limit` at a time, when the clock has come to cover some of what they name, or when some are to be
// announced.
absl::Status Replica::strip_contexts(Transaction& tx, HlcClock& hlc, std::size_t limit) {
  if (KV_PLANTED(kContextsKept)) return absl::OkStatus();
  if (is_full_of_holes()) return absl::OkStatus();
  if (context_cursor_.empty()) {
    const bool covered = !ahead_.has_value() || !ahead_->intersect(state_.clock).empty();
    if (!covered && !(unannounced_ && is_level())) return absl::OkStatus();
    ahead_.emplace();
    unannounced_ = false;
  }
  const absl::Status status = strip_some(tx, hlc, limit);
  if (!status.ok()) ahead_.reset();  // all are to be looked at once more
  return status;
}

absl::Status Replica::strip_some(Transaction& tx, HlcClock& hlc, std::size_t limit) {
  const std::string prefix = storage::context_prefix(partition_);
  const auto kept =
      keys_in(tx.view, Family::kMeta, prefix + context_cursor_, storage::prefix_end(prefix), limit);
  if (!kept.ok()) return noted(kept.status());
  const bool level = is_level();  // the first that is announced ends it
  context_cursor_ =
      kept->size() < limit ? "" : storage::next_key(kept->back().substr(prefix.size()));
  for (const std::string& entry : *kept) {
    const std::string key = entry.substr(prefix.size());
    auto object = read(tx.view, key);
    if (!object.ok()) return object.status();
    const Traits before = traits_of(key, *object);
    const Clock context = object->context;
    strip(*object, state_.clock);
    if (object->context != context) {
      KV_MARK(kContextStripped);
      save(tx.batch, key, *std::move(object), before);
      continue;
    }
    if (level) {
      const absl::Status announced = announce_ahead(tx, hlc, key, *object);
      if (!announced.ok()) return announced;
    }
    note_ahead(key, context);
  }
  return absl::OkStatus();
}

absl::Status Replica::trim_conflicts(Transaction& tx, std::size_t limit) {
  const absl::Status ready = conflicts_.ready(tx.view);
  if (ready.ok()) conflicts_.trim(tx, limit);
  conflicts_.forget_retractions(state_.clock);
  return noted(ready);
}

}  // namespace kv
