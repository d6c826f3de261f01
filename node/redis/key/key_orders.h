// Gives one command the orders (order.h) of one key.
//
// A collection with a stored index is read through that. Otherwise its order is built in the key
// cache, where this object keeps it from being evicted. If the collection is too large for that, the
// command helps to build the stored index, and is *deferred* until that is complete: it changes
// nothing, and its caller runs it again in a later turn of the shard.
//
// Every `kind` is one of layout::kOrdered. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/keyspace/key_view.h"
#include "node/redis/key/order.h"

namespace kv::redis {

class MemoryOrder;
class StoredOrder;

// As a number of elements or leaves, this means "all".
constexpr std::size_t kNoLimit = std::numeric_limits<std::size_t>::max();

// In a key with many hidden leaves, up to this many elements are looked up one by one through their
// order. For more, a scan of the leaves is cheaper.
constexpr std::size_t kMaxElementLookups = 10'000;

// Returns the ranks of the fields that have expired by `cutoff_ms`, in the order of a hash.
Order::Span expired_fields_in(const Order& fields, std::int64_t cutoff_ms);

class KeyOrders final : public ElementIndex {
 public:
  // `shared` may be null if no order is ever requested. If `at_once` is true, of() never defers.
  KeyOrders(KeyView& view, Orders* shared, bool at_once);
  ~KeyOrders() override;

  // Returns the elements of one kind under their stored names (names.h). The score of a hash field is
  // its expiry. The result is empty if the key has expired, a read fails or the command is deferred.
  const Order& of(char kind);
  // Returns the size of the key's collection, including expired hash fields. A string has size 0.
  std::size_t element_count();

  // Defers the command, which also sets the view's status.
  void defer();
  bool is_deferred() const { return is_deferred_; }

  // Returns what all keys of the shard share: the turn's read budget and the reserved list elements.
  Orders& shared() const { return *shared_; }

  // ElementIndex describes these. A small key is one that can be written in a single turn.
  std::size_t small_key_leaves() const override {
    return shared_ == nullptr ? kNoLimit : shared_->writes_at_once();
  }
  bool is_indexed(char kind) override;
  bool has_stored_index() override;
  std::size_t count(char kind) override { return of(kind).size(); }
  FieldCounts count_fields(std::int64_t cutoff_ms) override;

 private:
  KeyCache::Name cache_name() const {
    return {view_.keyspace().replica().partition(), view_.prefix()};
  }
  // Returns the stored order if its index is complete and valid, and otherwise null. Sets
  // `is_building`, if given, when the index is valid but incomplete.
  const Order* stored(char kind, bool* is_building = nullptr);
  // Advances the stored index, and returns whether it is complete.
  bool build_stored(char kind);

  // True if the key cache has an order that needs no scan of the leaves.
  bool is_in_memory(char kind) const;
  // Returns the order from the key cache. Returns null if it has to be read anew, and the collection
  // is large or `may_scan` is false.
  const Order* in_memory(char kind, bool may_scan);
  // Fills the empty `order` from the leaves. Returns false if the collection is large.
  bool read_if_small(char kind, MemoryOrder& order);
  // Updates the element that the leaf with the name `changed` belongs to.
  void read_again(char kind, MemoryOrder& order, std::string_view changed);

  KeyView& view_;
  Orders* const shared_;
  std::shared_ptr<KeyIndexes> pinned_;  // Null until an order is requested.
  std::vector<std::unique_ptr<StoredOrder>> stored_;
  const bool at_once_;
  bool is_deferred_ = false;
};

}  // namespace kv::redis
