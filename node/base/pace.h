// How many bytes may be under way to another region: enough to fill the link, and so few that little
// waits in front of it.
//
// Whatever buffers lie on the way, heartbeats and awaited messages wait in them, too. So the window
// follows the delay, as in TCP Vegas: a round trip beyond the shortest one was spent in a queue.
// Pure. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

namespace kv {

class Pace {
 public:
  // `queueing_ms`: the delay that it aims at. Of two that share a link, the lower one yields.
  Pace(std::size_t max_bytes, std::int64_t queueing_ms);

  std::size_t window() const { return static_cast<std::size_t>(window_); }

  // `under_way`: all bytes that were, these included. A window that is not used does not grow.
  void on_delivered(std::size_t bytes, std::int64_t round_trip_us, std::size_t under_way);
  void on_lost(std::size_t bytes);

 private:
  double least_;
  double most_;
  double window_;
  std::int64_t queueing_us_;
  std::optional<std::int64_t> shortest_us_;
  std::int64_t allowed_us_ = 0;  // on top of that: the route may have become longer
};

}  // namespace kv
