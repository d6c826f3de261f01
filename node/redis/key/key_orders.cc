#include "node/redis/key/key_orders.h"

#include <algorithm>
#include <utility>

#include "node/keyspace/layout/field_layout.h"
#include "node/redis/key/leaves.h"
#include "node/redis/table/arguments.h"
#include "proto/shared/fixed_point.h"

namespace kv::redis {

Order::Span expired_fields_in(const Order& fields, std::int64_t cutoff_ms) {
  const std::int64_t first_live = std::max<std::int64_t>(cutoff_ms, 0) + 1;
  return {fields.count_before(1, ""), fields.count_before(static_cast<double>(first_live), "")};
}

const Order& KeyOrders::of(char kind) {
  static const Order kEmpty;
  if (view_.is_expired() || !view_.status().ok()) return kEmpty;
  const auto some = [&](Order& into, const std::string& from, std::size_t& left) {
    return read_some(kind, into, from.empty() ? layout::ordered_prefix(view_.prefix(), kind) : from,
                     left);
  };
  const auto again = [&](Order& into, std::string_view leaf) { read_again(kind, into, leaf); };
  KeyCache& cache = view_.keyspace().cache();
  const KeyCache::Name key = cache_name();
  if (pinned_ == nullptr) pinned_ = cache.indexes(key);
  pinned_->use_horizon(view_.hidden().horizon);
  const Order* order = shared_->current({cache, key, kind, some, again}, pinned_, at_once_);
  if (order != nullptr && view_.status().ok()) return *order;
  if (!view_.status().ok()) cache.invalidate_indexes(key);
  if (view_.status().ok()) defer();
  return kEmpty;
}

std::size_t KeyOrders::element_count() {
  const auto* const kind =
      std::find_if(kCollections.begin(), kCollections.end(),
                   [&](const auto& each) { return each.second == view_.type(); });
  if (kind == kCollections.end()) return 0;
  return of(view_.type() == KeyType::kStream ? layout::kStreamEntries : kind->first).size();
}

void KeyOrders::defer() {
  is_deferred_ = true;
  view_.record_error(absl::UnavailableError("the key is large and has yet to be read"));
}

bool KeyOrders::is_in_memory(char kind) const {
  return Orders::has(view_.keyspace().cache(), cache_name(), kind);
}

ElementIndex::FieldCounts KeyOrders::count_fields(std::int64_t cutoff_ms) {
  const Order& fields = of(layout::kHashField);
  const Order::Span expired = expired_fields_in(fields, cutoff_ms);
  FieldCounts counts{.live = fields.size() - expired.size(), .expired = expired.size()};
  // Fields without a TTL have the score 0, and come before the expired ones.
  if (counts.live > 0 && expired.first == 0)
    counts.last_expiry_ms = static_cast<std::int64_t>(fields.at(fields.size() - 1).score);
  return counts;
}

std::optional<std::string> KeyOrders::read_some(char kind, Order& order, const std::string& from,
                                                std::size_t& left) {
  constexpr std::size_t kBytesAtOnce = 1 << 20;
  std::optional<std::string> next;
  std::size_t bytes = 0;
  std::string buffer;
  std::pair<std::string, std::string> added;  // The last member with an increment, and its sum.
  const auto add = [&](std::string_view leaf, std::string_view record) {
    const PolicyKind policy = layout::policy_named(leaf);
    std::optional<std::string> name = layout::element_of(leaf);
    // Never stop between a member's increment and its assigned score, which follows it.
    if (bytes > 0 && (left == 0 || bytes >= kBytesAtOnce) && name != added.first) {
      next = view_.storage_key(leaf);
      return false;
    }
    left -= std::min<std::size_t>(left, 1);
    bytes += leaf.size() + record.size();
    const auto value = view_.value_in(policy, record, buffer);
    if (!value.has_value()) return view_.status().ok();
    if (layout::is_field_expiry_name(leaf)) read_again(kind, order, leaf);
    if (kind == layout::kSetField) name = storage::leaf_named(leaf).value().element;
    if (!name.has_value()) return true;
    if (kind != layout::kSortedField) {
      order.put(*name, 0);
      return true;
    }
    std::optional<std::string> whole(value);
    if (policy == PolicyKind::kCounter)
      added = {*name, *whole};
    else if (added.first == *name)
      whole = with_increments(std::move(whole), added.second);
    if (const auto score = to_score(whole.value_or("")); score.has_value())
      order.put(*name, *score);
    return true;
  };
  view_.visit_records({from, storage::prefix_end(layout::ordered_prefix(view_.prefix(), kind))},
                      add);
  return view_.status().ok() ? next : std::nullopt;
}

void KeyOrders::read_again(char kind, Order& order, std::string_view changed) {
  auto leaf = storage::leaf_named(changed);
  if (leaf.has_value() && layout::is_field_expiry_name(changed)) leaf->path.pop_back();
  if (!leaf.has_value() || leaf->path.size() > 2) return;
  if (kind == layout::kSetField)
    return view_.has_value(view_.leaf_at(*leaf)) ? order.put(leaf->element, 0)
                                                 : order.erase(leaf->element);
  if (leaf->path.size() < 2) return;
  const std::string& name = leaf->path[1];
  std::optional<double> score;
  if (kind == layout::kSortedField)
    score = to_score(read_value(view_, {leaf->path}).value_or(""));
  else if (view_.has_value(view_.leaf_at(leaf->path, PolicyKind::kRegister)) ||
           view_.has_value(view_.leaf_at(leaf->path, PolicyKind::kCounter)))
    score = kind == layout::kHashField
                ? static_cast<double>(view_.field_expiry(view_.field_expiry_leaf(leaf->path).name))
                : 0;
  score.has_value() ? order.put(name, *score) : order.erase(name);
}

}  // namespace kv::redis
