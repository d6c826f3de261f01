// One Redis key while a command works on it. This class only assembles the parts that do the work:
//
//   view()       what is visible of the key: its type, expiry and leaves
//   orders()     its elements by rank (order.h)
//   elements()   reads of many elements, which may take several *turns* (group commits) of the shard
//   writes()     the changes that the command has asked for
//   string(), hash(), list(), set(), sorted_set(), stream()   the operations of each data type
//
// Reads see the key as it was before the command. Changes are buffered until a KeyWriter
// (key_writer.h) stores them. A failed read, an oversized argument or a deferred read sets
// view().status(). From then on the key appears empty, and nothing is stored. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "node/keyspace/key_view.h"
#include "node/redis/hashes/hash_accessor.h"
#include "node/redis/key/element_reader.h"
#include "node/redis/key/key_orders.h"
#include "node/redis/key/write_buffer.h"
#include "node/redis/lists/list_accessor.h"
#include "node/redis/sets/set_accessor.h"
#include "node/redis/sorted_sets/sorted_set_accessor.h"
#include "node/redis/streams/stream_accessor.h"
#include "node/redis/strings/string_accessor.h"

namespace kv::redis {

class Key {
 public:
  // `name` is the key's name as clients know it. The other references, and `orders`, must outlive the
  // key. `orders` may be null if the caller never needs the order of a collection. If `at_once` is
  // false, building a large order may defer the command to a later turn.
  Key(const Keyspace& keyspace, const storage::View& view, WallMs now,
      const storage::Bucket& database, const std::string& name, Orders* orders,
      bool at_once = true);
  Key(const Key&) = delete;
  Key& operator=(const Key&) = delete;

  // The region_number() (streams/stream_id.h) of the node that runs the command. It is 0 in a cluster
  // without regions.
  std::uint64_t region() const { return region_; }
  void set_region(std::uint64_t number) { region_ = number; }

  KeyView& view() { return view_; }
  const KeyView& view() const { return view_; }
  KeyOrders& orders() { return orders_; }
  ElementReader& elements() { return elements_; }
  WriteBuffer& writes() { return writes_; }

  // Accessors are cheap handles, valid as long as the key. They do not check the key's type.
  StringAccessor string() { return {view_, writes_}; }
  HashAccessor hash() { return {view_, orders_, writes_}; }
  ListAccessor list() { return {view_, orders_, elements_, writes_}; }
  SetAccessor set() { return {view_, orders_, elements_, writes_}; }
  SortedSetAccessor sorted_set() { return {view_, orders_, writes_}; }
  StreamAccessor stream() { return {view_, elements_, writes_}; }

 private:
  KeyView view_;
  KeyOrders orders_;
  ElementReader elements_;
  WriteBuffer writes_;
  std::uint64_t region_ = 0;
};

}  // namespace kv::redis
