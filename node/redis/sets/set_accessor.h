// Reads and changes the members of a set. Reads do not see the command's own changes.
// Not thread-safe.
#pragma once

#include <string>
#include <vector>

#include "node/keyspace/key_view.h"
#include "node/redis/key/element_reader.h"
#include "node/redis/key/key_orders.h"
#include "node/redis/key/write_buffer.h"

namespace kv::redis {

class SetAccessor {
 public:
  SetAccessor(KeyView& view, KeyOrders& orders, ElementReader& elements, WriteBuffer& writes)
      : view_(view), orders_(orders), elements_(elements), writes_(writes) {}

  bool contains(const std::string& member);
  // Returns the members' stored names (node/redis/key/names.h) in ascending order. It may defer the
  // command, as KeyOrders::of() does.
  const Order& names() { return orders_.of(layout::kSetField); }
  // Returns the members as clients know them, in the order of names().
  std::vector<std::string> members();

  // Adds the member. This wins against a concurrent removal at another replica.
  void add(const std::string& member);
  void remove(const std::string& member);

 private:
  KeyView& view_;
  KeyOrders& orders_;
  ElementReader& elements_;
  WriteBuffer& writes_;
};

}  // namespace kv::redis
