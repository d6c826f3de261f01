#include "node/redis/key/write_buffer.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/segment_layout.h"

namespace kv::redis {
namespace {

absl::Status size_status(const char* what, std::size_t bytes, std::size_t limit) {
  if (bytes <= limit) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(what, " of ", bytes, " bytes; it takes 0 to ", limit));
}

}  // namespace

RedisReply check_string(const std::string& key, const std::string& value) {
  absl::Status status = size_status("key", key.size(), kMaxKeyBytes);
  if (status.ok()) status = size_status("value", value.size(), kMaxValueBytes);
  return status.ok() ? RedisReply{}
                     : RedisReply::error(absl::StrCat("ERR ", std::string(status.message())));
}

void WriteBuffer::clear_key() {
  change_.is_cleared = true;
  change_.writes.clear();
  unbound_segments_.clear();
  change_.expiry.reset();
}

void WriteBuffer::set_expiry(std::int64_t ms) { change_.expiry = std::min(ms, kMaxExpiresMs); }

// ---- Values and leaves --------------------------------------------------------------------------

void WriteBuffer::assign(const Place& place, std::string value, Preference preference) {
  check_size("value", value.size(), kMaxValueBytes);
  put_full_name(place);
  if (!view_.status().ok()) return;
  const layout::LeafName added = view_.leaf_at(place.path, PolicyKind::kCounter);
  bool has_increments = !change_.is_cleared && view_.may_have_value(added);
  if (KV_PLANTED(kSetKeepsAdditions)) has_increments = false;
  if (has_increments) put(added, std::nullopt);
  put(view_.leaf_at(place.path, PolicyKind::kRegister), std::move(value));
  if (view_.status().ok()) change_.writes.back().preference = preference;
}

void WriteBuffer::increment(const Place& place, std::int64_t by) {
  put_full_name(place);
  put(view_.leaf_at(place.path, PolicyKind::kCounter), absl::StrCat(by));
}

void WriteBuffer::remove(const Place& place) {
  for (const PolicyKind policy : {PolicyKind::kCounter, PolicyKind::kRegister})
    if (const layout::LeafName leaf = view_.leaf_at(place.path, policy); view_.may_have_value(leaf))
      put(leaf, std::nullopt);
  if (place.full_name.has_value()) put(view_.leaf_at(name_leaf(place.path.back())), std::nullopt);
}

void WriteBuffer::put(const layout::LeafName& leaf, std::optional<std::string> value) {
  if (view_.status().ok())
    change_.writes.push_back({view_.storage_key(leaf.name), std::move(value)});
}

void WriteBuffer::put_full_name(const Place& place) {
  if (!place.full_name.has_value()) return;
  check_size("name", place.full_name->size(), kMaxValueBytes);
  put(view_.leaf_at(name_leaf(place.path.back())), place.full_name);
}

void WriteBuffer::check_size(const char* what, std::size_t bytes, std::size_t limit) {
  if (bytes > limit && view_.status().ok()) view_.record_error(size_status(what, bytes, limit));
}

// ---- Segments -----------------------------------------------------------------------------------

void WriteBuffer::put_segment(std::optional<Dot> base, std::size_t index, std::string bytes) {
  KV_MARK(kSegmentWritten);
  forbid_splitting();
  if (!base.has_value()) {
    unbound_segments_.emplace_back(index, std::move(bytes));
    return;
  }
  put({layout::segment_name({*base, index}), PolicyKind::kRegister}, std::move(bytes));
}

void WriteBuffer::bind_segments(Dot base) {
  for (auto& [index, bytes] : std::exchange(unbound_segments_, {}))
    put_segment(base, index, std::move(bytes));
}

const Clock* WriteBuffer::bases_to_delete() const {
  if (losing_bases_.empty() || !has_pending()) return nullptr;
  return layout::is_segment(change_.writes[taken_].leaf) ? &losing_bases_ : nullptr;
}

// ---- Batches ------------------------------------------------------------------------------------

KeyChange& WriteBuffer::finish() {
  if (view_.has_expired(change_.expiry.value_or(0))) clear_key();
  return change_;
}

std::span<LeafWrite> WriteBuffer::take_batch(std::size_t most) {
  const std::span<LeafWrite> pending = std::span(change_.writes).subspan(taken_);
  std::size_t count = std::min(pending.size(), most);
  // The delete of a value's increments stays with the assignment that replaces them.
  if (count < pending.size() && storage::policy_of(pending[count - 1].leaf).adds()) ++count;
  // An expiry stays with the value that it applies to.
  if (count < pending.size() && layout::is_field_expiry(pending[count].leaf)) ++count;
  while (count < pending.size() && layout::is_expiry(pending[count].leaf)) ++count;
  taken_ += count;
  return pending.first(count);
}

std::vector<LeafWrite> WriteBuffer::take_pending() {
  if (!has_pending()) return {};
  change_.writes.erase(change_.writes.begin(),
                       change_.writes.begin() + static_cast<std::ptrdiff_t>(taken_));
  taken_ = 0;
  return std::exchange(change_.writes, {});
}

}  // namespace kv::redis
