// Deletes the hash fields whose time is over. They wait in the same index as keys, and for the same
// notice (expired_keys.cc).
#include <algorithm>

#include "node/base/simulation.h"
#include "node/replica/replica.h"
#include "node/storage/database.h"
#include "node/storage/field_times.h"

namespace kv {
namespace {

constexpr std::size_t kFieldCosts = 12;  // its reads and deletes, in entries of the log

// The leaf that has the field's whole name, if that is long.
std::string whole_name_key(const std::string& time) {
  std::string key = storage::field_value_beside(time, PolicyKind::kRegister);
  key[storage::collection_prefix(time).size()] = storage::kNameField;
  return key;
}

}  // namespace

absl::StatusOr<Replica::TimedField> Replica::timed_field(const storage::View& view,
                                                         const std::string& time) const {
  auto times = read_shown(view, time);
  if (!times.ok()) return times.status();
  auto values = read_shown(view, storage::field_value_beside(time, PolicyKind::kRegister));
  if (!values.ok()) return values.status();
  TimedField field{*std::move(times), *std::move(values)};
  if (const Version* counts = storage::field_time_of(field.times, field.values);
      counts != nullptr) {
    field.counts = counts->dot;
    field.expires.ms = storage::field_expiry_ms(counts->value.value_or(""));
  }
  return field;
}

absl::Status Replica::bind_field_time(const storage::View& view, KeyWrite& write) const {
  const auto field = timed_field(view, write.key);
  if (!field.ok()) return field.status();
  if (write.value.has_value()) write.value->append(storage::binding_to(field->values));
  Clock& replaced = write.token.emplace().context;
  const Version* shown = latest_of(field->values.versions);
  const Clock stored = dots_of(field->values);
  for (const Version& time : field->times.versions) {
    // A value that has lost, or has yet to arrive, may be shown later. So it keeps its time.
    const std::optional<Dot> value = storage::bound_value(time);
    if (!value.has_value() || (shown != nullptr && shown->dot == *value) ||
        (state_.clock.contains(*value) && !stored.contains(*value)))
      replaced.add(time.dot);
  }
  return absl::OkStatus();
}

absl::Status Replica::show_field_times(const storage::View& view, std::vector<Item>& items) const {
  for (Item& item : items) {
    if (!storage::is_field_time(item.key)) continue;
    const auto field = timed_field(view, item.key);
    if (!field.ok()) return field.status();
    std::erase_if(item.object.versions,
                  [&](const Version& time) { return time.dot != field->counts; });
    for (Version& time : item.object.versions) time.value = std::to_string(field->expires.ms);
  }
  return absl::OkStatus();
}

// `at`: as it was filed.
void Replica::note_expired_field(const storage::View& view, const std::string& time,
                                 WallMs at) const {
  if (news_ == nullptr || !news_->wants_expired) return;
  // The write that gives notice files it again.
  const auto filed = view.get(storage::Family::kMeta, storage::expiry_key(partition_, at, time));
  if (!filed.ok() || filed->has_value()) return;
  const auto field = timed_field(view, time);
  if (field.ok() && filed_at({field->expires, field->counts.actor}) == at)
    news_->expired.push_back({partition_, time, field->expires == at});
}

absl::Status Replica::delete_field(Transaction& tx, HlcClock& hlc, const Expiring& expiring,
                                   const std::string& time, std::size_t& left) {
  left -= std::min(left, kFieldCosts);
  const auto wait = [&] {
    delete_later(tx.batch, time, expiring.wall);
    return absl::OkStatus();
  };
  const auto ended = end_of(tx.view, time);
  if (!ended.ok()) return ended.status();
  if (*ended != nullptr && (*ended)->is_provisional) return wait();  // hidden times may return
  const auto field = timed_field(tx.view, time);
  if (!field.ok()) return field.status();
  Clock over;
  WallMs last{};
  for (const Version& each : field->times.versions) {
    const WallMs at{storage::field_expiry_ms(each.value.value_or(""))};
    if (at.ms == 0 || at > expiring.until) continue;
    over.add(each.dot);
    last = std::max(last, at);
  }
  if (over.empty()) return absl::OkStatus();  // it has been renewed

  Clock deciding = dots_of(field->times);
  deciding.join(dots_of(field->values));
  bool is_known = peers_.empty() || (state_.pruned.covers(deciding) && last <= to_all_.heard);
  if (!is_known && expiring.grace.has_value() && last <= to_majority_.heard)
    is_known = is_settled_at_majority(*expiring.grace, deciding);
  if (KV_PLANTED(kExpiredUnheard)) is_known = true;
  if (!is_known) return wait();
  const auto remove = [&](const std::string& key, const Clock& dots) {
    if (dots.empty()) return absl::OkStatus();
    return write(tx, hlc, {.key = key, .token = Token{dots, {}}}).status();
  };
  if (field->expires.ms == 0 || field->expires > expiring.until) return remove(time, over);

  const std::string sum = storage::field_value_beside(time, PolicyKind::kCounter);
  auto added = read_shown(tx.view, sum);
  if (!added.ok()) return added.status();
  std::erase_if(added->versions, is_reset);
  // An HINCRBY of an expired field deletes the time first, and that delete may be in a gap.
  const auto may_be_new = [&](const Version& version) {
    return version.hlc.wall_ms() >= field->expires.ms &&
           state_.clock.base(version.dot.actor) < version.dot.counter;
  };
  if (!peers_.empty() && !is_level() && std::ranges::any_of(added->versions, may_be_new))
    return wait();
  auto names = read_shown(tx.view, whole_name_key(time));
  if (!names.ok()) return names.status();
  // A name is written just before what has it, so a later one belongs to something else.
  const Hlc written = std::max(greatest_hlc(*added), greatest_hlc(field->values));
  std::erase_if(names->versions, [&](const Version& name) { return name.hlc > written; });

  absl::Status status = remove(sum, dots_of(*added));
  if (status.ok())
    status =
        remove(storage::field_value_beside(time, PolicyKind::kRegister), dots_of(field->values));
  if (status.ok()) status = remove(whole_name_key(time), dots_of(*names));
  // Last, for it hides the others.
  return status.ok() ? remove(time, dots_of(field->times)) : status;
}

}  // namespace kv
