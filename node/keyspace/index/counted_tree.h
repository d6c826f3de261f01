// A sorted set of byte strings on disk that also finds them by rank: a B+ tree whose inner pages
// store the number of keys below each child.
//
// An operation reads one page of each level by its number. It never scans the engine, so tombstones
// cost nothing. Pages are split when they are full and freed when they are empty, but never merged.
//
// The object is a short-lived handle. After a failed change the tree must be discarded.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "node/keyspace/index/index_pages.h"

namespace kv {

class CountedTree {
 public:
  // What the tree's owner has to store between two handles. The default is an empty tree.
  struct Root {
    std::uint64_t size = 0;       // The number of keys.
    std::uint64_t page = 0;       // The number of the root page, unless the tree is empty.
    std::uint64_t height = 0;     // The number of levels of inner pages.
    std::uint64_t next_page = 0;  // No page number is used twice.
  };

  // `index` is the first part of each PageId. A page is split if it exceeds `page_bytes`.
  CountedTree(IndexPages& pages, const storage::View& view, std::uint64_t index, const Root& root,
              std::size_t page_bytes)
      : pages_(pages), view_(view), index_(index), page_bytes_(page_bytes), root_(root) {}

  const Root& root() const { return root_; }

  // Returns the number of keys that are less than `key`.
  absl::StatusOr<std::uint64_t> count_before(std::string_view key) const;
  // Calls `visit` for the keys with ranks in [first, end), in order. `visit` must not read.
  absl::Status visit(std::uint64_t first, std::uint64_t end,
                     absl::FunctionRef<void(std::string_view key)> visit) const;

  // These fail with broken_index_error() if the key is already present, or absent, respectively.
  absl::Status insert(std::string_view key);
  absl::Status erase(std::string_view key);

 private:
  // The new page that has taken the upper half of a full one.
  struct Split {
    std::string lower_bound;
    std::uint64_t size;
    std::uint64_t page;
  };

  absl::StatusOr<std::string_view> read(std::uint64_t page) const;
  absl::StatusOr<PageEditor> edit(std::uint64_t page);
  std::uint64_t add_page(std::string_view contents);
  // Inserts the key below a page that has `height` levels under it.
  absl::StatusOr<std::optional<Split>> insert_below(std::uint64_t page, std::uint64_t height,
                                                    std::string_view key);
  std::optional<Split> split_if_full(const PageEditor& editor, bool is_inner);
  // Removes root pages that have only one child.
  absl::Status shrink();

  IndexPages& pages_;
  const storage::View& view_;
  const std::uint64_t index_;
  const std::size_t page_bytes_;
  Root root_;
};

}  // namespace kv
