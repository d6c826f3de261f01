#include "node/coordinator/scans/scan_visible.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// Bounds the time for one chunk. So many reads pass up to 100,000 dead leaves of a key.
constexpr std::size_t kMostReadsOfKey = 16;
// Two small lookups mostly suffice: for the expiry, and for a string. Further ones grow.
constexpr std::size_t kSmallLookups = 2;
constexpr std::size_t kSmallLookupItems = 4;
constexpr std::size_t kLookupGrowth = 4;
constexpr std::size_t kLookupBytesPerItem = 512;

storage::KeyRange range_covered(const ClientScan& scan, const ClientReadReply& reply) {
  return {scan.from, reply.more ? storage::next_key(reply.last) : scan.end};
}

// Returns the range that holds a hash field's value leaves and its expiry leaf.
storage::KeyRange range_of_field(const std::string& expiry_leaf) {
  return {layout::field_value_beside(expiry_leaf, PolicyKind::kCounter),
          storage::next_key(expiry_leaf)};
}

// If `from` directly follows a leaf of a hash field, returns the expiry leaf of that field.
std::string expiry_of_field_before(std::string_view from) {
  if (!from.ends_with('\0')) return "";
  from.remove_suffix(1);
  return storage::is_leaf_key(from) ? layout::field_expiry_key(from) : "";
}

}  // namespace

void ScannedKey::add(storage::KeyRange range, std::span<const ReadItem> items) {
  std::vector<const std::string*> expired_fields;
  for (const ReadItem& item : items) {
    if (first_unread(item.key) != item.key) continue;
    const bool is_of_field = layout::is_field_expiry(item.key);
    std::int64_t& ms = leaves_[item.key];
    if (is_of_field || layout::is_expiry(item.key))
      ms = layout::expiry_ms(item.versions.front().value.value_or(""));
    if (is_of_field && KeyView::has_expired(ms, now_)) expired_fields.push_back(&item.key);
  }
  const auto place =
      std::ranges::upper_bound(already_read_, range.from, {}, &storage::KeyRange::from);
  already_read_.insert(place, std::move(range));
  missing_.clear();
  // Expired fields are forgotten, so a search through many of them needs little memory.
  for (const std::string* expiry : expired_fields)
    if (const auto field = range_of_field(*expiry); first_unread(field.from) >= field.end)
      leaves_.erase(leaves_.lower_bound(field.from), leaves_.lower_bound(field.end));
}

std::string_view ScannedKey::first_unread(std::string_view from) const {
  for (const storage::KeyRange& range : already_read_)
    if (range.from <= from && from < range.end) from = range.end;
  return from;
}

bool ScannedKey::require(const storage::KeyRange& range) {
  const std::string_view unread = first_unread(range.from);
  if (unread >= range.end) return true;
  if (missing_.empty()) missing_ = unread;
  return false;
}

bool ScannedKey::search(const storage::KeyRange& range) {
  if (already_read_.size() < kMostReadsOfKey) return require(range);
  const bool is_read = first_unread(range.from) >= range.end;
  has_given_up_ |= !is_read;
  return is_read;
}

bool ScannedKey::has_expired(const std::string& expiry_leaf) const {
  const auto found = leaves_.find(expiry_leaf);
  return found != leaves_.end() && KeyView::has_expired(found->second, now_);
}

bool ScannedKey::is_live_field(const std::string& expiry_leaf) const {
  const auto value = leaves_.lower_bound(range_of_field(expiry_leaf).from);
  return value != leaves_.end() && value->first < expiry_leaf && !has_expired(expiry_leaf);
}

bool ScannedKey::has_live_leaf(char field) {
  const storage::KeyRange range{prefix_ + field, storage::prefix_end(prefix_ + field)};
  for (auto it = leaves_.lower_bound(range.from); it != leaves_.end() && it->first < range.end;
       ++it) {
    const std::string expiry = layout::field_expiry_key(it->first);
    if (expiry.empty() || (search(range_of_field(expiry)) && is_live_field(expiry))) return true;
  }
  search(range);
  return false;
}

