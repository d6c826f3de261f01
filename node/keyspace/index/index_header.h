// The row that describes one stored index. Plain data.
//
// The index holds exactly the elements that its *covered* leaves make up if the versions in `hidden`
// are ignored. So it depends neither on the time nor on deletes and TTLs that arrive later. Readers
// ask is_valid_under() whether that is what they may see.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "node/keyspace/deletes/lazy_delete.h"
#include "node/keyspace/index/counted_tree.h"

namespace kv {

struct IndexHeader {
  std::uint64_t id = 0;  // Names the pages. No id is used twice in a generation (index_catalog.h).
  Hidden hidden{};       // What was hidden of the key when the build began.
  // While the index is being built, it covers the storage keys before this one. Then this is empty.
  std::string next{};
  CountedTree::Root root{};

  // The number of covered leaves: of all, of those with a version in `hidden`, and of those that hold
  // increments or the expiry of a field. Without the last, each element is a single leaf.
  std::uint64_t leaves = 0;
  std::uint64_t hidden_leaves = 0;
  std::uint64_t extra_leaves = 0;

  bool is_complete() const { return next.empty(); }
  bool covers(std::string_view storage_key) const { return is_complete() || storage_key < next; }
  // True if `now` hides the same covered versions as `hidden`. That is also the case once garbage
  // collection has removed those versions, and the delete or TTL that hid them.
  bool is_valid_under(const Hidden& now) const;

  std::string encode() const;
  // Returns nullopt if the row is malformed.
  static std::optional<IndexHeader> decode(std::string_view row);
};

}  // namespace kv
