#include "node/keyspace/expiry/field_expiry.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "node/base/simulation.h"
#include "node/keyspace/deletes/sweeper.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv {
namespace {

// What the reads and deletes of one field take from the work budget.
constexpr std::size_t kFieldCost = 3 * kLeafCost;

// Returns the storage key of the leaf that holds the field's whole name, if that is long.
std::string whole_name_key(const std::string& expiry_leaf) {
  std::string key = layout::field_value_beside(expiry_leaf, PolicyKind::kRegister);
  key[storage::collection_prefix(expiry_leaf).size()] = layout::kNameField;
  return key;
}

}  // namespace

absl::StatusOr<FieldExpiry::Field> FieldExpiry::read(const storage::View& view,
                                                     const std::string& leaf, Hlc horizon) const {
  auto expiries = lazy_deletes_.read_undeleted(view, leaf);
  if (!expiries.ok()) return expiries.status();
  auto values =
      lazy_deletes_.read_undeleted(view, layout::field_value_beside(leaf, PolicyKind::kRegister));
  if (!values.ok()) return values.status();
  Field field{*std::move(expiries), *std::move(values)};
  const auto is_hidden = [&](const Version& version) { return version.hlc < horizon; };
  field.has_hidden_expiries = std::erase_if(field.expiries.versions, is_hidden) > 0;
  std::erase_if(field.values.versions, is_hidden);
  const Version* effective = layout::effective_field_expiry(field.expiries, field.values);
  if (effective != nullptr) {
    field.effective = effective->dot;
    field.expires.ms = layout::field_expiry_ms(effective->value.value_or(""));
  }
  return field;
}

absl::Status FieldExpiry::bind(const storage::View& view, KeyWrite& write) const {
  const auto field = read(view, write.key, write.expired_before);
  if (!field.ok()) return field.status();
  if (write.value.has_value()) write.value->append(layout::binding_to(field->values));
  Clock& replaced = write.token.emplace().context;
  const Version* visible = latest_of(field->values.versions);
  const Clock stored = dots_of(field->values);
  for (const Version& expiry : field->expiries.versions) {
    // A value that lost a conflict, or has yet to arrive, may become visible. So it keeps its expiry.
    const std::optional<Dot> value = layout::bound_value(expiry);
    if (!value.has_value() || (visible != nullptr && visible->dot == *value) ||
        (replica_.clock().contains(*value) && !stored.contains(*value)))
      replaced.add(expiry.dot);
  }
  return absl::OkStatus();
}

void FieldExpiry::on_due(Transaction& tx, const std::string& leaf, WallMs at) {
  // A barrier that is written to the leaf schedules its expiry again. It is reported only once.
  if (events_ != nullptr && events_->wants_expired && !queue_.may_be_queued(tx.view, leaf, at)) {
    const auto field = read(tx.view, leaf, keys_.horizon(tx.view, leaf, at).value_or(Hlc{}));
    if (field.ok() && queue_.scheduled_at({field->expires, field->effective.actor}) == at)
      events_->expired.push_back({replica_.partition(), leaf, field->expires == at});
  }
  queue_.enqueue(tx.batch, leaf, at);
}

bool FieldExpiry::is_confirmed(const ExpiryPass& pass, const Field& field, WallMs expired) const {
  if (KV_PLANTED(kExpiredUnheard)) return true;
  if (replica_.peers().empty()) return true;
  Clock dots = dots_of(field.expiries);
  dots.join(dots_of(field.values));
  if (replica_.pruned().covers(dots) && expired <= pass.confirmed_by_all) return true;
  return pass.grace.has_value() && expired <= pass.confirmed_by_majority &&
         queue_.is_settled_at_majority(*pass.grace, dots);
}

absl::Status FieldExpiry::delete_if_expired(Transaction& tx, HlcClock& hlc, const ExpiryPass& pass,
                                            const std::string& leaf, std::size_t& budget) {
  spend_budget(budget, kFieldCost);
  const auto retry_later = [&] {
    queue_.enqueue(tx.batch, leaf, pass.now);
    return absl::OkStatus();
  };
  const auto remove = [&](const std::string& key, const Clock& dots) {
    if (dots.empty()) return absl::OkStatus();
    return replica_.clean_up(tx, hlc, {.key = key, .token = Token{dots, {}}});
  };
  const auto hidden = lazy_deletes_.hidden_in_leaf(tx.view, leaf);
  if (!hidden.ok()) return hidden.status();
  // The expiries that a provisional delete hides may become visible again.
  if (hidden->of_key != nullptr && hidden->of_key->is_provisional) return retry_later();
  const auto horizon = keys_.horizon(tx.view, leaf, pass.now);
  if (!horizon.ok()) return horizon.status();
  const auto field = read(tx.view, leaf, *horizon);
  if (!field.ok()) return field.status();
  if (field->has_hidden_expiries) return retry_later();  // So may these, if the key was renewed.
  Clock past;
  WallMs latest{};
  for (const Version& expiry : field->expiries.versions) {
    const WallMs at{layout::field_expiry_ms(expiry.value.value_or(""))};
    if (at.ms == 0 || at > pass.until) continue;
    past.add(expiry.dot);
    latest = std::max(latest, at);
  }
  if (past.empty()) return absl::OkStatus();  // The field was renewed.
  if (!is_confirmed(pass, *field, latest)) return retry_later();
  if (field->expires.ms == 0 || field->expires > pass.until) return remove(leaf, past);

  const std::string counter_leaf = layout::field_value_beside(leaf, PolicyKind::kCounter);
  auto sums = lazy_deletes_.read_undeleted(tx.view, counter_leaf);
  if (!sums.ok()) return sums.status();
  std::erase_if(sums->versions, is_reset);
  if (queue_.may_be_recreated(*sums, field->expires)) return retry_later();
  const std::string name_leaf = whole_name_key(leaf);
  auto names = lazy_deletes_.read_undeleted(tx.view, name_leaf);
  if (!names.ok()) return names.status();
  // A name is written just before its value, so a later name belongs to another value.
  const Hlc written = std::max(greatest_hlc(*sums), greatest_hlc(field->values));
  std::erase_if(names->versions, [&](const Version& name) { return name.hlc > written; });

  absl::Status status = remove(counter_leaf, dots_of(*sums));
  if (status.ok())
    status =
        remove(layout::field_value_beside(leaf, PolicyKind::kRegister), dots_of(field->values));
  if (status.ok()) status = remove(name_leaf, dots_of(*names));
  // The expiry goes last, because it hides the other leaves.
  return status.ok() ? remove(leaf, dots_of(field->expiries)) : status;
}

}  // namespace kv
