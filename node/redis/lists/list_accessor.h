// Reads and changes the elements of a list, which are named by their positions
// (node/redis/key/position.h). Reads do not see the command's own changes. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/keyspace/key_view.h"
#include "node/messages/redis_reply.h"
#include "node/redis/key/element_reader.h"
#include "node/redis/key/key_orders.h"
#include "node/redis/key/write_buffer.h"

namespace kv::redis {

class ListAccessor {
 public:
  ListAccessor(KeyView& view, KeyOrders& orders, ElementReader& elements, WriteBuffer& writes)
      : view_(view), orders_(orders), elements_(elements), writes_(writes) {}

  // Returns the positions from head to tail. It may defer the command, as KeyOrders::of() does.
  const Order& positions() { return orders_.of(layout::kListField); }
  // Returns the element at the position, or "" if there is none.
  std::string get(const std::string& position);
  // Returns the elements with these ranks as replies. It may defer the command.
  std::vector<RedisReply> values_in(Order::Span span);

  // Inserts or replaces the element at the position.
  void put(const std::string& position, std::string value);
  void remove(const std::string& position);

  // Marks an element that is being moved to another key, so that pops skip it for `ms` milliseconds.
  // The mark takes effect at once, and is kept only in this node's memory.
  void reserve(const std::string& position, std::int64_t ms);
  bool is_reserved(const std::string& position) const;

 private:
  KeyView& view_;
  KeyOrders& orders_;
  ElementReader& elements_;
  WriteBuffer& writes_;
};

}  // namespace kv::redis
