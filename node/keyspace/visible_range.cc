#include "node/keyspace/visible_range.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "node/keyspace/key_view.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/keyspace/layout/key_layout.h"
#include "node/keyspace/layout/segment_layout.h"

namespace kv {
namespace {

// The steps that turn stored items into the answer to a scan.
class RangeAnswer {
 public:
  RangeAnswer(const Keyspace& keyspace, const storage::View& view, WallMs now,
              std::string_view from)
      : keyspace_(keyspace), view_(view), now_(now), from_(from) {}

  // Reads the TTL of the key that `leaf` belongs to, unless it is known. That must precede the other
  // steps for the key. `only_in_string`: see KeyExpiry::read().
  absl::Status read_ttl(const std::string& leaf, bool only_in_string) {
    const std::string_view prefix = storage::collection_prefix(leaf);
    if (last_key_ == prefix) return absl::OkStatus();
    last_key_ = prefix;
    const auto ttls = keyspace_.key_expiry().read(view_, leaf, only_in_string);
    if (!ttls.ok()) return ttls.status();
    // Before format 3, only the coordinator decides whether a key has expired.
    const WallMs at = has_ttl_records(keyspace_.replica()) ? now_ : WallMs{};
    auto life = keyspace_.key_expiry().lifetime(view_, prefix, *ttls, at);
    if (!life.ok()) return life.status();
    if (life->has_ended()) {
      storage::Bucket database{PolicyKind::kRedis, std::string(storage::bucket_of(leaf))};
      database.layout = storage::layout_of(leaf);
      KeyView key(keyspace_, view_, now_, database, storage::collection_of(leaf));
      // A key that has expired as a whole is returned as it last was, so that deletes can find it.
      if (key.is_expired()) {
        life->deadline = life->passed;
        life->horizon = lifetime_at(ttls->records, life->passed.ms - 1).horizon;
      }
      if (!key.status().ok()) return key.status();
    }
    if (life->hides_versions() || life->deadline.ms != 0) lifetimes_.emplace(prefix, *life);
    return absl::OkStatus();
  }

  // Calls read_ttl() for each key, and inserts an empty leaf `e` where a key with a TTL has none.
  // `named`: see register_named_by().
  absl::Status add_expiry_leaves(std::vector<Item>& items, const std::string& named) {
    absl::Status status;
    const auto add = [&](const std::string& expiry) {
      if (expiry < from_ || (!items.empty() && items.back().key >= expiry)) return;
      if (lifetime_of(expiry).deadline.ms != 0) items.push_back({expiry, {}, {}});
    };
    for (Item& item : std::exchange(items, {})) {
      if (layout::is_redis(item.key)) {
        const std::string expiry = layout::beside(item.key, layout::kExpiryField);
        status =
            read_ttl(item.key, expiry < item.key && from_ <= storage::collection_prefix(item.key));
        if (!status.ok()) return status;
        if (expiry < item.key) add(expiry);
      }
      items.push_back(std::move(item));
    }
    if (named.empty() || !layout::is_expiry(named)) return status;
    status = read_ttl(named, false);
    add(named);
    return status;
  }

  // Removes hidden versions and internal leaves, and puts the key's expiry into leaf `e`.
  absl::Status normalize(const std::string& leaf, Object& object) const {
    if (!layout::is_redis(leaf)) return absl::OkStatus();
    const Lifetime& life = lifetime_of(leaf);
    if (!layout::holds_contents(leaf[storage::collection_prefix(leaf).size()])) {
      object.versions.clear();
      if (layout::is_expiry(leaf) && life.deadline.ms != 0)
        object.versions.push_back(
            {life.deadline.dot, life.deadline.hlc, std::to_string(life.deadline.ms)});
      return absl::OkStatus();
    }
    const auto hidden = keyspace_.lazy_deletes().hidden_in_leaf(view_, leaf);
    if (!hidden.ok()) return hidden.status();
    hidden->erase_from(leaf, object);
    if (life.hides_versions())
      Hidden{{}, {}, life.horizon}.erase_from(storage::policy_of(leaf), object);
    return absl::OkStatus();
  }

