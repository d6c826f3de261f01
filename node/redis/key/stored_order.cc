#include "node/redis/key/stored_order.h"

#include <string_view>
#include <utility>

#include "node/keyspace/index/sort_key.h"
#include "node/keyspace/index/stored_indexes.h"

namespace kv::redis {

void StoredOrder::open(const IndexHeader& header) {
  tree_.emplace(view_.keyspace().indexes().catalog().tree(view_.storage_view(), header));
  has_scores_ = kind_ == layout::kSortedField || header.extra_leaves > 0;
}

Order::Element StoredOrder::at(std::size_t rank) const {
  std::vector<Element> found = in({rank, rank + 1});
  return found.empty() ? Element{} : std::move(found.front());
}

std::vector<Order::Element> StoredOrder::in(Span span) const {
  std::vector<Element> elements;
  if (!view_.status().ok()) return elements;
  elements.reserve(span.size());
  const absl::Status status = tree_->visit(span.first, span.end, [&](std::string_view key) {
    const ScoredName element = split_sort_key(key);
    elements.push_back({element.score, std::string(element.name)});
  });
  view_.record_error(view_.keyspace().indexes().checked(status));
  return elements;
}

std::size_t StoredOrder::count_before(double score, std::string name) const {
  if (!view_.status().ok() || (!has_scores_ && score > 0)) return size();
  const auto count = tree_->count_before(sort_key(score, name));
  view_.record_error(view_.keyspace().indexes().checked(count.status()));
  return count.value_or(size());
}

}  // namespace kv::redis
