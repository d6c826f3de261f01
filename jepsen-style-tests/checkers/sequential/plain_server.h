// What one server without replicas does with one key, element or field, under the policies of
// docs/policies.md. The model shares no code with the node.
#pragma once

#include "jepsen-style-tests/checkers/sequential/operation.h"

namespace kv::sequential {

// A value expires at some time between these two. A client cannot know the exact time.
struct Expiry {
  std::int64_t earliest_ms = INT64_MAX;
  std::int64_t latest_ms = INT64_MAX;
  std::strong_ordering operator<=>(const Expiry&) const = default;
};

struct Stored {
  std::uint64_t write = 0;  // the number of the operation that stored it
  std::string value;
  Expiry expiry;
  std::strong_ordering operator<=>(const Stored&) const = default;
};

// The functions below expect that expired values have been removed from it.
struct Cell {
  std::vector<Stored> stored;  // oldest first
  std::uint64_t last_write = 0;
  bool has_lost_value = false;  // a value has expired since that write
  std::strong_ordering operator<=>(const Cell&) const = default;
};

// The merge function of the policy custom: values are sorted letters, and merge to their union.
std::string merge_letters(const Values& values);

// What a read returns, sorted.
Values values_of(const Cell& cell, const std::string& policy);

// The status codes with which the server may answer the write.
std::set<std::string> codes_for(const Cell& cell, const Operation& write);

// The cell after the write has succeeded.
Cell after_write(Cell cell, const Operation& write, Expiry expiry);

}  // namespace kv::sequential
