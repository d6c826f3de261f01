#include "node/keyspace/expiry/key_expiry.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/keyspace/deletes/sweeper.h"
#include "node/keyspace/format2/expired_keys.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/layout/segment_layout.h"
#include "node/ring/topology.h"

namespace kv {
namespace {

// The most deletions that are remembered while they wait for other replicas. Others start anew.
constexpr std::size_t kMaxWaitingDeletions = 4096;
// The most leaves that one step reads just to find out whether a key exists.
constexpr std::size_t kLeavesToFindSurvivor = 64;

// True if the record is in leaf `T`, has no future deadline, and overrides no stored string.
// That includes PERSIST, whose deadline is 0.
bool may_be_garbage(const TtlRecord& record, const StoredTtls& ttls, WallMs now) {
  const auto is_overridden_by_it = [&](const TtlRecord& other) {
    return is_overridden(other, {&record, 1});
  };
  return record.leaf == layout::kTtlField && record.deadline_ms <= now.ms &&
         std::ranges::none_of(ttls.records, is_overridden_by_it);
}

}  // namespace

bool has_ttl_records(const Replica& replica) { return replica.voted_format() >= kMergeFormat; }

absl::StatusOr<StoredTtls> KeyExpiry::read(const storage::View& view, std::string_view leaf,
                                           bool only_in_string) const {
  const auto hidden = lazy_deletes_.hidden_in_leaf(view, leaf);
  if (!hidden.ok()) return hidden.status();
  const auto read_leaf = [&](const layout::LeafName& each) -> absl::StatusOr<std::string_view> {
    if (only_in_string && each.name != layout::kStringLeaf.name) return std::string_view();
    return leaves_.peek(view, layout::beside(leaf, each.name.front()));
  };
  StoredTtls ttls;
  const absl::Status status = ttls.read(replica_, leaves_, hidden->joined(), read_leaf);
  if (!status.ok()) return status;
  return ttls;
}

absl::StatusOr<Lifetime> KeyExpiry::lifetime(const storage::View& view, std::string_view prefix,
                                             const StoredTtls& ttls, WallMs now) const {
  Lifetime life = lifetime_at(ttls.records, now.ms);
  const Hlc base = ttls.latest_string.value_or(kMaxHlc);
  // If the string holds the only TTL, the writers of its segments knew it.
  const bool knew_ttl =
      ttls.records.size() == 1 && ttls.records.front().dot == ttls.latest_string_dot;
  if (base >= life.horizon || !ttls.may_have_segments || knew_ttl || !has_ttl_records(replica_))
    return life;
  const std::string segments = layout::segments_of(ttls.latest_string_dot);
  absl::Status decoded;
  const absl::Status scanned =
      leaves_.visit_records(view, prefix, segments, storage::prefix_end(segments),
                            [&](std::string_view, std::string_view record) {
                              const auto segment = leaves_.decode_metadata(record);
                              decoded = segment.status();
                              if (!segment.ok() || greatest_hlc(*segment) < life.horizon)
                                return segment.ok();
                              life.horizon = base;
                              life.passed = {};
                              return false;
                            });
  decoded.Update(scanned);
  if (!decoded.ok()) return decoded;
  return life;
}

absl::StatusOr<Hlc> KeyExpiry::horizon(const storage::View& view, std::string_view leaf,
                                       WallMs now) const {
  if (!has_ttl_records(replica_)) return Hlc{};
  const auto ttls = read(view, leaf);
  if (!ttls.ok()) return ttls.status();
  const auto life = lifetime(view, storage::collection_prefix(leaf), *ttls, now);
  if (!life.ok()) return life.status();
  return life->horizon;
}

void KeyExpiry::on_due(Transaction& tx, const std::string& leaf, WallMs at) {
  if (events_ != nullptr && events_->wants_expired) report(tx.view, leaf, at);
  queue_.enqueue(tx.batch, layout::beside(leaf, layout::kExpiryField), at);
}

void KeyExpiry::report(const storage::View& view, const std::string& leaf, WallMs at) const {
  const std::string expiry_leaf = layout::beside(leaf, layout::kExpiryField);
  // Any write to the leaf, such as a barrier, schedules its expiry again. It is reported only once.
  if (queue_.may_be_queued(view, expiry_leaf, at)) return;
  const auto ttls = read(view, leaf);
  if (!ttls.ok()) return;
  const Lifetime::Deadline passed = lifetime_at(ttls->records, at.ms).passed;
  if (passed.ms == 0 || leaf != layout::beside(leaf, passed.leaf)) return;
  if (passed.ms == at.ms || passed.ms + kPeersExpireAfterMs == at.ms)
    events_->expired.push_back({replica_.partition(), expiry_leaf, passed.ms == at.ms});
}

absl::Status KeyExpiry::delete_if_expired(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                          const std::string& leaf, std::size_t& budget) {
  auto earlier = unfinished_.extract(leaf);
  const auto ttls = read(tx.view, leaf);
  if (!ttls.ok()) return ttls.status();
  const auto found = lifetime(tx.view, storage::collection_prefix(leaf), *ttls, pass.until);
  if (!found.ok()) return found.status();
  const Lifetime& life = *found;
  const bool has_idle_records =
      !ttls->old.leaf.empty() || std::ranges::any_of(ttls->records, [&](const TtlRecord& each) {
        return each.leaf == layout::kTtlField && each.deadline_ms <= pass.until.ms;
      });
  if (!life.hides_versions() && !has_idle_records) return absl::OkStatus();  // The key was renewed.

  Deletion deletion{pass.until, life.horizon, ttls->dots(), life.recreated};
  if (!earlier.empty() && (!earlier.mapped().next.empty() || !is_confirmed(pass, deletion))) {
    deletion = std::move(earlier.mapped());
    deletion.horizon = std::min(deletion.horizon, life.horizon);
  }
  const auto retry_at = [&](WallMs at) {
    queue_.enqueue(tx.batch, leaf, at);
    return absl::OkStatus();
  };
  if (!is_confirmed(pass, deletion)) {
    if (unfinished_.size() < kMaxWaitingDeletions) unfinished_.emplace(leaf, std::move(deletion));
    return retry_at(pass.now);
  }
  const auto has_more = delete_contents(tx, hlc, leaf, deletion, budget);
  if (!has_more.ok()) return has_more.status();
  if (*has_more) {
    unfinished_.emplace(leaf, std::move(deletion));
    return retry_at(pass.until);
  }
  if (deletion.horizon != life.horizon) return retry_at(pass.now);  // More has expired meanwhile.

  if (life.hides_versions() && ttls->latest_string.has_value()) {
    const auto strings = leaves_.read_string_metadata(tx.view, leaf);
    if (!strings.ok()) return strings.status();
    const absl::Status status = delete_versions(tx, hlc, layout::beside(leaf, layout::kStringField),
                                                *strings, life.horizon, budget);
    if (!status.ok()) return status;
  }
  if (life.has_ended() && !deletion.has_survivors() && events_ != nullptr) ++events_->expired_keys;
  if (!has_idle_records) return absl::OkStatus();
  spend_budget(budget, kLeafCost);
  return delete_records(tx, hlc, pass, leaf, deletion);
}

bool KeyExpiry::is_confirmed(const ExpiryPass& pass, const Deletion& deletion) const {
  if (KV_PLANTED(kExpiredUnheard)) return true;
  if (replica_.peers().empty() || replica_.pruned().covers(deletion.records)) return true;
  const bool by_majority = pass.grace.has_value() && deletion.at <= pass.confirmed_by_majority &&
                           queue_.is_settled_at_majority(*pass.grace, deletion.records);
  if (by_majority) KV_MARK(kExpiredByMajority);
  return by_majority;
}

absl::StatusOr<bool> KeyExpiry::delete_contents(Transaction& tx, HlcClock& hlc,
                                                const std::string& leaf, Deletion& deletion,
                                                std::size_t& budget) {
  const storage::KeyRange key = layout::siblings_of(leaf);
  const auto deleted = lazy_deletes_.hidden_in_leaf(tx.view, leaf);
  if (!deleted.ok()) return deleted.status();
  Hidden hidden = deleted->joined();
  hidden.horizon = deletion.horizon;
  const bool only_searches = deletion.horizon == Hlc{};
  const bool needs_any_survivor = only_searches && deletion.recreated == Hlc{};
  const std::size_t most =
      std::min(budget / kLeafCost + 1, needs_any_survivor ? kLeavesToFindSurvivor : SIZE_MAX);
  std::vector<Item> items;
  bool more = false;
  absl::Status status = replica_.read_range(tx.view, std::max(key.from, deletion.next), key.end,
                                            most, kMaxValueBytes, items, more);
  if (!status.ok()) return status;
  for (const Item& item : items) {
    spend_budget(budget, 1);
    const char field = item.key[key.from.size()];
    if (!layout::holds_contents(field)) continue;
    for (const Version& each : item.object.versions)
      if (field != layout::kSegmentField && is_value(each) &&
          !hidden.has(storage::policy_of(item.key), each))
        deletion.oldest_survivor = std::min(deletion.oldest_survivor, each.hlc);
    if (layout::is_string(item.key)) continue;
    status = delete_versions(tx, hlc, item.key, item.object, deletion.horizon, budget);
    if (!status.ok()) return status;
  }
  if (more) deletion.next = storage::next_key(items.back().key);
  const bool is_found = needs_any_survivor ? deletion.has_survivors() : deletion.has_earlier_life();
  return more && !(only_searches && is_found);
}

absl::Status KeyExpiry::delete_versions(Transaction& tx, HlcClock& hlc, const std::string& leaf,
                                        const Object& object, Hlc horizon, std::size_t& budget) {
  Clock dots = Hidden{{}, {}, horizon}.dots_in(storage::policy_of(leaf), object);
  if (dots.empty()) return absl::OkStatus();
  spend_budget(budget, kLeafCost);
  return replica_.clean_up(
      tx, hlc, {.key = leaf, .token = Token{std::move(dots), {}}, .expired_before = horizon});
}

absl::Status KeyExpiry::delete_records(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                       const std::string& leaf, const Deletion& deletion) {
  const auto ttls = read(tx.view, leaf);
  if (!ttls.ok()) return ttls.status();
  // The comparison below looks at one past moment. Its result holds for later writes only if every
  // replica had all of these records by then, and no deadline has passed on any clock since.
  const std::int64_t next_ms = lifetime_at(ttls->records, deletion.at.ms).next_ms;
  const bool is_unchanged = next_ms == 0 || next_ms > hlc.latest_elsewhere(pass.now).wall_ms();
  bool is_current =
      replica_.peers().empty() || (is_unchanged && deletion.records.covers(ttls->dots()));
  if (KV_PLANTED(kOldBarrierDropsTtl)) is_current = true;
  Clock garbage;
  Clock expiries;
  std::vector<TtlRecord> rest;
  for (const TtlRecord& record : ttls->records) {
    const bool is_idle = may_be_garbage(record, *ttls, pass.until);
    const bool is_expiry = record.kind == TtlRecord::Kind::kExpired;
    const bool is_spent = is_expiry && record.end <= deletion.horizon;
    if (is_idle && deletion.records.contains(record.dot) && record.deadline_ms <= deletion.at.ms &&
        (is_current || is_spent)) {
      garbage.add(record.dot);
      if (is_expiry) expiries.add(record.dot);
      continue;
    }
    rest.push_back(record);
    if (is_idle) queue_.enqueue(tx.batch, leaf, pass.now);
  }
  const std::string ttl_leaf = layout::beside(leaf, layout::kTtlField);
  const Lifetime with = lifetime_at(ttls->records, pass.until.ms);
  const Lifetime without = lifetime_at(rest, pass.until.ms);
  const bool may_exist = deletion.has_survivors() || !rest.empty();
  const bool differs = without.deadline.ms != with.deadline.ms || without.horizon > with.horizon;
  if (deletion.has_earlier_life() || (may_exist && differs)) {
    garbage = std::move(expiries);
    for (const TtlRecord& record : ttls->records)
      if (record.kind == TtlRecord::Kind::kEnded && record.former_ms > pass.until.ms)
        queue_.schedule(tx.batch, ttl_leaf, {WallMs{record.former_ms}, record.dot.actor});
    // The key may live by a former deadline, which has not been scheduled.
    if (with.deadline.ms != 0 && !with.since.has_value())
      queue_.schedule(tx.batch, ttl_leaf, {WallMs{with.deadline.ms}, with.deadline.dot.actor});
  }
  if (ttls->old.is_garbage(deletion.at) && deletion.records.covers(ttls->old.leaf)) {
    const absl::Status status =
        format2::delete_stale_expiries(replica_, lazy_deletes_, tx, hlc, leaf);
    if (!status.ok()) return status;
  }
  if (garbage.empty()) return absl::OkStatus();
  return replica_.clean_up(tx, hlc, {.key = ttl_leaf, .token = Token{std::move(garbage), {}}});
}

}  // namespace kv
