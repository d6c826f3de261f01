// Requests that nodes send on to each other: the numbers of this node's own, and the latest of the others', so that a repeated message is
// not carried out twice; nor one that lay in a socket while this process stood still. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <utility>

#include "node/base/time.h"
#include "node/base/types.h"

namespace kv {

class PeerRequests {
 public:
  static constexpr std::size_t kRemembered = 16 * 1024;
  // An idle node has several turns a second. By default others give a node up after two.
  static constexpr std::int64_t kStandstillMs = 1500;

  // `first`: random, so that a restarted node does not take an old answer for a new one. `most`: how many are remembered.
  // `standstill_ms`: the time between two turns after which others may have given this node up.
  explicit PeerRequests(std::uint64_t first, std::size_t most = kRemembered,
                        std::int64_t standstill_ms = kStandstillMs)
      : next_(first), most_(most), standstill_ms_(standstill_ms) {}

  std::uint64_t next() { return next_++; }

  // False: it has been seen.
  bool add(NodeIndex from, std::uint64_t request);
  std::size_t remembered() const { return seen_.size(); }

  // When this process went on after it had stood still for the last time. To be asked in every turn: a long time between two turns is how that
  // shows. The others may have given this node up meanwhile.
  Instant woke_at(Instant now);
  // Whether a request with so much time (end_of in time.h) was sent before that. Its sender has told its client that nobody knows what has
  // become of it, or tries again.
  bool is_from_before(Now now, std::int64_t timeout_ms, WallMs until);

 private:
  std::uint64_t next_;
  const std::size_t most_;
  const std::int64_t standstill_ms_;
  Instant last_turn_{};
  Instant woke_at_{};
  std::set<std::pair<NodeIndex, std::uint64_t>> seen_;
  std::deque<std::pair<NodeIndex, std::uint64_t>> order_;  // the oldest first
};

}  // namespace kv
