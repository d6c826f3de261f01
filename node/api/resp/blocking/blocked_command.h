// Makes a command wait for data: repeats a non-blocking attempt whenever one of its keys may have
// changed, until the attempt succeeds, the timeout passes, or the client disconnects.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "node/api/resp/access.h"
#include "node/api/resp/calls.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/runtime/shard/clock.h"
#include "node/storage/keys.h"

namespace kv {

// Describes a command that waits.
struct BlockedCommand {
  // Tries the command once on keys[*key], or on all keys if `key` is empty. A null reply means that
  // there was no data.
  using Attempt = std::function<void(std::optional<std::size_t> key, const RedisCalls::Done&)>;

  RedisAccess& access;
  const RedisCalls& calls;
  const std::function<bool()>& is_connected;
  storage::Bucket database;
  std::vector<std::string> keys;
  Instant until;  // When the command times out, or kNever.
  Attempt attempt;
  bool spans_partitions = false;  // The command is executed key by key.

  // Returns true if the timeout has passed or the client has disconnected.
  bool is_over() const { return monotonic_now() >= until || !is_connected(); }
  // Returns when is_over() must be checked next: within two seconds, so that a disconnect is noticed.
  Instant next_check() const { return std::min(until, after_ms(monotonic_now(), 2000)); }
  std::chrono::milliseconds until_next_check() const {
    return std::chrono::milliseconds(elapsed_us(monotonic_now(), next_check()) / 1000 + 1);
  }
};

// Both functions call `done` once, on any thread. After a timeout the reply is a null array.
// `done` must keep alive everything that `command` refers to.

// Waits for an element of a list or sorted set. This node's clients that wait for the same key take
// turns in the order of their arrival. `is_move` is true if the element goes to a second key.
void wait_to_pop(BlockedCommand command, bool is_sorted_set, bool is_move, RedisCalls::Done done);

// Waits for new entries of the streams in `waiting`, a parsed XREAD or XREADGROUP. If the caller has
// just read the keys without a type error (`were_types_checked`), a type error in the first attempt
// counts as a change during the wait.
void wait_to_read(BlockedCommand command, const redis::Waiting& waiting, bool were_types_checked,
                  RedisCalls::Done done);

}  // namespace kv
