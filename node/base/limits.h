// Every bound that a user can run into, in one place. Sizes in bytes unless the name says otherwise.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kv {

constexpr std::size_t kMaxKeyBytes = 4 * 1024;
constexpr std::size_t kMaxValueBytes = 4 * 1024 * 1024;
// Of a map; an element of a set is as long as a key may be.
constexpr std::size_t kMaxFieldBytes = 1024;
constexpr std::size_t kMaxPathFields = 8;
constexpr std::size_t kMaxBucketBytes = 128;
constexpr std::size_t kMaxTokenBytes = 64 * 1024;
constexpr std::size_t kMaxBatchOperations = 1000;
constexpr std::size_t kMaxBatchBytes = 4 * 1024 * 1024;
constexpr std::size_t kMaxScanPageBytes = 1024 * 1024;
constexpr std::uint64_t kMaxScanPageItems = 10'000;
// Of one replica (node/coordinator/scans/snapshots.h): how many it holds, for how long without a read, and for how long at all.
constexpr std::size_t kMaxSnapshots = 16;
constexpr std::int64_t kMaxSnapshotIdleMs = 10LL * 60 * 1000;
constexpr std::int64_t kMaxSnapshotAgeMs = 24LL * 3600 * 1000;
// At one replica; concurrent writes at several may make more.
constexpr std::size_t kMaxSiblings = 100;
constexpr std::size_t kMaxSiblingBytes = 4 * 1024 * 1024;
// The same for siblings from a backup. They exceed what kMaxReplicas replicas can accept apart from
// each other, and the key still fits into one message between nodes or to a client.
constexpr std::size_t kMaxRestoredSiblings = 2000;
constexpr std::size_t kMaxRestoredSiblingBytes = 48 * 1024 * 1024;

// What a replica keeps of versions that lost unseen, per partition; the oldest go first (node/replica/conflicts.h).
constexpr std::size_t kMaxConflicts = 1000;
constexpr std::size_t kMaxConflictBytes = 1024 * 1024;  // of the notes as stored
// Of a larger value only the size is kept.
constexpr std::size_t kMaxConflictValueBytes = 16 * 1024;
constexpr std::int64_t kMaxConflictAgeMs = 7LL * 24 * 3600 * 1000;

constexpr std::size_t kMaxDecimalBytes = 100;  // a number in a bucket of policy max or min
constexpr std::size_t kMaxMergeSourceBytes = 16 * 1024;  // of a bucket of policy custom
constexpr std::size_t kMaxMergeValueBytes = 256 * 1024;  // in such a bucket
constexpr std::size_t kMaxMergeSamples = 64;
constexpr std::size_t kMaxMergeSamplesBytes = 1024 * 1024;  // together
constexpr std::int64_t kMaxTtlMs = 100LL * 365 * 24 * 3600 * 1000;
constexpr std::int64_t kMaxExpiresMs = 1LL << 48;  // as far as an HLC reaches
constexpr std::size_t kMaxRequestIdBytes = 64;
// For how long a write with a request id is known again, from its time on; and how many of a partition at most. Each takes some
// 50 bytes on disk. The limit keeps a client that has gone wild from filling it, and is far above what a partition can take in
// in that time.
constexpr std::int64_t kRequestWindowMs = 10LL * 60 * 1000;
constexpr std::uint64_t kMaxRequestsPerPartition = 20'000'000;
// Those that are kept for longer, since some replica is away and may bring the same request: so many of a partition at most.
constexpr std::uint64_t kMaxRequestsForAbsent = 25'000;
// A watch with nothing to tell says so this often.
constexpr std::int64_t kWatchHeartbeatMs = 5'000;
constexpr std::int64_t kDefaultDeadlineMs = 2'000;
// How long a command of a Redis client may wait for a primary that is slow, before it begins.
constexpr std::int64_t kRedisPatienceMs = 30'000;
constexpr std::int64_t kMaxDeadlineMs = 60'000;

constexpr std::size_t kMaxNodes = 1024;
// Of the members, who vote about the next version of the topology: enough to lose four, and few enough to ask at once.
constexpr std::size_t kMaxVoters = 9;
constexpr std::size_t kMaxPartitions = 4096;
constexpr std::size_t kMaxReplicas = 9;
// The key space, the catalog, and a key space for each number of replicas that a bucket may have (node/ring/ring.h).
constexpr std::size_t kMaxAllPartitions = kMaxPartitions + 1 + kMaxReplicas * kMaxPartitions;

}  // namespace kv
