// Which clients are disconnected when their memory is short. Pure.
//
// Memory that drains by itself is no reason: a client that sends or reads is slowed instead.
#pragma once

#include <cstddef>
#include <vector>

namespace kv {

// What one client holds.
struct MemoryConsumer {
  std::size_t idle = 0;           // stays until the client acts: a queue, a stalled transfer
  std::size_t shared = 0;         // messages that wait for it, and perhaps for others
  std::size_t paced = 0;          // is being transferred, and the node can slow that
  std::size_t unpaced = 0;        // is being transferred, and the node cannot
  std::size_t without_login = 0;  // is no part of MemoryPressure::used
};

struct MemoryPressure {
  std::size_t limit = 0;
  std::size_t used = 0;    // by the consumers, and by the node for them
  std::size_t shared = 0;  // of that: all messages, each once
  bool has_waiter = false;
  // To drop a subscriber frees nothing while others wait for the same messages. So at least this
  // many are chosen, if they are of a similar size.
  std::size_t least_victims = 1;
};

// Indexes into `consumers`, the largest first.
std::vector<std::size_t> choose_victims(const std::vector<MemoryConsumer>& consumers,
                                        const MemoryPressure& pressure);

// Above this, clients with large commands take turns.
constexpr std::size_t short_from(std::size_t limit) { return limit / 4 * 3; }

}  // namespace kv
