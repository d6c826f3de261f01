// A std::map by partition that finds an entry by its number, without a search. The core looks up a
// replica several times for each request. Not thread-safe.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "node/base/check.h"
#include "node/base/types.h"

namespace kv {

// Entries keep their addresses, and are visited in the order of their partitions.
template <typename Value>
class PartitionMap {
  using Map = std::map<Partition, Value>;

 public:
  using iterator = typename Map::iterator;
  using const_iterator = typename Map::const_iterator;

  PartitionMap() = default;
  PartitionMap(const PartitionMap&) = delete;
  PartitionMap& operator=(const PartitionMap&) = delete;

  iterator begin() { return map_.begin(); }
  iterator end() { return map_.end(); }
  const_iterator begin() const { return map_.begin(); }
  const_iterator end() const { return map_.end(); }
  bool empty() const { return map_.empty(); }
  std::size_t size() const { return map_.size(); }

  iterator find(Partition key) { return key.value < index_.size() ? index_[key.value] : end(); }
  const_iterator find(Partition key) const {
    return key.value < index_.size() ? const_iterator(index_[key.value]) : end();
  }
  bool contains(Partition key) const { return find(key) != end(); }
  // Precondition of both: there is an entry.
  Value& at(Partition key) { return checked(find(key))->second; }
  const Value& at(Partition key) const { return checked(find(key))->second; }
  const_iterator lower_bound(Partition key) const { return map_.lower_bound(key); }
  const_iterator upper_bound(Partition key) const { return map_.upper_bound(key); }

  template <typename... Arguments>
  std::pair<iterator, bool> try_emplace(Partition key, Arguments&&... arguments) {
    const auto added = map_.try_emplace(key, std::forward<Arguments>(arguments)...);
    if (key.value >= index_.size()) index_.resize(key.value + 1U, end());
    index_[key.value] = added.first;
    return added;
  }

  void erase(Partition key) {
    if (contains(key)) map_.erase(std::exchange(index_[key.value], end()));
  }

 private:
  template <typename Iterator>
  Iterator checked(Iterator found) const {
    KV_CHECK(found != end(), "the partition is held here");
    return found;
  }

  Map map_;
  std::vector<iterator> index_;  // By partition; end() where there is no entry.
};

}  // namespace kv
