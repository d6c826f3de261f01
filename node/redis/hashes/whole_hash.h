// A hash with the TTLs of its fields, for commands that copy it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace kv::redis {

class Key;

struct HashField {
  std::string name{};
  std::string value{};
  std::int64_t expires_ms = 0;  // since 1970; 0: never
  bool operator==(const HashField&) const = default;
};
using WholeHash = std::vector<HashField>;

// Without expired fields. A large one is read over several turns, as by ElementReader::all().
WholeHash whole_hash(Key& key);

// Skips expired fields. Until format 2 is voted, a TTL makes KeyWriter::apply() fail and change nothing.
// Precondition: the key is a hash, absent or cleared.
void put_whole_hash(Key& key, WholeHash fields);

}  // namespace kv::redis
