// The writes of one shared stream that wait after a process pause
// (node/runtime/shard/pause_detector.h), because their cancellations may be further back in the stream.
//
// A write waits for a minimum time, and also until the stream's backlog has been read. A busy node
// may need much longer for that. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "node/base/time.h"

namespace kv {

class PausedWrites {
 public:
  enum class Verdict : std::uint8_t { kStart, kCancelled, kExpired };
  using Resume = std::function<void(Verdict)>;
  struct Released {
    Resume resume;
    Verdict verdict = Verdict::kStart;
  };

  // `window` is how many operations a client can send to a node that does not answer.
  PausedWrites(std::size_t window, std::int64_t wait_ms) : window_(window), wait_ms_(wait_ms) {}

  void hold(std::uint32_t tag, Instant now, Instant deadline, Resume resume);
  // Removes a write and returns its callback, or null if it is not held.
  Resume take(std::uint32_t tag);
  // Whether the backlog may not have been read yet. Then further writes must be held, too.
  bool is_behind() const { return is_behind_; }

  // Call these before and after handling each message, and the end of the messages.
  void begin_message(std::size_t operations);
  void end_message() { is_handling_ = false; }

  // Removes and returns the writes that may start or have expired. Call it every few milliseconds
  // until is_idle(). The backlog counts as read if no message has come since the previous call, or
  // if more than a window of operations has come since the pause.
  std::vector<Released> release(Instant now);
  bool is_idle() const { return writes_.empty() && !is_behind_; }

 private:
  struct Write {
    Instant until;
    Instant deadline;
    Resume resume;
  };

  void fall_behind(Instant now);

  const std::size_t window_;
  const std::int64_t wait_ms_;
  std::map<std::uint32_t, Write> writes_;  // by tag
  bool is_behind_ = false;
  Instant behind_since_{};
  std::size_t operations_ = 0;  // since then
  Instant checked_at_{};
  bool is_quiet_ = false;  // since then
  bool is_handling_ = false;
};

}  // namespace kv
