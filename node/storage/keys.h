// The layout of keys on disk. Integers are big-endian, so that byte order is numeric order.
//
//   objects  partition (2), storage key                  -> ObjectRecord
//   log      partition (2), actor (8), counter (8)       -> entries of the dot log, up to that dot (log_codec.h)
//            0xffff, shard + 1 (8), number (8)           -> a row of the journal (journal.h)
//   meta     'r', partition (2)                          -> ReplicaRecord
//            'c', partition (2), storage key             -> nothing: an object that keeps a context
//            'd', partition (2), time (8), storage key   -> nothing: a version to be dropped at that time
//            'e', partition (2), time (8), storage key   -> nothing: expired data that node/keyspace is to delete
//            'o', partition (2), collection prefix       -> nothing: a collection in which node/keyspace looks for orphans
//            'O', partition (2), ...                     -> the indexes of large collections (node/keyspace/index/index_catalog.h)
//            'p', partition (2), bucket                  -> the version of the pin under which this replica has been its primary
//            'i', partition (2)                          -> the list of generations (node/replica/requests/generations.h)
//            'i', partition (2), generation (8), name (8), actor (8), counter (8) -> a write with a request id
//            'q', partition (2), name (8), actor (8), counter (8) -> RequestRecord: the same before format 3
//            'a', partition (2), time (8), name (8), actor (8), counter (8) -> nothing: how old the one before is
//            'j', partition (2), time (8), actor (8), counter (8) -> ConflictRecord: a version that lost, noted at that time
//            's', partition (2), transfer (8), page (8)  -> PeerMessage: a page of a peer's snapshot that awaits installation
//            'b', partition (2)                          -> "EPOCH NODE-ID": the highest epoch that this node has promised
//            'l', partition (2)                          -> TimelineRecord
//            "node"                                      -> NodeRecord
//            "topology"                                  -> TopologyRecord (node/ring/topology_codec.h)
//            "vote"                                      -> VoteRecord
//
// "Storage key" means policy (1, a PolicyKind), bucket, 0, user key: it names a key within its partition and travels between
// nodes. Bucket names hold no zero byte, so a storage key splits in one way only. Those of sets and maps go on after the user
// key: collections.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "node/base/placement.h"
#include "node/base/time.h"
#include "node/base/types.h"
#include "node/causality/dot.h"
#include "node/resolution/policy.h"

namespace kv::storage {

// What a request's bucket is, apart from its keys.
struct Bucket {
  PolicyKind policy = PolicyKind::kLww;
  std::string name;
  // Of values that are put without one of their own; 0: they do not expire.
  std::int64_t ttl_ms = 0;
  std::string merge{};  // of policy custom: the source of its merge function
  std::uint32_t n = 0;  // replicas of each of its keys; 0: as the cluster's
  BucketLayout layout = BucketLayout::kHashed;
  bool rejects_counters = false;  // of policy map with a TTL: they would not expire
  // Keys that are equal up to their first separator form a *key group*, which is in one partition.
  std::string separator{};
  std::optional<std::int64_t> created_ttl_ms{};  // Set if `ttl_ms` has been changed since.

  bool is_single_partition() const { return layout == BucketLayout::kSingle; }
  bool operator==(const Bucket&) const = default;
};

const Bucket& default_bucket();  // lww, "default"

std::string storage_key(const Bucket& bucket, std::string_view user_key);

// Of a storage key made above, or checked with is_storage_key. A set's or map's user key is that and what follows it.
std::string_view bucket_of(std::string_view storage_key);
std::string_view user_key_of(std::string_view storage_key);
// By which its versions are resolved: in a map, that of the leaf.
const Policy& policy_of(std::string_view storage_key);
inline bool is_strict(std::string_view storage_key) {
  return storage_key.starts_with(static_cast<char>(PolicyKind::kStrict));
}

// Whether these bytes, which came from elsewhere, are one: a policy that exists, names and sizes within their limits.
bool is_storage_key(std::string_view bytes);

// The first possible key after `key`; "" for "", which stands for the beginning or the end.
std::string next_key(std::string_view key);

std::string partition_prefix(Partition partition);

// The first key after all that start with `prefix`; empty if there is none.
std::string prefix_end(std::string_view prefix);

std::string partition_end(Partition partition);  // prefix_end of its prefix

std::string object_key(Partition partition, std::string_view storage_key);
std::string log_key(Partition partition, Dot dot);
Dot dot_of_log_key(std::string_view log_key);  // precondition: made by log_key

// Indexes: which objects are to be looked at again. `prefix` is where the partition's entries start.
std::string context_prefix(Partition partition);
std::string context_key(Partition partition, std::string_view storage_key);
std::string due_prefix(Partition partition);
std::string due_key(Partition partition, WallMs at, std::string_view storage_key);
std::string orphans_prefix(Partition partition);
std::string pins_prefix(Partition partition);
std::string expiry_prefix(Partition partition);
std::string expiry_key(Partition partition, WallMs at, std::string_view storage_key);
// Returns the entry for an object in an index that is ordered by time, such as the two above.
std::string time_index_key(std::string_view prefix, WallMs at, std::string_view storage_key);
struct Due {
  WallMs at;
  std::string_view storage_key;
};
bool is_due_key(std::string_view meta_key);
Due due_of_key(std::string_view due_key);  // precondition: made by due_key or expiry_key

// Writes with a request id. A record's key is the prefix of its table, followed by its *position*: its name and its dot.
// A name has several records if the request was made twice.
constexpr std::size_t kRequestPositionBytes = 24;
std::string generations_key(Partition partition);  // It is also the prefix of all generations.
std::string generation_prefix(Partition partition, std::uint64_t number);
std::string request_prefix(std::string_view table, std::uint64_t name);
std::string request_key(std::string_view table, std::uint64_t name, Dot dot);
std::pair<std::uint64_t, Dot> split_request_position(std::string_view position);

// Before format 3, a partition has one table of requests, and an index of it by time, the oldest first.
std::string requests_prefix(Partition partition);
struct RequestAge {
  WallMs at;
  std::uint64_t name = 0;
  Dot dot{};
};
std::string request_age_prefix(Partition partition);
std::string request_age_key(Partition partition, const RequestAge& age);
RequestAge request_age_of_key(std::string_view key);  // precondition: made by request_age_key

// The journal of conflicts: by the time of the note.
std::string conflict_prefix(Partition partition);
std::string conflict_key(Partition partition, WallMs at, Dot lost);
struct NotedAt {
  WallMs at;
  Dot lost;
  bool operator==(const NotedAt&) const = default;
};
NotedAt noted_at(std::string_view conflict_key);  // precondition: made by conflict_key

// The pages of snapshots that await installation, ordered by transfer and then by number.
std::string staged_prefix(Partition partition);
std::string staged_key(Partition partition, std::uint64_t transfer, std::uint64_t page);

// The rows that the layer above derives from the objects. No storage key starts like them.
std::string indexes_prefix(Partition partition);

std::string promise_key(Partition partition);
std::string timeline_key(Partition partition);

std::string replica_prefix();  // of all replica keys
std::string replica_key(Partition partition);
Partition partition_of_replica_key(std::string_view key);
std::string node_key();
std::string topology_key();
std::string vote_key();

}  // namespace kv::storage
