#include "node/redis/key/key.h"

#include <algorithm>
#include <span>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/redis/key/names.h"
#include "node/redis/table/arguments.h"
#include "node/storage/field_times.h"
#include "node/storage/plain_record.h"
#include "node/storage/segments.h"

namespace kv::redis {
namespace {

absl::Status size_status(const char* what, std::size_t bytes, std::size_t limit) {
  if (bytes <= limit) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(what, " of ", bytes, " bytes; it takes 0 to ", limit));
}

// The name of a leaf of the key itself.
template <char kField, PolicyKind kPolicy = PolicyKind::kRegister>
constexpr std::array<char, 4> kOwn{kField, '\0', '\0', static_cast<char>(kPolicy)};

constexpr std::string_view view_of(const std::array<char, 4>& name) {
  return {name.data(), name.size()};
}

constexpr std::string_view kString = view_of(kOwn<storage::kStringField>);
constexpr std::string_view kSum = view_of(kOwn<storage::kStringField, PolicyKind::kCounter>);
constexpr std::string_view kTime = view_of(kOwn<storage::kExpiryField>);
constexpr std::string_view kTimed = view_of(kOwn<storage::kTimedField>);

constexpr LeafName kStringLeaf{kString, PolicyKind::kRegister};
constexpr LeafName kSumLeaf{kSum, PolicyKind::kCounter};
constexpr LeafName kTimeLeaf{kTime, PolicyKind::kRegister};
constexpr LeafName kTimedLeaf{kTimed, PolicyKind::kRegister};

bool is_string(const Place& place) {
  return place.path.size() == 1 && place.path.front() == kString.substr(0, 1);
}

// Whether `name`, a dot as to_string() gives it, names a write that the replica has not processed.
bool is_unprocessed(const Replica& replica, const std::string& name) {
  const std::size_t colon = name.find(':');
  Dot dot;
  return colon != std::string::npos && absl::SimpleHexAtoi(name.substr(0, colon), &dot.actor.id) &&
         absl::SimpleAtoi(name.substr(colon + 1), &dot.counter) && !replica.clock().contains(dot);
}

bool is_key_time(const std::string& leaf) {
  return storage::is_expiry(leaf) || storage::is_timed(leaf);
}

// Prepares a write of one of the two leaves that hold a key's TTL. An EXPIRE can arrive before the
// string that it is for. The write must spare that TTL, or the string would never expire.
// `may_return`: the hidden versions of an expired key, which are spared too; or null.
absl::Status prepare_key_time(const Replica& replica, const storage::View& view,
                              const Hidden* may_return, KeyWrite& write) {
  const auto names = replica.read(view, storage::beside(write.key, storage::kTimedField));
  if (!names.ok()) return names.status();
  Clock spared;
  for (const Version& name : names->versions)
    if (is_unprocessed(replica, name.value.value_or("")))
      spared.add_run({name.dot.actor, name.dot.counter, name.dot.counter + 1});  // with its TTL
  if (spared.empty()) return absl::OkStatus();
  const auto stored = replica.read(view, write.key);
  if (!stored.ok()) return stored.status();
  if (may_return != nullptr)
    spared.join(may_return->dots_in(storage::policy_of(write.key), *stored));
  write.token = Token{dots_of(*stored).minus(spared), {}};
  return absl::OkStatus();
}

// Prepares a write of a hash field's TTL. The write also removes the TTLs of values that earlier
// commands have deleted. A peer may have missed such a delete, and would show the value without its
// TTL. So the delete is repeated first.
absl::Status prepare_field_time(Replica& replica, Transaction& tx, HlcClock& hlc, KeyWrite& write,
                                std::vector<Delta>& deltas) {
  const absl::Status bound = replica.bind_field_time(tx.view, write);
  if (!bound.ok() || !write.token.has_value() || write.token->context.empty()) return bound;
  const auto times = replica.read(tx.view, write.key);
  if (!times.ok()) return times.status();
  Clock deleted;
  for (const Version& time : times->versions)
    if (const std::optional<Dot> value = storage::bound_value(time);
        value.has_value() && write.token->context.contains(time.dot))
      deleted.add(*value);
  std::string leaf = storage::field_value_beside(write.key, PolicyKind::kRegister);
  // This command's own write of the value travels with the TTL. Only the field's name comes between.
  for (const Delta& own : std::span(deltas).last(std::min<std::size_t>(deltas.size(), 2)))
    if (own.key == leaf) deleted = deleted.minus(own.context);
  if (deleted.empty()) return absl::OkStatus();
  const auto values = replica.read(tx.view, leaf);
  if (!values.ok()) return values.status();
  deleted = deleted.minus(dots_of(*values));
  if (deleted.empty()) return absl::OkStatus();
  auto delta = replica.write(tx, hlc, {.key = std::move(leaf), .token = Token{deleted, {}}});
  if (!delta.ok()) return delta.status();
  deltas.push_back(*std::move(delta));
  return absl::OkStatus();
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
      prefix_(storage::prefix_of(database, name_)),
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

LeafName Key::leaf_at(const storage::Path& path, PolicyKind policy, std::string_view element) {
  leaf_name_.clear();
  storage::append_leaf(leaf_name_, path, policy, element);
  return {leaf_name_, policy};
}

std::string Key::storage_key(const LeafName& leaf) const {
  std::string key;
  key.reserve(prefix_.size() + leaf.name.size());
  key.append(prefix_).append(leaf.name);
  return key;
}

std::string_view Key::record(const LeafName& leaf) {
  ended();  // first, for it may read
  if (!status_.ok() || ended_->is_everything) return {};
  const auto record = replica_.record(view_, prefix_, leaf.name);
  if (!record.ok()) status_ = record.status();
  return record.ok() ? *record : std::string_view();
}

Object Key::decode(PolicyKind policy, std::string_view record) {
  if (record.empty()) return {};
  auto object = replica_.decode(record);
  if (!object.ok()) {
    status_ = object.status();
    return {};
  }
  if (!ended().empty()) ended().erase_from(kv::policy(policy), *object);
  return *std::move(object);
}

std::optional<storage::PlainRecord> Key::shown_plain(std::string_view record) {
  if (record.empty()) return std::nullopt;
  const auto plain = storage::read_plain(record);
  const bool is_hidden = plain.has_value() && !ended().empty() &&
                         ended().has(policy(PolicyKind::kRegister), {plain->dot, plain->hlc, ""});
  return is_hidden ? std::nullopt : plain;
}

std::optional<std::string_view> Key::shown_in(PolicyKind policy, std::string_view record,
                                              std::string& made) {
  if (record.empty()) return std::nullopt;
  if (policy == PolicyKind::kRegister || policy == PolicyKind::kSet)
    if (const auto plain = shown_plain(record); plain.has_value()) return plain->value;
  Object object = decode(policy, record);
  if (object.versions.empty()) return std::nullopt;
  std::vector<Version> versions = kv::policy(policy).shown(std::move(object.versions));
  if (versions.empty() || !versions.front().value.has_value()) return std::nullopt;
  return made = *std::move(versions.front().value);
}

std::optional<std::string> Key::shown(const LeafName& leaf) {
  std::string made;
  return std::optional<std::string>(shown_in(leaf.policy, record(leaf), made));
}

bool Key::is_shown(const LeafName& leaf) {
  std::string made;
  return shown_in(leaf.policy, record(leaf), made).has_value();
}

std::optional<std::string> Key::shown_string() {
  const std::string_view stored = record(kStringLeaf);
  if (const auto plain = shown_plain(stored); plain.has_value() && plain->value.has_value())
    return with_segments(plain->dot, std::string(*plain->value));
  const std::vector<Version> all = decode(kStringLeaf.policy, stored).versions;
  const Version* set = latest_of(all);
  if (set == nullptr || !set->value.has_value()) return std::nullopt;
  std::string latest = with_segments(set->dot, *set->value);
  if (all.size() < 2) return latest;
  return merged_string(std::move(latest), all);
}

const Hidden& Key::ended() {
  if (ended_.has_value()) return ended_->hidden;
  auto ended = replica_.ended(view_, database_, name_);
  if (!ended.ok()) status_ = ended.status();
  if (KV_PLANTED(kEndedShown)) ended = Replica::KeyEnd{};
  return ended_.emplace(ended.ok() ? *std::move(ended) : Replica::KeyEnd{}).hidden;
}

// A flush is over all keys, and most of them are small.
bool Key::may_hide_many() {
  if (ended().empty() || ended_->is_of_key) return ended_->is_of_key;
  if (has_many_leaves_.has_value()) return *has_many_leaves_;
  constexpr std::size_t kFewLeaves = 24;
  const std::size_t few = std::min(kFewLeaves, writes_at_once());
  std::size_t leaves = 0;
  const auto count = [&](std::string_view, std::string_view) { return ++leaves <= few; };
  if (status_.ok()) status_ = replica_.visit_records(view_, prefix_, "", "", count);
  return has_many_leaves_.emplace(leaves > few);
}

bool Key::is_stored(const LeafName& leaf) {
  if (!may_return()) return is_shown(leaf);
  const auto object = replica_.decode(record(leaf));
  if (!object.ok()) status_ = object.status();
  return object.ok() && std::any_of(object->versions.begin(), object->versions.end(), is_value);
}

void Key::visit_records(std::string_view from, std::string_view end, ResidentKey::Visitor visit) {
  ended();  // first, for it may read
  if (!status_.ok() || ended_->is_everything) return;
  const absl::Status read = replica_.visit_records(view_, prefix_, from, end, visit);
  if (!read.ok()) status_ = read;
}

void Key::visit_records(const storage::KeyRange& range, ResidentKey::Visitor visit) {
  const std::string_view end = range.end;
  visit_records(std::string_view(range.from).substr(prefix_.size()),
                end.starts_with(prefix_) ? end.substr(prefix_.size()) : "", visit);
}

void Key::visit(const storage::KeyRange& range, ResidentKey::Visitor visit) {
  std::string made;
  visit_records(range, [&](std::string_view leaf, std::string_view record) {
    const auto value = shown_in(policy_named(leaf), record, made);
    return status_.ok() && (!value.has_value() || visit(leaf, *value));
  });
}

Object Key::strings() {
  const std::string_view stored = record(kStringLeaf);
  auto plain = stored.empty() ? std::nullopt : storage::read_plain(stored);
  if (!plain.has_value()) return decode(kStringLeaf.policy, stored);
  plain->value = "";
  Object object{{storage::to_version(*plain)}, {}};
  ended().erase_from(policy(kStringLeaf.policy), object);
  return object;
}

void Key::load_expiry() {
  if (expiry_.has_value()) return;
  expiry_ = 0;
  Object expiry = read(kTimeLeaf);
  has_time_leaf_ = !expiry.versions.empty();
  if (!has_time_leaf_ && ended().empty()) {
    const std::string_view stored = record(kStringLeaf);
    if (stored.empty()) return;
    if (const auto plain = storage::read_plain(stored); plain.has_value()) {
      expiry_ = plain->until.ms;
      time_ = plain->dot;
      has_times_ = is_time_of_string_ = plain->until.ms != 0;
      return;
    }
  }
  const Object set = strings();
  const Object times = storage::times_of(std::move(expiry), set);
  has_times_ = !times.versions.empty();
  const Version* time = storage::time_of(times, set, [this] { return read(kTimedLeaf); });
  if (KV_PLANTED(kTimeOfAnyValue) && has_times_) time = &times.versions.back();
  if (time == nullptr) return;
  expiry_ = storage::expiry_ms(time->value.value_or(""));
  time_ = time->dot;
  is_time_of_string_ = time->until.ms != 0;
}

bool Key::is_expired() {
  load_expiry();
  return *expiry_ > 0 && is_past(*expiry_);
}

std::string Key::newly_expired() {
  if (!is_expired()) return "";
  const std::string filed = storage_key(is_time_of_string_ ? kStringLeaf : kTimeLeaf);
  return replica_.is_to_expire(view_, filed, WallMs{*expiry_}) ? storage_key(kTimeLeaf) : "";
}

std::int64_t Key::expires_ms() { return type() == Type::kNone ? 0 : *expiry_; }

// By the first leaf that is shown.
Type Key::first_type(char from) {
  std::string first_field;
  Type type = Type::kNone;
  std::string made;
  bool has_segments = false;  // that wait to be deleted: there may be many
  const auto look = [&](std::string_view leaf, std::string_view record) {
    has_segments = leaf.front() == storage::kSegmentField;
    for (const auto& [kind, of_kind] : kCollections)
      if (leaf.front() == kind && shown_in(policy_named(leaf), record, made).has_value())
        type = of_kind;
    if (type == Type::kHash) first_field = leaf;
    return type == Type::kNone && !has_segments;
  };
  visit_records({&from, 1}, "", look);
  if (type == Type::kHash && !has_live_field(first_field))
    return first_type(storage::kHashField + 1);
  if (has_segments) visit_records(storage::kSegmentsEnd, "", look);
  return type;
}

Type Key::type() {
  if (type_.has_value()) return *type_;
  type_ = Type::kNone;
  if (is_expired()) return *type_;
  if (is_shown(kStringLeaf) || is_shown(kSumLeaf)) {
    type_ = Type::kString;
  } else if (!may_hide_many()) {
    type_ = first_type(storage::kExpiryField + 1);
  } else {  // before the first leaf that is shown there may be many that are not
    for (const auto& [kind, type] : kCollections)
      if (type_ == Type::kNone && has_any(kind)) type_ = type;
  }
  return *type_;
}

std::optional<std::string> Key::value(const Place& place) {
  if (is_expired()) return std::nullopt;
  std::optional<std::string> set =
      is_string(place) ? shown_string() : shown(leaf_at(place.path, PolicyKind::kRegister));
  return joined(std::move(set), shown(leaf_at(place.path, PolicyKind::kCounter)));
}

// ---- Changes --------------------------------------------------------------------------------------------------------

void Key::change(const LeafName& leaf, std::optional<std::string> value) {
  if (status_.ok()) changes_.push_back({storage_key(leaf), std::move(value)});
}

void Key::clear() {
  is_cleared_ = true;
  changes_.clear();
  new_segments_.clear();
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
  const LeafName added = leaf_at(place.path, PolicyKind::kCounter);
  bool has_additions = !is_cleared_ && is_stored(added);
  if (KV_PLANTED(kSetKeepsAdditions)) has_additions = false;
  if (has_additions) change(added, std::nullopt);
  change(leaf_at(place.path, PolicyKind::kRegister), std::move(value));
}

void Key::add(const Place& place, std::int64_t number) {
  add_name(place);
  change(leaf_at(place.path, PolicyKind::kCounter), absl::StrCat(number));
}

void Key::remove(const Place& place) {
  for (const PolicyKind policy : {PolicyKind::kCounter, PolicyKind::kRegister})
    if (const LeafName leaf = leaf_at(place.path, policy); is_stored(leaf))
      change(leaf, std::nullopt);
  if (place.whole.has_value()) change(name_leaf(place.path.back()), std::nullopt);
}

void Key::put_element(const std::string& position, std::string value) {
  check_size("element", value.size(), kMaxValueBytes);
  check_size("position", position.size(), kMaxFieldBytes);
  change(leaf_at(element_place(position).path, PolicyKind::kRegister), std::move(value));
}

void Key::remove_element(const std::string& position) {
  change(leaf_at(element_place(position).path, PolicyKind::kRegister), std::nullopt);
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

// `first`: before the other changes, or the key might expire between two parts.
void Key::remove_times(bool first) {
  load_expiry();
  if (!has_time_leaf_ || is_cleared_ || type() == Type::kNone) return;
  const auto others = static_cast<std::ptrdiff_t>(changes_.size());
  for (const LeafName& leaf : {kTimeLeaf, kTimedLeaf})
    if (is_shown(leaf)) change(leaf, std::nullopt);
  if (first) std::rotate(changes_.begin(), changes_.begin() + others, changes_.end());
}

void Key::change_expiry() {
  const bool is_string_set =
      !changes_.empty() && std::string_view(changes_.back().leaf).substr(prefix_.size()) == kString;
  // A string that is changed keeps its time.
  if (!new_expiry_.has_value() && is_string_set && !is_cleared_) new_expiry_ = expires_ms();
  if (!new_expiry_.has_value()) return;
  if (is_string_set && (*new_expiry_ == 0 || replica_.voted_format() >= 2)) {
    if (changes_.back().value.has_value()) changes_.back().until = WallMs{*new_expiry_};
    return remove_times(false);
  }
  if (is_string_set) return change(kTimeLeaf, absl::StrCat(*new_expiry_));
  const bool has_string = !is_cleared_ && type() == Type::kString;
  const Object all = has_string ? strings() : Object{};
  const Version* set = latest_of(all.versions);
  const bool is_set = set != nullptr;
  const std::int64_t own = is_set ? set->until.ms : 0;
  if (*new_expiry_ == 0 && (own == 0 || expires_ms() == 0)) {
    if (own == 0) remove_times(true);
    return;
  }
  if (!is_set) {
    // First, or a part of the key might stay for ever.
    change(kTimeLeaf, absl::StrCat("0", *new_expiry_));
    if (status_.ok()) std::rotate(changes_.begin(), changes_.end() - 1, changes_.end());
    return;
  }
  change(kTimedLeaf, to_string(set->dot));
  change(kTimeLeaf, absl::StrCat(*new_expiry_ == 0 ? -own : *new_expiry_));
  if (status_.ok() && own != 0) changes_.back().after = set->hlc;
}

// Everything there is. A large key goes by one write, and not by one for each leaf.
absl::Status Key::delete_all(Replica& replica, Transaction& tx, HlcClock& hlc,
                             std::vector<Delta>& deltas) {
  const std::size_t most = writes_at_once();
  std::vector<std::string> gone;
  bool is_large = may_hide_many();
  // Segments are left to garbage collection: some may be of a string that has yet to arrive.
  bool has_segments = false;
  const auto note = [&](std::string_view leaf, std::string_view) {
    has_segments = leaf.front() == storage::kSegmentField;
    if (has_segments) return false;
    is_large = gone.size() == most;
    if (!is_large) gone.push_back(storage_key({leaf, {}}));
    return !is_large;
  };
  const storage::KeyRange all = storage::leaves_under(database_, name_, {});
  if (!is_large) visit(all, note);
  if (has_segments) visit({prefix_ + std::string(storage::kSegmentsEnd), all.end}, note);
  if (is_large) {
    gone.clear();
    for (const LeafName& leaf : {kTimeLeaf, kTimedLeaf, kStringLeaf, kSumLeaf})
      if (is_shown(leaf)) gone.push_back(storage_key(leaf));
    KV_MARK(kLargeEnded);
  }
  if (!status_.ok()) return status_;
  for (std::string& leaf : gone) {
    KeyWrite write{.key = std::move(leaf)};
    if (is_key_time(write.key))
      status_.Update(prepare_key_time(replica, tx.view, may_return() ? &ended() : nullptr, write));
    if (storage::is_field_time(write.key))
      status_ = prepare_field_time(replica, tx, hlc, write, deltas);
    if (!status_.ok()) return status_;
    auto delta = replica.write(tx, hlc, std::move(write));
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
  // Times that do not count may override that of a string which has yet to arrive.
  if (expiry_ == 0 && replica.voted_format() >= 2) return status_;
  if (is_expired() && replica.may_end_provisionally(database_, name_)) {
    auto delta = replica.end_provisionally(tx, hlc, database_, name_, time_, WallMs{*expiry_});
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
    ended_.reset();
    return absl::OkStatus();
  }
  if (is_expired() || !may_return()) return delete_all(replica, tx, hlc, deltas);
  for (const LeafName& leaf : {kTimeLeaf, kTimedLeaf}) {
    if (!is_shown(leaf)) continue;
    auto delta = replica.write(tx, hlc, {.key = storage_key(leaf)});
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
  }
  return status_;
}

// What was added to a number before all of it was deleted is not to count again.
absl::Status Key::delete_ended(Replica& replica, Transaction& tx, HlcClock& hlc,
                               const std::string& leaf, std::vector<Delta>& deltas) {
  if (ended().empty() || !storage::policy_of(leaf).adds()) return status_;
  const Hidden* const gone = may_return() ? ended_->flushed : &ended();
  if (gone == nullptr) return status_;
  const auto object = replica.read(tx.view, leaf);
  if (!object.ok()) return object.status();
  const Clock dead = gone->dots_in(storage::policy_of(leaf), *object);
  if (dead.empty()) return absl::OkStatus();
  auto delta = replica.write(tx, hlc, {.key = leaf, .token = Token{dead, {}}});
  if (!delta.ok()) return delta.status();
  deltas.push_back(*std::move(delta));
  return absl::OkStatus();
}

absl::Status Key::apply(Replica& replica, Transaction& tx, HlcClock& hlc,
                        std::vector<Delta>& deltas, bool parts) {
  if (!status_.ok()) return status_;
  // A time in the past deletes the key. Storing that time would only hide the key for a while,
  // because garbage collection spares whatever was written after a key's time.
  if (is_over(new_expiry_.value_or(0))) clear();
  change_expiry();
  if (!is_cleared_ && changes_.empty()) return status_;
  // What has expired is not to come back with what is written now; nor is a time whose key was deleted while it was set elsewhere.
  const bool has_leftovers = type() == Type::kNone && has_times_;
  const bool is_to_go = is_cleared_ && (has_leftovers || has_expired_fields_ ||
                                        type() != Type::kNone || may_return());
  absl::Status status = status_;
  if (status.ok() && is_to_go) status = delete_all(replica, tx, hlc, deltas);
  if (status.ok() && !is_cleared_ && has_leftovers) status = put_aside(replica, tx, hlc, deltas);
  if (status.ok() && new_expiry_.value_or(0) != 0 && may_return())
    status = replica.second_end(tx, hlc, database_, name_, deltas);
  if (!status.ok()) return status;
  status = drop_other_bases(replica, tx, hlc, deltas);
  if (!status.ok()) return status;
  status = write_some(replica, tx, hlc, deltas, parts && may_take_parts_ ? writes_at_once() : kAll);
  return status.ok() ? write_new_segments(replica, tx, hlc, deltas) : status;
}

absl::Status Key::resume(std::vector<Change> rest, Replica& replica, Transaction& tx, HlcClock& hlc,
                         std::vector<Delta>& deltas) {
  changes_ = std::move(rest);
  return write_some(replica, tx, hlc, deltas, writes_at_once());
}

// What a small command changes is never made in parts: readers at other nodes would see half of it.
std::size_t Key::writes_at_once() const {
  return orders_ == nullptr ? kAll : orders_->writes_at_once();
}

absl::Status Key::write_some(Replica& replica, Transaction& tx, HlcClock& hlc,
                             std::vector<Delta>& deltas, std::size_t most) {
  std::size_t count = std::min(changes_.size(), most);
  // What was added to a number goes together with what replaces it.
  if (count < changes_.size() && storage::policy_of(changes_[count - 1].leaf).adds()) ++count;
  // A time follows what it is for.
  if (count < changes_.size() && storage::is_field_time(changes_[count].leaf)) ++count;
  while (count < changes_.size() && storage::is_expiry(changes_[count].leaf)) ++count;
  for (std::size_t i = 0; i < count; ++i) {
    Change& change = changes_[i];
    KeyWrite write{.key = std::move(change.leaf),
                   .value = std::move(change.value),
                   .after = change.after,
                   .until = change.until};
    const absl::Status status =
        storage::is_field_time(write.key) ? prepare_field_time(replica, tx, hlc, write, deltas)
        : is_key_time(write.key)
            ? prepare_key_time(replica, tx.view, may_return() ? &ended() : nullptr, write)
            : delete_ended(replica, tx, hlc, write.key, deltas);
    if (!status.ok()) return status;
    auto delta = replica.write(tx, hlc, std::move(write));
    if (!delta.ok()) return delta.status();
    deltas.push_back(*std::move(delta));
  }
  changes_.erase(changes_.begin(), changes_.begin() + static_cast<std::ptrdiff_t>(count));
  return absl::OkStatus();
}

}  // namespace kv::redis
