#include "node/redis/key.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/redis/arguments.h"
#include "node/redis/names.h"

namespace kv::redis {
namespace {

// Writing a leaf takes as long as reading so many.
constexpr std::size_t kWriteCosts = 8;

absl::Status size_status(const char* what, std::size_t bytes, std::size_t limit) {
  if (bytes <= limit) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(what, " of ", bytes, " bytes; it takes 0 to ", limit));
}

// Every command reads these, so they are made once.
const Place& the_string() {
  static const Place place = string_place();
  return place;
}
const storage::Leaf& string_leaf() {
  static const storage::Leaf leaf = register_leaf(storage::kStringField);
  return leaf;
}
const storage::Leaf& sum_leaf() {
  static const storage::Leaf leaf{the_string().path, PolicyKind::kCounter, ""};
  return leaf;
}
const storage::Leaf& time_leaf() {
  static const storage::Leaf leaf = register_leaf(storage::kExpiryField);
  return leaf;
}

}  // namespace

RedisReply check_string(const std::string& key, const std::string& value) {
  absl::Status status = size_status("key", key.size(), kMaxKeyBytes);
  if (status.ok()) status = size_status("value", value.size(), kMaxValueBytes);
  return status.ok() ? RedisReply{}
                     : RedisReply::error(absl::StrCat("ERR ", std::string(status.message())));
}

const char* to_string(Type type) {
  switch (type) {
    case Type::kNone:
      return "none";
    case Type::kString:
      return "string";
    case Type::kHash:
      return "hash";
    case Type::kList:
      return "list";
    case Type::kSortedSet:
      return "zset";
    case Type::kSet:
      return "set";
    case Type::kStream:
      return "stream";
  }
  return "?";
}

Key::Key(const Replica& replica, const storage::View& view, WallMs now,
         const storage::Bucket& database, const std::string& name, Orders* orders, bool at_once)
    : replica_(replica),
      view_(view),
      now_(now),
      database_(database),
      name_(stored_key(name)),
      orders_(orders),
      at_once_(at_once) {
  // With what a single-partition database puts in front.
  check_size("key", name_.size(),
             kMaxKeyBytes - (database.is_single_partition ? storage::kWhole.size() : 0));
}

void Key::check_size(const char* what, std::size_t bytes, std::size_t limit) {
  if (status_.ok()) status_ = size_status(what, bytes, limit);
}

// ---- Reads ----------------------------------------------------------------------------------------------------------

Object Key::read(const storage::Leaf& leaf) {
  if (!status_.ok()) return {};
  auto object = replica_.read(view_, storage::leaf_key(database_, name_, leaf));
  if (object.ok()) {
    if (!ended().empty()) ended().erase_from(policy(leaf.policy), *object);
    return *std::move(object);
  }
  status_ = object.status();
  return {};
}

std::optional<std::string> Key::shown(const storage::Leaf& leaf) {
  return shown(policy(leaf.policy), read(leaf));
}

std::optional<std::string> Key::shown_string() {
  const storage::Leaf& leaf = string_leaf();
  Object object = read(leaf);
  if (object.versions.size() < 2) return shown(policy(leaf.policy), std::move(object));
  const std::vector<Version> versions = object.versions;
  std::optional<std::string> latest = shown(policy(leaf.policy), std::move(object));
  if (latest.has_value()) latest = merged_string(*std::move(latest), versions);
  return latest;
}

const Hidden& Key::ended() {
  if (ended_.has_value()) return ended_->hidden;
  auto ended = replica_.ended(view_, database_, name_);
  if (!ended.ok()) status_ = ended.status();
  if (KV_PLANTED(kEndedShown)) ended = Replica::KeyEnd{};
  return ended_.emplace(ended.ok() ? *std::move(ended) : Replica::KeyEnd{}).hidden;
}

