// The elements of a collection in their order, so that counts, ranks and ranges cost little whatever
// its size. A small collection has a MemoryOrder (memory_order.h), and a large one a StoredOrder
// (stored_order.h). Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/base/time.h"

namespace kv::redis {

// Elements are ordered by score, and then by name. Only members of sorted sets and hash fields with a
// TTL have a score other than 0. The names of a list's elements are their positions.
class Order {
 public:
  struct Element {
    double score = 0;
    std::string name;
    bool operator<(const Element& other) const {
      return score != other.score ? score < other.score : name < other.name;
    }
  };
  // The ranks [first, end), counted from 0.
  struct Span {
    std::size_t first = 0;
    std::size_t end = 0;
    std::size_t size() const { return end - first; }
  };

  Order() = default;
  Order(const Order&) = delete;
  Order& operator=(const Order&) = delete;
  virtual ~Order() = default;

  virtual std::size_t size() const = 0;
  // Returns the element of this rank, or one without a name if there is none.
  virtual Element at(std::size_t rank) const = 0;
  // Returns the elements whose ranks are in the span.
  virtual std::vector<Element> in(Span span) const = 0;
  // Returns how many elements come before this one, whether or not it exists.
  virtual std::size_t count_before(double score, std::string name) const = 0;
};

// Converts the inclusive ranks that clients give, where negative ones count from the end.
Order::Span span_of(std::int64_t first, std::int64_t last, std::size_t size);

// What the commands of one shard share when they use orders: the number of leaves that may be read in
// a turn, so that a large key does not delay others, and the reserved elements of lists.
class Orders {
 public:
  struct Limits {
    // The leaves that are read in a turn. A collection with more gets a stored index.
    std::size_t leaves_at_once = 2048;
  };
  explicit Orders(const Limits& limits) : limits_(limits), left_(limits.leaves_at_once) {}

  std::size_t leaves_at_once() const { return limits_.leaves_at_once; }
  // A write costs as much as 8 reads. A small key always takes one turn.
  std::size_t writes_at_once() const { return limits_.leaves_at_once / 8 + 4; }
  // Returns how many leaves may still be read in this turn. It is never 0, since most keys are small.
  std::size_t left() const { return std::max(left_, limits_.leaves_at_once / 32 + 1); }
  bool is_spent() const { return left_ == 0; }
  void spend(std::size_t leaves) { left_ -= std::min(left_, leaves); }
  void begin_turn() { left_ = limits_.leaves_at_once; }

  // Makes other commands skip an element that is being moved to another key. So nothing is lost on
  // the way, and hardly anything is moved twice. Reservations are kept only in memory.
  void reserve(const std::string& storage_key, WallMs until) { reserved_[storage_key] = until; }
  bool is_reserved(const std::string& storage_key, WallMs now);
  bool has_reserved() const { return !reserved_.empty(); }

 private:
  const Limits limits_;
  std::size_t left_;
  std::map<std::string, WallMs> reserved_;
};

}  // namespace kv::redis
