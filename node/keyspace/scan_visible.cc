#include "node/keyspace/scan_visible.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"
#include "node/base/number.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/storage/keys.h"
#include "proto/shared/fixed_point.h"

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

bool has_decimal_increments(const ReadItem& item) {
  return storage::policy_of(item.key).adds() &&
         !to_number(item.versions.front().value.value_or("0")).has_value();
}

// Clients before version 0.4.0 add only 64-bit integers to an assigned value, and their backups would
// silently lack other increments. So those are returned as a part of that value, whose leaf follows theirs.
void append_visible(std::vector<ReadItem>& items, ReadItem next) {
  if (!items.empty() && has_decimal_increments(items.back())) {
    std::string assigned_leaf = items.back().key;
    assigned_leaf.back() = static_cast<char>(PolicyKind::kRegister);
    if (next.key == assigned_leaf) {
      std::optional<std::string>& value = next.versions.front().value;
      value = with_increments(std::move(value), items.back().versions.front().value);
      items.pop_back();
    }
  }
  items.push_back(std::move(next));
}

}  // namespace

ScannedKey::ScannedKey(std::string_view prefix, WallMs now, storage::KeyRange chunk,
                       std::span<const ReadItem> items)
    : prefix_(prefix), now_(now), chunk_(std::move(chunk)), already_read_{chunk_} {
  for (const ReadItem& item : items) store(item);
}

void ScannedKey::add(storage::KeyRange range, std::span<const ReadItem> items) {
  for (const ReadItem& item : items)
    if (first_unread(item.key) == item.key) store(item);
  const auto place =
      std::ranges::upper_bound(already_read_, range.from, {}, &storage::KeyRange::from);
  already_read_.insert(place, std::move(range));
  missing_.clear();
  // Dead fields outside the chunk are forgotten, so a search through many needs little memory.
  for (const ReadItem& item : items) {
    if (!layout::is_field_expiry(item.key)) continue;
    const storage::KeyRange leaves = range_of_field(item.key);
    const bool is_outside = leaves.end <= chunk_.from || leaves.from >= chunk_.end;
    if (is_outside && first_unread(leaves.from) >= leaves.end &&
        !KeyView::is_live(stored_field(item.key), now_))
      erase(leaves);
  }
}

void ScannedKey::replace(const storage::KeyRange& range, std::span<const ReadItem> items) {
  erase(range);
  for (const ReadItem& item : items) store(item);
  type_.reset();
  missing_.clear();
}

void ScannedKey::store(const ReadItem& item) {
  const bool is_expiry = layout::is_field_expiry(item.key) || layout::is_expiry(item.key);
  leaves_[item.key] = is_expiry ? layout::expiry_ms(item.versions.front().value.value_or("")) : 0;
}

