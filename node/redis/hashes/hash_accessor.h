// Reads and changes the fields of a hash, with their expiries (node/keyspace/layout/field_layout.h).
//
// Every `place` is a field_place(). An expiry is in milliseconds since 1970, and 0 means "never".
// Reads do not see the command's own changes. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/keyspace/key_view.h"
#include "node/redis/key/key_orders.h"
#include "node/redis/key/write_buffer.h"

namespace kv::redis {

class HashAccessor {
 public:
  struct Field {
    std::string value;
    std::int64_t expires_ms = 0;
  };
  // The stored names (node/redis/key/names.h) of the fields that have not expired.
  struct Names {
    const Order& all;
    Order::Span expired;  // The ranks in `all` that are skipped.
    std::size_t size() const { return all.size() - expired.size(); }
    std::string at(std::size_t i) const {
      return all.at(i < expired.first ? i : i + expired.size()).name;
    }
  };

  HashAccessor(KeyView& view, KeyOrders& orders, WriteBuffer& writes)
      : view_(view), orders_(orders), writes_(writes) {}

  // Returns nullopt if the field is absent or has expired.
  std::optional<Field> get(const Place& place);
  // Returns the live fields. It may defer the command, as KeyOrders::of() does.
  Names names();

  // Replaces the field's value and its expiry.
  void set(const Place& place, std::string value, std::int64_t expires_ms = 0);
  // Replaces the field's expiry. Until disk format 2 is voted, any but 0 fails the command.
  void set_expiry(const Place& place, std::int64_t ms);
  // Adds to the field's number. If get() has found nothing, call remove_expired() first.
  void increment(const Place& place, std::int64_t by) { writes_.increment(place, by); }
  // Removes what is still stored of an expired field. Precondition: get() has found nothing.
  void remove_expired(const Place& place);
  // Removes the fields, and with the last one the key. Precondition: they exist and are distinct.
  void remove(const std::vector<Place>& places);

 private:
  void remove_with_expiry(const Place& place);

  KeyView& view_;
  KeyOrders& orders_;
  WriteBuffer& writes_;
};

}  // namespace kv::redis
