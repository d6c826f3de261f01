#include "jepsen-style-tests/simulation/oracle.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/hash.h"
#include "node/base/simulation.h"
#include "node/core/testing/journal_sections.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/keys.h"
#include "node/storage/record_codec.h"

namespace kv::sim {
namespace {

constexpr std::size_t kPartitionBytes = 2;

// Of the versions' names; that a name always means the same is another check's business. Replicas drop markers at different
// times, and what expires.
std::uint64_t digest_of(std::string_view key, const std::vector<Version>& versions) {
  std::uint64_t digest = 0;
  for (const Version& version : versions)
    if (version.value.has_value() && version.expires.ms == 0)
      digest +=
          (version.dot.actor.id ^ version.dot.counter * 0x9e3779b97f4a7c15) * 0xff51afd7ed558ccd;
  return digest == 0 ? 0 : digest ^ stable_hash(key);
}

std::string name_of_node(std::size_t node) { return absl::StrCat("n", node + 1); }

// Visits the batch's changes of keys that start so: visit(key, value or none).
template <typename Visit>
void for_each_change(const storage::WriteBatch& batch, storage::Family family,
                     std::string_view start, Visit visit) {
  const auto& changes = batch.changes();
  for (auto it = changes.lower_bound(storage::WriteBatch::Key{family, start});
       it != changes.end() && it->first.first == family && it->first.second.starts_with(start);
       ++it)
    visit(it->first.second, it->second.value);
}

}  // namespace

Oracle::Oracle(Violations& violations, const CoreOptions& options)
    : violations_(violations),
      max_skew_ms_(options.max_clock_skew_ms),
      window_ms_(options.requests.window_ms),
      cuts_before_(reached(simulation::Mark::kLogCut)) {
  simulation::on_issued = [this](const Delta& delta) { issued(delta); };
  simulation::on_rolled_back = [this](const Clock& dots) { rolled_back(dots); };
}

void Oracle::attach(const Cluster& cluster) {
  cluster_ = &cluster;
  skew_.emplace(cluster, max_skew_ms_);
}

Oracle::~Oracle() {
  simulation::on_issued = nullptr;
  simulation::on_rolled_back = nullptr;
}

Oracle::OfKey& Oracle::of(const std::string& storage_key) {
  const auto [it, is_new] = keys_.try_emplace(storage_key);
  if (is_new) {
    has_redis_keys_ |= is_redis_key(storage_key);
    it->second.name = &it->first;
    it->second.partition = cluster_->keys().home_of(storage_key);
  }
  return it->second;
}

const Oracle::OfKey* Oracle::find(const std::string& storage_key) const {
  const auto it = keys_.find(storage_key);
  return it == keys_.end() ? nullptr : &it->second;
}

std::vector<const Oracle::OfKey*> Oracle::stored_keys() const {
  std::vector<const OfKey*> all;
  for (const auto& [name, key] : keys_)
    if (!key.by_time.empty()) all.push_back(&key);
  std::sort(all.begin(), all.end(),
            [](const OfKey* a, const OfKey* b) { return *a->name < *b->name; });
  return all;
}

// ---- Commits --------------------------------------------------------------------------------------------------------

bool Oracle::on_commit(std::size_t node, const storage::WriteBatch& batch) {
  bool discards = false;
  for (const storage::WriteBatch::Range& range : batch.ranges())
    if (range.family == storage::Family::kObjects)
      discards |= discarded(node, partition_at_start(range.from));
  std::vector<Partition> touched;
  const auto touch = [&](Partition partition) {
    if (std::find(touched.begin(), touched.end(), partition) == touched.end())
      touched.push_back(partition);
  };
  // Clocks first: they name the versions that come with them.
  for_each_change(batch, storage::Family::kMeta, "r", [&](const auto& key, const auto& value) {
    if (!value.has_value()) return;
    const Partition partition = partition_at_start(std::string_view(key).substr(1));
    touch(partition);
    take_clock(node, partition, *value);
  });
  for_each_journal_section(batch, [&](const storage::JournalSection& section) {
    touch(section.partition());
    Mirror& here = mirror(node, section.partition());
    section.for_each_run([&](const storage::LogRun& run) { here.clock.add_run(run.dots); });
    await_sync(node, section.partition());
  });
  for_each_change(batch, storage::Family::kObjects, "", [&](const auto& key, const auto& value) {
    touch(partition_at_start(key));
    take_object(node, key, value);
  });
  for_each_change(batch, storage::Family::kMeta, "j",
                  [&](const auto& key, const auto& value) { take_conflict(node, key, value); });
  check_taken_back(node);
  for (const Partition partition : touched) {
    check_installed(node, partition);
    compare(node, partition);
  }
  return discards;
}

void Oracle::take_clock(std::size_t node, Partition partition, std::string_view bytes) {
  auto record = storage::decode_replica_clock(bytes);
  KV_CHECK(record.ok(), "what a core writes can be read");
  auto& [actor, clock] = *record;
  Mirror& here = mirror(node, partition);
  if (!clock.covers(here.clock)) {
    violate(Check::kNothingLost,
            absl::StrCat(name_of_node(node), " partition ", partition.value, ": from ",
                         to_string(here.clock), " to ", to_string(clock)));
    here.lost.join(here.clock);
  }
  if (here.actor != actor) {
    issuers_[actor] = node;
    renewed_an_actor_ |= here.actor.id != 0;
    here.actor = actor;
  }
  here.clock = std::move(clock);
  // Decoding the whole record is slow, and only Redis keys bring installations about.
  if (has_redis_keys_)
    here.is_installing = storage::decode_replica(bytes)->installation.has_value();
  await_sync(node, partition);
}

void Oracle::take_object(std::size_t node, std::string_view key,
                         std::optional<std::string_view> bytes) {
  Mirror& here = mirror(node, partition_at_start(key));
  OfKey& known = of(std::string(key.substr(kPartitionBytes)));
  take_stored(known, bytes.value_or(""));
  put_object(node, here, known, known.object);
  if (here.is_installing && is_redis_key(*known.name))
    here.unchecked.insert(*known.name);
  else
    check_object(node, known, known.object);
}

void Oracle::check_installed(std::size_t node, Partition partition) {
  Mirror& here = mirror(node, partition);
  if (here.is_installing) return;
  for (const std::string& name : std::exchange(here.unchecked, {}))
    check_object(node, of(name), cluster_->inspect().object(node, {name, partition}));
}

void Oracle::check_object(std::size_t node, const OfKey& known, const Object& object) {
  const Mirror& here = mirror(node, known.partition);
  const std::string& name = *known.name;
  for (const Version& version : object.versions) {
    // Anti-entropy compares clocks: nobody would ever ask for a version that no clock names.
    // While a full transfer defers the dot, the context names it. check_winners() demands the rest.
    const bool is_deferred =
        object.context.contains(version.dot) && deferrable(known.partition).contains(version.dot);
    if (!here.clock.contains(version.dot) && !is_deferred)
      violate(Check::kVersionNamed,
              absl::StrCat(name_of_node(node), " holds ", to_string(version.dot),
                           " and has processed ", to_string(here.clock)));
  }
  if (storage::policy_of(name).is_ordered()) {
    check_greatest(node, known, here.clock, object);
  } else {
    const WallMs latest{greatest_wall_ms()};
    const Clock& forgotten = forgotten_[known.partition];
    std::string wrong = survivors_.check(name, object, here.clock, forgotten, latest);
    // A full transfer shows later keys as they are by then, and ends with the dots that all its pages reflected.
    if (!wrong.empty() && may_have_transferred()) {
      Clock elsewhere = forgotten;
      for (const Mirror& replica : mirrors_[known.partition.value]) elsewhere.join(replica.clock);
      wrong = survivors_.check(name, object, here.clock, elsewhere, latest);
    }
    if (!wrong.empty())
      violate(Check::kContextHonoured, absl::StrCat(name_of_node(node), ": ", name, ": ", wrong));
  }
}

// Mostly another replica has just stored the same.
void Oracle::take_stored(OfKey& known, std::string_view bytes) {
  if (bytes == known.stored) return;
  known.stored = bytes;
  known.object = Object{};
  if (bytes.empty()) return;
  auto decoded = storage::decode_object(bytes);
  KV_CHECK(decoded.ok(), "what a core writes can be read");
  known.object = *std::move(decoded);
  for (const Version& version : known.object.versions) take_version(known, version);
}

void Oracle::put_object(std::size_t node, Mirror& replica, OfKey& known, const Object& object) {
  known.digests.resize(std::max(known.digests.size(), node + 1));
  std::uint64_t& digest = known.digests[node];
  replica.digest ^= digest;
  digest = digest_of(*known.name, object.versions);
  replica.digest ^= digest;
  if (object.context.empty())
    replica.contexts.erase(*known.name);
  else
    replica.contexts[*known.name] = object.context;
}

Clock Oracle::replace(std::size_t node, Partition partition, Clock clock) {
  Mirror& here = mirror(node, partition);
  here.lost.join(here.clock);
  here.lost_synced.join(here.synced);
  here.synced = clock;  // what survived is on the disk
  await_sync(node, partition);
  here.digest = 0;
  here.contexts.clear();
  here.unchecked.clear();
  here.is_installing = cluster_->inspect().replica(node, partition).installation.has_value();
  for (auto& [name, key] : keys_)
    if (key.partition == partition && key.digests.size() > node) key.digests[node] = 0;
  return std::exchange(here.clock, std::move(clock));
}

void Oracle::issued(const Delta& delta) {
  const bool is_strict = storage::is_strict(delta.key);
  // Commands on a strict key work on a copy that is never stored.
  if (!is_strict && storage::bucket_of(delta.key) == "strict") return;
  check_request(delta);
  OfKey& known = of(delta.key);
  if (!is_strict) check_time(known, delta.version);  // a ballot may be far ahead
  if (!is_strict && true_time_.has_value()) true_time_->issued(delta.version);
  check_value(known, delta);
  known.issued.push_back(delta.version.hlc);
  known.greatest = std::max(known.greatest, std::pair(delta.version.hlc, delta.version.dot));
  if (drop_time(delta.version).has_value())
    known.going.emplace(delta.version.hlc, delta.version.expires);
  const Policy& policy = storage::policy_of(delta.key);
  survivors_.forget(delta.version.dot);
  additions_.forget(delta.version.dot);
  conflicts_.issued(delta);
  if (policy.is_ordered()) {
    const std::string why_not = skew_.has_value() ? skew_->why_not_to_write() : "";
    // A delete or an expired value that is written again, for a late attempt hid it, comes right after that attempt and takes nothing from the clock.
    const bool is_correction =
        (!delta.version.value.has_value() || is_emptied(delta.version)) &&
        !delta.request.has_value() &&
        std::count(known.issued.begin(), known.issued.end(), Hlc{delta.version.hlc.bits - 1}) > 0;
    if (!why_not.empty() && !made_again_.contains(delta.version.dot) && !is_correction)
      violate(Check::kSkewGuarded,
              absl::StrCat(to_string(delta.version.dot), " was issued, and ", why_not));
    return;
  }
  survivors_.issued(delta);
  if (policy.adds()) {
    const auto issuer = issuers_.find(delta.version.dot.actor);
    const bool is_known = issuer != issuers_.end();
    const std::uint64_t announced = reached(simulation::Mark::kAheadAnnounced);
    if (std::exchange(announced_, announced) != announced) additions_.announced(delta.key);
    additions_.issued(delta, is_known ? mirror(issuer->second, known.partition).clock : Clock{});
  }
  const bool is_siblings = policy.name() == "siblings" || policy.name() == "custom";
  if (!is_siblings || !delta.version.value.has_value()) return;
  const auto sent = values_.find(*delta.version.value);
  if (sent == values_.end()) return;
  Clock asked = sent->second.token.value_or(Clock{});
  asked.add(delta.version.dot);
  Clock more = delta.context.minus(asked);  // what has expired goes with any write
  for_each_dot(delta.context.minus(asked), [&](Dot dot) {
    if (may_be_expired(survivors_.expires(dot))) more = more.minus(Clock{dot});
  });
  if (!more.empty() || !delta.context.covers(asked))
    violate(Check::kContextHonoured,
            absl::StrCat(*delta.version.value, " was to supersede ", to_string(asked), " and does ",
                         to_string(delta.context)));
}

// If the log was cut, `dots` may also name writes of other buckets, which stay.
void Oracle::rolled_back(const Clock& dots) {
  survivors_.rolled_back(dots);
  for_each_dot(dots, [this](Dot dot) { additions_.forget(dot); });
  for (const auto& [name, key] : keys_)
    if (const Clock both = key.acknowledged_dots.intersect(dots);
        !both.empty() && is_redis_key(name))
      violate(Check::kAcknowledgedStays, absl::StrCat(to_string(both), " is rolled back"));
}

// Unknown is only what a replica has written again, as it was, when it took back a late attempt.
void Oracle::take_emptied(OfKey& key, const Version& version) {
  const auto known = writes_.find(version.dot);
  if (known == writes_.end()) {
    Version whole = version;
    whole.value.reset();
    whole.expires = {};
    return take_version(key, whole);
  }
  const Written& written = known->second;
  if (written.key != &key || written.hlc != version.hlc || version.value != "" ||
      !may_be_gone(version.dot))
    violate(Check::kOneVersionPerDot, absl::StrCat(to_string(version.dot), " of ", *key.name,
                                                   " is emptied, and is not what has expired"));
}

void Oracle::take_version(OfKey& key, const Version& version) {
  if (is_emptied(version)) return take_emptied(key, version);
  const auto [it, is_new] = writes_.try_emplace(
      version.dot, Written{&key, version.hlc, version.value, version.expires, writes_.size()});
  if (!is_new) {
    const Written& known = it->second;
    if (known.key != &key || known.hlc != version.hlc || known.value != version.value ||
        known.expires != version.expires)
      violate(Check::kOneVersionPerDot, absl::StrCat(to_string(version.dot), " names a version of ",
                                                     *key.name, " and one of ", *known.key->name));
    return;
  }
  if (drop_time(version).has_value()) {
    Hlc& marker = greatest_marker_[key.partition];
    marker = std::max(marker, version.hlc);
  }
  const std::pair at(version.hlc, version.dot);
  key.by_time.insert(std::upper_bound(key.by_time.begin(), key.by_time.end(), at), at);
  if (!version.value.has_value() || !keeps_values(*key.name)) return;
  const auto fate = values_.find(*version.value);
  if (fate == values_.end())
    return violate(Check::kNoPhantom, absl::StrCat("nobody wrote ", *version.value));
  if (fate->second.refused)
    violate(Check::kNotAppliedIsNot,
            absl::StrCat(*version.value, " was answered with \"not applied\" and is stored"));
  for (const Dot dot : fate->second.dots)
    if (!made_again_.contains(version.dot) && !made_again_.contains(dot) &&
        (!fate->second.again ||
         (dot.actor == version.dot.actor && !may_forget_requests() && !lost_a_disk_)))
      violate(Check::kWrittenOnce, absl::StrCat(*version.value, " is ", to_string(dot), " and ",
                                                to_string(version.dot)));
  fate->second.dots.push_back(version.dot);
}

void Oracle::judge_by_true_time(std::size_t wrong_node) {
  true_time_.emplace(*cluster_, wrong_node, max_skew_ms_,
                     [this](Check check, std::string text) { violate(check, std::move(text)); });
}

void Oracle::check_skew() {
  if (true_time_.has_value()) true_time_->check_nodes();
  for (std::size_t node = 0; node < cluster_->size(); ++node)
    if (!skew_->might_have_been_off(node) && cluster_->nodes().is_up(node) &&
        cluster_->inspect().is_skewed(node) && !skew_->may_be_off(node))
      violate(
          Check::kSkewGuarded,
          absl::StrCat(name_of_node(node), " takes its clock for off, and no majority ever was"));
}

void Oracle::note_walls() {
  skew_->note_walls();
  note_offsets();
}

void Oracle::note_offsets() {
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    const std::int64_t offset_ms = cluster_->clocks().wall(node).ms - now_ms();
    greatest_offset_ms_ = std::max(greatest_offset_ms_, offset_ms);
    least_offset_ms_ = std::min(least_offset_ms_, offset_ms);
    least_wall_ms_ = std::min(least_wall_ms_, cluster_->clocks().wall(node).ms);
  }
}

