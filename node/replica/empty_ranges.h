// Remembers ranges of a replica's keys that are empty because their objects were erased.
//
// RocksDB steps over each erased key until a compaction has removed it. So a scan for the first key of
// a queue would get slower with every job that is done. Scans skip these ranges instead.
//
// Only a range around an erased key is worth remembering. So some erased keys are kept as samples,
// and a scan that passes one shows how far the range around it is empty. All this takes at most about
// 32 KiB. Not thread-safe: part of one replica.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/messages/message.h"
#include "node/storage/collections.h"

namespace kv {

class EmptyRanges {
 public:
  // Must be called for every object that is stored.
  void on_stored(std::string_view key) {
    if (!ranges_.empty()) exclude(key);
  }
  void on_erased(std::string_view key);

  // Returns the parts of [from, end) that may have objects, in ascending order.
  std::vector<storage::KeyRange> parts_to_read(std::string_view from, std::string_view end) const;
  // Notes that `items`, in ascending or descending order, are all objects in [from, end).
  void on_scanned(std::string_view from, std::string_view end, const std::vector<Item>& items);

 private:
  struct Range {
    std::string from;
    std::string end;
    std::string erased;  // The sample around which it was found.
    std::uint64_t used_at = 0;
  };

  void exclude(std::string_view key);
  // Adds a range, and merges it with those that it overlaps.
  void add(Range range);

  std::vector<Range> ranges_;         // In ascending order.
  std::vector<std::string> samples_;  // The oldest first.
  std::uint64_t erasures_ = 0;
  std::uint64_t uses_ = 0;
};

}  // namespace kv
