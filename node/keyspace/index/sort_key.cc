#include "node/keyspace/index/sort_key.h"

#include <bit>
#include <cstdint>

#include "node/keyspace/index/index_rows.h"

namespace kv {
namespace {

// The first byte. Unless the score is 0, its bits follow, inverted if it is negative.
constexpr char kNegativeScore = 0;
constexpr char kZeroScore = 1;
constexpr char kPositiveScore = 2;

}  // namespace

std::string sort_key(double score, std::string_view name) {
  std::string key(1, kZeroScore);
  if (score != 0) {
    key.front() = score < 0 ? kNegativeScore : kPositiveScore;
    const auto bits = std::bit_cast<std::uint64_t>(score);
    append_sortable(key, score < 0 ? ~bits : bits);
  }
  key.append(name);
  return key;
}

ScoredName split_sort_key(std::string_view key) {
  if (key.front() == kZeroScore) return {0, key.substr(1)};
  std::uint64_t bits = 0;
  for (const char byte : key.substr(1, sizeof bits))
    bits = bits << 8U | static_cast<unsigned char>(byte);
  return {std::bit_cast<double>(key.front() == kNegativeScore ? ~bits : bits),
          key.substr(1 + sizeof bits)};
}

}  // namespace kv