bool Key::is_stored(const storage::Leaf& leaf) {
  if (shown(leaf).has_value()) return true;
  if (!may_return()) return false;
  const auto object = replica_.read(view_, storage::leaf_key(database_, name_, leaf));
  if (!object.ok()) status_ = object.status();
  return object.ok() && std::any_of(object->versions.begin(), object->versions.end(), is_value);
}

std::optional<std::string> Key::shown(const Policy& policy, Object object) {
  ended().erase_from(policy, object);
  if (object.versions.empty()) return std::nullopt;
  std::vector<Version> versions = policy.shown(std::move(object.versions));
  return versions.empty() ? std::nullopt : std::move(versions.front().value);
}

void Key::visit(const storage::KeyRange& range,
                const std::function<bool(const std::string&, const std::string&)>& visit,
                std::size_t at_first) {
  std::string from = range.from;
  std::size_t at_once = at_first;
  for (bool more = status_.ok(); more; at_once = std::min(4 * at_once, kItemsAtOnce)) {
    std::vector<Item> items;
    const absl::Status read =
        replica_.read_range(view_, from, range.end, at_once, kBytesAtOnce, items, more);
    if (!read.ok()) {
      status_ = read;
      return;
    }
    for (Item& item : items) {
      const auto value = shown(storage::policy_of(item.key), std::move(item.object));
      if (value.has_value() && !visit(item.key, *value)) return;
    }
    if (!items.empty()) from = storage::next_key(items.back().key);
  }
}

void Key::load_expiry() {
  if (expiry_.has_value()) return;
  const Object times = read(time_leaf());
  has_times_ = !times.versions.empty();
  const Version* time =
      storage::time_of(times, [this](char field) { return read(register_leaf(field)); });
  if (KV_PLANTED(kTimeOfAnyValue) && has_times_) time = &times.versions.back();
  expiry_ = time == nullptr ? 0 : storage::expiry_ms(time->value.value_or(""));
  if (time != nullptr) time_ = time->dot;
}

bool Key::is_expired() {
  load_expiry();
  return *expiry_ > 0 && is_past(*expiry_);
}

std::string Key::newly_expired() {
  if (!is_expired()) return "";
  std::string leaf = storage::leaf_key(database_, name_, time_leaf());
  return replica_.is_to_expire(view_, leaf, WallMs{*expiry_}) ? leaf : "";
}

std::int64_t Key::expires_ms() { return type() == Type::kNone ? 0 : *expiry_; }

// Of the first leaf whose kind is in [from, end).
Type Key::first_type(char from, char end) {
  storage::KeyRange range = storage::leaves_under(database_, name_, {});
  const std::size_t at = range.from.size();
  range.end = range.from;
  range.from.push_back(from);
  range.end.push_back(end);
  Type type = Type::kNone;
  visit(
      range,
      [&](const std::string& leaf, const std::string&) {
        for (const auto& [kind, of_kind] : kCollections)
          if (leaf[at] == kind) type = of_kind;
        return type == Type::kNone;  // of a later version, if there is no other
      },
      1);
  return type;
}

Type Key::type() {
  if (type_.has_value()) return *type_;
  type_ = Type::kNone;
  if (is_expired()) return *type_;
  string_ = value(the_string());
  if (string_.has_value()) {
    type_ = Type::kString;
    return *type_;
  }
  // Before the first leaf that is shown there may be many that are not.
  if (!ended().empty()) {
    for (const auto& [kind, type] : kCollections)
      if (type_ == Type::kNone && has_any(kind)) type_ = type;
    return *type_;
  }
  if (has_summary()) {
    type_ = first_type(storage::kExpiryField + 1, storage::kStreamField);
    if (type_ == Type::kNone) type_ = Type::kStream;
    return *type_;
  }
  // Where elements come and go, many deleted ones may lie before the first that is there. What is in memory need not be looked for.
  const bool knows_list = is_in_memory(storage::kListField);
  const bool knows_sorted = is_in_memory(storage::kSortedField);
  if (!knows_list && !knows_sorted) {
    type_ = first_type(storage::kExpiryField + 1, '\x7f');
  } else {
    type_ = first_type(storage::kHashField, storage::kListField);
    if (type_ == Type::kNone && knows_list && positions().size() > 0) type_ = Type::kList;
    if (type_ == Type::kNone)
      type_ =
          first_type(knows_list ? storage::kSetField : storage::kListField, storage::kSortedField);
    if (type_ == Type::kNone && knows_sorted && scores().size() > 0) type_ = Type::kSortedSet;
    if (type_ == Type::kNone && !knows_sorted) type_ = first_type(storage::kSortedField, '\x7f');
  }
  return *type_;
}