void ScannedKey::erase(const storage::KeyRange& range) {
  leaves_.erase(leaves_.lower_bound(range.from), leaves_.lower_bound(range.end));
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

std::int64_t ScannedKey::stored_expiry(const std::string& expiry_leaf) const {
  const auto found = leaves_.find(expiry_leaf);
  return found == leaves_.end() ? 0 : found->second;
}

JoinedLeaves::Field ScannedKey::stored_field(const std::string& expiry_leaf) const {
  const auto value = leaves_.lower_bound(range_of_field(expiry_leaf).from);
  return {.has_value = value != leaves_.end() && value->first < expiry_leaf,
          .expires_ms = stored_expiry(expiry_leaf)};
}

std::optional<std::int64_t> ScannedKey::key_expiry(const std::string& expiry_leaf) {
  if (!require({expiry_leaf, storage::next_key(expiry_leaf)})) return std::nullopt;
  return stored_expiry(expiry_leaf);
}

std::optional<JoinedLeaves::Field> ScannedKey::field(const std::string& expiry_leaf, Need need) {
  const storage::KeyRange range = range_of_field(expiry_leaf);
  const bool is_read = need == Need::kRequired ? require(range) : search(range);
  if (!is_read) return std::nullopt;
  return stored_field(expiry_leaf);
}

bool ScannedKey::any_leaf(char kind, absl::FunctionRef<bool(const std::string& leaf)> matches) {
  const storage::KeyRange range{prefix_ + kind, storage::prefix_end(prefix_ + kind)};
  for (auto it = leaves_.lower_bound(range.from); it != leaves_.end() && it->first < range.end;
       ++it)
    if (matches(it->first)) return true;
  search(range);
  return false;
}

VisibleScan::VisibleScan(ClientScan scan, WallMs now)
    : scan_(std::move(scan)),
      request_(scan_),
      now_(now),
      owed_expiry_(expiry_of_field_before(scan_.from)) {
  // Each replica hides leaves by what it knows of the key's other leaves, and a join leaf by leaf
  // would take them for deleted. A key that one replica has reused after it expired, while another
  // has renewed it, would lose its elements.
  request_.from_one_replica = true;
}

std::optional<ClientReadReply> VisibleScan::on_reply(ClientReadReply reply) {
  if (reply.code != absl::StatusCode::kOk) return reply;
  if (scan_.session.has_value()) chunk_.session.join(reply.session);
  if (reread_ == Reread::kRequested) {
    on_reread(std::move(reply));
  } else if (key_.has_value()) {
    key_->add(range_covered(request_, reply), reply.items);
    looked_up_.join(reply.session);
  } else {
    covered_ = range_covered(request_, reply);
    chunk_ = std::move(reply);
  }
  if (!filter()) return std::nullopt;
  return finish();
}

bool VisibleScan::filter() {
  while (is_visible_.size() < chunk_.items.size()) {
    if (is_visible_.size() == key_end_) {
      if (must_reread()) break;
      begin_key();
    }
    const std::string& leaf = chunk_.items[is_visible_.size()].key;
    const bool is_visible = leaf == owed_expiry_ || key_->is_visible(leaf);
    if (key_->missing().empty()) {
      is_visible_.push_back(is_visible);
    } else if (key_begin_ == 0 && begins_cut_field(is_visible_.size())) {
      // The next chunk has all of the field.
      key_end_ = is_visible_.size();
      chunk_.items.resize(key_end_);
      chunk_.last = chunk_.items.back().key;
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
  if (!must_reread()) return true;
  reread();
  return false;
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
  key_.emplace(prefix, now_, covered_, items.subspan(key_begin_, key_end_ - key_begin_));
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
  // Only the reply to a request with a session names the writes that its replicas have processed.
  if (scan_.use == SnapshotUse::kNone && !request_.session.has_value()) request_.session.emplace();
}

bool VisibleScan::must_reread() const {
  return scan_.use == SnapshotUse::kNone && reread_ == Reread::kNotStarted && key_begin_ == 0 &&
         lookups_ > 0 &&
         std::find(is_visible_.begin(), is_visible_.end(), true) != is_visible_.end();
}

// Once suffices. A leaf that is read after the lookups either existed during them, so that they
// apply to it, or has been written since, and was visible then.
void VisibleScan::reread() {
  reread_ = Reread::kRequested;
  const storage::KeyRange key = layout::siblings_of(chunk_.items.front().key);
  request_.from = std::max(scan_.from, key.from);
  request_.end = std::min(range_covered(scan_, chunk_).end, key.end);
  request_.max_items = scan_.max_items;
  request_.max_bytes = scan_.max_bytes;
  // Other replicas may answer this time. They must know of any delete that a lookup has seen.
  request_.session->join(looked_up_);
}

void VisibleScan::on_reread(ClientReadReply reply) {
  reread_ = Reread::kDone;
  const auto is_same = [](const ReadItem& a, const ReadItem& b) {
    return a.key == b.key && a.versions == b.versions;
  };
  if (std::ranges::equal(reply.items, std::span(chunk_.items).first(key_end_), is_same)) return;
  key_->replace(range_covered(request_, reply), reply.items);
  if (reply.more) {
    chunk_.more = true;
    chunk_.last = std::move(reply.last);
  } else if (key_end_ < chunk_.items.size()) {
    // The key may have grown, so the later keys might exceed the chunk's limits.
    chunk_.more = true;
    chunk_.last = storage::collection_prefix(chunk_.items[key_end_].key);
  }
  chunk_.items = std::move(reply.items);
  key_end_ = chunk_.items.size();
  is_visible_.clear();
}

ClientReadReply VisibleScan::finish() {
  std::vector<ReadItem> all = std::exchange(chunk_.items, {});
  // Decimal increments at the end are left to the next chunk, which also has their assigned value.
  if (chunk_.more && all.size() > 1 && is_visible_.size() == all.size() &&
      has_decimal_increments(all.back())) {
    is_visible_.pop_back();
    chunk_.last = all[all.size() - 2].key;
  }
  for (std::size_t i = 0; i < is_visible_.size(); ++i)
    if (is_visible_[i]) append_visible(chunk_.items, std::move(all[i]));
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
