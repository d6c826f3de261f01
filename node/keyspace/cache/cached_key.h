// The cached records of one key's leaves, in the order of their names. A key outside Redis databases
// has a single leaf, named "".
//
// The names are divided into ranges, the *pages*. A page is either unknown or complete, so it also
// tells which leaves are absent. A small key is one page in one allocation. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"

namespace kv {

class CachedKey {
 public:
  // Stands for a record that is too large to cache. No real record is this short.
  static constexpr std::string_view kTooLarge = "?";

  // Receives a leaf's name and record, and returns false to stop.
  using Visitor = absl::FunctionRef<bool(std::string_view leaf, std::string_view record)>;

  // Builds the contents of pages. Leaves must be appended in the order of their names.
  class Leaves {
   public:
    void append(std::string_view leaf, std::string_view record);
    std::size_t bytes() const { return bytes_.size(); }
    std::string& encoded() { return bytes_; }

   private:
    std::string bytes_;
  };

  // Returns the leaf's record, an empty view if it is absent, or nullopt if its page is unknown.
  // The result is valid until the next change.
  std::optional<std::string_view> find(std::string_view leaf);

  // Calls `visit` for the leaves in [from, end); an empty `end` means no upper bound. If it reaches
  // an unknown page, it returns the name at which to continue. `visit` must not change this key.
  std::optional<std::string> visit(std::string_view from, std::string_view end, Visitor visit);

  // Sets a leaf's record, or erases the leaf if that is empty. It has no effect in an unknown page.
  void put(std::string_view leaf, std::string_view record);

  // Returns the end of the unknown range that contains `from`, or "" if it has no end.
  std::string end_of_unknown(std::string_view from) const;
  // Stores `leaves` as the complete contents of [from, end). Precondition: that range is unknown.
  void learn(std::string_view from, std::string_view end, Leaves leaves);

  // Evicts the pages that have not been used since the last call.
  void forget_unused();

  // Returns the heap memory in use.
  std::size_t bytes() const { return bytes_; }

 private:
  struct Page {
    std::string leaves{};
    bool is_known = false;
    bool is_used = false;
  };
  // Maps the first name of each page's range to the page.
  using Pages = absl::btree_map<std::string, Page>;

  Page& page_of(std::string_view leaf);
  void add_page(std::string_view from, Page page);
  void set_leaves(Page& page, std::string leaves);
  // Splits the leaf's page in two. `changed_at` is the byte offset of the entry that just changed.
  void split(std::string_view leaf, std::size_t changed_at);
  // Gives the leaf a page of its own. Its entry starts at byte `at` of its page and has `had` bytes.
  void set_apart(std::string_view leaf, std::size_t at, std::size_t had);
  // Merges the leaf's empty page into a complete neighbour, if it has one.
  void merge_empty(std::string_view leaf);

  Page first_;                   // The page whose range starts before all names.
  std::unique_ptr<Pages> rest_;  // Null if there is only one page.
  std::size_t bytes_ = 0;
};

}  // namespace kv