std::optional<std::string> Key::value(const Place& place) {
  const bool is_string = place == the_string();
  if (string_.has_value() && is_string) return string_;
  if (is_expired()) return std::nullopt;
  std::optional<std::string> set =
      is_string ? shown_string() : shown({place.path, PolicyKind::kRegister, ""});
  const std::optional<std::string> added =
      is_string ? shown(sum_leaf()) : shown({place.path, PolicyKind::kCounter, ""});
  if (is_string) has_no_additions_ = !added.has_value() && status_.ok();
  return joined(std::move(set), added);
}

// ---- Changes --------------------------------------------------------------------------------------------------------

void Key::change(const storage::Leaf& leaf, std::optional<std::string> value) {
  if (status_.ok())
    changes_.push_back({storage::leaf_key(database_, name_, leaf), std::move(value)});
}

void Key::clear() {
  is_cleared_ = true;
  changes_.clear();
  new_expiry_.reset();
}

// With each write of what has the name: so it stays with what stays, when another node removes both meanwhile.
void Key::add_name(const Place& place) {
  if (!place.whole.has_value()) return;
  check_size("name", place.whole->size(), kMaxValueBytes);
  change(name_leaf(place.path.back()), place.whole);
}

void Key::set(const Place& place, std::string value) {
  check_size("value", value.size(), kMaxValueBytes);
  add_name(place);
  if (!status_.ok()) return;
  const storage::Leaf added{place.path, PolicyKind::kCounter, ""};
  const bool is_known = has_no_additions_ && place == the_string() && !may_return();
  bool has_additions = !is_cleared_ && !is_known && is_stored(added);
  if (KV_PLANTED(kSetKeepsAdditions)) has_additions = false;
  if (has_additions) change(added, std::nullopt);
  change({place.path, PolicyKind::kRegister, ""}, std::move(value));
}

void Key::add(const Place& place, std::int64_t number) {
  add_name(place);
  change({place.path, PolicyKind::kCounter, ""}, absl::StrCat(number));
}

void Key::remove(const Place& place) {
  for (const PolicyKind policy : {PolicyKind::kCounter, PolicyKind::kRegister})
    if (const storage::Leaf leaf{place.path, policy, ""}; is_stored(leaf))
      change(leaf, std::nullopt);
  if (place.whole.has_value()) change(name_leaf(place.path.back()), std::nullopt);
}

void Key::put_element(const std::string& position, std::string value) {
  check_size("element", value.size(), kMaxValueBytes);
  check_size("position", position.size(), kMaxFieldBytes);
  change({element_place(position).path, PolicyKind::kRegister, ""}, std::move(value));
}

void Key::remove_element(const std::string& position) {
  change({element_place(position).path, PolicyKind::kRegister, ""}, std::nullopt);
}

std::string Key::element_key(const std::string& position) const {
  return storage::leaf_key(database_, name_,
                           {element_place(position).path, PolicyKind::kRegister, ""});
}

void Key::reserve(const std::string& position, std::int64_t ms) {
  orders_->reserve(element_key(position), WallMs{now_.ms + ms});
}

bool Key::is_reserved(const std::string& position) const {
  return orders_->has_reserved() && orders_->is_reserved(element_key(position), now_);
}

