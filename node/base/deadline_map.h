// An ordered map that also finds the value whose `deadline` comes first. Not thread-safe.
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <utility>

#include "node/base/time.h"

namespace kv {

// Change a value's deadline only through set_deadline().
template <typename Key, typename Value>
class DeadlineMap {
 public:
  using Iterator = typename std::map<Key, Value>::iterator;

  void add(const Key& key, Value value) {
    deadlines_.emplace(value.deadline, key);
    values_.emplace(key, std::move(value));
  }
  Value pop(Iterator it) {
    deadlines_.erase({it->second.deadline, it->first});
    return std::move(values_.extract(it).mapped());
  }
  void set_deadline(Iterator it, Instant deadline) {
    deadlines_.erase({std::exchange(it->second.deadline, deadline), it->first});
    deadlines_.emplace(deadline, it->first);
  }

  // end() if no deadline has come.
  Iterator first_due(Instant now) {
    const bool is_due = !deadlines_.empty() && deadlines_.begin()->first <= now;
    return is_due ? values_.find(deadlines_.begin()->second) : end();
  }
  Instant next_deadline() const { return deadlines_.empty() ? kNever : deadlines_.begin()->first; }

  Iterator find(const Key& key) { return values_.find(key); }
  Iterator lower_bound(const Key& key) { return values_.lower_bound(key); }
  Iterator begin() { return values_.begin(); }
  Iterator end() { return values_.end(); }
  bool empty() const { return values_.empty(); }
  std::size_t size() const { return values_.size(); }

 private:
  std::map<Key, Value> values_;
  std::set<std::pair<Instant, Key>> deadlines_;
};

}  // namespace kv
