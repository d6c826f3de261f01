// The writes of one shared stream that wait after a process pause
// (node/runtime/shard/pause_detector.h), because their cancellations may be further back in the stream.
//
// A write waits for a minimum time, and also until the stream's backlog has been read. A busy node
// may need much longer for that. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "node/base/time.h"

namespace kv {

class PausedWrites {
 public:
  using Resume = std::function<void(bool is_cancelled)>;

  // `max_backlog` is how many messages a client can send to a node that does not answer.
  explicit PausedWrites(std::uint64_t max_backlog) : max_backlog_(max_backlog) {}

  // Tags must ascend, and `until` must not decrease.
  void hold(std::uint32_t tag, Instant until, Resume resume);
  // Removes a write and returns its callback, or null if it is not held.
  Resume take(std::uint32_t tag);

  // Call these before and after handling each message, and the end of the messages.
  void begin_message();
  void end_message() { is_handling_ = false; }

  // Removes and returns the writes that may go on, in order. Call it periodically: the backlog has
  // been read if no message has been handled since the previous call.
  std::vector<Resume> release(Instant now);
  bool empty() const { return writes_.empty(); }

 private:
  struct Write {
    Instant until;
    std::uint64_t message = 0;  // the number of the message that brought it
    Resume resume;
  };

  const std::uint64_t max_backlog_;
  std::map<std::uint32_t, Write> writes_;  // by tag
  std::uint64_t messages_ = 0;
  bool is_handling_ = false;
  bool is_quiet_ = false;  // since the last release()
};

}  // namespace kv
