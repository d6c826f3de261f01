// Scrub finds what clocks cannot see. A clock says what a replica has processed, not that its disk
// still holds it.
//
// A slow pass reads all objects of all partitions here, range by range: what the disk has damaged is thereby found (Replica,
// node/replica/corruption.h). Of each range a digest goes to the partition's other replicas. One whose clock is the same must hold the same;
// if it does not, it answers with what it holds, and key by key the majority of all replicas decides: this one takes what
// they agree in, or waits for the other to find out by its own pass. Without a majority, as of two replicas, what one of them
// holds is taken by all, for nothing else tells a loss from what should be gone; and if they hold two values under one dot, or in
// a causal bucket each a version that the other lacks, there is nothing that could be known, which is said and left.
//
// Tombstones and values that expire within a minute are left out, because one replica may drop them before another. So is a key
// whose context is ahead of its replica's clock, because replicas may differ in it until the dot is known.
// A value with a TTL is restored even if most replicas lack it: wrong clocks may have erased it there.
// While a partition is written its replicas' clocks are seldom equal; a range is tried a few times, and then left to the next
// pass. A busy shard tries it less often, since that rarely succeeds.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/base/counter.h"
#include "node/replica/peer_states.h"
#include "node/replica/scrub.h"
#include "node/replica/step.h"

namespace kv {

struct ScrubOptions {
  std::int64_t bytes_per_s = 0;         // read here, on average; 0: no scrub
  std::size_t range_bytes = 64 * 1024;  // compared at once; one object may exceed it
  std::int64_t pause_ms = 250;          // between two ranges, at least
  std::int64_t reply_timeout_ms = 5000;
  std::int64_t rest_ms = 0;  // from the end of one pass to the beginning of the next
};

// Totals since the start of the process (node/base/counter.h).
#define KV_SCRUB_COUNTERS(X) X(bytes) X(skipped) X(different) X(mended) X(passes)
KV_COUNTERS(ScrubCounters, KV_SCRUB_COUNTERS);

class Scrub {
 public:
  // `first_request`: where the numbering of requests starts; random, so that no late reply is taken for another.
  Scrub(const ScrubOptions& options, const PeerStates& peer_states, Replicas& replicas,
        std::uint64_t first_request)
      : options_(options),
        peer_states_(peer_states),
        replicas_(replicas),
        last_request_(first_request) {}

  void tick(Step& step);             // begins the next range, gives up replies that are overdue
  void forget(Partition partition);  // it is not held here any more
  void set_busy(bool is_busy) { is_busy_ = is_busy; }  // with the requests of clients
  Instant next_wake() const;

  // From `from`, for a partition that both hold a replica of. Another status than OK: this node could not read its disk.
  absl::Status on_request(Step& step, NodeIndex from, const Replica& replica,
                          const ScrubRequest& request) const;
  absl::Status on_reply(Step& step, NodeIndex from, Replica& replica, ScrubReply reply);

  const ScrubCounters& counters() const { return counters_; }

 private:
  // One that has been read here and sent to others.
  struct Range {
    std::uint64_t request = 0;
    Partition partition;
    LastingRange mine;
    std::uint64_t clock = 0;  // digest
    std::vector<NodeIndex> awaited;
    std::vector<std::optional<std::vector<Item>>> answers;  // none: what is held here
    Instant deadline;
    WallMs horizon;
  };

  absl::Status begin(Step& step);
  absl::Status conclude(Step& step);
  absl::Status compare(Step& step, Replica& replica, const Range& range);
  absl::Status settle(Step& step, Replica& replica, const std::string& key,
                      const std::vector<Object>& held, WallMs horizon);
  void advance(const Range& range);
  void retry_or_advance(const Range& range);
  void next_partition();

  const ScrubOptions options_;
  const PeerStates& peer_states_;
  Replicas& replicas_;
  std::uint64_t last_request_;
  Partition partition_{0};  // where the pass is
  std::string after_;       // the last key that has been covered there
  std::uint32_t tries_ = 0;
  bool is_busy_ = false;
  std::optional<Range> range_;
  Instant next_;  // when the next range may begin
  ScrubCounters counters_;
};

}  // namespace kv
