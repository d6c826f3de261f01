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
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "node/base/time.h"
#include "node/messages/request.h"

namespace kv {

constexpr std::size_t kReadWindowBytes = 8 << 20;

// How long a slow receiver takes for a reply: 16 MB a second.
constexpr std::int64_t slow_transfer_us(std::size_t bytes) {
  return static_cast<std::int64_t>(bytes / 16);
}

class ReadWindow {
 public:
  // Whether the buffers for clients, or for peers, are full once they get `unsent` more bytes.
  using IsFull = std::function<bool(bool is_for_peer, std::size_t unsent)>;
  struct Read {
    std::uint64_t request = 0;  // lower ones go first
    Level level = Level::kOne;
    std::size_t bytes = 0;
  };

  explicit ReadWindow(std::size_t bytes = kReadWindowBytes, IsFull is_full = nullptr)
      : bytes_(bytes), is_full_(std::move(is_full)) {}

  std::size_t small_bytes() const { return 1 + bytes_ / 512; }  // so much needs no turn
  // What another replica may send for a read without a turn. While there are few `reads`, it is
  // more than small_bytes(), which saves them a round trip.
  std::size_t unasked_bytes(std::size_t reads) const;

  bool try_enter(const Read& read, Instant now);  // false: it has to wait
  void enter(const Read& read, Instant now);      // in the place of the one from next()
  void enqueue(const Read& read);
  std::optional<Read> next(Instant now) const;  // whose turn it is
  void leave(std::uint64_t request, Level level);

  void end_group(Instant now);  // its replies go to the buffers
  Instant next_wake() const { return wake_at_; }
  std::size_t held_bytes() const;  // of one copy of each value

 private:
  struct Lane {
    std::map<std::uint64_t, std::size_t> waiting;  // bytes by request
    std::map<std::uint64_t, std::size_t> running;
    std::size_t held = 0;   // by those that run, and those that have ended in this group
    std::size_t ended = 0;  // the latter
  };

  bool fits(const Lane& lane, std::size_t bytes) const {
    return lane.held == 0 || lane.held + bytes <= bytes_;
  }
  bool is_slowed(Instant now) const;

  std::size_t bytes_;
  IsFull is_full_;
  std::map<Level, Lane> lanes_;  // none that is empty, between two groups
  Instant slowed_until_{};       // if the buffers are full
  Instant wake_at_ = kNever;
};

}  // namespace kv
