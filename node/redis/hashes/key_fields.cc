// The fields of a hash with their TTLs (node/storage/field_times.h).
#include <algorithm>
#include <utility>

#include "node/base/limits.h"
#include "node/redis/key/key.h"
#include "node/storage/field_times.h"

namespace kv::redis {

LeafName Key::field_time_leaf(const Place& field) {
  leaf_name_ = storage::field_time_beside(leaf_at(field.path, PolicyKind::kRegister).name);
  return {leaf_name_, PolicyKind::kRegister};
}

std::int64_t Key::field_expiry(std::string_view time_leaf) {
  const Object times = read(LeafName{time_leaf, PolicyKind::kRegister});
  if (times.versions.empty()) return 0;
  const std::string set = storage::field_value_beside(time_leaf, PolicyKind::kRegister);
  const Version* time = storage::field_time_of(times, read(LeafName{set, PolicyKind::kRegister}));
  return time == nullptr ? 0 : storage::field_expiry_ms(time->value.value_or(""));
}

std::optional<Key::Field> Key::field(const Place& place) {
  std::optional<std::string> stored = value(place);
  if (!stored.has_value()) return std::nullopt;
  const std::int64_t at = field_expiry(field_time_leaf(place).name);
  if (is_over(at)) return std::nullopt;
  return Field{*std::move(stored), at};
}

Key::FieldNames Key::field_names() {
  const Order& all = order(storage::kHashField);
  const std::int64_t first_ahead = std::max<std::int64_t>(now_.ms - replica_.doubt_ms(), 0) + 1;
  return {all, {all.count_before(1, ""), all.count_before(static_cast<double>(first_ahead), "")}};
}

bool Key::has_live_field(const std::string& first_leaf) {
  if (!first_leaf.empty() && !storage::is_field_time_name(first_leaf)) {
    const std::int64_t at = field_expiry(storage::field_time_beside(first_leaf));
    if (!is_over(at)) {
      live_field_ms_ = at;
      return true;
    }
  }
  if (!first_leaf.empty() && (orders_ == nullptr || !is_in_memory(storage::kHashField))) {
    // Beyond a few expired fields, the order is cheaper: it is read once.
    constexpr std::size_t kFewExpired = 16;
    std::size_t left = orders_ == nullptr ? kAll : kFewExpired;
    bool is_found = false;
    visit_fields(storage::leaves_under(database_, name_, {field_of(storage::kHashField)}),
                 [&](const std::string&, const std::string&, std::int64_t at) {
                   is_found = !is_over(at);
                   if (is_found) live_field_ms_ = at;
                   has_expired_fields_ |= !is_found;
                   return !is_found && --left > 0;
                 });
    if (left > 0) return is_found;
  }
  const FieldNames names = field_names();
  has_expired_fields_ = names.expired.size() > 0;
  if (names.size() > 0 && names.expired.first == 0)
    live_field_ms_ = static_cast<std::int64_t>(names.all.at(names.all.size() - 1).score);
  return names.size() > 0;
}

std::int64_t Key::may_end_ms() {
  const std::int64_t own = expires_ms();
  if (own == 0 || live_field_ms_ == 0) return std::max(own, live_field_ms_);
  return std::min(own, live_field_ms_);
}

void Key::set_field_expiry(const Place& place, std::int64_t ms) {
  if (ms != 0 && replica_.voted_format() < 2 && status_.ok())
    status_ = absl::InvalidArgumentError(
        replica_.expects_format_vote()
            ? "field TTLs need disk format 2, which a new cluster adopts once all its nodes have "
              "met: start them all, and try again. If some ran an earlier release, run `kv cluster "
              "upgrade`. Nothing was changed"
            : "field TTLs need disk format 2, because a node of an earlier release would ignore "
              "them: "
              "upgrade all nodes, and run `kv cluster upgrade`. Nothing was changed");
  const LeafName time = field_time_leaf(place);
  if (ms != 0)
    change(time, std::to_string(std::min(ms, kMaxExpiresMs)));
  else if (!is_cleared_ && is_shown(time))
    change(time, std::nullopt);
}

void Key::set_field(const Place& place, std::string value, std::int64_t expires_ms) {
  set(place, std::move(value));
  set_field_expiry(place, expires_ms);
}

void Key::remove_field(const Place& place) {
  remove(place);
  set_field_expiry(place, 0);
}

// A key exists as long as it holds something, and its time goes with it.
void Key::remove_fields(const std::vector<Place>& places) {
  if (places.empty()) return;
  if (is_cleared_when_empty() && places.size() == field_names().size()) return clear();
  for (const Place& place : places) remove_field(place);
}

void Key::begin_field(const Place& place) {
  if (!is_expired() && is_shown(field_time_leaf(place))) remove_field(place);
}

}  // namespace kv::redis