bool ScannedKey::is_visible(const std::string& leaf) {
  if (const std::string expiry = layout::field_expiry_key(leaf); !expiry.empty())
    if (!require(range_of_field(expiry)) || !is_live_field(expiry)) return false;
  if (!type_.has_value()) {
    const std::string expiry = layout::beside(leaf, layout::kExpiryField);
    if (!require({expiry, storage::next_key(expiry)}) || has_expired(expiry)) return false;
    const KeyType type = KeyView::winning_type([this](char field) { return has_live_leaf(field); });
    if (!missing_.empty()) return false;
    type_ = type;
  }
  // In doubt the expiry and the long names are returned: elements on later pages need them.
  const bool may_exist = type_ != KeyType::kNone || has_given_up_;
  if (layout::is_expiry(leaf)) return may_exist;
  const std::string_view name = std::string_view(leaf).substr(prefix_.size());
  if (name.front() != layout::kNameField)
    return type_ != KeyType::kNone && type_ == KeyView::type_of_leaf(name);
  if (type_ != KeyType::kHash) return may_exist && type_ != KeyType::kString;
  std::string value = leaf;
  value[prefix_.size()] = layout::kHashField;
  const std::string expiry = layout::field_expiry_beside(value);
  return !search(range_of_field(expiry)) || is_live_field(expiry);
}

VisibleScan::VisibleScan(ClientScan scan, WallMs now)
    : request_(std::move(scan)), now_(now), owed_expiry_(expiry_of_field_before(request_.from)) {
  // Each replica hides leaves by what it knows of the key's other leaves, and a join leaf by leaf
  // would take them for deleted. A key that one replica has reused after it expired, while another
  // has renewed it, would lose its elements.
  request_.from_one_replica = true;
}

std::optional<ClientReadReply> VisibleScan::on_reply(ClientReadReply reply) {
  if (reply.code != absl::StatusCode::kOk) return reply;
  if (key_.has_value()) {
    key_->add(range_covered(request_, reply), reply.items);
    chunk_.session.join(reply.session);
  } else {
    covered_ = range_covered(request_, reply);
    chunk_ = std::move(reply);
  }
  if (!filter()) return std::nullopt;
  return finish();
}

bool VisibleScan::filter() {
  while (is_visible_.size() < chunk_.items.size()) {
    if (is_visible_.size() == key_end_) begin_key();
    const std::string& leaf = chunk_.items[is_visible_.size()].key;
    const bool is_visible = leaf == owed_expiry_ || key_->is_visible(leaf);
    if (key_->missing().empty()) {
      is_visible_.push_back(is_visible);
    } else if (key_begin_ == 0 && begins_cut_field(is_visible_.size())) {
      chunk_.last =
          chunk_.items[is_visible_.size() - 1].key;  // The next chunk has all of the field.
      break;
    } else if (key_begin_ == 0) {
      look_up(key_->missing());
      return false;
    } else {
      // The chunk ends within this key. The next one begins with it, and mostly has all of it.
      chunk_.more = true;
      chunk_.last = storage::collection_prefix(leaf);
      is_visible_.resize(key_begin_);
      break;
    }
  }
  return true;
}

bool VisibleScan::begins_cut_field(std::size_t item) const {
  const std::string expiry = layout::field_expiry_key(chunk_.items[item].key);
  return item > 0 && chunk_.more && chunk_.last < expiry &&
         layout::field_expiry_key(chunk_.items[item - 1].key) != expiry;
}

void VisibleScan::begin_key() {
  const std::span<const ReadItem> items = chunk_.items;
  key_begin_ = key_end_;
  const std::string_view prefix = storage::collection_prefix(items[key_begin_].key);
  while (key_end_ < items.size() && items[key_end_].key.starts_with(prefix)) ++key_end_;
  key_.emplace(prefix, now_).add(covered_, items.subspan(key_begin_, key_end_ - key_begin_));
}

// It reads on towards the end of the key, which mostly answers the next questions too.
void VisibleScan::look_up(const std::string& from) {
  const std::size_t items =
      ++lookups_ <= kSmallLookups
          ? kSmallLookupItems
          : std::min<std::size_t>(request_.max_items * kLookupGrowth, kMaxScanPageItems);
  request_.from = from;
  request_.end = layout::siblings_of(from).end;
  request_.max_items = static_cast<std::uint32_t>(items);
  request_.max_bytes =
      static_cast<std::uint32_t>(std::min(items * kLookupBytesPerItem, kMaxScanPageBytes));
}

ClientReadReply VisibleScan::finish() {
  std::vector<ReadItem> all = std::exchange(chunk_.items, {});
  for (std::size_t i = 0; i < is_visible_.size(); ++i)
    if (is_visible_[i]) chunk_.items.push_back(std::move(all[i]));
  if (!chunk_.more) return std::move(chunk_);
  // The next chunk owes a field's expiry if it starts directly after a leaf of that field. If the
  // field was not returned, it must start a little later.
  const std::string cut = expiry_of_field_before(storage::next_key(chunk_.last));
  const std::string returned =
      chunk_.items.empty() ? owed_expiry_ : layout::field_expiry_key(chunk_.items.back().key);
  if (!cut.empty() && cut != returned) chunk_.last = storage::next_key(chunk_.last);
  return std::move(chunk_);
}

}  // namespace kv