std::pair<std::int64_t, std::int64_t> Oracle::offsets_ms() const {
  std::pair range(least_offset_ms_, greatest_offset_ms_);
  for (std::size_t node = 0; node < cluster_->size(); ++node) {
    const std::int64_t offset_ms = cluster_->clocks().wall(node).ms - now_ms();
    range = {std::min(range.first, offset_ms), std::max(range.second, offset_ms)};
  }
  return range;
}

std::int64_t Oracle::clock_spread_ms() const {
  const auto [least, greatest] = offsets_ms();
  return greatest - least;
}

// A node that corrects its time takes it from clocks that it hears or remembers.
WallMs Oracle::least_time_at(std::size_t node) const {
  if (true_time_.has_value() && true_time_->knows_time(node)) return true_time_->earliest();
  if (!may_correct_clocks()) return cluster_->clocks().wall(node);
  return WallMs{now_ms() + offsets_ms().first - skew_->reading_error_ms()};
}

// A clock that was ahead and has been set back still runs on in the memory of a node that has lost its peer.
std::int64_t Oracle::greatest_wall_ms() const {
  if (cluster_ == nullptr) return 0;
  if (true_time_.has_value()) return true_time_->latest().ms;
  return now_ms() + offsets_ms().second + (may_correct_clocks() ? skew_->reading_error_ms() : 0);
}

