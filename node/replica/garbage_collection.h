// The jobs that remove what no replica needs any more: log entries, tombstones, expired versions,
// contexts and old conflicts. Their progress is kept in the replica's log and indexes.
//
// Each job does about `limit` units of work in one call (work_budget.h). Those that return a number
// return the work done; less than `limit` means that nothing more can be done now. After a failed
// read the remaining work is left for the next call.
//
// An expired value is dropped only once Transaction::confirmed has passed its expiry too. Readers take
// its absence for a delete, so one fast clock could otherwise erase it everywhere.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "node/replica/replica.h"

namespace kv {

// Removes the log entries whose dots have become causally stable, and the tombstones and expired
// versions that they name. No write that is still to arrive could lose against those.
absl::StatusOr<std::size_t> prune_log(Replica& replica, Transaction& tx, WallMs wall,
                                      std::size_t limit);

// Returns the number of stable dots that prune_log() has yet to remove.
std::uint64_t prune_backlog(const Replica& replica);

// Shortens a log of more than `max_entries` by giving up on lagging peers, which will then need a
// full transfer. Disconnected peers go first (`up` is indexed by NodeIndex), starting with the one
// that lacks most. A connected peer is given up only at twice the bound. Entries that no remaining
// peer lacks are cut, each actor's oldest first.
//
// The entry of a stored tombstone or expiring version is kept, so that prune_log() finds the version
// once it is stable. Such an entry is neither counted nor used for anti-entropy.
absl::StatusOr<std::size_t> cut_log(Replica& replica, Transaction& tx, const std::vector<bool>& up,
                                    std::uint64_t max_entries, std::size_t limit);

// Processes the entries of the due index up to `wall`. Stable versions are dropped. Unstable ones
// lose their bytes if they have expired by `agreed`, the time by a majority's clocks. Expired strict
// keys are reported in ReplicaEvents, and the owner's entries are passed to the owner.
absl::StatusOr<std::size_t> drop_due(Replica& replica, Transaction& tx, WallMs wall,
                                     std::size_t limit, std::optional<WallMs> agreed = {});

// Checks this strict key again after `ms`, its remaining TTL by the majority's clocks. A long TTL
// is left to the retry that drop_due() has already scheduled.
void schedule_expiry_check(Replica& replica, Transaction& tx, const std::string& key,
                           std::int64_t ms);

// Removes from stored contexts what the replica clock has come to cover.
//
// A context may name a write that every replica has lost, by power loss or corruption. Peers may
// then still show what that write superseded, and equal clocks would hide the difference. So once
// the replicas have converged, such an object is *republished* by a delete of all that it lacks.
// Likewise, if it holds a version of a full transfer that never ended, that dot is processed then.
absl::StatusOr<std::size_t> strip_contexts(Replica& replica, Transaction& tx, HlcClock& hlc,
                                           std::size_t limit);

// Removes the oldest entries of the conflict journal that exceed its bounds.
absl::Status trim_conflicts(Replica& replica, Transaction& tx, std::size_t limit);

}  // namespace kv