  absl::Status normalize(std::vector<Item>& items) const {
    for (Item& item : items) {
      const absl::Status status = normalize(item.key, item.object);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // Reduces each field's expiry to the effective one, without the dot that binds it to a value.
  absl::Status normalize_field_expiries(std::vector<Item>& items) const {
    for (Item& item : items) {
      if (!layout::is_field_expiry(item.key)) continue;
      const auto field =
          keyspace_.field_expiry().read(view_, item.key, lifetime_of(item.key).horizon);
      if (!field.ok()) return field.status();
      std::erase_if(item.object.versions,
                    [&](const Version& each) { return each.dot != field->effective; });
      for (Version& each : item.object.versions) each.value = std::to_string(field->expires.ms);
    }
    return absl::OkStatus();
  }

  // Adds to each string's item the dots of segments whose base has not arrived here. They tell the
  // coordinator if a replica that has the base lacks these segments.
  absl::Status name_early_segments(std::vector<Item>& items, const std::string& named) const {
    if (keyspace_.replica().voted_format() < 2) return absl::OkStatus();
    std::set<std::string> strings;
    for (const Item& item : items) {
      // The page may end between a string and its segments.
      const bool is_last = &item == &items.back() && layout::is_redis(item.key);
      if (!is_last && !layout::is_segment(item.key)) continue;
      std::string key = layout::beside(item.key, layout::kStringField);
      if (from_ <= key && key <= item.key) strings.insert(std::move(key));
    }
    if (!named.empty() && layout::is_string(named)) strings.insert(named);

    for (const std::string& key : strings) {
      const auto at = std::ranges::lower_bound(items, key, {}, &Item::key);
      const bool is_stored = at != items.end() && at->key == key;
      Item absent{key, {}, {}};
      const absl::Status status = name_early_segments_of(is_stored ? *at : absent);
      if (!status.ok()) return status;
      if (!absent.dots.empty()) items.insert(at, std::move(absent));
    }
    return absl::OkStatus();
  }

  // Moves the bytes of segments into their strings, and drops the items that then exceed `max_bytes`.
  absl::Status fold_segments(std::size_t max_bytes, std::vector<Item>& items, bool& more) const {
    std::size_t bytes = 0;
    bool has_folded = false;
    for (auto item = items.begin(); item != items.end(); ++item) {
      if (has_folded && bytes >= max_bytes) {
        items.erase(item, items.end());
        more = true;
        break;
      }
      if (layout::is_segment(item->key)) item->object.versions.clear();
      for (Version& version : item->object.versions) {
        if (layout::may_have_segments(version) && layout::is_string(item->key)) {
          const absl::Status folded = fold_into(*item, version.dot, &*version.value);
          if (!folded.ok()) return folded;
          has_folded |= !item->dots.empty();
        }
        if (version.value.has_value()) bytes += version.value->size();
      }
    }
    return absl::OkStatus();
  }

  // Removes the expiry of each key of which only TTL records are left, since no client could delete
  // it. The items are all that is stored before the storage key `end`, which is empty for "no bound".
  void drop_lone_expiries(std::vector<Item>& items, std::string_view end) const {
    for (auto item = items.begin(); item != items.end(); ++item) {
      if (!layout::is_expiry(item->key) ||
          lifetime_of(item->key).deadline.leaf != layout::kTtlField)
        continue;
      const std::string key_end = layout::siblings_of(item->key).end;
      if (!end.empty() && end < key_end) continue;
      const auto next = std::find_if(item + 1, items.end(), [&](const Item& each) {
        return each.key >= key_end || std::ranges::any_of(each.object.versions, is_value);
      });
      if (next == items.end() || next->key >= key_end) item->object.versions.clear();
    }
  }

 private:
  const Lifetime& lifetime_of(std::string_view leaf) const {
    static constexpr Lifetime kPermanent{};
    const auto found = lifetimes_.find(storage::collection_prefix(leaf));
    return found == lifetimes_.end() ? kPermanent : found->second;
  }

  // If `base` has segments, adds its dot and theirs to the item, and copies their bytes into
  // `value` unless that is null.
  absl::Status fold_into(Item& item, Dot base, std::string* value) const {
    const std::string_view prefix = storage::collection_prefix(item.key);
    const std::string from = std::string(prefix) + layout::segments_of(base);
    std::vector<Item> segments;
    bool more = false;
    absl::Status status = keyspace_.replica().read_range(view_, from, storage::prefix_end(from),
                                                         SIZE_MAX, SIZE_MAX, segments, more);
    if (status.ok()) status = normalize(segments);
    if (!status.ok()) return status;
    for (const Item& each : segments) {
      const auto segment = layout::segment_named(std::string_view(each.key).substr(prefix.size()));
      const Version* latest = latest_of(each.object.versions);
      if (!segment.has_value() || latest == nullptr || !latest->value.has_value()) continue;
      if (value != nullptr) layout::lay_over(*value, segment->index, *latest->value);
      item.dots.add(base);
      item.dots.add(latest->dot);
    }
    return absl::OkStatus();
  }

  absl::Status name_early_segments_of(Item& item) const {
    for (std::string from;;) {
      const auto run =
          keyspace_.segments().next_run(view_, storage::collection_prefix(item.key), from);
      if (!run.ok() || !run->has_value()) return run.status();
      from = (*run)->range.end;
      if (keyspace_.replica().clock().contains((*run)->base)) continue;  // Stored or superseded.
      const absl::Status status = fold_into(item, (*run)->base, nullptr);
      if (!status.ok()) return status;
    }
  }

  const Keyspace& keyspace_;
  const storage::View& view_;
  const WallMs now_;
  const std::string_view from_;
  std::string last_key_;  // The prefix of the key whose TTL was read last.
  std::map<std::string, Lifetime, std::less<>> lifetimes_;  // Of the keys with TTLs, by prefix.
};

// If the range begins at one path of a key, returns the storage key of the register at that path,
// and otherwise an empty string. What makes up that leaf may be stored outside the range.
std::string register_named_by(std::string_view from, std::string_view end) {
  std::string leaf = std::string(from) + static_cast<char>(PolicyKind::kRegister);
  if (leaf >= end || !storage::is_leaf_key(leaf)) leaf.clear();
  return leaf;
}

// Like Replica::read_range(), but does not read the keys that a flush is known to hide entirely.
absl::Status read_unflushed(const Keyspace& keyspace, const storage::View& view,
                            std::string_view from, std::string_view end, std::size_t max_items,
                            std::size_t max_bytes, std::vector<Item>& items, bool& more) {
  const Replica& replica = keyspace.replica();
  const auto pending = keyspace.lazy_deletes().pending_flush(view, from);
  if (!pending.ok()) return pending.status();
  const Flush* const flush = *pending;
  // The context of a hidden object may supersede a version in another replica's answer.
  const bool needs_contexts = !replica.peers().empty() && replica.contexts().may_be_ahead();
  if (flush == nullptr || !flush->written.has_value() || needs_contexts || end.empty() ||
      end > storage::prefix_end(layout::flushed_prefix(flush->lazy_delete.storage_key)))
    return replica.read_range(view, from, end, max_items, max_bytes, items, more);

  more = false;
  const auto read_part = [&](std::string_view part_from, std::string_view part_end) {
    part_from = std::max(part_from, from);
    part_end = std::min(part_end, end);
    if (part_from >= part_end) return absl::OkStatus();
    const std::size_t before = items.size();
    absl::Status read =
        replica.read_range(view, part_from, part_end, max_items, max_bytes, items, more);
    for (std::size_t i = before; i < items.size(); ++i)
      max_bytes -= std::min(max_bytes, item_bytes(items[i]));
    return read;
  };
  absl::Status status = read_part(from, flush->first);
  // Ahead of the sweep, only keys that were written after the flush can exist.
  auto key = flush->written->lower_bound(from);
  if (key != flush->written->begin()) --key;  // The range may begin within this key.
  for (; status.ok() && !more && key != flush->written->end() && *key < end; ++key)
    status = read_part(*key, storage::prefix_end(*key));
  return status;
}

}  // namespace

absl::StatusOr<Object> read_visible_object(const Keyspace& keyspace, const storage::View& view,
                                           WallMs now, const std::string& key) {
  auto object = keyspace.replica().read(view, key);
  if (!object.ok() || !layout::is_redis(key)) return object;
  RangeAnswer answer(keyspace, view, now, key);
  absl::Status status = answer.read_ttl(key, false);
  if (status.ok()) status = answer.normalize(key, *object);
  if (!status.ok()) return status;
  return object;
}

absl::Status read_visible_range(const Keyspace& keyspace, const storage::View& view, WallMs now,
                                std::string_view from, std::string_view end, std::size_t max_items,
                                std::size_t max_bytes, std::vector<Item>& items, bool& more) {
  absl::Status status =
      read_unflushed(keyspace, view, from, end, max_items, max_bytes, items, more);
  if (!status.ok()) return status;
  const std::string named = more ? "" : register_named_by(from, end);
  RangeAnswer answer(keyspace, view, now, from);
  status = answer.add_expiry_leaves(items, named);
  if (status.ok()) status = answer.normalize(items);
  if (status.ok()) status = answer.normalize_field_expiries(items);
  if (status.ok()) status = answer.name_early_segments(items, named);
  if (status.ok()) status = answer.fold_segments(max_bytes, items, more);
  if (status.ok() && !items.empty())
    answer.drop_lone_expiries(items, more ? std::string_view(items.back().key) : end);
  return status;
}

}  // namespace kv
