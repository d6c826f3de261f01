// What is in memory of one key: the records of its leaves as they are stored, in their order, and so
// also which leaves are absent. A key outside databases is its own only leaf, named "".
//
// The names are divided into ranges, the *pages*. A page either knows every leaf in its range, or
// nothing. A small key is one page, which is one piece of memory. Not thread-safe.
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

class ResidentKey {
 public:
  // Stands for a record that is too large to be kept. No record is as short.
  static constexpr std::string_view kTooLarge = "?";

  // Returns false to stop.
  using Visitor = absl::FunctionRef<bool(std::string_view leaf, std::string_view record)>;

  // Leaves in their order, as a page holds them.
  class Leaves {
   public:
    void append(std::string_view leaf, std::string_view record);
    std::size_t bytes() const { return bytes_.size(); }

   private:
    friend class ResidentKey;
    std::string bytes_;
  };

  // None: not known. Empty: absent. Valid until the next change.
  std::optional<std::string_view> find(std::string_view leaf);

  // The leaves in [from, end); an empty `end` means all the rest. Returns the name from which on it
  // does not know them, if it has come to one. `visit` may read, but not change.
  std::optional<std::string> visit(std::string_view from, std::string_view end, Visitor visit);

  // An empty record: the leaf is absent. In a page that knows nothing it is not kept.
  void put(std::string_view leaf, std::string_view record);

  // Where the range ends that is not known from this name on; empty: behind all.
  std::string end_of_unknown(std::string_view from) const;
  // These are all the leaves in [from, end). Precondition: none of that is known.
  void learn(std::string_view from, std::string_view end, Leaves leaves);

  // Forgets the pages that have not been used since the last call.
  void forget_unused();

  std::size_t bytes() const { return bytes_; }  // of memory, beside the object itself

 private:
  struct Page {
    std::string leaves{};
    bool is_known = false;
    bool is_used = false;
  };
  using Pages = absl::btree_map<std::string, Page>;  // by the name at which each begins

  Page& page_of(std::string_view leaf);
  void add_page(std::string_view from, Page page);
  void set_leaves(Page& page, std::string leaves);
  void split(std::string_view leaf, std::size_t changed_at);
  void set_apart(std::string_view leaf, std::size_t at, std::size_t had);
  void merge_empty(std::string_view leaf);

  Page first_;                   // begins before all names
  std::unique_ptr<Pages> rest_;  // null: there are no others
  std::size_t bytes_ = 0;
};

}  // namespace kv
