// The bytes that watches have just handed to transports. The memory budget sees them only later, so
// without this limit one large value would be copied for all of its watchers at once.
//
// Not thread-safe.
#pragma once

#include <cstdint>
#include <map>

#include "node/base/byte_budget.h"
#include "node/base/time.h"

namespace kv {

class WatchWindow {
 public:
  // A page of this size may always be sent, so large values hold up no small ones.
  static constexpr std::size_t kSmallBytes = 8 << 10;

  bool is_open(bool is_memory_short) const {
    return is_memory_short ? budget_.used() == 0 : budget_.has_room_for(1);
  }

  // Counts the bytes sent to watcher `id` until release(), or at most until `until`.
  void add(std::uint64_t id, std::size_t bytes, Instant until) {
    if (bytes <= kSmallBytes) return;
    sent_[id].bytes += bytes;
    sent_[id].until = until;
    budget_.acquire(bytes);
  }
  void release(std::uint64_t id) {
    if (const auto sent = sent_.extract(id)) budget_.release(sent.mapped().bytes);
  }
  void expire(Instant now) {
    std::erase_if(sent_, [&](const auto& sent) {
      if (sent.second.until > now) return false;
      budget_.release(sent.second.bytes);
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
  ByteBudget budget_{kBytes};
};

}  // namespace kv
