#include "client/cli/records/redis_keys.h"

#include <absl/strings/numbers.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "proto/shared/fixed_point.h"

namespace kv::cli {

std::optional<Record> RedisKeys::add(Record piece) {
  if (!piece.leaf.has_value() || piece.leaf->path.empty()) return piece;
  client::Leaf& leaf = *piece.leaf;
  const std::string& kind = leaf.path.front();
  if (piece.key != key_) {
    key_ = piece.key;
    kind_.clear();
    expires_ms_ = 0;
    lasting_ = 0;
    last_field_ms_ = 0;
    names_.clear();
  }
  if (kind == "N" && leaf.path.size() == 2) {
    names_[leaf.path[1]] = std::move(piece.value);
    return std::nullopt;
  }
  if (kind == "E") return std::nullopt;  // what its time is for
  if (kind == "e") {
    if (!absl::SimpleAtoi(piece.value, &expires_ms_)) expires_ms_ = 0;
    return std::nullopt;
  }
  if (kind == "h" && leaf.path.size() == 3) {
    add_field_time(piece);
    return std::nullopt;
  }
  // A partition may have left a key with pieces of several types. It is a string if it has a value, else of the first type.
  // Only nodes before version 0.4.0 send the losing types.
  if (!kind_.empty() && kind != kind_ && kind != "v" && !may_have_expired()) return std::nullopt;
  kind_ = kind;
  piece.expires_ms = expires_ms_;
  std::string& name = leaf.path.size() == 2 ? leaf.path[1] : leaf.element;
  if (const auto whole = names_.find(name); whole != names_.end()) name = whole->second;
  const bool is_added = leaf.policy == "counter";
  leaf.policy.clear();
  if (was_added_ && last_.has_value() && last_->key == piece.key && last_->leaf == leaf) {
    last_->value = *with_increments(std::move(piece.value), last_->value);
    was_added_ = false;
    return std::nullopt;
  }
  was_added_ = is_added;
  ++lasting_;
  return std::exchange(last_, std::move(piece));
}

// It follows its field, unless that was deleted.
void RedisKeys::add_field_time(const Record& piece) {
  if (!piece.leaf.has_value() || !last_.has_value() || !last_->leaf.has_value()) return;
  std::string name = piece.leaf->path[1];
  if (const auto whole = names_.find(name); whole != names_.end()) name = whole->second;
  auto& path = last_->leaf->path;
  std::int64_t ms = 0;
  if (last_->key != piece.key || path.size() != 2 || path[1] != name ||
      !absl::SimpleAtoi(piece.value, &ms))
    return;
  path.push_back(piece.value);
  --lasting_;
  last_field_ms_ = std::max(last_field_ms_, ms);
}

// Then the key may have another type by now. An import skips expired fields, so in doubt both go.
bool RedisKeys::may_have_expired() const {
  constexpr std::chrono::minutes kClocksApart{1};
  const auto latest = std::chrono::system_clock::now().time_since_epoch() + kClocksApart;
  return lasting_ == 0 &&
         last_field_ms_ <= std::chrono::duration_cast<std::chrono::milliseconds>(latest).count();
}

std::optional<Record> RedisKeys::take_last() { return std::exchange(last_, std::nullopt); }

}  // namespace kv::cli