// A write is after what it replaces, and after every marker that its replica dropped, which it does once its wall clock has
// come to the marker's time.
void Oracle::check_time(const OfKey& key, const Version& version) {
  const std::size_t issuer = skew_->stepping_node();
  const bool knows_time = true_time_.has_value() && true_time_->knows_time(issuer);
  // A corrected time comes from some node's clock. A node that does not know the true time may use its own.
  const std::int64_t most_ms =
      knows_time ? greatest_wall_ms()
                 : std::max(greatest_wall_ms(), cluster_->clocks().wall(issuer).ms);
  const std::int64_t wall_ms = std::min(skew_->wall_in_use().ms, most_ms);
  const std::int64_t floor_ms =
      std::min(greatest_marker_[key.partition].wall_ms(), greatest_wall_ms());
  std::int64_t limit_ms = std::max({wall_ms + max_skew_ms_, key.greatest.first.wall_ms(), floor_ms,
                                    greatest_carried_.wall_ms()});
  // To a client, a Redis key is one value. One server orders an INCR or HSET after the SET or EXPIRE
  // that it has seen, and a write with an earlier timestamp could fall outside that TTL and vanish.
  // So those count as seen versions, but only if the writer's own replica has them.
  if (version.hlc.wall_ms() > limit_ms && is_redis_key(*key.name))
    for (const char field : {layout::kStringField, layout::kTtlField}) {
      const OfKey* const leaf = find(layout::beside(*key.name, field));
      if (leaf == nullptr) continue;
      const auto add_if_seen = [&](const std::pair<Hlc, Dot>& write) {
        if (write.second.actor == version.dot.actor ||
            mirror(issuer, key.partition).clock.contains(write.second))
          limit_ms = std::max(limit_ms, write.first.wall_ms());
      };
      std::ranges::for_each(leaf->by_time, add_if_seen);
      add_if_seen(leaf->greatest);  // It may not be committed yet.
    }
  if (version.hlc.wall_ms() > limit_ms)
    violate(Check::kTimeBounded,
            absl::StrCat(name_of_node(issuer), " wrote ", to_string(version.dot), " at ",
                         to_string(version.hlc), "; at most ", limit_ms, " was to be expected"));
}

