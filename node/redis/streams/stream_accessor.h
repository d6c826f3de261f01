// Reads and changes the *parts* of a stream: its summary, entries, groups, consumers and pending
// entries. Each part is one register, whose name contains no zero byte. Stream (stream.h) and
// StreamGroup (stream_group.h) interpret them. Reads do not see the command's own changes.
// Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/keyspace/key_view.h"
#include "node/redis/key/element_reader.h"
#include "node/redis/key/write_buffer.h"

namespace kv::redis {

class StreamAccessor {
 public:
  StreamAccessor(KeyView& view, ElementReader& elements, WriteBuffer& writes)
      : view_(view), elements_(elements), writes_(writes) {}

  // Returns the part's latest value, or nullopt if it has none.
  std::optional<std::string> get(const std::string& name);
  // Returns all values that replicas have written to the part concurrently.
  std::vector<std::string> concurrent_values(const std::string& name);
  // Returns the first `count` parts with names in [from, end). A large read may defer the command, so
  // a command may make only one (node/redis/key/element_reader.h).
  ElementPage range(const std::string& from, const std::string& end, std::size_t count = kNoLimit,
                    bool with_values = true) {
    return elements_.in_range(prefix(), from, end, count, with_values);
  }
  // Returns what precedes the name in the storage key of every part.
  std::string prefix() const;

  void put(const std::string& name, std::string value);
  void remove(const std::string& name);

  // Returns the id of the actor under which this replica writes.
  std::uint64_t writer() const { return view_.keyspace().replica().actor().id; }
  // True if this replica lacks writes that preceded the part's versions, and may still get them from a
  // peer. Only writes of those actor ids count for which `matters` returns true.
  bool awaits_earlier_writes(const std::string& part,
                             absl::FunctionRef<bool(std::uint64_t)> matters);
  // True if this replica lacks an earlier write by one of the part's writers.
  bool follows_gap(const std::string& part);

 private:
  // Returns the part's leaf, as KeyView::leaf_at() does.
  layout::LeafName part_leaf(const std::string& name);

  KeyView& view_;
  ElementReader& elements_;
  WriteBuffer& writes_;
};

}  // namespace kv::redis
