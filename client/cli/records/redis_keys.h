// The keys of Redis clients, as a backup has them.
//
// A node stores such a key in pieces (node/keyspace/layout/key_layout.h): one says when the key expires, others are the whole names of fields
// and members that have a shorter name elsewhere, and what INCR has added to a number lies beside what SET has stored. Here each record
// is complete: it has the name and the value that a Redis client is shown, and says when the key expires. So the lines of a backup can
// be imported in any order, and some without the others. The path of a hash field with a TTL ends in when that expires.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "client/cli/records/record.h"

namespace kv::cli {

class RedisKeys {
 public:
  // Takes the pieces in the order in which a scan visits them. Returns the record before, once it is complete.
  std::optional<Record> add(Record piece);
  std::optional<Record> take_last();

 private:
  void add_field_time(const Record& piece);
  bool may_have_expired() const;  // all fields of the hash

  std::string key_;
  std::string kind_;  // what its pieces begin with
  std::int64_t expires_ms_ = 0;
  std::size_t lasting_ = 0;                   // its records, but for fields that expire
  std::int64_t last_field_ms_ = 0;            // when the last of those does
  std::map<std::string, std::string> names_;  // whole ones, by the shorter
  std::optional<Record> last_;
  bool was_added_ = false;  // the value of `last_`, so what was set may follow
};

}  // namespace kv::cli