void Key::add_member(const std::string& member) {
  const storage::Leaf leaf = member_leaf(member);
  if (is_shortened(leaf.element)) add_name({{leaf.element}, member});
  change(leaf, "");
}

void Key::remove_member(const std::string& member) {
  const storage::Leaf leaf = member_leaf(member);
  change(leaf, std::nullopt);
  if (is_shortened(leaf.element)) change(name_leaf(leaf.element), std::nullopt);
}

void Key::set_expiry(std::int64_t ms) { new_expiry_ = std::min(ms, kMaxExpiresMs); }

void Key::change_expiry() {
  const storage::Leaf& string = string_leaf();
  const bool is_string_set =
      !changes_.empty() && changes_.back().leaf == storage::leaf_key(database_, name_, string);
  // A string that is changed keeps its time.
  if (!new_expiry_.has_value() && is_string_set && !is_cleared_) new_expiry_ = expires_ms();
  if (!new_expiry_.has_value()) return;
  if (*new_expiry_ == 0) {
    load_expiry();
    if (!has_times_ || is_cleared_ || type() == Type::kNone) return;
    const auto others = static_cast<std::ptrdiff_t>(changes_.size());
    for (const char field : {storage::kExpiryField, storage::kTimedField})
      if (const auto leaf = register_leaf(field); shown(leaf).has_value())
        change(leaf, std::nullopt);
    // First, or the key might expire between two parts.
    if (!is_string_set) std::rotate(changes_.begin(), changes_.begin() + others, changes_.end());
    return;
  }
  std::string text = absl::StrCat(*new_expiry_);
  if (!is_string_set) {
    const bool is_string = !is_cleared_ && type() == Type::kString;
    const auto set =
        policy(string.policy).shown(is_string ? read(string).versions : std::vector<Version>());
    if (set.empty()) {
      // First, or a part of the key might stay for ever.
      change(time_leaf(), "0" + text);
      std::rotate(changes_.begin(), changes_.end() - 1, changes_.end());
      return;
    }
    change(register_leaf(storage::kTimedField), to_string(set.front().dot));
  }
  change(time_leaf(), std::move(text));
}

// Everything there is. A large key goes by one write, and not by one for each leaf.
absl::Status Key::delete_all(Replica& replica, Transaction& tx, HlcClock& hlc,
                             std::vector<Delta>& deltas) {
  const std::size_t most = writes_at_once();
  const std::vector<storage::Leaf> leaves{time_leaf(), register_leaf(storage::kTimedField),
                                          string_leaf(), sum_leaf()};
  std::vector<std::string> gone;
  bool is_large =
      !ended().empty();  // before the first leaf that is shown there may be many that are not
  if (!is_large)
    visit(storage::leaves_under(database_, name_, {}),
          [&](const std::string& leaf, const std::string&) {
            is_large = gone.size() == most;
            if (!is_large) gone.push_back(leaf);
            return !is_large;
          });
  if (is_large) {
    gone.clear();
    for (const storage::Leaf& leaf : leaves)
      if (shown(leaf).has_value()) gone.push_back(storage::leaf_key(database_, name_, leaf));
    KV_MARK(kLargeEnded);
  }
  if (!status_.ok()) return status_;
  for (const std::string& leaf : gone) {
    auto delta = replica.write(tx, hlc, {.key = leaf});
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
  }
  if (!is_large) return absl::OkStatus();
  auto delta = replica.end(tx, hlc, database_, name_);
  if (!delta.ok()) return delta.status();
  deltas.push_back(*std::move(delta));
  ended_.reset();
  return absl::OkStatus();
}