// Objects whose context says more than the clock are ahead of it; all others are a function of the clock.
void Oracle::compare(std::size_t node, Partition partition) {
  const Mirror& here = mirror(node, partition);
  const auto is_ahead = [](const Mirror& replica) {
    return replica.is_installing ||
           std::any_of(replica.contexts.begin(), replica.contexts.end(),
                       [&](const auto& entry) { return !replica.clock.covers(entry.second); });
  };
  if (is_ahead(here)) return;
  const std::deque<Mirror>& all = mirrors_[partition.value];
  for (std::size_t other = 0; other < all.size(); ++other) {
    const Mirror& there = all[other];
    if (other == node || there.digest == here.digest || there.clock != here.clock ||
        is_ahead(there))
      continue;
    violate(Check::kSameDotsSameObjects,
            absl::StrCat("partition ", partition.value, ": ", name_of_node(node), " and ",
                         name_of_node(other), " both have ", to_string(here.clock)));
  }
}

void Oracle::on_synced(std::size_t node) {
  for (const Partition partition : unsynced_[node]) {
    Mirror& here = mirror(node, partition);
    here.synced = here.clock;
    here.awaits_sync = false;
  }
  unsynced_[node].clear();
}

void Oracle::on_disk_changed(std::size_t node) {
  if (cluster_ == nullptr) return;
  lost_something_ = true;
  for (std::uint32_t p = 0; p < cluster_->ring().all_partitions(); ++p) {
    const Partition partition{static_cast<std::uint16_t>(p)};
    Clock lost = replace(node, partition, cluster_->inspect().replica(node, partition).clock);
    for (std::size_t other = 0; other < cluster_->size(); ++other)
      lost = lost.minus(mirror(other, partition).clock);
    forgotten_[partition].join(lost);
    for (const auto& [key, object] : cluster_->inspect().whole_objects(node, partition))
      put_object(node, mirror(node, partition), of(key), object);
  }
  std::vector<storage::Conflict> noted;
  for (auto& [at, conflict] : cluster_->inspect().conflicts(node))
    noted.push_back(std::move(conflict));
  conflicts_.disk_changed(node, noted);
  drop_holders(node);
}

