// Gives one command the in-memory orders (order.h) of one key, and fills them from the key's leaves.
//
// The orders live in the key cache, and this object keeps them from being evicted. If an order is too
// large to build in this turn of the shard, the command is *deferred*: it changes nothing, and its
// caller runs it again in a later turn. Every `kind` is one of layout::kOrdered. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "node/keyspace/key_view.h"
#include "node/redis/key/order.h"

namespace kv::redis {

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
  KeyOrders(KeyView& view, Orders* shared, bool at_once)
      : view_(view), shared_(shared), at_once_(at_once) {}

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
  bool is_in_memory(char kind) const override;
  std::size_t count(char kind) override { return of(kind).size(); }
  FieldCounts count_fields(std::int64_t cutoff_ms) override;

 private:
  KeyCache::Name cache_name() const {
    return {view_.keyspace().replica().partition(), view_.prefix()};
  }
  // Adds the leaves from the storage key `from` on to `order`, and subtracts their number from `left`.
  // Returns the storage key at which to continue, or nullopt at the end.
  std::optional<std::string> read_some(char kind, Order& order, const std::string& from,
                                       std::size_t& left);
  // Updates the element that the leaf with the name `changed` belongs to.
  void read_again(char kind, Order& order, std::string_view changed);

  KeyView& view_;
  Orders* const shared_;
  std::shared_ptr<KeyIndexes> pinned_;  // Null until an order is requested.
  const bool at_once_;
  bool is_deferred_ = false;
};

}  // namespace kv::redis
