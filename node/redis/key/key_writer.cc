#include "node/redis/key/key_writer.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/field_layout.h"

namespace kv::redis {
namespace {

// True if `name`, a dot as to_string() gives it, names a write that the replica has not processed.
bool is_unprocessed(const Replica& replica, const std::string& name) {
  const std::size_t colon = name.find(':');
  Dot dot;
  return colon != std::string::npos && absl::SimpleHexAtoi(name.substr(0, colon), &dot.actor.id) &&
         absl::SimpleAtoi(name.substr(colon + 1), &dot.counter) && !replica.clock().contains(dot);
}

bool holds_key_expiry(const std::string& leaf) {
  return layout::is_expiry(leaf) || layout::is_expiry_binding(leaf);
}

}  // namespace

absl::Status KeyWriter::apply(bool may_split) {
  if (!view_.status().ok()) return view_.status();
  buffer_.finish();
  const bool is_cleared = buffer_.is_cleared();
  if (!is_cleared && !buffer_.has_pending()) return view_.status();
  // The new writes must not revive expired leaves, nor an expiry that was set concurrently with a
  // delete of the key.
  const bool exists = view_.type() != KeyType::kNone;
  const bool has_leftovers = !exists && view_.stored_expiry().has_any;
  const bool must_delete = is_cleared && (exists || has_leftovers || view_.has_expired_fields() ||
                                          view_.is_provisionally_deleted());
  absl::Status status = view_.status();
  if (status.ok() && must_delete) status = delete_key();
  if (status.ok() && !is_cleared && has_leftovers) status = hide_leftovers();
  if (status.ok() && buffer_.writes_ttl() && view_.is_provisionally_deleted())
    status = keyspace_.lazy_deletes().repeat_provisional_delete(tx_, hlc_, view_.database(),
                                                                view_.stored_name(), deltas_);
  // Without the strings that have lost, later commands have less to read.
  if (const Clock* bases = buffer_.bases_to_delete(); status.ok() && bases != nullptr)
    status =
        write({.key = view_.storage_key(layout::kStringLeaf.name), .token = Token{*bases, {}}});
  if (status.ok()) status = write_batch(may_split && buffer_.may_split() ? batch_size_ : kNoLimit);
  if (status.ok() && buffer_.has_unbound_segments()) status = write_unbound_segments();
  return status;
}

absl::Status KeyWriter::resume(std::vector<LeafWrite> rest) {
  buffer_.restore_pending(std::move(rest));
  return write_batch(batch_size_);
}

absl::Status KeyWriter::append(absl::StatusOr<Delta>&& delta) {
  if (!delta.ok()) return delta.status();
  deltas_.push_back(*std::move(delta));
  return absl::OkStatus();
}

absl::Status KeyWriter::write(KeyWrite&& write) {
  return append(keyspace_.replica().write(tx_, hlc_, std::move(write)));
}

absl::Status KeyWriter::write_batch(std::size_t most) {
  for (LeafWrite& each : buffer_.take_batch(most)) {
    KeyWrite next{.key = std::move(each.leaf),
                  .value = std::move(each.value),
                  .after = each.after,
                  .until = each.until};
    const absl::Status prepared = layout::is_field_expiry(next.key) ? prepare_field_expiry(next)
                                  : holds_key_expiry(next.key)      ? prepare_key_expiry(next)
                                                                    : delete_hidden_sums(next.key);
    if (!prepared.ok()) return prepared;
    if (absl::Status written = write(std::move(next)); !written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::Status KeyWriter::write_unbound_segments() {
  const auto base = std::find_if(deltas_.rbegin(), deltas_.rend(),
                                 [](const Delta& each) { return layout::is_string(each.key); });
  buffer_.bind_segments(base->version.dot);
  return write_batch(kNoLimit);
}

// ---- Deletes ------------------------------------------------------------------------------------

absl::Status KeyWriter::delete_key() {
  std::vector<std::string> leaves;
  bool is_large = view_.may_hide_many();
  std::string buffer;
  const auto collect = [&](std::string_view leaf, std::string_view record) {
    if (!view_.value_in(layout::policy_named(leaf), record, buffer).has_value())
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
    if (holds_key_expiry(removal.key)) view_.record_error(prepare_key_expiry(removal));
    if (layout::is_field_expiry(removal.key)) view_.record_error(prepare_field_expiry(removal));
    if (!view_.status().ok()) return view_.status();
    if (absl::Status written = write(std::move(removal)); !written.ok()) return written;
  }
  if (!is_large) return absl::OkStatus();
  absl::Status status =
      append(keyspace_.lazy_deletes().delete_key(tx_, hlc_, view_.database(), view_.stored_name()));
  if (status.ok()) view_.invalidate_deletes();
  return status;
}

// Another replica may have renewed the key, so its leaves are hidden instead of deleted if possible.
absl::Status KeyWriter::hide_leftovers() {
  const KeyView::StoredExpiry& expiry = view_.stored_expiry();
  // Expiries without effect must stay: they may apply to a string that has yet to arrive.
  if (expiry.ms == 0 && keyspace_.replica().voted_format() >= 2) return view_.status();
  LazyDeletes& deletes = keyspace_.lazy_deletes();
  if (view_.is_expired() &&
      deletes.may_delete_provisionally(view_.database(), view_.stored_name())) {
    absl::Status status = append(deletes.delete_provisionally(
        tx_, hlc_, view_.database(), view_.stored_name(), expiry.dot, WallMs{expiry.ms}));
    if (status.ok()) view_.invalidate_deletes();
    return status;
  }
  if (view_.is_expired() || !view_.is_provisionally_deleted()) return delete_key();
  for (const layout::LeafName& leaf : {layout::kExpiryLeaf, layout::kExpiryBindingLeaf}) {
    if (!view_.has_value(leaf)) continue;
    if (absl::Status written = write({.key = view_.storage_key(leaf.name)}); !written.ok())
      return written;
  }
  return view_.status();
}

absl::Status KeyWriter::delete_hidden_sums(const std::string& leaf) {
  if (view_.hidden().empty() || !storage::policy_of(leaf).adds()) return view_.status();
  const Hidden* const deleted =
      view_.is_provisionally_deleted() ? view_.deletes().flushed : &view_.hidden();
  if (deleted == nullptr) return view_.status();
  const auto object = keyspace_.replica().read(tx_.view, leaf);
  if (!object.ok()) return object.status();
  const Clock sums = deleted->dots_in(storage::policy_of(leaf), *object);
  return sums.empty() ? absl::OkStatus() : write({.key = leaf, .token = Token{sums, {}}});
}

// ---- Expiries -----------------------------------------------------------------------------------

// An EXPIRE can arrive before the string that it applies to. The write must spare that expiry, or the
// string would never expire. It spares provisionally deleted versions too.
absl::Status KeyWriter::prepare_key_expiry(KeyWrite& write) {
  const Replica& replica = keyspace_.replica();
  const bool is_provisional = view_.is_provisionally_deleted();
  const auto bindings =
      replica.read(tx_.view, layout::beside(write.key, layout::kExpiryBindingField));
  if (!bindings.ok()) return bindings.status();
  Clock spared;  // An expiry has the dot that follows its binding's.
  for (const Version& binding : bindings->versions)
    if (is_unprocessed(replica, binding.value.value_or("")))
      spared.add_run({binding.dot.actor, binding.dot.counter, binding.dot.counter + 1});
  if (spared.empty()) return absl::OkStatus();
  const auto stored = replica.read(tx_.view, write.key);
  if (!stored.ok()) return stored.status();
  if (is_provisional) spared.join(view_.hidden().dots_in(storage::policy_of(write.key), *stored));
  write.token = Token{dots_of(*stored).minus(spared), {}};
  return absl::OkStatus();
}

// The write also removes the expiries of values that earlier commands have deleted. A peer may have
// missed such a delete, and would show the value without its expiry. So the delete is repeated first.
absl::Status KeyWriter::prepare_field_expiry(KeyWrite& expiry) {
  const Replica& replica = keyspace_.replica();
  const absl::Status bound = keyspace_.field_expiry().bind(tx_.view, expiry);
  if (!bound.ok() || !expiry.token.has_value() || expiry.token->context.empty()) return bound;
  const auto stored = replica.read(tx_.view, expiry.key);
  if (!stored.ok()) return stored.status();
  Clock deleted;
  for (const Version& version : stored->versions)
    if (const std::optional<Dot> value = layout::bound_value(version);
        value.has_value() && expiry.token->context.contains(version.dot))
      deleted.add(*value);
  std::string leaf = layout::field_value_beside(expiry.key, PolicyKind::kRegister);
  // This command's own write of the value travels with the TTL. Only the field's name comes between.
  for (const Delta& own : std::span(deltas_).last(std::min<std::size_t>(deltas_.size(), 2)))
    if (own.key == leaf) deleted = deleted.minus(own.context);
  if (deleted.empty()) return absl::OkStatus();
  const auto values = replica.read(tx_.view, leaf);
  if (!values.ok()) return values.status();
  deleted = deleted.minus(dots_of(*values));
  if (deleted.empty()) return absl::OkStatus();
  return write({.key = std::move(leaf), .token = Token{deleted, {}}});
}

}  // namespace kv::redis
