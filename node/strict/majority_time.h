// What time it is by the clocks of a majority of a partition's replicas, as heartbeats tell them: for
// strict keys, and for whatever else one wrong clock must not expire.
//
// If only a minority of the clocks is wrong, by whatever amount, the true time is between
// `earliest` and `latest`. A time to live starts at the latest and is over by the earliest, so it
// is never cut short. While all replicas are heard, both are the median.
#pragma once

#include <optional>

#include "node/replica/peer_states.h"

namespace kv::strict {

struct MajorityTime {
  WallMs earliest;  // the clocks of a majority show this or more
  WallMs latest;    // those of a majority show this or less
};

// None: too few clocks are known, as in the moment after a connection was made.
std::optional<MajorityTime> majority_time(const PeerStates& peer_states, Partition partition,
                                          Now now);

}  // namespace kv::strict
