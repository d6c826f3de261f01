// A bounded buffer for pushed groups that a replica cannot apply yet.
//
// There is one queue for each *origin*, which is an actor in a partition. A queue is ordered by dots,
// so only its first group can be next. When the buffer overflows, the largest queue loses its newest
// groups. The oldest ones are worth more, because they continue where the running repair will end.
// Pure bookkeeping. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/base/time.h"
#include "node/messages/message.h"

namespace kv {

class WaitingGroups {
 public:
  struct Origin {
    Partition partition;
    Actor actor;
    auto operator<=>(const Origin&) const = default;
  };
  struct Entry {
    NodeIndex from;  // The node that sent the group: its writer, or a relay.
    Group group;
    Instant arrived;
  };

  explicit WaitingGroups(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  bool empty() const { return queues_.empty(); }
  // Returns the memory in use, which never exceeds `max_bytes`.
  std::size_t bytes() const { return bytes_; }
  // Returns the origins that have a group here.
  std::vector<Origin> origins() const;
  // Returns the origin's first group, or null. It is valid until the next change.
  const Entry* front(Origin origin) const;
  // True if the groups that follow the origin's queue are lost. It then takes no newer ones until it
  // is empty, because they could not be applied without another repair.
  bool is_closed(Origin origin) const;

  // Adds a group that has at least one write, unless it is here already or there is no room. Its
  // queue counts as stalled after `patience_ms` without progress. The shortest patience of its
  // groups applies.
  void add(Partition partition, Entry entry, std::int64_t patience_ms);
  // Closes the queues whose newest group came from `node`.
  void close(NodeIndex node);
  // Removes and returns the origin's first group. Precondition: there is one.
  Entry pop(Origin origin);
  // Removes the groups for whose partition and sender `is_dropped` returns true.
  void drop(absl::FunctionRef<bool(Partition, NodeIndex)> is_dropped);

  // Records that a group of the origin has been applied, so that the gap may close by itself.
  void note_progress(Origin origin, Instant now);
  // Returns the origins that are stalled. They are returned again at growing intervals.
  std::vector<Origin> take_stalled(Instant now);
  // Returns when take_stalled() will next return something, or kNever.
  Instant next_stalled() const;

 private:
  struct Queue {
    std::map<std::uint64_t, Entry> entries;  // By the counter of the first dot. Never empty.
    std::size_t bytes = 0;
    bool is_closed = false;
    Instant since;  // The last progress, or the last report as stalled.
    std::int64_t patience_ms = 0;
  };
  using Queues = std::map<Origin, Queue>;

  // Removes and returns a group, and removes its queue if that becomes empty.
  Entry remove(Queues::iterator queue, std::uint64_t counter);

  std::size_t max_bytes_;
  std::size_t bytes_ = 0;
  Queues queues_;
};

}  // namespace kv
