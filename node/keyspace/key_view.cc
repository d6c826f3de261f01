#include "node/keyspace/key_view.h"

#include <algorithm>
#include <vector>

#include "node/base/simulation.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/segment_layout.h"
#include "node/storage/keys.h"

namespace kv {

const char* to_string(KeyType type) {
  switch (type) {
    case KeyType::kNone:
      return "none";
    case KeyType::kString:
      return "string";
    case KeyType::kHash:
      return "hash";
    case KeyType::kList:
      return "list";
    case KeyType::kSortedSet:
      return "zset";
    case KeyType::kSet:
      return "set";
    case KeyType::kStream:
      return "stream";
  }
  return "?";
}

// ---- Type ---------------------------------------------------------------------------------------

KeyType KeyView::type_of_leaf(std::string_view leaf_name) {
  if (leaf_name.starts_with(layout::kStringField)) return KeyType::kString;
  for (const auto& [kind, type] : kCollections)
    if (leaf_name.starts_with(kind)) return type;
  return KeyType::kNone;
}

KeyType KeyView::winning_type(absl::FunctionRef<bool(char kind)> has_visible) {
  if (has_visible(layout::kStringField)) return KeyType::kString;
  for (const auto& [kind, type] : kCollections)
    if (has_visible(kind)) return type;
  return KeyType::kNone;
}

KeyType KeyView::find_type() {
  type_ = KeyType::kNone;
  if (is_expired()) return *type_;
  if (!status_.ok()) return *type_;
  if ((ttls_.latest_string.has_value() && *ttls_.latest_string >= hidden().horizon) ||
      has_value(layout::kIncrementLeaf))
    type_ = KeyType::kString;
  else if (index_ != nullptr && (may_hide_many() || index_->has_stored_index()))
    type_ = winning_type(
        [this](char kind) { return kind != layout::kStringField && has_indexed_element(kind); });
  else
    type_ = scan_for_type(layout::kExpiryField + 1);
  return *type_;
}

KeyType KeyView::scan_for_type(char from) {
  static_assert(std::is_sorted(kCollections.begin(), kCollections.end()),
                "a scan must meet the winning type first");
  std::string first_field;
  KeyType type = KeyType::kNone;
  std::string buffer;
  visit_records_except_segments({&from, 1}, [&](std::string_view leaf, std::string_view record) {
    const KeyType of_leaf = type_of_leaf(leaf);
    if (of_leaf != KeyType::kNone && of_leaf != KeyType::kString &&
        value_in(layout::policy_named(leaf), record, buffer).has_value())
      type = of_leaf;
    if (type == KeyType::kHash) first_field = leaf;
    return type == KeyType::kNone;
  });
  if (type == KeyType::kHash && !has_live_field(first_field))
    return scan_for_type(layout::kHashField + 1);
  return type;
}

bool KeyView::has_indexed_element(char kind) {
  if (kind == layout::kHashField) {
    const ElementIndex::FieldCounts fields = index_->count_fields(cutoff_ms());
    has_expired_fields_ = fields.expired > 0;
    live_field_ms_ = fields.last_expiry_ms;
    return fields.live > 0;
  }
  if (kind != layout::kStreamField) return index_->count(kind) > 0;
  return has_value(
             leaf_at({layout::field_of(kind), layout::kStreamSummary}, PolicyKind::kRegister)) ||
         index_->count(layout::kStreamEntries) > 0 || index_->count(layout::kStreamGroups) > 0;
}

bool KeyView::has_live_field(const std::string& first_leaf) {
  if (!layout::is_field_expiry_name(first_leaf)) {
    const std::int64_t at = field_expiry(layout::field_expiry_beside(first_leaf));
    if (!has_expired(at)) {
      live_field_ms_ = at;
      return true;
    }
  }
  if (index_ == nullptr || !index_->is_indexed(layout::kHashField)) {
    // Beyond a few expired fields the index is cheaper, because later commands can use it too.
    constexpr std::size_t kFewExpired = 16;
    std::size_t left = index_ == nullptr ? SIZE_MAX : kFewExpired;
    bool is_found = false;
    visit_elements(leaves_under({layout::field_of(layout::kHashField)}), [&](const Element& field) {
      is_found = !has_expired(field.expires_ms);
      if (is_found) live_field_ms_ = field.expires_ms;
      has_expired_fields_ |= !is_found;
      return !is_found && --left > 0;
    });
    if (left > 0) return is_found;
  }
  return has_indexed_element(layout::kHashField);
}

// ---- Joined answers -----------------------------------------------------------------------------

bool KeyView::is_visible(JoinedLeaves& leaves, const std::string& leaf, WallMs now,
                         std::optional<KeyType>& type) {
  using Need = JoinedLeaves::Need;
  const auto is_live_leaf = [&](const std::string& each, Need need) {
    const std::string expiry = layout::field_expiry_key(each);
    if (expiry.empty()) return true;  // It does not belong to a hash field.
    const auto field = leaves.field(expiry, need);
    return field.has_value() && is_live(*field, now);
  };
  if (!is_live_leaf(leaf, Need::kRequired)) return false;
  if (!type.has_value()) {
    const auto expiry = leaves.key_expiry(layout::beside(leaf, layout::kExpiryField));
    if (!expiry.has_value() || has_expired(*expiry, now)) return false;
    const KeyType winner = winning_type([&](char kind) {
      return leaves.any_leaf(
          kind, [&](const std::string& each) { return is_live_leaf(each, Need::kSearch); });
    });
    if (leaves.is_waiting()) return false;
    type = winner;
  }
  // In doubt the expiry and the long names are visible: elements on later pages need them.
  const bool may_exist = type != KeyType::kNone || leaves.has_given_up();
  if (layout::is_expiry(leaf)) return may_exist;
  const std::size_t name_at = storage::collection_prefix(leaf).size();
  if (leaf[name_at] != layout::kNameField)
    return type != KeyType::kNone && type == type_of_leaf(std::string_view(leaf).substr(name_at));
  if (type != KeyType::kHash) return may_exist && type != KeyType::kString;
  std::string value_leaf = leaf;
  value_leaf[name_at] = layout::kHashField;
  const auto named = leaves.field(layout::field_expiry_beside(value_leaf), Need::kSearch);
  return !named.has_value() || is_live(*named, now);
}

// ---- Expiry -------------------------------------------------------------------------------------

void KeyView::load_ttls(std::span<const Item> leaves) {
  has_ttls_ = true;
  if (deletes_->is_everything || !status_.ok()) return;
  const bool uses_leaves = !leaves.empty() && deletes_->hidden.empty();
  const auto may_hold_ttl = [&](const Item& leaf) {
    return !layout::holds_contents(leaf.key[prefix_.size()]) || layout::is_string(leaf.key);
  };
  const auto read_leaf = [this](const layout::LeafName& leaf) {
    return keyspace_.leaves().record(view_, prefix_, leaf.name);
  };
  if (uses_leaves && layout::is_string(leaves.front().key) &&
      leaves.front().object.versions.size() == 1)
    ttls_.read_lone_string(leaves.front().object.versions.front());
  else if (!uses_leaves || std::ranges::any_of(leaves, may_hold_ttl))
    record_error(ttls_.read(keyspace_.replica(), keyspace_.leaves(), deletes_->hidden, read_leaf));
  if (ttls_.records.empty()) return;
  const auto life = keyspace_.key_expiry().lifetime(view_, prefix_, ttls_, WallMs{cutoff_ms()});
  record_error(life.status());
  if (life.ok()) lifetime_ = *life;
}

bool KeyView::has_late_writes() {
  if (has_late_writes_.has_value()) return *has_late_writes_;
  bool is_found = false;
  if (hidden().horizon != Hlc{})
    visit_timestamps([&](Hlc) {
      is_found = true;
      return false;
    });
  return has_late_writes_.emplace(is_found);
}

bool KeyView::visit_timestamps(absl::FunctionRef<bool(Hlc)> visit) {
  constexpr std::size_t kMostVisitedLeaves = 1024;
  constexpr std::size_t kMostVisitedBytes = 1 << 20;
  std::size_t leaves = 0;
  std::size_t bytes = 0;
  bool goes_on = true;
  const char from = layout::kExpiryField + 1;
  visit_records_except_segments({&from, 1}, [&](std::string_view leaf, std::string_view record) {
    goes_on = ++leaves <= kMostVisitedLeaves && bytes <= kMostVisitedBytes;
    bytes += record.size();
    const PolicyKind kind = layout::policy_named(leaf);
    if (const auto plain = storage::read_plain(record); plain.has_value() && hidden().seen.empty())
      goes_on = goes_on && (plain->hlc < hidden().horizon || visit(plain->hlc));
    else
      for (const Version& version : decode(kind, record).versions)
        goes_on = goes_on && (!is_value(version) || visit(version.hlc));
    return goes_on;
  });
  return goes_on;
}

std::int64_t KeyView::exists_until_ms() {
  const std::int64_t own = type() == KeyType::kNone ? 0 : lifetime_.next_ms;
  if (own == 0 || live_field_ms_ == 0) return std::max(own, live_field_ms_);
  return std::min(own, live_field_ms_);
}

std::string KeyView::newly_expired() {
  if (!is_expired()) return "";
  std::string expiry_leaf = storage_key(layout::kExpiryLeaf.name);
  const std::string holder = layout::beside(expiry_leaf, lifetime_.passed.leaf);
  if (!keyspace_.expiry_queue().is_scheduled(view_, holder, WallMs{lifetime_.passed.ms})) return "";
  return expiry_leaf;
}

std::int64_t KeyView::field_expiry(std::string_view expiry_leaf) {
  const Object expiries = read({expiry_leaf, PolicyKind::kRegister});
  if (expiries.versions.empty()) return 0;
  const std::string value_leaf = layout::field_value_beside(expiry_leaf, PolicyKind::kRegister);
  const Version* effective =
      layout::effective_field_expiry(expiries, read({value_leaf, PolicyKind::kRegister}));
  return effective == nullptr ? 0 : layout::field_expiry_ms(effective->value.value_or(""));
}

// ---- Hidden versions ----------------------------------------------------------------------------

void KeyView::load_deletes(std::span<const Item> leaves) {
  auto found = keyspace_.lazy_deletes().hidden_in_key(view_, database_, name_);
  record_error(found.status());
  if (KV_PLANTED(kEndedShown)) found = HiddenInKey{};
  deletes_.emplace(found.ok() ? *std::move(found) : HiddenInKey{});
  if (!has_ttls_) load_ttls(leaves);
  if (lifetime_.hides_versions() && has_ttl_records(keyspace_.replica()))
    deletes_->hidden.horizon = lifetime_.horizon;
}

bool KeyView::hides(std::string_view leaf, const Version& version) {
  return !hidden().empty() && hidden().has(storage::policy_of(leaf), version);
}

bool KeyView::may_hide_many() {
  if (hidden().empty() || deletes_->is_of_key) return deletes_->is_of_key;
  // Most flushed or expired keys are small.
  if (has_many_leaves_.has_value()) return *has_many_leaves_;
  constexpr std::size_t kFewLeaves = 24;
  const std::size_t few =
      index_ == nullptr ? kFewLeaves : std::min(kFewLeaves, index_->small_key_leaves());
  std::size_t leaves = 0;
  const auto count = [&](std::string_view, std::string_view) { return ++leaves <= few; };
  if (status_.ok()) status_ = keyspace_.leaves().visit_records(view_, prefix_, "", "", count);
  return has_many_leaves_.emplace(leaves > few);
}

// ---- Names of leaves ----------------------------------------------------------------------------

layout::LeafName KeyView::leaf_at(const storage::Path& path, PolicyKind policy,
                                  std::string_view element) {
  leaf_name_.clear();
  storage::append_leaf(leaf_name_, path, policy, element);
  return {leaf_name_, policy};
}

layout::LeafName KeyView::field_expiry_leaf(const storage::Path& field) {
  leaf_name_ = layout::field_expiry_beside(leaf_at(field, PolicyKind::kRegister).name);
  return {leaf_name_, PolicyKind::kRegister};
}

std::string KeyView::storage_key(std::string_view leaf_name) const {
  std::string key;
  key.reserve(prefix_.size() + leaf_name.size());
  key.append(prefix_).append(leaf_name);
  return key;
}

// ---- Leaves -------------------------------------------------------------------------------------

std::optional<std::string> KeyView::value(const layout::LeafName& leaf) {
  std::string buffer;
  return std::optional<std::string>(value_in(leaf.policy, record(leaf), buffer));
}

bool KeyView::has_value(const layout::LeafName& leaf) {
  std::string buffer;
  return value_in(leaf.policy, record(leaf), buffer).has_value();
}

bool KeyView::may_have_value(const layout::LeafName& leaf) {
  if (!may_revive()) return has_value(leaf);
  const auto object = keyspace_.replica().decode(record(leaf));
  record_error(object.status());
  return object.ok() && std::any_of(object->versions.begin(), object->versions.end(), is_value);
}

Object KeyView::string_metadata() {
  const std::string_view stored = record(layout::kStringLeaf);
  if (stored.empty()) return {};
  return without_hidden(layout::kStringLeaf.policy, keyspace_.leaves().decode_metadata(stored));
}

void KeyView::visit_values(const storage::KeyRange& range, CachedKey::Visitor visit) {
  std::string buffer;
  visit_records(range, [&](std::string_view leaf, std::string_view record) {
    const auto value = value_in(layout::policy_named(leaf), record, buffer);
    return status_.ok() && (!value.has_value() || visit(leaf, *value));
  });
}

// The leaves of an element are stored in this order: increment, assigned value, expiry.
void KeyView::visit_elements(const storage::KeyRange& range,
                             absl::FunctionRef<bool(Element&)> visit) {
  std::optional<Element> current;
  bool goes_on = true;
  visit_values(range, [&](std::string_view leaf, std::string_view value) {
    if (layout::is_field_expiry_name(leaf) && current.has_value() &&
        layout::element_of(layout::field_value_beside(leaf, PolicyKind::kRegister)) ==
            current->name)
      current->expires_ms = field_expiry(leaf);
    std::optional<std::string> name = layout::element_of(leaf);
    if (!name.has_value()) return true;
    if (!current.has_value() || current->assigned.has_value() || current->name != *name) {
      if (current.has_value()) goes_on = visit(*current);
      current.emplace(Element{*std::move(name)});
    }
    const bool is_increment = layout::policy_named(leaf) == PolicyKind::kCounter;
    (is_increment ? current->increment : current->assigned).emplace(value);
    return goes_on;
  });
  if (current.has_value() && goes_on) visit(*current);
}

// ---- Records ------------------------------------------------------------------------------------

// deletes() comes first here and below: it may read, which would invalidate a record.
std::string_view KeyView::record(const layout::LeafName& leaf) {
  if (deletes().is_everything || !status_.ok()) return {};
  const auto record = keyspace_.leaves().record(view_, prefix_, leaf.name);
  record_error(record.status());
  return record.ok() ? *record : std::string_view();
}

void KeyView::visit_records(std::string_view from, std::string_view end, CachedKey::Visitor visit) {
  if (deletes().is_everything || !status_.ok()) return;
  record_error(keyspace_.leaves().visit_records(view_, prefix_, from, end, visit));
}

void KeyView::visit_records(const storage::KeyRange& range, CachedKey::Visitor visit) {
  const std::string_view end = range.end;
  visit_records(std::string_view(range.from).substr(prefix_.size()),
                end.starts_with(prefix_) ? end.substr(prefix_.size()) : "", visit);
}

void KeyView::visit_records_except_segments(std::string_view from, CachedKey::Visitor visit) {
  bool has_segments = false;
  visit_records(from, "", [&](std::string_view leaf, std::string_view record) {
    has_segments = leaf.front() == layout::kSegmentField;
    return !has_segments && visit(leaf, record);
  });
  if (has_segments) visit_records(layout::kSegmentsEnd, "", visit);
}

std::optional<std::string_view> KeyView::value_in(PolicyKind policy, std::string_view record,
                                                  std::string& buffer) {
  if (record.empty()) return std::nullopt;
  if (policy == PolicyKind::kRegister || policy == PolicyKind::kSet)
    if (const auto plain = storage::read_plain(record); plain.has_value())
      return hides(*plain) ? std::nullopt : plain->value;
  Object object = decode(policy, record);
  if (object.versions.empty()) return std::nullopt;
  std::vector<Version> versions = kv::policy(policy).shown(std::move(object.versions));
  if (versions.empty() || !versions.front().value.has_value()) return std::nullopt;
  return buffer = *std::move(versions.front().value);
}

std::optional<storage::PlainRecord> KeyView::plain_in(std::string_view record) {
  if (record.empty()) return std::nullopt;
  const auto plain = storage::read_plain(record);
  return plain.has_value() && hides(*plain) ? std::nullopt : plain;
}

bool KeyView::hides(const storage::PlainRecord& version) {
  return !hidden().empty() &&
         hidden().has(policy(PolicyKind::kRegister), {version.dot, version.hlc, ""});
}

Object KeyView::decode(PolicyKind policy, std::string_view record) {
  if (record.empty()) return {};
  return without_hidden(policy, keyspace_.replica().decode(record));
}

Object KeyView::without_hidden(PolicyKind policy, absl::StatusOr<Object> object) {
  record_error(object.status());
  if (!object.ok()) return {};
  if (!hidden().empty()) hidden().erase_from(kv::policy(policy), *object);
  return *std::move(object);
}

std::optional<std::uint64_t> KeyView::stored_digest() {
  if (!hidden().empty() || !status_.ok()) return std::nullopt;
  const auto digest = keyspace_.leaves().digest(view_, prefix_);
  record_error(digest.status());
  return digest.value_or(0);
}

}  // namespace kv
