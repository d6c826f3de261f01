// Reads many elements of one key's collection, with their values.
//
// A read that exceeds the budget of the shard's turn saves its progress in a PartialRead, defers the
// command (key_orders.h) and returns nothing. The next run of the command continues from there. A
// command may make only one such read. Every `kind` is a kind of leaf, such as layout::kHashField.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "node/keyspace/key_view.h"
#include "node/redis/key/key_orders.h"

namespace kv::redis {

// Pairs of an element's name, or its position in a list, and its value.
using NamedValues = std::vector<std::pair<std::string, std::string>>;
// For each hash field with a TTL: its index in a NamedValues, and its expiry in ms since 1970.
using FieldExpiries = std::vector<std::pair<std::size_t, std::int64_t>>;

struct ElementPage {
  NamedValues elements;
  bool has_more = false;
  // Only page_after() sets these two.
  std::string last{};  // The stored name after which the next page begins.
  FieldExpiries expiries{};
};

// What a command has read of a large key in earlier turns.
struct PartialRead {
  NamedValues elements{};
  std::string last{};  // The stored name of the last element that was examined.
  Hidden hidden{};  // What lazy deletes hid when the read began. If that changes, it starts over.
  FieldExpiries expiries{};
};

class ElementReader {
 public:
  ElementReader(KeyView& view, KeyOrders& orders) : view_(view), orders_(orders) {}

  // Lets reads take several turns. The caller keeps `partial` until the command has finished.
  void continue_from(PartialRead& partial) { partial_ = &partial; }
  // Makes all reads finish in this turn again, for a command that needs several large ones.
  void read_at_once() { partial_ = nullptr; }

  // Returns the name that clients know for the stored name of a field or member (names.h).
  std::string full_name(std::string stored);
  // Returns the elements of an order with each name replaced by its full_name().
  std::vector<Order::Element> with_full_names(std::vector<Order::Element> elements);

  // Returns all live fields of a hash, or all parts of a stream, in the order of their stored names.
  // Fills `expiries` unless it is null.
  NamedValues all(char kind, FieldExpiries* expiries = nullptr);
  // Returns up to `count` elements that follow the stored name `after`, or the first ones if that is
  // empty. Expired fields are counted but left out, so even an empty page may have a successor.
  ElementPage page_after(char kind, const std::string& after, std::size_t count);
  // Returns the elements with these ranks. `kind` is layout::kListField or layout::kStreamGroups.
  NamedValues in_span(Order::Span span, char kind);
  // Returns up to `count` elements with names in [from, end). Their storage keys must consist of
  // `prefix` followed by the unescaped name.
  ElementPage in_range(const std::string& prefix, const std::string& from, const std::string& end,
                       std::size_t count, bool with_values);

  // The rest is for callers that visit the leaves themselves.

  // True if `count` elements can be read in this turn, and no earlier turn has read some.
  bool fits_in_turn(std::size_t count) const;
  // Charges `count` elements to the turn's budget.
  void charge(std::size_t count);
  // Calls `visit` with the leaf name and value of each list element from `position` on, until it
  // returns false.
  void visit_list(const std::string& position, CachedKey::Visitor visit);

 private:
  KeyView& view_;
  KeyOrders& orders_;
  PartialRead* partial_ = nullptr;  // Null if every read finishes in this turn.
};

}  // namespace kv::redis