// What is left of a key that is not there, before it is written. Another replica may hold the key alive, so that is hidden, not deleted.
absl::Status Key::put_aside(Replica& replica, Transaction& tx, HlcClock& hlc,
                            std::vector<Delta>& deltas) {
  if (is_expired() && replica.may_end_provisionally(database_, name_)) {
    auto delta = replica.end_provisionally(tx, hlc, database_, name_, time_, WallMs{*expiry_});
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
    ended_.reset();
    return absl::OkStatus();
  }
  if (is_expired() || !may_return()) return delete_all(replica, tx, hlc, deltas);
  for (const storage::Leaf& leaf : {time_leaf(), register_leaf(storage::kTimedField)}) {
    if (!shown(leaf).has_value()) continue;
    auto delta = replica.write(tx, hlc, {.key = storage::leaf_key(database_, name_, leaf)});
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
  }
  return status_;
}

// What was added to a number before all of it was deleted is not to count again.
absl::Status Key::delete_ended(Replica& replica, Transaction& tx, HlcClock& hlc,
                               const std::string& leaf, std::vector<Delta>& deltas) {
  if (ended().empty() || may_return() || !storage::policy_of(leaf).adds()) return status_;
  const auto object = replica.read(tx.view, leaf);
  if (!object.ok()) return object.status();
  const Clock dead = ended().dots_in(storage::policy_of(leaf), *object);
  if (dead.empty()) return absl::OkStatus();
  auto delta = replica.write(tx, hlc, {.key = leaf, .token = Token{dead, {}}});
  if (!delta.ok()) return delta.status();
  deltas.push_back(*std::move(delta));
  return absl::OkStatus();
}

absl::Status Key::apply(Replica& replica, Transaction& tx, HlcClock& hlc,
                        std::vector<Delta>& deltas, bool parts) {
  if (!status_.ok()) return status_;
  change_expiry();
  if (!is_cleared_ && changes_.empty()) return status_;
  // What has expired is not to come back with what is written now; nor is a time whose key was deleted while it was set elsewhere.
  const bool has_leftovers = type() == Type::kNone && has_times_;
  const bool is_to_go = is_cleared_ && (has_leftovers || type() != Type::kNone || may_return());
  absl::Status status = status_;
  if (status.ok() && is_to_go) status = delete_all(replica, tx, hlc, deltas);
  if (status.ok() && !is_cleared_ && has_leftovers) status = put_aside(replica, tx, hlc, deltas);
  if (status.ok() && new_expiry_.value_or(0) != 0 && may_return())
    status = replica.second_end(tx, hlc, database_, name_, deltas);
  if (!status.ok()) return status;
  return write_some(replica, tx, hlc, deltas, parts && may_take_parts_ ? writes_at_once() : kAll);
}

absl::Status Key::resume(std::vector<Change> rest, Replica& replica, Transaction& tx, HlcClock& hlc,
                         std::vector<Delta>& deltas) {
  changes_ = std::move(rest);
  return write_some(replica, tx, hlc, deltas, writes_at_once());
}

// What a small command changes is never made in parts: readers at other nodes would see half of it.
std::size_t Key::writes_at_once() const {
  constexpr std::size_t kSmall = 4;
  return orders_ == nullptr ? kAll : orders_->leaves_at_once() / kWriteCosts + kSmall;
}

absl::Status Key::write_some(Replica& replica, Transaction& tx, HlcClock& hlc,
                             std::vector<Delta>& deltas, std::size_t most) {
  std::size_t count = std::min(changes_.size(), most);
  // What was added to a number goes together with what replaces it.
  if (count < changes_.size() && storage::policy_of(changes_[count - 1].leaf).adds()) ++count;
  // A time follows what it is for.
  while (count < changes_.size() && storage::is_expiry(changes_[count].leaf)) ++count;
  for (std::size_t i = 0; i < count; ++i) {
    Change& change = changes_[i];
    const absl::Status status = delete_ended(replica, tx, hlc, change.leaf, deltas);
    if (!status.ok()) return status;
    auto delta = replica.write(tx, hlc, {.key = change.leaf, .value = std::move(change.value)});
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
  }
  changes_.erase(changes_.begin(), changes_.begin() + static_cast<std::ptrdiff_t>(count));
  return absl::OkStatus();
}

}  // namespace kv::redis
