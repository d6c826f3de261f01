// The order (order.h) of a large collection, read from its stored index
// (node/keyspace/index/stored_indexes.h).
//
// A failed read sets the status of the key's view, which fails the command. From then on the order
// returns no elements, and count_before() returns size(). Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "node/keyspace/index/index_header.h"
#include "node/keyspace/key_view.h"
#include "node/redis/key/order.h"

namespace kv::redis {

class StoredOrder final : public Order {
 public:
  StoredOrder(KeyView& view, char kind) : view_(view), kind_(kind) {}

  char kind() const { return kind_; }
  // Shows the index with this header. It must precede the first use, and follow every change.
  void open(const IndexHeader& header);

  std::size_t size() const override { return tree_->root().size; }
  Element at(std::size_t rank) const override;
  std::vector<Element> in(Span span) const override;
  std::size_t count_before(double score, std::string name) const override;

 private:
  KeyView& view_;
  const char kind_;
  std::optional<CountedTree> tree_;
  bool has_scores_ = false;  // If false, all scores are 0.
};

}  // namespace kv::redis
