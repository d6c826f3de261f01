// Publications on their way to a relay in another region: a window that the link sets, and a queue
// in front of it for bursts. What overflows or waits too long is dropped, so that it does not hold
// up writes and heartbeats.
//
// The relay acknowledges no publication. Every few kilobytes it is asked for a receipt instead.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "node/base/pace.h"
#include "node/base/time.h"
#include "node/messages/message.h"

namespace kv {

class PublishQueue {
 public:
  // Of the window, and of the queue. One publication may exceed it.
  static constexpr std::size_t kMaxBytes = 4 << 20;
  // In the queue, and for a receipt, which may have been lost.
  static constexpr std::int64_t kMaxWaitMs = 5000;

  struct Entry {
    Partition partition;
    Published message;
    Instant at;
    bool needs_receipt = false;
  };

  void push(Partition partition, const Published& message, Instant now);
  std::optional<Entry> release(Instant now);  // the next that may be sent; it is then under way
  void on_receipt(std::uint64_t request, Instant now);  // for that publication and all before it

  // The region may have missed publications that no later one names.
  void note_gap() { has_gap_ = true; }
  // True once after a gap, when nothing waits that a name of the last ones would overtake.
  bool take_gap();

 private:
  static constexpr std::int64_t kQueueingMs = 200;  // as for writes, so neither yields

  struct Awaited {
    std::uint64_t request;
    std::size_t bytes;
    Instant at;
  };

  Entry pop();

  Pace pace_{kMaxBytes, kQueueingMs};
  std::deque<Entry> queue_;
  std::size_t queued_bytes_ = 0;
  std::deque<Awaited> awaited_;
  std::size_t awaited_bytes_ = 0;
  std::size_t unasked_bytes_ = 0;  // sent since a receipt was last asked for
  bool has_gap_ = false;
};

}  // namespace kv
