#include "node/redis/key/key_writer.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "node/base/simulation.h"
#include "node/keyspace/expiry/ttl_writer.h"
#include "node/keyspace/format2/expiry_writer.h"
#include "node/keyspace/layout/field_layout.h"

namespace kv::redis {
namespace {

// While a replica is away, a key may expire and be written again many times. Each time adds a version.
constexpr std::size_t kMaxExpiredVersions = 8;

// A counter with this many versions continues its sum even after a deadline has passed.
constexpr std::size_t kMaxVersionsForNewSum = 32;

// Returns the latest deadline of the key that has passed. It is after the horizon if a concurrent TTL
// keeps some of the writes alive.
Hlc last_passed_deadline(KeyView& view) {
  if (!has_ttl_records(view.keyspace().replica())) return {};
  std::int64_t last_ms = 0;
  for (const TtlRecord& record : view.ttls().records) {
    if (record.kind == TtlRecord::Kind::kEnded || is_overridden(record, view.ttls().records))
      continue;
    for (const std::int64_t ms : {record.deadline_ms, record.former_ms, record.end.wall_ms()})
      if (view.is_past(ms)) last_ms = std::max(last_ms, ms);
  }
  return hlc_from_wall(WallMs{last_ms});
}

}  // namespace

absl::Status KeyWriter::apply(bool may_split) {
  if (!view_.status().ok()) return view_.status();
  KeyChange& change = buffer_.finish();
  if (!change.is_cleared && change.writes.empty() && !change.expiry.has_value())
    return view_.status();
  const auto delete_contents = [this] { return delete_key(); };
  if (!has_ttl_records(target_.keyspace.replica())) {
    const absl::Status status =
        format2::ExpiryWriter(view_, target_).prepare(change, delete_contents);
    return status.ok() ? write_first_batch(may_split) : status;
  }
  TtlWriter ttl(view_, target_);
  absl::Status status = ttl.prepare(change, buffer_.bases_to_delete() != nullptr, delete_contents);
  if (status.ok()) status = write_first_batch(may_split);
  return status.ok() ? ttl.finish() : status;
}

absl::Status KeyWriter::resume(std::vector<LeafWrite> rest) {
  buffer_.restore_pending(std::move(rest));
  TtlWriter ttl(view_, target_);
  const absl::Status status = write_batch(batch_size_);
  return status.ok() && has_ttl_records(target_.keyspace.replica()) ? ttl.finish() : status;
}

absl::Status KeyWriter::write_first_batch(bool may_split) {
  absl::Status status;
  // Without the strings that have lost, later commands have less to read.
  if (const Clock* bases = buffer_.bases_to_delete(); bases != nullptr)
    status = target_.write(
        {.key = view_.storage_key(layout::kStringLeaf.name), .token = Token{*bases, {}}});
  if (status.ok()) status = write_batch(may_split && buffer_.may_split() ? batch_size_ : kNoLimit);
  if (status.ok() && buffer_.has_unbound_segments()) status = write_unbound_segments();
  return status;
}

absl::Status KeyWriter::write_batch(std::size_t most) {
  if (!buffer_.has_pending()) return absl::OkStatus();
  // Even if this node's clock is behind, the writes must fall within the key's current life.
  const Hlc earliest = view_.lifetime().start();
  for (LeafWrite& each : buffer_.take_batch(most)) {
    KeyWrite next{.key = std::move(each.leaf),
                  .value = std::move(each.value),
                  .after = std::max(each.after, earliest),
                  .until = each.until,
                  .ttl_origin = each.ttl_origin,
                  .preference = each.preference};
    absl::Status status = delete_hidden_sums(next.key);
    if (status.ok()) status = limit_expired_versions(next.key);
    if (status.ok()) status = prepare(next);
    if (status.ok()) status = target_.write(std::move(next));
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status KeyWriter::write_unbound_segments() {
  const auto base = std::find_if(target_.deltas.rbegin(), target_.deltas.rend(),
                                 [](const Delta& each) { return layout::is_string(each.key); });
  buffer_.bind_segments(base->version.dot);
  return write_batch(kNoLimit);
}

// ---- Deletes ------------------------------------------------------------------------------------

absl::Status KeyWriter::delete_key() {
  std::vector<std::string> leaves;
  bool is_large = view_.may_hide_many();
  const bool has_expired = view_.hidden().horizon != Hlc{};
  std::string buffer;
  const auto collect = [&](std::string_view leaf, std::string_view record) {
    if (leaf == layout::kTtlLeaf.name) return true;
    const layout::LeafName name{leaf, layout::policy_named(leaf)};
    if (!view_.value_in(name.policy, record, buffer).has_value() &&
        !(has_expired && view_.may_have_value(name)))
      return view_.status().ok();
    is_large = leaves.size() == batch_size_;
    if (!is_large) leaves.push_back(view_.storage_key(leaf));
    return !is_large;
  };
  // Segments are left to garbage collection: some may belong to a string that has yet to arrive.
  if (!is_large) view_.visit_records_except_segments("", collect);
  if (is_large) {
    leaves.clear();
    for (const layout::LeafName& leaf : {layout::kExpiryLeaf, layout::kExpiryBindingLeaf,
                                         layout::kStringLeaf, layout::kIncrementLeaf})
      if (view_.has_value(leaf)) leaves.push_back(view_.storage_key(leaf.name));
    KV_MARK(kLargeEnded);
  }
  if (!view_.status().ok()) return view_.status();
  for (std::string& leaf : leaves) {
    KeyWrite removal{.key = std::move(leaf)};
    view_.record_error(prepare(removal));
    if (!view_.status().ok()) return view_.status();
    if (absl::Status written = target_.write(std::move(removal)); !written.ok()) return written;
  }
  if (!is_large) return absl::OkStatus();
  absl::Status status = target_.append(target_.keyspace.lazy_deletes().delete_key(
      target_.tx, target_.hlc, view_.database(), view_.stored_name()));
  if (status.ok()) view_.invalidate_deletes();
  return status;
}

absl::Status KeyWriter::delete_hidden_sums(const std::string& leaf) {
  const HiddenInKey& deletes = view_.deletes();
  if (deletes.hidden.seen.empty() || !storage::policy_of(leaf).adds()) return view_.status();
  const Hidden* const deleted = deletes.is_provisional ? deletes.flushed : &deletes.hidden;
  if (deleted == nullptr) return view_.status();
  const auto object = target_.keyspace.replica().read(target_.tx.view, leaf);
  if (!object.ok()) return object.status();
  const Clock sums =
      Hidden{deleted->seen, deleted->expired}.dots_in(storage::policy_of(leaf), *object);
  return sums.empty() ? absl::OkStatus() : target_.write({.key = leaf, .token = Token{sums, {}}});
}

// ---- Expiries -----------------------------------------------------------------------------------

absl::Status KeyWriter::limit_expired_versions(const std::string& leaf) {
  const Hlc horizon = view_.hidden().horizon;
  if (horizon == Hlc{}) return absl::OkStatus();
  const auto object = target_.keyspace.replica().read(target_.tx.view, leaf);
  if (!object.ok()) return object.status();
  Clock expired = Hidden{{}, {}, horizon}.dots_in(storage::policy_of(leaf), *object);
  if (expired.count() <= kMaxExpiredVersions) return absl::OkStatus();
  // The new reset of a counter takes in the earlier ones, which would pile up too.
  for (const Version& version : object->versions)
    if (is_reset(version)) expired.add(version.dot);
  return target_.write({.key = leaf, .token = Token{expired, {}}, .expired_before = horizon});
}

absl::Status KeyWriter::prepare(KeyWrite& write) {
  write.expired_before = view_.hidden().horizon;
  // A sum expires by the time of its last increment. Where the windows of a rate limiter keep
  // overlapping between regions it would never do so, unless a new sum begins after each deadline.
  const Hlc passed = last_passed_deadline(view_);
  if (passed > write.expired_before && write.value.has_value() &&
      storage::policy_of(write.key).adds()) {
    const auto sums = target_.keyspace.replica().read(target_.tx.view, write.key);
    if (!sums.ok()) return sums.status();
    if (sums->versions.size() < kMaxVersionsForNewSum) write.expired_before = passed;
  }
  if (layout::is_field_expiry(write.key)) return prepare_field_expiry(write);
  return format2::ExpiryWriter(view_, target_).spare_early_expiries(write);
}

// The write also removes the expiries of values that earlier commands have deleted. A peer may have
// missed such a delete, and would show the value without its expiry. So the delete is repeated first.
absl::Status KeyWriter::prepare_field_expiry(KeyWrite& expiry) {
  const Replica& replica = target_.keyspace.replica();
  const absl::Status bound = target_.keyspace.field_expiry().bind(target_.tx.view, expiry);
  if (!bound.ok() || !expiry.token.has_value() || expiry.token->context.empty()) return bound;
  const auto stored = replica.read(target_.tx.view, expiry.key);
  if (!stored.ok()) return stored.status();
  Clock deleted;
  for (const Version& version : stored->versions)
    if (const std::optional<Dot> value = layout::bound_value(version);
        value.has_value() && expiry.token->context.contains(version.dot))
      deleted.add(*value);
  std::string leaf = layout::field_value_beside(expiry.key, PolicyKind::kRegister);
  // This command's own write of the value travels with the TTL. Only the field's name comes between.
  for (const Delta& own :
       std::span(target_.deltas).last(std::min<std::size_t>(target_.deltas.size(), 2)))
    if (own.key == leaf) deleted = deleted.minus(own.context);
  if (deleted.empty()) return absl::OkStatus();
  const auto values = replica.read(target_.tx.view, leaf);
  if (!values.ok()) return values.status();
  deleted = deleted.minus(dots_of(*values));
  if (deleted.empty()) return absl::OkStatus();
  return target_.write({.key = std::move(leaf), .token = Token{deleted, {}}});
}

}  // namespace kv::redis
