// When a collection gets a stored index, and how large the pages of that index are. Plain data.
#pragma once

#include <algorithm>
#include <cstddef>

namespace kv {

struct IndexLimits {
  // A collection is *large* if it has more leaves than this, or more bytes than kSmallBytes.
  std::size_t small_leaves = 2048;
  static constexpr std::size_t kSmallBytes = 1 << 20;

  // A page is split beyond this size. It follows `small_leaves`, so that tests get deep trees too.
  std::size_t page_bytes() const { return std::min<std::size_t>(small_leaves, 1024); }
  // The most commits between two checkpoints (index_pages.h). Tests get frequent ones in the same way.
  std::size_t log_rows() const { return std::min<std::size_t>(4 * small_leaves, 1024); }
};

}  // namespace kv
