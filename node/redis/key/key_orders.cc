#include "node/redis/key/key_orders.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/keyspace/index/stored_indexes.h"
#include "node/keyspace/layout/field_layout.h"
#include "node/redis/key/leaves.h"
#include "node/redis/key/memory_order.h"
#include "node/redis/key/stored_order.h"
#include "node/redis/table/arguments.h"
#include "proto/shared/fixed_point.h"

namespace kv::redis {

Order::Span expired_fields_in(const Order& fields, std::int64_t cutoff_ms) {
  const std::int64_t first_live = std::max<std::int64_t>(cutoff_ms, 0) + 1;
  const std::size_t without_ttl = fields.count_before(1, "");
  if (without_ttl == fields.size()) return {without_ttl, without_ttl};
  return {without_ttl, fields.count_before(static_cast<double>(first_live), "")};
}

KeyOrders::KeyOrders(KeyView& view, Orders* shared, bool at_once)
    : view_(view), shared_(shared), at_once_(at_once) {
  if (shared == nullptr) return;
  // Even the first read of a key depends on whether it has a stored index.
  StoredIndexes& indexes = view.keyspace().indexes();
  if (const absl::Status loaded = indexes.catalog().load(view.storage_view()); !loaded.ok())
    view.record_error(indexes.checked(loaded));
}

KeyOrders::~KeyOrders() = default;

const Order& KeyOrders::of(char kind) {
  static const MemoryOrder kEmpty;
  if (view_.is_expired() || !view_.status().ok()) return kEmpty;
  bool is_building = false;
  const Order* order = stored(kind, &is_building);
  if (order == nullptr && view_.status().ok()) order = in_memory(kind, !is_building);
  if (order == nullptr && view_.status().ok()) {
    if (build_stored(kind))
      order = stored(kind);
    else if (view_.status().ok())
      defer();
  }
  if (order == nullptr || !view_.status().ok()) return kEmpty;
  return *order;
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

bool KeyOrders::is_indexed(char kind) { return is_in_memory(kind) || stored(kind) != nullptr; }

bool KeyOrders::has_stored_index() {
  return view_.keyspace().indexes().catalog().keys().may_have(view_.prefix()) &&
         std::ranges::any_of(layout::kOrdered, [this](char kind) {
           const Order* const order = stored(kind);
           return order != nullptr && order->size() > 0;
         });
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

// ---- Stored orders ------------------------------------------------------------------------------

const Order* KeyOrders::stored(char kind, bool* is_building) {
  StoredIndexes& indexes = view_.keyspace().indexes();
  if (!indexes.catalog().keys().may_have(view_.prefix(), kind)) return nullptr;
  const std::string prefix = layout::ordered_prefix(view_.prefix(), kind);
  const Collection collection{view_.prefix(), prefix, kind};
  const auto found = indexes.find(view_.storage_view(), collection);
  view_.record_error(found.status());
  if (!found.ok() || !found->has_value() || !indexes.is_valid(collection, **found, view_.hidden()))
    return nullptr;
  if (!(*found)->is_complete()) {
    if (is_building != nullptr) *is_building = indexes.may_build();
    return nullptr;
  }
  KV_MARK(kStoredIndexUsed);
  if (is_in_memory(kind)) {
    KeyCache& cache = view_.keyspace().cache();
    cache.indexes(cache_name())->of(kind).discard();
    cache.charge(cache_name());
  }
  auto at = std::ranges::find_if(stored_, [&](const auto& each) { return each->kind() == kind; });
  if (at == stored_.end()) at = stored_.insert(at, std::make_unique<StoredOrder>(view_, kind));
  (*at)->open(**found);
  return at->get();
}

bool KeyOrders::build_stored(char kind) {
  if (!view_.keyspace().indexes().may_build()) {
    view_.record_error(absl::ResourceExhaustedError(
        "the key is large and has no index yet, and the disk is too full to build one. Free some "
        "space, or delete the key"));
    return false;
  }
  const std::string prefix = layout::ordered_prefix(view_.prefix(), kind);
  // The first step is taken in any case, so that the next attempt need not probe the leaves again.
  bool must_step = !view_.keyspace().indexes().catalog().keys().may_have(view_.prefix(), kind);
  while (std::exchange(must_step, false) || at_once_ || !shared_->is_spent()) {
    const std::size_t allowed = at_once_ ? shared_->leaves_at_once() : shared_->left();
    std::size_t budget = allowed;
    const auto is_complete = view_.keyspace().indexes().build(
        view_.storage_view(), {view_.prefix(), prefix, kind}, view_.hidden(), budget);
    shared_->spend(allowed - budget);
    view_.record_error(is_complete.status());
    if (!is_complete.ok() || *is_complete) return is_complete.ok();
  }
  return false;
}

// ---- Orders in memory ---------------------------------------------------------------------------

bool KeyOrders::is_in_memory(char kind) const {
  const KeyIndexes* const indexes = view_.keyspace().cache().find_indexes(cache_name());
  const KeyIndex* const index = indexes == nullptr ? nullptr : indexes->find(kind);
  return index != nullptr && index->state() != KeyIndex::State::kInvalid &&
         index->content != nullptr;
}

const Order* KeyOrders::in_memory(char kind, bool may_scan) {
  using State = KeyIndex::State;
  KeyCache& cache = view_.keyspace().cache();
  if (pinned_ == nullptr) pinned_ = cache.indexes(cache_name());
  pinned_->use_horizon(view_.hidden().horizon);
  KeyIndex& index = pinned_->of(kind);
  if (index.content == nullptr) index.content = std::make_unique<MemoryOrder>();
  auto& order = static_cast<MemoryOrder&>(*index.content);
  if (index.state() == State::kTracked && index.changes() == 0) return &order;

  if (index.state() != State::kTracked) order.clear();
  bool is_whole = index.state() != State::kInvalid || (may_scan && read_if_small(kind, order));
  if (KV_PLANTED(kOrderStale) && index.changes() > 1) index.begin(State::kTracked);
  index.visit_changed([&](std::string_view leaf) { read_again(kind, order, leaf); });
  is_whole = is_whole && view_.status().ok();
  index.begin(is_whole ? State::kTracked : State::kInvalid);
  if (!is_whole) order.clear();
  cache.charge(cache_name());
  // A collection that has grown large keeps this order until its stored index is complete.
  if (order.size() > shared_->leaves_at_once())
    view_.keyspace().indexes().request(layout::ordered_prefix(view_.prefix(), kind));
  return is_whole ? &order : nullptr;
}

bool KeyOrders::read_if_small(char kind, MemoryOrder& order) {
  // While no stored index can be built, every order that fits in the key cache counts as small.
  const bool may_build = view_.keyspace().indexes().may_build();
  const std::size_t room =
      std::max(view_.keyspace().cache().budget() / 2, IndexLimits::kSmallBytes);
  bool is_small = true;
  std::size_t leaves = 0;
  std::size_t bytes = 0;
  std::string buffer;
  std::pair<std::string, std::string> added;  // The last member with an increment, and its sum.
  const auto add = [&](std::string_view leaf, std::string_view record) {
    const PolicyKind policy = layout::policy_named(leaf);
    std::optional<std::string> name = layout::element_of(leaf);
    is_small = may_build ? ++leaves <= shared_->leaves_at_once() && bytes < IndexLimits::kSmallBytes
                         : order.bytes() < room;
    if (!is_small) return false;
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
  const std::string prefix = layout::ordered_prefix(view_.prefix(), kind);
  view_.visit_records({prefix, storage::prefix_end(prefix)}, add);
  return is_small;
}

void KeyOrders::read_again(char kind, MemoryOrder& order, std::string_view changed) {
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
