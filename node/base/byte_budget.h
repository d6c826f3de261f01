// Counts the bytes of large replies that have been built but that the memory budget cannot see yet,
// because they have not reached a transport's buffers. Reads, Redis commands and watches each use
// one to decide when the next large reply must wait. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>

namespace kv {

// Returns whether the buffers for clients, or those for peers, would be full with `unsent` more bytes.
using BuffersAreFull = std::function<bool(bool is_for_peer, std::size_t unsent)>;

// Returns the microseconds that a slow receiver, which reads 16 MB a second, needs for a reply.
constexpr std::int64_t slow_transfer_us(std::size_t bytes) {
  return static_cast<std::int64_t>(bytes / 16);
}

class ByteBudget {
 public:
  explicit ByteBudget(std::size_t limit_bytes = SIZE_MAX) : limit_(limit_bytes) {}

  std::size_t used() const { return used_; }
  // An unused budget has room for any size, so a reply above the limit does not wait forever.
  bool has_room_for(std::size_t bytes) const { return used_ == 0 || used_ + bytes <= limit_; }

  // Counts the bytes until they are released, even if they exceed the limit.
  void acquire(std::size_t bytes) { used_ += bytes; }
  void release(std::size_t bytes) { used_ -= bytes; }

  // Releases the bytes at the next end_turn(), when the shard hands its replies to the transports.
  void release_after_turn(std::size_t bytes) { ending_ += bytes; }
  void end_turn() {
    release(ending_);
    ending_ = 0;
  }

 private:
  std::size_t limit_;
  std::size_t used_ = 0;
  std::size_t ending_ = 0;  // The part of used_ that end_turn() releases.
};

}  // namespace kv
