// The elements of a sorted set or list in their order, in memory: so that ranks and ranges cost little, whatever the size.
// Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <ext/pb_ds/assoc_container.hpp>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/base/time.h"
#include "node/keyspace/cache/key_cache.h"

namespace kv::redis {

// By score, then by name. Only members of sorted sets have a score; a list's elements have positions for names.
class Order {
 public:
  struct Element {
    double score = 0;
    std::string name;
    bool operator<(const Element& other) const {
      return score != other.score ? score < other.score : name < other.name;
    }
  };
  // Places [first, end), counted from 0.
  struct Span {
    std::size_t first = 0;
    std::size_t end = 0;
    std::size_t size() const { return end - first; }
  };

  Order() = default;
  Order(const Order&) = delete;
  Order& operator=(const Order&) = delete;

  std::size_t size() const { return elements_.size(); }
  std::size_t bytes() const { return bytes_; }  // of memory, about
  const Element& at(std::size_t place) const { return *elements_.find_by_order(place); }
  std::vector<Element> in(Span span) const;
  // How many come before an element like this, whether or not there is one.
  std::size_t count_before(double score, std::string name) const {
    return elements_.order_of_key({score, std::move(name)});
  }
  std::optional<double> score_of(const std::string& name) const;

  void put(const std::string& name, double score);
  void erase(const std::string& name);
  void clear();

 private:
  static std::size_t bytes_of(const Element& element);

  // But for those of 0, as lists, sets and hashes have them. The names are those of the elements, which stay where they are.
  std::map<std::string_view, double> scores_;
  std::size_t bytes_ = 0;
  __gnu_pbds::tree<Element, __gnu_pbds::null_type, std::less<>, __gnu_pbds::rb_tree_tag,
                   __gnu_pbds::tree_order_statistics_node_update>
      elements_;
};

// From one place to another as a person counts them: both are part of it, and negative ones count from the end.
Order::Span span_of(std::int64_t first, std::int64_t last, std::size_t size);

// Brings the orders of keys up to date, which are the indexes of cached keys. A large one is read
// over several turns, so that others need not wait for it.
class Orders {
 public:
  struct Limits {
    std::size_t leaves_at_once = 2048;  // that are read in a turn
  };
  explicit Orders(const Limits& limits) : limits_(limits), left_(limits.leaves_at_once) {}

  struct Source {
    KeyCache& cache;
    KeyCache::Name key;
    char kind;  // one of layout::kOrdered
    // Adds what the leaves from this storage key on make up ("": from the first), as many as are
    // left, which it counts; says where the next ones begin, or none: that was all.
    absl::FunctionRef<std::optional<std::string>(Order&, const std::string& from,
                                                 std::size_t& left)>
        read_some;
    absl::FunctionRef<void(Order&, std::string_view leaf)> read_again;
  };
  // What the leaves make up now. Null: it is being read, and whoever asks is to do so again in a
  // later turn; not if `at_once`. `held`: null, or from an earlier call about the key; the order
  // stays in memory as long as that is kept.
  const Order* current(const Source& source, std::shared_ptr<KeyIndexes>& held, bool at_once);
  static bool has(KeyCache& cache, const KeyCache::Name& key, char kind);  // all of it

  // While it lives, commands are executed that begin again together if one is put off. The large
  // orders that they have used stay while the next is read, or they might never get through.
  class Attempt {
   public:
    explicit Attempt(Orders& orders) : orders_(orders) { orders_.attempted_.emplace(); }
    Attempt(const Attempt&) = delete;
    Attempt& operator=(const Attempt&) = delete;
    ~Attempt() { orders_.attempted_.reset(); }

   private:
    Orders& orders_;
  };

  std::size_t leaves_at_once() const { return limits_.leaves_at_once; }
  // A write costs as much as 8 reads. A small key always takes one turn.
  std::size_t writes_at_once() const { return limits_.leaves_at_once / 8 + 4; }
  // How many leaves may still be read in this turn: some always, for most keys are small.
  std::size_t left() const { return std::max(left_, limits_.leaves_at_once / 32 + 1); }
  void spend(std::size_t leaves) { left_ -= std::min(left_, leaves); }
  void begin_turn();

  // An element that is about to be moved elsewhere is left alone by others until then: so nothing is lost on the way, and hardly
  // anything is moved twice. In memory only.
  void reserve(const std::string& storage_key, WallMs until) { reserved_[storage_key] = until; }
  bool is_reserved(const std::string& storage_key, WallMs now);
  bool has_reserved() const { return !reserved_.empty(); }

 private:
  struct Kept;
  using Held = std::vector<std::shared_ptr<KeyIndexes>>;

  bool read(const Source& source, const std::shared_ptr<KeyIndexes>& indexes, bool at_once);
  void end_reading();

  const Limits limits_;
  std::size_t left_;  // leaves that may still be read in this turn
  // The large one that is being read, and whether somebody has asked for it in this turn. Another has to wait: two that do not fit beside
  // each other would never be whole.
  std::shared_ptr<KeyIndexes> reading_;
  bool is_wanted_ = false;
  std::optional<Held> attempted_;  // see Attempt
  Held before_reading_;            // by the attempts that wait for it
  std::map<std::string, WallMs> reserved_;
};

}  // namespace kv::redis
