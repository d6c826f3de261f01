// The bytes that watches have just handed to transports. The memory budget sees them only later, so
// without this limit one large value would be copied for all of its watchers at once.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>

#include "node/base/time.h"

namespace kv {

class WatchWindow {
 public:
  // A page of this size may always be sent, so large values hold up no small ones.
  static constexpr std::size_t kSmallBytes = 8 << 10;

  bool is_open(bool is_memory_short) const {
    return is_memory_short ? bytes_ == 0 : bytes_ < kBytes;
  }

  // They count until release(), or at most until `until`.
  void add(std::uint64_t id, std::size_t bytes, Instant until) {
    if (bytes <= kSmallBytes) return;
    sent_[id].bytes += bytes;
    sent_[id].until = until;
    bytes_ += bytes;
  }
  void release(std::uint64_t id) {
    if (const auto sent = sent_.extract(id)) bytes_ -= sent.mapped().bytes;
  }
  void expire(Instant now) {
    std::erase_if(sent_, [&](const auto& sent) {
      if (sent.second.until > now) return false;
      bytes_ -= sent.second.bytes;
      return true;
    });
  }

 private:
  static constexpr std::size_t kBytes = 6 << 20;
  struct Sent {
    std::size_t bytes = 0;
    Instant until{};
  };

  std::map<std::uint64_t, Sent> sent_;
  std::size_t bytes_ = 0;
};

}  // namespace kv
