// Lets reads of large values take turns, so that their copies fit into memory and into the queues
// between nodes.
//
// Each consistency level has a window of its own: a read that waits for a far or silent replica
// holds up none that can do without it. An empty window takes a value of any size. While the
// buffers for clients are full, reads go on slowly, so a client that reads nothing stops nobody.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "node/base/byte_budget.h"
#include "node/base/time.h"
#include "node/messages/request.h"

namespace kv {

constexpr std::size_t kReadWindowBytes = 8 << 20;

class ReadWindow {
 public:
  struct Read {
    std::uint64_t request = 0;  // lower ones go first
    Level level = Level::kOne;
    std::size_t bytes = 0;
  };

  explicit ReadWindow(std::size_t bytes = kReadWindowBytes, BuffersAreFull is_full = nullptr)
      : bytes_(bytes), is_full_(std::move(is_full)) {}

  // A read of at most this many bytes needs no turn.
  std::size_t small_bytes() const { return 1 + bytes_ / 512; }
  // What another replica may send for a read without a turn. While there are few `reads`, it is
  // more than small_bytes(), which saves them a round trip.
  std::size_t unasked_bytes(std::size_t reads) const;

  // Starts the read's turn if there is room and no other read waits. Returns false otherwise.
  bool try_enter(const Read& read, Instant now);
  // Starts a turn unconditionally, for a read that takes the place of the one from next().
  void enter(const Read& read, Instant now);
  void enqueue(const Read& read);
  // Returns the oldest waiting read for which there is room now.
  std::optional<Read> next(Instant now) const;
  // Removes a waiting or running read. Its bytes count until end_group().
  void leave(std::uint64_t request, Level level);

  // Call this when the shard hands the replies of a group commit to the transports.
  void end_group(Instant now);
  Instant next_wake() const { return wake_at_; }
  // Returns the bytes in all windows, counting one copy of each value.
  std::size_t held_bytes() const;

 private:
  // The window of one consistency level. Both maps give the bytes of each request.
  struct Lane {
    explicit Lane(std::size_t limit_bytes) : budget(limit_bytes) {}

    ByteBudget budget;
    std::map<std::uint64_t, std::size_t> waiting;
    std::map<std::uint64_t, std::size_t> running;
  };

  Lane& lane_of(Level level) { return lanes_.try_emplace(level, bytes_).first->second; }
  bool is_slowed(Instant now) const;

  std::size_t bytes_;
  BuffersAreFull is_full_;
  std::map<Level, Lane> lanes_;  // end_group() removes the empty ones.
  Instant slowed_until_{};       // While the buffers are full, no turn starts before this.
  Instant wake_at_ = kNever;
};

}  // namespace kv
