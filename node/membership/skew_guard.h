// Compares this node's wall clock with its peers', and answers three questions: which time to act on (verdict), which time has
// certainly passed (confirmed), and whether this node should leave the ordering of writes to others (is_off).
//
// It should while its clock is off from the majority of the nodes that it hears, itself included, by more than a limit. Each peer's clock is known within bounds (peer_wall.h). This node is *outvoted* when more than half of the clocks are
// beyond the limit for certain, all on the same side: then the median is. What is not certain condemns nobody.
// Once outvoted, a node stays so until a majority says otherwise or its own clock comes to the time that condemned it; so
// neither a lost connection nor a slow one gives a wrong clock leave to go on, and setting the clock is enough, at once.
//
// Two nodes have no majority: each could be the one that is wrong, and refusing both would cost every write and cure nothing.
// So neither is refused; both show the difference. A node alone is never off. A node that hears fewer than two others, and was
// not outvoted before, goes on.
//
// Pure. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "node/base/flat_map.h"
#include "node/base/types.h"
#include "node/membership/clock_verdict.h"
#include "node/membership/peer_wall.h"

namespace kv {

class SkewGuard {
 public:
  explicit SkewGuard(std::int64_t limit_ms) : limit_us_(limit_ms * 1000) {}

  // `correction_ms` is what the peer adds to its clock because others have outvoted it. Only the
  // uncorrected clock has a vote, or corrections would feed back.
  void hear(NodeIndex peer, const WallBounds& wall, Now now, std::int64_t correction_ms = 0);
  void lose(NodeIndex peer, Now now);  // it is not heard any more
  // There are too few nodes for a majority now, which alone could say that the clock is well again.
  void acquit() { condemned_by_us_.reset(); }
  // Forgets the remembered clocks of nodes that have left. Until the first call there are no peers.
  void set_members(bool has_peers, absl::FunctionRef<bool(NodeIndex)> is_member, Now now);
  // Renews the verdict, since remembered clocks become less certain with age. Call it periodically.
  void review(Now now);

  // Judges by the connected peers. If fewer than two are heard, the last clocks of lost peers count too.
  const ClockVerdict& verdict() const { return verdict_; }

  // Returns a time that recent heartbeats show to have passed, within the limit: a majority of the
  // connected clocks has reached it, and at least one of them is a peer's. Remembered clocks do not
  // count, because they advance with this machine's monotonic clock. Returns 0 if no peer is heard.
  WallMs confirmed(Now now) const;

  // Whether this node's clock is too far off to order writes.
  bool is_off(Now now) const;

  // Whether a peer's is, as far as can be told from here or as it says itself. False for one that is not heard.
  bool seems_off(NodeIndex peer, Now now) const;

  // Returns the time that a connected peer acts on, or nullopt if it is not heard.
  std::optional<WallBounds> heard(NodeIndex peer) const;

  // What the peer's clock will show at that moment: a little less, or, while it is not heard, up to the limit more or less.
  WallMs wall_at(NodeIndex peer, Instant when, Now now) const;

  // This node's wall clock minus the median of those that it hears and its own; while it hears nobody, minus the time of the
  // majority that condemned or outvoted it, or 0.
  std::int64_t skew_ms(Now now) const;

  std::int64_t limit_ms() const { return limit_us_ / 1000; }

 private:
  struct Reading {
    WallBounds wall;
    Instant at;  // When the last heartbeat came.
    std::int64_t correction_us = 0;

    WallBounds corrected() const {
      return {wall.low_us + correction_us, wall.high_us + correction_us};
    }
  };

  bool hears_enough() const { return heard_.size() >= 2; }
  // By those that are heard but `peer`, if it is one of them, and by `another`.
  bool is_outvoted(const WallBounds& wall, const NodeIndex* peer, const WallBounds* another) const;
  bool is_cleared(Now now) const;
  bool has_come_back(const WallBounds& own) const;  // precondition: condemned
  void settle(Now now);
  void forget_refuted(const WallBounds& witness, Now now);

  std::int64_t limit_us_;
  bool has_peers_ = false;
  FlatMap<NodeIndex, Reading> heard_;
  FlatMap<NodeIndex, Reading> lost_;
  ClockVerdict verdict_;
  // The time of the majority that outvoted this node last, as WallBounds has it; empty while nothing is held against it.
  std::optional<std::int64_t> condemned_by_us_;
};

// A clock minus the median of it and of others, given each of theirs minus it, in any unit. Of an even number the median is the
// middle value nearest to it: it is only off if a majority says so.
std::int64_t own_skew(std::vector<std::int64_t> offsets);

}  // namespace kv
