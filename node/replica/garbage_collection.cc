#include "node/replica/garbage_collection.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/replica/work_budget.h"
#include "node/resolution/sums.h"
#include "node/storage/keys.h"

namespace kv {

namespace {

// The shortest wait before an expired value that cannot be emptied yet is checked again.
constexpr std::int64_t kSoonestAgainToEmptyMs = 250;

// The shortest and the longest wait between two attempts to remove an expired value, if that needs
// other nodes.
constexpr std::int64_t kSoonestAgainMs = 3'000;
constexpr std::int64_t kLatestAgainMs = 30'000;

// Returns the dots and keys of those writes in the run whose versions will have to be dropped.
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

// Returns when to look again at an expired version that other nodes keep from being removed.
WallMs next_attempt(const Version& version, WallMs now) {
  return WallMs{now.ms + std::clamp(now.ms - version.expires.ms, kSoonestAgainMs, kLatestAgainMs)};
}

// Reports an expired strict key. Its delete may find no majority, so it is retried with backoff.
void ask_to_expire(Replica& replica, storage::WriteBatch& batch, const std::string& key,
                   const Version& version, WallMs now) {
  const std::int64_t late_ms = now.ms - version.expires.ms;
  replica.due_index().add(batch, key, next_attempt(version, now));
  if (replica.events() != nullptr)
    replica.events()->to_expire.push_back({replica.partition(), key, version.expires,
                                           late_ms >= kSoonestAgainMs, version.value->size()});
}

// Drops the object's stable tombstones and expired versions. Under an ordered policy the floor then
// orders later writes after them. The floor must not pass the wall clock, or one wrong clock would
// move the whole partition, so a version from the future waits for its time.
void drop_perished(Replica& replica, Transaction& tx, WallMs wall, const std::string& key,
                   const Object& stored) {
  if (KV_PLANTED(kMarkersKept)) return;
  const bool is_ordered = storage::policy_of(key).is_ordered();
  Object object = stored;
  const auto gone = std::erase_if(object.versions, [&](const Version& version) {
    const auto at = drop_time(version);
    if (!at.has_value()) return false;
    const bool expires = version.value.has_value();
    // A majority deletes a strict value, so that waits for no replica that is away.
    if (version.lineage && is_expired(version, wall)) {
      ask_to_expire(replica, tx.batch, key, version, wall);
      return false;
    }
    bool may_go = replica.is_stable(version.dot);
    if (KV_PLANTED(kExpiredDroppedUnstable) && is_expired(version, wall)) may_go = true;
    if (!may_go || is_needed(version, stored.versions)) return false;
    if (*at > wall) {
      if (!expires) KV_MARK(kMarkerAhead);
      replica.due_index().add(tx.batch, key, *at);
      return false;
    }
    if (version.expires > std::max(tx.confirmed, kEmptiedTime)) {
      KV_MARK(kExpiryUnconfirmed);
      replica.due_index().add(tx.batch, key, next_attempt(version, wall));
      return false;
    }
    if (expires) KV_MARK(kExpiredDropped);
    if (!expires) KV_MARK(kMarkerDropped);
    Hlc floor = is_ordered ? version.hlc : Hlc{};
    if (KV_PLANTED(kExpiredLeavesNoFloor) && expires) floor = {};
    replica.raise_floor(floor);
    return true;
  });
  if (gone > 0) replica.rewrite(tx, key, stored, std::move(object));
}

// Frees the bytes of expired versions that are not stable yet. It goes by a majority's clocks, since
// other replicas may still get the version from here.
void empty_expired(Replica& replica, Transaction& tx, WallMs wall, std::optional<WallMs> agreed,
                   const std::string& key, Object& object) {
  if (KV_PLANTED(kEmptiedByOwnClock)) agreed = wall;
  std::optional<Object> before;
  for (Version& version : object.versions) {
    if (!may_be_emptied(version) || !is_expired(version, wall) || replica.is_stable(version.dot))
      continue;
    if (!agreed.has_value() || !is_expired(version, *agreed)) {
      // Back off, or all that has expired would be read again and again during an outage.
      const std::int64_t wait_ms =
          agreed.has_value() ? version.expires.ms - agreed->ms : wall.ms - version.expires.ms;
      replica.due_index().add(tx.batch, key,
                              WallMs{wall.ms + std::max(wait_ms, kSoonestAgainToEmptyMs)});
      continue;
    }
    if (!before.has_value()) before = object;
    KV_MARK(kExpiredEmptied);
    version.value = "";
    version.expires = kEmptiedTime;
  }
  if (before.has_value()) replica.rewrite(tx, key, *before, object);
}

// Returns the dots that have become stable, and that prune_log() has yet to handle.
Clock prunable(const Replica& replica) {
  // Subtracting first keeps the intersections small.
  Clock stable = replica.state().cut.empty() ? replica.durable().minus(replica.pruned())
                                             : replica.durable().minus(replica.stable());
  if (stable.empty()) return stable;
  for (const auto& [peer, clock] : replica.peers()) {
    if (KV_PLANTED(kPruneWithoutAbsent) && peer.value % 2 == 1) continue;
    const Clock* known = &clock.settled;
    if (KV_PLANTED(kPruneOnApplied)) known = &clock.applied;
    if (KV_PLANTED(kPruneOnAcknowledgements)) known = &clock.durable;
    stable = stable.intersect(*known);
  }
  return stable;
}

// The log entries that one call of prune_log() has erased, and the objects of the perishable ones.
struct PrunedEntries {
  Clock dots;
  std::map<std::string, Object> objects;
};

// Erases the run's entries. It stops early when large values have used up `left`, or at a perishable
// entry whose object cannot be read. That entry stays, because nothing else names the version.
absl::Status prune_run(Replica& replica, Transaction& tx, Clock::Run run, std::size_t& left,
                       PrunedEntries& pruned) {
  const auto values = replica.log().read(tx.batch, tx.view, run);
  if (!values.ok()) return replica.record_if_corrupt(values.status());
  Clock forgotten;
  const absl::Cleanup erase = [&] { replica.log().forget(tx.batch, *values, forgotten); };
  const auto forget = [&](const Clock& dots) {
    spend_budget(left, dots.count());
    forgotten.join(dots);
    pruned.dots.join(dots);
    KV_MARK(kLogPruned);
  };
  if (KV_PLANTED(kPrunedThoughUnread)) forget(dots_of_run(run));
  for (const auto& [dot, key] : perishables_in(*values, run)) {
    if (left == 0) return absl::OkStatus();
    const ByteCharge charge(replica, left);
    auto object = replica.read(tx.view, key);
    if (!object.ok()) return object.status();
    forget(dots_of_run({run.actor, run.first, dot.counter}));
    run.first = dot.counter + 1;
    pruned.objects.try_emplace(key, *std::move(object));
  }
  if (run.first <= run.last) forget(dots_of_run(run));
  return absl::OkStatus();
}

// Erases the run's entries, and returns their dots. It stops early when large values have used up `left`.
absl::StatusOr<Clock> cut_run(Replica& replica, Transaction& tx, Clock::Run run,
                              std::size_t& left) {
  const auto values = replica.log().read(tx.batch, tx.view, run);
  if (!values.ok()) return replica.record_if_corrupt(values.status());
  Clock kept;
  for (const auto& [dot, key] : perishables_in(*values, run)) {
    if (left == 0) {
      run.last = dot.counter - 1;
      break;
    }
    const ByteCharge charge(replica, left);
    const auto object = replica.read(tx.view, key);
    if (!object.ok()) return object.status();
    if (dots_of(*object).contains(dot)) kept.add(dot);
  }
  if (KV_PLANTED(kCutForgetsPerishable)) kept = Clock{};
  if (!kept.empty()) KV_MARK(kLogCutAroundMarker);
  Clock cut = dots_of_run(run);
  replica.log().forget(tx.batch, *values, cut, kept);
  KV_MARK(kLogCut);
  spend_budget(left, cut.count());
  return cut;
}

// Cuts the oldest entries of each actor among `dots`, up to `most` in all. The replica is told once,
// because that takes time in proportion to the gaps in its clocks.
absl::Status cut_oldest(Replica& replica, Transaction& tx, const Clock& dots, std::uint64_t most,
                        std::size_t& left) {
  Clock all;
  absl::Status status;
  for (Clock::Run run : dots.runs()) {
    if (left == 0 || most == 0) break;
    run.last = std::min(run.last, run.first + std::min<std::uint64_t>(left, most) - 1);
    const auto cut = cut_run(replica, tx, run, left);
    status = cut.status();
    if (!status.ok()) break;
    all.join(*cut);
    most -= cut->count();
  }
  bool is_cut = true;
  if (KV_PLANTED(kCutCountsAsPruned)) is_cut = false;
  if (!all.empty()) replica.mark_pruned(all, is_cut);
  return status;
}

// Issues a delete of every known version that the object does not hold.
absl::Status republish(Replica& replica, Transaction& tx, HlcClock& hlc, const std::string& key,
                       const Object& object) {
  if (KV_PLANTED(kAheadUnannounced)) return absl::OkStatus();
  if (!replica.contexts().needs_republishing(key)) return absl::OkStatus();
  if (replica.peers().empty()) {
    replica.contexts().note_republished(key);  // Nobody else can show anything.
    return absl::OkStatus();
  }
  KV_MARK(kAheadAnnounced);
  const Token gone{replica.clock().minus(dots_of(object)), {}};
  const absl::Status written = replica.clean_up(tx, hlc, {.key = key, .token = gone});
  if (written.ok()) replica.contexts().note_republished(key);
  return written;
}

// Processes the dots of versions that a full transfer has stored and never added to the clock. The
// peers then fetch them like any other write.
absl::Status process_deferred(Replica& replica, Transaction& tx, const std::string& key,
                              Object object) {
  SyncPage page;
  page.items.push_back({key, std::move(object), {}});
  return replica.apply_page(tx, page);
}

// Rewriting an object costs as much as storing it did. So a context that the clock covers only in part
// is left alone until the rest can no longer arrive.
absl::Status strip_context(Replica& replica, Transaction& tx, HlcClock& hlc,
                           const std::string& key) {
  auto object = replica.read(tx.view, key);
  if (!object.ok()) return object.status();
  const bool is_rest_lost = replica.contexts().is_converged_pass();
  bool is_deferred = !replica.clock().covers(dots_of(*object));
  if (KV_PLANTED(kDeferredDotsForgotten)) is_deferred = false;
  if (is_rest_lost && is_deferred) return process_deferred(replica, tx, key, *std::move(object));

  Object stripped{{}, object->context, object->voted};
  strip(stripped, replica.clock());
  bool is_worth_it = stripped.context.empty() || is_rest_lost;
  if (KV_PLANTED(kContextsStrippedEagerly)) is_worth_it = true;
  if (is_worth_it && stripped.context != object->context) {
    KV_MARK(kContextStripped);
    stripped.versions = object->versions;
    replica.rewrite(tx, key, *object, std::move(stripped));
    return absl::OkStatus();
  }
  if (is_rest_lost) {
    const absl::Status written = republish(replica, tx, hlc, key, *object);
    if (!written.ok()) return written;
  }
  replica.contexts().note_skipped(key, *object, replica.clock());
  return absl::OkStatus();
}

absl::Status strip_some(Replica& replica, Transaction& tx, HlcClock& hlc, std::size_t& left) {
  const auto keys = replica.contexts().next_keys(tx.view, left);
  if (!keys.ok()) return replica.record_if_corrupt(keys.status());
  for (const std::string& key : *keys) {
    if (left == 0) {
      replica.contexts().resume_at(key);
      break;
    }
    --left;
    const ByteCharge charge(replica, left);
    if (absl::Status status = strip_context(replica, tx, hlc, key); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::size_t> prune_log(Replica& replica, Transaction& tx, WallMs wall,
                                      std::size_t limit) {
  if (KV_PLANTED(kPruneNever)) return 0;
  replica.settle_peers();
  const Clock stable = prunable(replica);
  std::size_t left = limit;
  PrunedEntries pruned;
  absl::Status status;
  for (Clock::Run run : stable.runs()) {
    if (left == 0 || !status.ok()) break;
    run.last = std::min(run.last, run.first + left - 1);
    status = prune_run(replica, tx, run, left, pruned);
  }
  // The replica is told once, because that takes time in proportion to the gaps in its clocks.
  if (!pruned.dots.empty()) replica.mark_pruned(pruned.dots, /*is_cut=*/false);
  for (const auto& [key, object] : pruned.objects) {
    // Expiring a strict key takes a round of votes, so it is left to drop_due(), which is throttled.
    if (const auto& all = object.versions;
        all.size() == 1 && all.front().lineage && is_expired(all.front(), wall))
      replica.due_index().add(tx.batch, key, all.front().expires);
    else
      drop_perished(replica, tx, wall, key, object);
  }
  if (!status.ok()) return status;
  return limit - left;
}

std::uint64_t prune_backlog(const Replica& replica) { return prunable(replica).count(); }

absl::StatusOr<std::size_t> cut_log(Replica& replica, Transaction& tx, const std::vector<bool>& up,
                                    std::uint64_t max_entries, std::size_t limit) {
  if (KV_PLANTED(kLogUnbounded)) return 0;
  // What was pruned is part of the clock.
  std::uint64_t entries = replica.clock().count() - replica.pruned().count();
  if (entries <= max_entries) return 0;
  std::size_t left = limit;
  Clock logged = replica.logged();
  entries = logged.count();
  struct Peer {
    bool is_up;
    Clock lacks;
    std::uint64_t lacks_count;
  };
  std::vector<Peer> peers;  // the first is given up first
  for (const auto& [peer, clock] : replica.peers()) {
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
    if (given_up->is_up && !useless.empty()) KV_MARK(kLogCutUnderPresent);
    const absl::Status status = cut_oldest(replica, tx, useless, entries - bound, left);
    if (!status.ok()) return status;
    logged = replica.logged();
    entries = logged.count();
  }
  return limit - left;
}

absl::StatusOr<std::size_t> drop_due(Replica& replica, Transaction& tx, WallMs wall,
                                     std::size_t limit, std::optional<WallMs> agreed) {
  DueIndex& index = replica.due_index();
  if (wall < index.next()) return 0;
  std::size_t left = limit;
  const auto drop = [&](const std::string& key, WallMs at) -> absl::Status {
    const ByteCharge charge(replica, left);
    if (replica.owner() == nullptr || !replica.owner()->handle_due(tx, key, at)) {
      auto object = replica.read(tx.view, key);
      if (!object.ok()) return object.status();
      empty_expired(replica, tx, wall, agreed, key, *object);
      drop_perished(replica, tx, wall, key, *object);
    }
    index.erase(tx.batch, key, at);
    return absl::OkStatus();
  };
  const absl::Status status = index.process(tx.view, wall, left, drop);
  if (!status.ok()) return replica.record_if_corrupt(status);
  return index.next() > wall ? limit - left : limit;
}

void schedule_expiry_check(Replica& replica, Transaction& tx, const std::string& key,
                           std::int64_t ms) {
  if (ms < kSoonestAgainMs) replica.due_index().add(tx.batch, key, WallMs{tx.wall.ms + ms});
}

absl::StatusOr<std::size_t> strip_contexts(Replica& replica, Transaction& tx, HlcClock& hlc,
                                           std::size_t limit) {
  if (KV_PLANTED(kContextsKept)) return 0;
  // The contexts of a rebuilding replica name its peers' clocks, which it covers only at the end.
  if (!replica.is_in_sync()) return 0;
  const bool is_converged = replica.peers().empty() || replica.is_converged();
  if (!replica.contexts().start_or_resume_pass(replica.clock(), is_converged)) return 0;
  std::size_t left = limit;
  const absl::Status status = strip_some(replica, tx, hlc, left);
  if (status.ok()) return limit - left;
  replica.contexts().repeat_pass();
  return status;
}

absl::Status trim_conflicts(Replica& replica, Transaction& tx, std::size_t limit) {
  const absl::Status ready = replica.conflicts().ready(tx.view);
  if (ready.ok()) replica.conflicts().trim(tx, limit);
  replica.conflicts().forget_retractions(replica.clock());
  return replica.record_if_corrupt(ready);
}

}  // namespace kv
