// Reads and changes the members of a sorted set. Every `member` is a score_place(), and scores are
// passed as the text that is stored. Reads do not see the command's own changes. Not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "node/keyspace/key_view.h"
#include "node/redis/key/key_orders.h"
#include "node/redis/key/write_buffer.h"

namespace kv::redis {

class SortedSetAccessor {
 public:
  SortedSetAccessor(KeyView& view, KeyOrders& orders, WriteBuffer& writes)
      : view_(view), orders_(orders), writes_(writes) {}

  // Returns the member's score, or nullopt if it is absent.
  std::optional<std::string> get(const Place& member) { return read_value(view_, member); }
  // Returns all members by ascending score, under their stored names (node/redis/key/names.h). It may
  // defer the command, as KeyOrders::of() does.
  const Order& scores() { return orders_.of(layout::kSortedField); }

  // Adds the member, or replaces its score. `preference` decides against concurrent scores.
  void set(const Place& member, std::string score, Preference preference = Preference::kLatest) {
    writes_.assign(member, std::move(score), preference);
  }
  // Adds to the member's score. Concurrent increments add up.
  void increment(const Place& member, std::int64_t by) { writes_.increment(member, by); }
  void remove(const Place& member) { writes_.remove(member); }

 private:
  KeyView& view_;
  KeyOrders& orders_;
  WriteBuffer& writes_;
};

}  // namespace kv::redis
