#include "node/keyspace/expiry/lifetime.h"

#include <algorithm>

#include "node/base/simulation.h"

namespace kv {
namespace {

Lifetime::Deadline deadline_in(const TtlRecord& record, std::int64_t ms) {
  return {ms, record.leaf, record.dot, record.hlc, record.since};
}

bool is_running(const TtlRecord& record, std::int64_t now_ms) {
  return record.kind == TtlRecord::Kind::kSet &&
         (record.deadline_ms == 0 || record.deadline_ms > now_ms);
}

bool outlasts(const TtlRecord& record, const Lifetime::Deadline& other) {
  if (KV_PLANTED(kLatestTtlWins)) return record.hlc > other.hlc;
  return other.ms != 0 && (record.deadline_ms == 0 || record.deadline_ms > other.ms);
}

// Returns the replaced deadline that concurrent writes keep, or 0. A key that was created again
// without a TTL must not get it.
std::int64_t former_deadline(const TtlRecord& record, std::span<const TtlRecord> all) {
  if (KV_PLANTED(kDeleteDropsTtl)) return 0;
  if (record.kind == TtlRecord::Kind::kCreated) return 0;
  if (record.kind == TtlRecord::Kind::kEnded) return record.former_ms;
  const bool is_recreated = std::ranges::any_of(all, [&](const TtlRecord& other) {
    return other.kind == TtlRecord::Kind::kCreated && other.since.wall_ms() < record.former_ms;
  });
  return is_recreated ? 0 : record.former_ms;
}

void add_future_deadline(Lifetime& life, std::int64_t ms, std::int64_t now_ms) {
  if (ms <= now_ms) return;
  life.longest_ms = std::max(life.longest_ms, ms);
  life.next_ms = life.next_ms == 0 ? ms : std::min(life.next_ms, ms);
}

// Adds a TTL that has passed. `deadline` is empty if a writer has recorded that.
void add_passed(Lifetime& life, Hlc since, Hlc end, const Lifetime::Deadline& deadline) {
  if (life.since.has_value()) {
    if (KV_PLANTED(kExpiredDataReturns)) return;
    if (*life.since <= since) return;  // A running TTL covers all that this one did.
    end = std::min(end, *life.since);
  }
  life.expired_since = life.hides_versions() ? std::min(life.expired_since, since) : since;
  if (end < life.horizon || (end == life.horizon && deadline.ms != 0)) return;
  life.horizon = end;
  if (!life.since.has_value()) life.passed = deadline;
}

// Adds a TTL that has passed, except where a longer one covers the same writes. That one may have been
// deleted concurrently, since the writes that outlive a delete keep their TTL.
void add_passed_beside_deletes(Lifetime& life, const TtlRecord& passed, Hlc end,
                               Lifetime::Deadline deadline, std::span<const TtlRecord> all,
                               std::int64_t now_ms) {
  // A SET replaces the TTLs that it sees by a kDeleted record too, which must not prolong its own.
  if (passed.leaf != layout::kTtlField) return add_passed(life, passed.since, end, deadline);
  const Hlc own_end = end;
  for (const TtlRecord& deleted : all) {
    const bool ended_before =
        deleted.kind == TtlRecord::Kind::kEnded && deleted.end <= passed.since;
    if (!deleted.is_delete() || ended_before || deleted.since >= end) continue;
    if (former_deadline(deleted, all) <= now_ms) continue;
    // A deadline that had been shortened before the delete covers nothing here.
    if (deleted.deleted_deadline() <= now_ms) continue;
    // If the passed TTL has replaced the longer one, it or the next record names that deadline.
    const auto has_shortened = [&](const TtlRecord& other) {
      const bool is_successor = other.kind == TtlRecord::Kind::kSet || other.since >= own_end;
      return is_successor && other.former_ms >= deleted.deleted_deadline();
    };
    if (std::ranges::any_of(all, has_shortened)) continue;
    end = deleted.since;
    deadline = {};
  }
  if (end == own_end || end > passed.since) add_passed(life, passed.since, end, deadline);
}

// Adds the former deadline of a record that is not running. Among such deadlines, too, the longest
// that covers a write wins.
void add_former(Lifetime& life, const TtlRecord& record, std::span<const TtlRecord> all,
                std::int64_t now_ms) {
  const Lifetime::Deadline former = deadline_in(record, former_deadline(record, all));
  if (former.ms == 0) return;
  const bool is_of_earlier_life = record.kind == TtlRecord::Kind::kEnded;
  if (former.ms > now_ms) {
    if (is_of_earlier_life)
      life.recreated = std::max(life.recreated, record.end);
    else if (!life.since.has_value() && former.ms > life.deadline.ms)
      life.deadline = former;
    return;
  }
  Hlc end = is_of_earlier_life ? record.end : former.end();
  for (const TtlRecord& other : all) {
    // Another replica may have created the key again even earlier.
    const bool is_new_life = is_of_earlier_life && other.kind == TtlRecord::Kind::kCreated;
    if (is_new_life || former_deadline(other, all) > now_ms) end = std::min(end, other.since);
  }
  const bool ends_key = !is_of_earlier_life && end == former.end();
  if (end > record.since)
    add_passed(life, record.since, end, ends_key ? former : Lifetime::Deadline{});
}

}  // namespace

Hlc Lifetime::Deadline::end() const {
  return std::max(hlc_from_wall(WallMs{ms}), Hlc{hlc.bits + 1});
}

Hlc Lifetime::start() const { return std::max(since.value_or(horizon), recreated); }

bool is_overridden(const TtlRecord& record, std::span<const TtlRecord> all) {
  if (KV_PLANTED(kSetTimeNotOverridden)) return false;
  return record.leaf == layout::kStringField &&
         std::ranges::any_of(all, [&](const TtlRecord& other) {
           return std::ranges::find(other.overrides, record.origin) != other.overrides.end();
         });
}

Lifetime lifetime_at(std::span<const TtlRecord> records, std::int64_t now_ms) {
  Lifetime life;
  for (const TtlRecord& record : records) {
    add_future_deadline(life, record.former_ms, now_ms);
    if (!is_running(record, now_ms) || is_overridden(record, records)) continue;
    add_future_deadline(life, record.deadline_ms, now_ms);
    if (!life.since.has_value() || outlasts(record, life.deadline))
      life.deadline = deadline_in(record, record.deadline_ms);
    life.since = std::min(life.since.value_or(kMaxHlc), record.since);
  }
  for (const TtlRecord& record : records) {
    if (is_running(record, now_ms) || is_overridden(record, records)) continue;
    if (record.kind == TtlRecord::Kind::kExpired)
      add_passed_beside_deletes(life, record, record.end, {}, records, now_ms);
    if (record.deadline_ms != 0) {
      const Lifetime::Deadline deadline = deadline_in(record, record.deadline_ms);
      Hlc end = deadline.end();
      if (KV_PLANTED(kLateWriteExpires)) end = std::max(end, hlc_from_wall(WallMs{now_ms}));
      add_passed_beside_deletes(life, record, end, deadline, records, now_ms);
    }
    add_former(life, record, records, now_ms);
  }
  return life;
}

}  // namespace kv
