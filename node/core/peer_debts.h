// Measures replication lag: for how long each peer has lacked writes that this shard has.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "node/base/time.h"
#include "node/replica/replica.h"

namespace kv {

class PeerDebts {
 public:
  // Takes a sample. Ages are only as precise as the interval between samples.
  void update(const Replicas& replicas, Instant now);

  // Returns the age of the sample that the peer has yet to catch up with, or 0 if there is none.
  std::int64_t age_ms(NodeIndex peer, Instant now) const;

 private:
  // The replica clocks that were ahead of a peer's at the time `since`.
  struct Debt {
    Instant since;
    std::vector<std::pair<Partition, Clock>> clocks;
  };
  std::map<NodeIndex, Debt> debts_;
};

}  // namespace kv
