#include "node/keyspace/expiry/ttl_writer.h"

#include <algorithm>
#include <functional>
#include <span>
#include <string_view>
#include <utility>

#include "node/base/simulation.h"
#include "node/ring/topology.h"

namespace kv {
namespace {

using TtlKind = TtlRecord::Kind;

// A record also overrides this many strings that are not stored here. They may have yet to arrive, or
// a concurrent APPEND may carry their TTL.
constexpr std::size_t kMaxAbsentOverrides = 4;

// Renewals are frequent, so they read less of a key than its first TTL does.
constexpr std::size_t kMaxVersionsPerRenewal = 128;

// A key keeps the deadlines of this many earlier lives. Writes to older ones expire with the oldest.
constexpr std::ptrdiff_t kMaxEndedLives = 4;

// Rounds down to a millisecond, so that a horizon does not fall between the writes of one command.
Hlc start_of_millisecond(Hlc hlc) { return hlc_from_wall(WallMs{hlc.wall_ms()}); }

bool is_in_ttl_leaf(const TtlRecord& record) { return record.leaf == layout::kTtlField; }

// Returns the latest deadline that a concurrent writer may rely on, or 0. Once every replica has a
// record, nobody relies on the deadline that it has replaced.
std::int64_t longest_known_deadline(KeyView& view) {
  auto records = view.ttls().records;
  for (TtlRecord& record : records)
    if (view.keyspace().replica().is_stable(record.dot)) record.former_ms = 0;
  return std::max(lifetime_at(records, view.cutoff_ms()).longest_ms, view.expires_ms());
}

std::int64_t running_deadline(const TtlRecord& record) {
  return record.is_delete() ? record.deleted_deadline() : record.deadline_ms;
}

// Returns the value of TtlRecord::deleted_ms for a record that replaces the stored ones.
std::int64_t deadline_at_delete(KeyView& view) {
  if (view.keyspace().replica().voted_format() < kEndedLivesFormat) return 0;
  std::int64_t ms = 0;
  for (const TtlRecord& record : view.ttls().records) ms = std::max(ms, running_deadline(record));
  return ms;
}

// A delete may remove concurrent TTLs of which the longest does not cover the oldest writes. Then
// `deleted` is narrowed to that TTL, and the result is a second record for the writes before it.
std::optional<TtlRecord> split_off_older_ttls(TtlRecord& deleted, std::span<const TtlRecord> all) {
  if (deleted.kind != TtlKind::kDeleted || deleted.deleted_ms == 0) return std::nullopt;
  Hlc start = kMaxHlc;
  for (const TtlRecord& record : all)
    if (running_deadline(record) == deleted.deleted_ms) start = std::min(start, record.since);
  TtlRecord older{
      .kind = TtlKind::kDeleted, .since = deleted.since, .overrides = deleted.overrides};
  for (const TtlRecord& record : all) {
    if (record.since >= start) continue;
    older.deleted_ms = std::max(older.deleted_ms, running_deadline(record));
    older.former_ms = std::max({older.former_ms, record.former_ms, record.deadline_ms});
  }
  if (start <= deleted.since || older.deleted_ms == 0) return std::nullopt;
  deleted.since = start;
  return older;
}

}  // namespace

TtlWriter::TtlWriter(KeyView& view, const WriteTarget& target)
    : view_(view),
      target_(target),
      stored_(view.ttls()),
      life_(view.lifetime()),
      first_delta_(target.deltas.size()),
      is_alone_(view.keyspace().replica().peers().empty()) {}

// ---- Planning -----------------------------------------------------------------------------------

absl::Status TtlWriter::prepare(KeyChange& change, bool deletes_strings,
                                absl::FunctionRef<absl::Status()> delete_key) {
  const bool exists = view_.type() != KeyType::kNone;
  const std::int64_t ms = change.expiry.value_or(0);
  if (!exists && !change.is_cleared && change.writes.empty()) return view_.status();
  is_new_key_ = change.is_cleared || !exists;
  is_set_ = is_in_new_string_ = change.expiry.has_value() && change.assigns_string();
  if (is_set_) {
    change.writes.back().until = WallMs{ms};
    change.writes.back().ttl_origin = kOwnTtl;
  }

  if (is_set_ || (change.is_cleared && change.writes.empty())) {
    // A TTL that only a string holds goes with it. Concurrent writers have made their own copies.
    const bool was_permanent = exists && life_.deadline.ms == 0;
    if (!stored_.old.leaf.empty() || std::ranges::any_of(stored_.records, is_in_ttl_leaf))
      planned_ = TtlRecord{.kind = was_permanent ? TtlKind::kCreated : TtlKind::kDeleted,
                           .since = life_.since.value_or(life_.start())};
  } else if (is_new_key_) {
    if (ms != 0 || !stored_.records.empty() || stored_.old.has_any)
      planned_ = TtlRecord{.kind = ms == 0 ? TtlKind::kCreated : TtlKind::kSet, .deadline_ms = ms};
  } else if (change.expiry.has_value() && (ms != 0 || life_.deadline.ms != 0)) {
    plan_deadline(ms);
  } else {
    keep_ttl(change, deletes_strings);
  }

  bool is_expiry_certain = is_alone_;
  if (KV_PLANTED(kExpiryCertain)) is_expiry_certain = true;
  has_deleted_ = change.is_cleared ? view_.has_contents() : is_expiry_certain && view_.is_expired();
  return has_deleted_ && view_.status().ok() ? delete_key() : view_.status();
}

void TtlWriter::keep_ttl(KeyChange& change, bool deletes_strings) {
  const Lifetime::Deadline& deadline = life_.deadline;
  const bool is_in_string = deadline.leaf == layout::kStringField;
  bool needs_record = false;
  if (change.assigns_string()) {
    needs_record = !stored_.old.leaf.empty();
    is_in_new_string_ = is_in_string;
    if (is_in_string) {
      change.writes.back().until = WallMs{deadline.ms};
      change.writes.back().ttl_origin =
          std::ranges::find(stored_.records, deadline.dot, &TtlRecord::dot)->origin;
    }
  } else if (is_in_string && deletes_strings) {
    needs_record = std::ranges::any_of(stored_.records,
                                       [](const TtlRecord& each) { return each.deadline_ms != 0; });
  } else if (is_in_string && deadline.ms != 0 && !is_alone_) {
    // An increment survives a concurrent delete of the string, and must still expire then.
    needs_record = !change.writes.empty() && storage::policy_of(change.writes.back().leaf).adds();
  }
  if (needs_record) plan_deadline(deadline.ms);
}

void TtlWriter::plan_deadline(std::int64_t ms) {
  Hlc since = life_.since.value_or(kMaxHlc);
  // Versions from a faster clock may be later than a close deadline.
  const bool is_close = ms != 0 && ms < view_.now().ms + 2 * max_clock_skew_ms(target_.hlc);
  const bool is_shortened = life_.deadline.ms == 0 || ms < life_.deadline.ms;
  // Older versions may have arrived since the running TTL was set, and the new one must cover them.
  if (since > life_.horizon || (is_close && is_shortened))
    since = std::min(since, survey_versions());
  planned_ = TtlRecord{.deadline_ms = ms, .since = since};
}

Hlc TtlWriter::survey_versions() {
  Hlc oldest = std::max(hlc_from_wall(view_.now()), life_.recreated);
  std::size_t left = life_.since.has_value() ? kMaxVersionsPerRenewal : SIZE_MAX;
  const bool is_complete = view_.visit_timestamps([&](Hlc hlc) {
    oldest = std::min(oldest, hlc);
    newest_ = std::max(newest_, hlc);
    return left-- > 0;
  });
  // A large key may have older versions, and in doubt a TTL keeps data.
  return is_complete ? std::max(life_.horizon, start_of_millisecond(oldest)) : life_.horizon;
}

// ---- Writing ------------------------------------------------------------------------------------

absl::Status TtlWriter::finish() {
  if (!planned_.has_value() && (life_.deadline.ms == 0 || is_new_key_ || is_in_new_string_))
    return absl::OkStatus();
  Hlc first = kMaxHlc;
  for (const Delta& delta : std::span(target_.deltas).subspan(first_delta_)) {
    if (!is_value(delta.version)) continue;
    first = std::min(first, delta.version.hlc);
    newest_ = std::max(newest_, delta.version.hlc);
  }
  if (!planned_.has_value()) {
    if (newest_ < life_.deadline.end()) return absl::OkStatus();
    // The timestamps are ahead of the clock, and would pass for those of writes after the deadline.
    planned_ =
        TtlRecord{.deadline_ms = life_.deadline.ms, .since = life_.since.value_or(life_.horizon)};
  } else if (is_new_key_ && planned_->kind != TtlKind::kDeleted && first != kMaxHlc) {
    planned_->since = std::max(life_.horizon, start_of_millisecond(first));
    if (!is_set_) ended_ = ended_life(planned_->since);
  }
  absl::Status status = replace_records(*std::move(planned_));
  if (!stored_.old.leaf.empty() && !has_deleted_)
    for (const layout::LeafName& leaf : {layout::kExpiryLeaf, layout::kExpiryBindingLeaf})
      if (status.ok() && view_.may_have_value(leaf))
        status = target_.write({.key = view_.storage_key(leaf.name)});
  return status;
}

bool TtlWriter::is_expiry_recorded() const {
  Hlc end{};
  for (const TtlRecord& record : stored_.records)
    if (record.kind == TtlKind::kExpired) end = std::max(end, record.end);
  return end == life_.horizon;
}

TtlRecord::Origins TtlWriter::origins_to_override() const {
  TtlRecord::Origins origins;
  if (is_set_) return origins;
  const auto sort_latest_first = [&] {
    std::ranges::sort(origins, std::greater<>());
    origins.erase(std::unique(origins.begin(), origins.end()), origins.end());
  };
  for (const TtlRecord& record : stored_.records)
    origins.insert(origins.end(), record.overrides.begin(), record.overrides.end());
  sort_latest_first();
  origins.resize(std::min(origins.size(), kMaxAbsentOverrides));
  origins.insert(origins.end(), stored_.old.strings.begin(), stored_.old.strings.end());
  for (const TtlRecord& record : stored_.records)
    if (record.leaf == layout::kStringField) origins.push_back(record.origin);
  sort_latest_first();
  return origins;
}

std::optional<TtlRecord> TtlWriter::ended_life(Hlc created) const {
  if (KV_PLANTED(kRecreationDropsTtl)) return std::nullopt;
  if (view_.keyspace().replica().voted_format() < kEndedLivesFormat) return std::nullopt;
  if (is_alone_ || life_.deadline.ms == 0) return std::nullopt;
  const Hlc since = std::max(life_.since.value_or(life_.deadline.since), life_.horizon);
  const std::int64_t former_ms = longest_known_deadline(view_);
  if (former_ms == 0 || created <= since) return std::nullopt;
  return TtlRecord{.kind = TtlKind::kEnded,
                   .former_ms = former_ms,
                   .since = since,
                   .end = created,
                   .deleted_ms = deadline_at_delete(view_)};
}

bool TtlWriter::outlives(const TtlRecord& old, const TtlRecord& next) const {
  if (old.kind != TtlKind::kEnded || old.former_ms <= view_.cutoff_ms()) return false;
  // Some of its versions have expired by another TTL, or the new one covers them.
  if (old.since < life_.horizon || old.end > next.since) return false;
  const auto is_later_life = [&](const TtlRecord& other) {
    return other.kind == TtlKind::kEnded && other.end > old.end;
  };
  const std::ptrdiff_t added = ended_.has_value() ? 1 : 0;
  return std::ranges::count_if(stored_.records, is_later_life) + added < kMaxEndedLives;
}

absl::Status TtlWriter::replace_records(TtlRecord record) {
  if (!is_alone_ && life_.longest_ms > record.deadline_ms)
    record.former_ms = longest_known_deadline(view_);
  if (record.former_ms <= record.deadline_ms) record.former_ms = 0;
  if (record.is_delete() && record.former_ms != 0 && !is_set_)
    record.deleted_ms = deadline_at_delete(view_);
  record.overrides = origins_to_override();
  const std::optional<TtlRecord> older = split_off_older_ttls(record, stored_.records);
  bool is_needed = record.former_ms != 0 || record.deadline_ms != 0 ||
                   (record.kind == TtlKind::kSet && (!is_alone_ || !record.overrides.empty()));
  // A lazy delete of the key has hidden the stored records too.
  const bool may_keep = !has_deleted_ || (!is_alone_ && !view_.deletes().is_of_key);
  const bool keeps_expiry = may_keep && is_expiry_recorded();

  // Records that need no change stay, so that they become stable even if the key is written often.
  Clock replaced;
  for (const TtlRecord& old : stored_.records) {
    newest_ = std::max(newest_, old.hlc);
    if (!is_in_ttl_leaf(old) || (old.kind == TtlKind::kExpired && keeps_expiry)) continue;
    if (may_keep && outlives(old, record)) continue;
    const bool is_same =
        old.kind == record.kind && old.kind != TtlKind::kSet &&
        (is_set_ || (old.former_ms == record.former_ms && old.deleted_ms == record.deleted_ms));
    if (is_needed && keeps_expiry && is_same)
      is_needed = false;
    else
      replaced.add(old.dot);
  }
  if (life_.hides_versions() && !keeps_expiry && !(is_alone_ && has_deleted_)) {
    const absl::Status status = store({.kind = TtlKind::kExpired,
                                       .since = life_.expired_since,
                                       .end = life_.horizon,
                                       .overrides = record.overrides},
                                      std::exchange(replaced, {}));
    if (!status.ok()) return status;
  }
  if (const std::optional<TtlRecord>& earlier = older.has_value() ? older : ended_) {
    const absl::Status status = store(*earlier, std::exchange(replaced, {}));
    if (!status.ok()) return status;
  }
  if (is_needed) return store(record, std::move(replaced));
  if (replaced.empty()) return absl::OkStatus();
  return target_.write(
      {.key = view_.storage_key(layout::kTtlLeaf.name), .token = Token{std::move(replaced), {}}});
}

// A record without a deadline is garbage as soon as every replica has it.
absl::Status TtlWriter::store(const TtlRecord& record, Clock replaced) {
  return target_.write(
      {.key = view_.storage_key(layout::kTtlLeaf.name),
       .value = encode_ttl_record(record),
       .token = Token{std::move(replaced), {}},
       .after = std::max({newest_, record.since, stored_.latest_string.value_or(Hlc{})}),
       .until = record.deadline_ms != 0 ? WallMs{record.deadline_ms} : view_.now()});
}

}  // namespace kv