void Oracle::drop_holders(std::size_t node) {
  for (auto& [name, key] : keys_) {
    const Mirror& here = mirror(node, key.partition);
    for (Acknowledged& one : key.acknowledged)
      if ((one.holders >> node & 1U) != 0 && !here.clock.contains(one.dot)) {
        one.holders &= ~(1U << node);
        one.degraded |= is_counted(node, one.reach);
      }
  }
}

// ---- At the end -----------------------------------------------------------------------------------------------------

// Of all writes of the key that are known, the greatest must remain; if that is a delete or has expired, nothing need. An
// object's context, from a page, may say more of its key than the clock yet does of all.
void Oracle::check_greatest(std::size_t node, const OfKey& key, const Clock& clock,
                            const Object& object) {
  const std::vector<Version>& left = object.versions;
  const auto& by_time = key.by_time;
  const auto greatest = std::find_if(by_time.rbegin(), by_time.rend(), [&](const auto& write) {
    return clock.contains(write.second) || object.context.contains(write.second);
  });
  const auto violated = [&] {
    if (greatest == by_time.rend()) return !left.empty();
    const bool deleted = may_be_gone(greatest->second);
    if (left.empty()) return !deleted;
    if (left.size() == 1 && left.front().dot == greatest->second) return false;
    if (!deleted || !lost_a_disk_ || left.size() > 1) return true;
    // A replica that lost its disk may write before it has heard how late the markers were that it had dropped, and a disk
    // from the past may bring what no replica knew any more.
    return writes_.at(left.front().dot).order < writes_.at(greatest->second).order &&
           !forgotten_[key.partition].contains(left.front().dot);
  };
  if (violated())
    violate(Check::kGreatestWins,
            absl::StrCat(name_of_node(node), ": ", std::string(storage::user_key_of(*key.name)),
                         " should be ",
                         greatest == by_time.rend() ? "absent" : to_string(greatest->second),
                         " and is ", left.empty() ? "absent" : to_string(left.front().dot)));
}

