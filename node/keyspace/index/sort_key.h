// The form in which an index stores an element: bytes that sort by its score, and then by its name.
// The score of a hash field is its expiry. Elements without a score have 0, and -0 becomes 0.
#pragma once

#include <string>
#include <string_view>

namespace kv {

// Precondition: `score` is not NaN.
std::string sort_key(double score, std::string_view name);

struct ScoredName {
  double score;
  std::string_view name;
};
// Precondition: `key` was made by sort_key().
ScoredName split_sort_key(std::string_view key);

}  // namespace kv
