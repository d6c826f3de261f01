// Writes on their way to a relay in another region: a window that the link sets (pace.h), and a short
// queue in front of it for bursts.
//
// If the queue overflows, the link is too slow. Then pushing pauses, the longer the more often that
// happens, and anti-entropy carries the writes, oldest first. Commands are never cut.
// Not thread-safe: one shard owns it.
#pragma once

#include <deque>
#include <map>
#include <optional>

#include "absl/functional/function_ref.h"
#include "node/base/pace.h"
#include "node/base/time.h"
#include "node/messages/message.h"

namespace kv {

class RelayQueue {
 public:
  // What has waited longer is not sent any more.
  static constexpr std::int64_t kMaxWaitMs = 750;

  // `max_bytes`: of the window, and of the queue. One command may exceed it.
  explicit RelayQueue(std::size_t max_bytes);

  // Whether a command may be sent at once; note_sent() then follows. `last`: the dot of its last write.
  bool is_open(Instant now) const {
    return paused_until_ <= now && queue_.empty() && sent_bytes_ < pace_.window();
  }
  void note_sent(Partition partition, Dot last, std::size_t bytes, Instant now);

  // Else it waits, unless pushing is paused. `add` adds its writes to a group.
  void enqueue(Partition partition, Dot last, const std::optional<Clock>& predecessors, Instant now,
               absl::FunctionRef<void(Group&)> add);

  // The next group that may be sent; it is then under way.
  std::optional<std::pair<Partition, Group>> release(Instant now);

  // `is_prompt`: the time that it took says something about the link.
  void acknowledge(Partition partition, const Clock& dots, Instant now, bool is_prompt);

  Instant oldest_sent() const;          // kNever: nothing is under way
  bool give_up_until(Instant sent_at);  // true: something was
  void forget(Partition partition);

  static Group form() { return {.writes = "", .answered = true, .to_pass_on = true}; }

 private:
  struct Sent {
    Dot last;
    std::size_t bytes;
    Instant at;
  };
  struct Queued {
    Partition partition;
    Group group;
    Dot last;
    Instant at;
  };

  void pause_if_overflowing(Instant now);

  std::size_t max_bytes_;
  Pace pace_;
  std::map<Partition, std::deque<Sent>> sent_;  // oldest first; none is empty
  std::size_t sent_bytes_ = 0;
  std::deque<Queued> queue_;
  std::size_t queued_bytes_ = 0;
  Instant paused_until_{};
  std::int64_t pause_ms_ = 0;  // the last one
};

}  // namespace kv