void Oracle::check_winners() {
  for (const OfKey* key : stored_keys()) {
    const std::string& name = *key->name;
    const std::size_t first = cluster_->ring().replicas(key->partition).front().value;
    const Clock& clock = mirror(first, key->partition).clock;
    for (const NodeIndex node : cluster_->ring().replicas(key->partition))
      if (!mirror(node.value, key->partition)
               .clock.covers(
                   dots_of(cluster_->inspect().object(node.value, {name, key->partition}))))
        violate(Check::kVersionNamed, absl::StrCat(name_of_node(node.value), " holds a version of ",
                                                   name, " whose dot it never processed"));
    if (storage::policy_of(name).is_ordered()) {
      const Object left{cluster_->inspect().object(first, {name, key->partition}).versions, {}};
      check_greatest(first, *key, clock, left);
      if (!left.versions.empty()) check_later(*key, left.versions.front().dot);
    }
    // What a node with an empty disk took before it heard that others hold the key by now may be there alone.
    const std::uint32_t holders = lost_a_disk_ ? holders_of(key->partition) : UINT32_MAX;
    for (const Acknowledged& one : key->acknowledged)
      if ((one.holders & holders) != 0 && !clock.contains(one.dot))
        violate(Check::kNothingLost,
                absl::StrCat(std::string(storage::user_key_of(name)), " ", to_string(one.dot),
                             " was acknowledged and is gone"));
  }
}

}  // namespace kv::sim
