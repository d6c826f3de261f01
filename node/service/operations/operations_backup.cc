// What a backup needs beside scans and writes: snapshots, and the floor of fences.
#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"
#include "node/service/gather.h"
#include "node/service/operations/operations.h"
#include "node/storage/collections.h"
#include "node/strict/fence_floor.h"

namespace kv {
namespace {

struct TakenSnapshot {
  BucketSnapshot snapshot;
  Hlc fence_floor;
};

// Its range is empty: a node that knows no snapshots takes it for a scan.
ClientScan about_snapshot(SnapshotUse use, Partition first, std::size_t index, Instant deadline) {
  const Partition partition{static_cast<std::uint16_t>(first.value + index)};
  return {0, partition, "-", "-", 1, 1, Level::kOne, deadline, use};
}

bool holds_redis_keys(const Ring& ring, const storage::Bucket& bucket, Partition partition) {
  if (!bucket.is_single_partition()) return bucket.policy == PolicyKind::kRedis;
  return partition == ring.partition_of(storage::placement_of(bucket, "any"), bucket.n);
}

// One in each partition of the bucket.
std::map<Partition, std::string> floor_keys(const Ring& ring, const storage::Bucket& bucket) {
  std::map<Partition, std::string> keys;
  for (std::uint64_t i = 0; keys.size() < ring.partitions(); ++i) {
    const std::string key =
        storage::storage_key({PolicyKind::kStrict, strict::kFloorBucket}, absl::StrCat(i));
    keys.emplace(ring.partition_of(key, bucket.n), key);
  }
  return keys;
}

v1::Failure floor_failure(const WriteResult& result, Hlc floor) {
  if (result.outcome != Outcome::kApplied) return to_failure(result, "");
  if (result.hlc > floor) return {};
  return not_applied(
      absl::UnimplementedError("a node runs a version that knows no floor of fencing tokens"));
}

}  // namespace

void Operations::take_snapshot(const v1::TakeSnapshotRequest& request, Instant deadline,
                               SnapshotDone done) const {
  const Level level = to_level(request.level());
  buckets_.find(request.bucket(), deadline,
                [=, this](const storage::Bucket& bucket, const v1::Failure& unknown) {
                  if (unknown.code() != 0) return done({}, unknown);
                  take_parts(bucket, level, deadline, done);
                });
}

void Operations::take_parts(const storage::Bucket& bucket, Level level, Instant deadline,
                            const SnapshotDone& done) const {
  const auto finish = [this, done, deadline, is_strict = bucket.policy == PolicyKind::kStrict](
                          const TakenSnapshot& taken, const v1::Failure& failure) {
    if (failure.code() != 0) {
      release_parts(taken.snapshot, deadline);
      return done({}, failure);
    }
    v1::TakeSnapshotResponse response;
    response.set_snapshot(encode_snapshot(taken.snapshot));
    if (is_strict) response.set_fence_floor(taken.fence_floor.bits);
    done(std::move(response), {});
  };
  const std::size_t partitions = ring_.partitions();
  const Partition first = ring_.first_partition(bucket.n);
  const TakenSnapshot empty{{first, std::vector<BucketSnapshot::Part>(partitions)}, {}};
  const auto all = std::make_shared<Gather<TakenSnapshot>>(partitions, finish, empty);
  for (std::size_t i = 0; i < partitions; ++i) {
    ClientScan scan = about_snapshot(SnapshotUse::kTake, first, i, deadline);
    scan.level = level;
    // Only the primary knows when no command is half done. ONE asks for what this node has.
    if (level != Level::kOne && holds_redis_keys(ring_, bucket, scan.partition))
      scan.use = SnapshotUse::kTakeAtPrimary;
    const auto answer = [all, i](const ClientReadReply& reply) {
      if (reply.code != absl::StatusCode::kOk) return all->fail(to_failure(reply));
      all->add([&](TakenSnapshot& taken) {
        taken.snapshot.parts[i] = {reply.replicas.front(), reply.snapshot};
        taken.fence_floor = std::max(taken.fence_floor, reply.fence_floor);
      });
    };
    if (!shards_.of(scan.partition).submit(scan, answer)) all->fail(not_applied(queue_full()));
  }
}

// What is not released expires.
void Operations::release_parts(const BucketSnapshot& snapshot, Instant deadline) const {
  for (std::size_t i = 0; i < snapshot.parts.size(); ++i) {
    ClientScan scan = about_snapshot(SnapshotUse::kRelease, snapshot.first, i, deadline);
    scan.holder = snapshot.parts[i].holder;
    scan.snapshot = snapshot.parts[i].number;
    if (scan.snapshot != 0) shards_.of(scan.partition).submit(scan, [](const ClientReadReply&) {});
  }
}

v1::Failure Operations::release_snapshot(const v1::ReleaseSnapshotRequest& request,
                                         Instant deadline) const {
  const auto snapshot = decode_snapshot(request.snapshot(), ring_);
  if (!snapshot.ok()) return not_applied(snapshot.status());
  release_parts(*snapshot, deadline);
  return {};
}

absl::StatusOr<std::shared_ptr<const BucketSnapshot>> Operations::snapshot_of(
    const v1::ScanRequest& request, const storage::Bucket& bucket) const {
  if (request.snapshot().empty()) return std::shared_ptr<const BucketSnapshot>();
  auto snapshot = decode_snapshot(request.snapshot(), ring_);
  if (!snapshot.ok()) return snapshot.status();
  if (snapshot->first != ring_.first_partition(bucket.n))
    return absl::InvalidArgumentError("snapshot: it is of another bucket");
  return std::make_shared<const BucketSnapshot>(*std::move(snapshot));
}

void Operations::raise_fence_floor(const v1::RaiseFenceFloorRequest& request, Instant deadline,
                                   FloorDone done) const {
  const Hlc floor{request.floor()};
  if (floor.wall_ms() > wall_now().ms + kMaxTtlMs)
    return done({},
                not_applied(absl::InvalidArgumentError(absl::StrCat(
                    "floor ", floor.bits, " is more than 100 years ahead of this node's clock"))));
  buckets_.find(
      request.bucket(), deadline,
      [=, this](const storage::Bucket& bucket, const v1::Failure& unknown) {
        if (unknown.code() != 0) return done({}, unknown);
        if (bucket.policy != PolicyKind::kStrict)
          return done(
              {}, not_applied(absl::InvalidArgumentError(absl::StrCat(
                      "bucket \"", bucket.name, "\" is not strict, and has no fencing tokens"))));
        const auto all =
            std::make_shared<Gather<v1::RaiseFenceFloorResponse>>(ring_.partitions(), done);
        const auto note = [all](const v1::Failure& failure) {
          if (failure.code() != 0) return all->fail(failure);
          all->add([](v1::RaiseFenceFloorResponse&) {});
        };
        const auto answer = [note, floor](const ClientWriteReply& reply) {
          note(floor_failure(reply.result, floor));
        };
        for (const auto& [partition, key] : floor_keys(ring_, bucket))
          if (!shards_.of(partition).submit(
                  ClientWrite{{.key = key, .after = floor}, 0, partition, deadline}, answer))
            note(not_applied(queue_full()));
      });
}

}  // namespace kv
