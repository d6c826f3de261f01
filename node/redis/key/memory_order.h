// The order (order.h) of a small collection, as a tree in the key cache. Not thread-safe.
#pragma once

#include <cstddef>
#include <ext/pb_ds/assoc_container.hpp>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/keyspace/cache/key_indexes.h"
#include "node/redis/key/order.h"

namespace kv::redis {

class MemoryOrder final : public Order, public KeyIndex::Content {
 public:
  std::size_t size() const override { return elements_.size(); }
  Element at(std::size_t rank) const override {
    return rank < size() ? *elements_.find_by_order(rank) : Element{};
  }
  std::vector<Element> in(Span span) const override;
  std::size_t count_before(double score, std::string name) const override {
    return elements_.order_of_key({score, std::move(name)});
  }

  std::size_t elements() const override { return size(); }
  std::size_t bytes() const override;

  // Adds the element, or changes its score.
  void put(const std::string& name, double score);
  void erase(const std::string& name);
  void clear();

 private:
  // Returns the memory that an element takes, with its share of the containers.
  static std::size_t bytes_of(const Element& element);
  std::optional<double> score_of(const std::string& name) const;

  // The scores other than 0. The names point into `elements_`.
  std::map<std::string_view, double> scores_;
  std::size_t bytes_ = 0;
  __gnu_pbds::tree<Element, __gnu_pbds::null_type, std::less<>, __gnu_pbds::rb_tree_tag,
                   __gnu_pbds::tree_order_statistics_node_update>
      elements_;
};

}  // namespace kv::redis
