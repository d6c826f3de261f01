// A Bloom filter of request names that grows with their number, within a shared memory budget.
//
// It never denies a name that was added. When the budget runs low, new names get fewer bits, so the
// filter reports more false positives. Without any memory it reports every name. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace kv {

// The memory that the filters of one shard share, in bytes.
struct FilterBudget {
  std::size_t limit = 0;
  std::size_t used = 0;
};

class NameFilter {
 public:
  // `expected` estimates the number of names. Memory is taken only when the first one is added.
  NameFilter(std::shared_ptr<FilterBudget> budget, std::uint64_t expected)
      : budget_(std::move(budget)), expected_(expected) {}
  NameFilter(const NameFilter&) = delete;
  NameFilter& operator=(const NameFilter&) = delete;
  ~NameFilter();

  void add(std::uint64_t name);
  bool may_contain(std::uint64_t name) const;

 private:
  // Adds a layer for as many names as all earlier layers hold together.
  void grow();

  std::shared_ptr<FilterBudget> budget_;
  std::uint64_t expected_;
  std::uint64_t size_ = 0;
  std::uint64_t capacity_ = 0;
  // All bits of a name are in one word of one layer. Only the last layer takes new names.
  std::vector<std::vector<std::uint64_t>> layers_;
};

}  // namespace kv
