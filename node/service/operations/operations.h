// Operations on keys, for any transport: check, hand to the shard, convert the answer. Requests
// have been admitted (admission.h).
//
// Each calls back exactly once, on any thread, at the latest at its deadline; until then the request stays where it is.
// Those that may take long charge their CPU time to a `bill`. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "kv/v1/kv.pb.h"
#include "node/causality/session_codec.h"
#include "node/coordinator/scans/scan.h"
#include "node/ring/ring.h"
#include "node/runtime/shard/shard.h"
#include "node/service/admission/time_bill.h"
#include "node/service/buckets/bucket_deleter.h"
#include "node/service/buckets/buckets.h"
#include "node/service/merge/merging.h"
#include "node/service/operations/snapshot.h"

namespace kv {

// A failure with code 0 means that the response is there.
using GetDone = std::function<void(v1::GetResponse, v1::Failure)>;
using WriteDone = std::function<void(v1::WriteResponse, v1::Failure)>;
using BatchDone = std::function<void(v1::BatchResponse, v1::Failure)>;
using RangeDone = std::function<void(const storage::Bucket&, const ScanRange&, const v1::Failure&)>;
using LeavesDone = std::function<void(v1::LeavesResponse, v1::Failure)>;
using CountLeavesDone = std::function<void(v1::CountLeavesResponse, v1::Failure)>;
using DeleteLeavesDone = std::function<void(v1::DeleteLeavesResponse, v1::Failure)>;
using PageDone = std::function<void(v1::ScanResponse, std::string next, v1::Failure)>;
using SnapshotDone = std::function<void(v1::TakeSnapshotResponse, v1::Failure)>;
using FloorDone = std::function<void(v1::RaiseFenceFloorResponse, v1::Failure)>;

// Deleted and expired keys are looked at, too.
struct ScanPageLimits {
  std::uint64_t items = 0;
  std::uint64_t looked_at = 0;  // in each partition
  bool visible_only = false;    // as in v1::ScanRequest
};

// What requests need to know of the node that is asked.
struct AskedNode {
  NodeIndex self{};
  Level default_level = Level::kQuorum;
};

class Operations {
 public:
  // What is given by reference outlives it.
  Operations(
      const Shards& shards, const Ring& ring,
      Buckets::OlderNode older_node = [](Buckets::Novelty) { return std::string(); },
      AskedNode node = {}, MemoryBudget& memory = MemoryBudget::unlimited())
      : shards_(shards),
        ring_(ring),
        node_(node),
        buckets_(shards, ring, merging_, std::move(older_node)),
        deleter_(shards, ring, node.self, buckets_, writes_),
        merging_(memory) {}

  void get(const v1::GetRequest& request, Instant deadline, GetDone done,
           const Bill& bill = nullptr) const;
  // Takes the value out of the request, which lives until the answer: nothing is to be held twice for so long.
  void put(v1::PutRequest& request, Instant deadline, WriteDone done,
           const Bill& bill = nullptr) const;
  void del(const v1::DeleteRequest& request, Instant deadline, WriteDone done) const;
  void update(const v1::UpdateRequest& request, Instant deadline, WriteDone done) const;
  void leaves(const v1::LeavesRequest& request, Instant deadline, LeavesDone done,
              const Bill& bill = nullptr) const;
  void count_leaves(const v1::CountLeavesRequest& request, Instant deadline, CountLeavesDone done,
                    const Bill& bill = nullptr) const;
  void delete_leaves(const v1::DeleteLeavesRequest& request, Instant deadline,
                     DeleteLeavesDone done, const Bill& bill = nullptr) const;
  void batch(v1::BatchRequest& request, Instant deadline, BatchDone done,
             Bill bill = nullptr) const;  // as put()

  // Decodes a request's session, if it `is_given`.
  absl::StatusOr<std::optional<Session>> session_from(bool is_given, std::string_view bytes) const;

  // The storage keys that a scan covers.
  void scan_range(const v1::ScanRequest& request, Instant deadline, RangeDone done) const;

  // The first page of a range. `next`: the cursor of the next page; empty at the end. A `session`
  // needs a range within one key group.
  void scan_page(const storage::Bucket& bucket, const ScanRange& range, v1::Level level,
                 ScanPageLimits limits, Instant deadline, PageDone done,
                 std::shared_ptr<const BucketSnapshot> snapshot = nullptr,
                 const Bill& bill = nullptr, std::optional<Session> session = {}) const;

  // For backups (operations_backup.cc).
  void take_snapshot(const v1::TakeSnapshotRequest& request, Instant deadline,
                     SnapshotDone done) const;
  v1::Failure release_snapshot(const v1::ReleaseSnapshotRequest& request, Instant deadline) const;
  // Null: the scan names none.
  absl::StatusOr<std::shared_ptr<const BucketSnapshot>> snapshot_of(
      const v1::ScanRequest& request, const storage::Bucket& bucket) const;
  void raise_fence_floor(const v1::RaiseFenceFloorRequest& request, Instant deadline,
                         FloorDone done) const;

  // In a bucket of policy custom, a callback that merges the values before it calls `done`.
  GetDone merged(const storage::Bucket& bucket, GetDone done, const Bill& bill) const;

  // Of this node; empty if the cluster has no regions.
  std::string region() const;
  const Buckets& buckets() const { return buckets_; }
  BucketDeleter& deleter() const { return deleter_; }
  // Acts on changes of this node's catalog. Call it after each commit: without one, it costs next to nothing.
  void follow_catalog() const {
    buckets_.follow_limits();
    deleter_.follow_catalog();
  }
  MergeCounters merge_counters() const { return merging_.counters(); }
  // Batches that have ended, the gets in them, and all other operations in them.
  std::array<std::uint64_t, 3> batched() const {
    return {batches_, batched_gets_, batched_writes_};
  }

 private:
  // The level at which a read or write is executed, whether or not it names one.
  Level level_of(v1::Level named, const storage::Bucket& bucket,
                 Condition condition = Condition::kAlways) const;

  // The value that a write stores in a bucket, and when it expires; or why it is refused there.
  using StoredFor = std::function<absl::StatusOr<KeyWrite>(const storage::Bucket&)>;
  // The whole write, but for what its session has seen. Every limit has been checked.
  template <typename Request>
  absl::StatusOr<KeyWrite> checked(const Request& request, const std::string& token,
                                   Condition condition, const storage::Bucket& bucket,
                                   const StoredFor& stored_for) const;
  template <typename Request>
  void change(const Request& request, const std::string& token, Condition condition,
              Instant deadline, WriteDone done, StoredFor stored_for,
              const Bill& bill = nullptr) const;
  template <typename Request, typename Response>
  void on_leaves(const Request& request, Instant deadline, const Bill& bill,
                 std::function<void(Response, v1::Failure)> done) const;
  void read(ClientGet get, std::optional<Session> session, GetDone done) const;

  // In a database of Redis clients (operations_redis.cc).
  void get_string(const storage::Bucket& bucket, const v1::GetRequest& request, Instant deadline,
                  const GetDone& done) const;
  // Whether a write there is a command. If not, it changes one piece of what the key is made of, as in a map.
  static bool is_command(const v1::PutRequest&) { return true; }
  static bool is_command(const v1::DeleteRequest&) { return true; }
  static bool is_command(const v1::UpdateRequest& request);
  // What a write means as a command, or why it is none.
  using Command = std::vector<std::string>;
  static absl::StatusOr<Command> command_for(const v1::PutRequest& request);
  static absl::StatusOr<Command> command_for(const v1::DeleteRequest& request);
  static absl::StatusOr<Command> command_for(const v1::UpdateRequest& request);
  template <typename Request>
  void change_by_command(const storage::Bucket& bucket, const Request& request, Instant deadline,
                         const WriteDone& done) const;
  ClientCommand to_command(const storage::Bucket& bucket, Command args, v1::Level level,
                           Instant deadline, const std::optional<Session>& session) const;
  void write(ClientWrite write, std::optional<Session> session, WriteDone done) const;
  void write_strict(ClientWrite write, const std::optional<Session>& session, WriteDone done) const;

  void take_parts(const storage::Bucket& bucket, Level level, Instant deadline,
                  const SnapshotDone& done) const;
  void release_parts(const BucketSnapshot& snapshot, Instant deadline) const;

  // In buckets of policy custom (operations_merged.cc); of all others the same callback.
  PageDone merged(const storage::Bucket& bucket, bool is_reverse, PageDone done,
                  const Bill& bill) const;
  void put_merged(const storage::Bucket& bucket, ClientWrite write, std::optional<Session> session,
                  WriteDone done, const Bill& bill) const;
  void write_merged(const storage::Bucket& bucket, const std::optional<ReadItem>& present,
                    ClientWrite write, std::optional<Session> session, const WriteDone& done,
                    const Bill& bill) const;

  const Shards& shards_;
  const Ring& ring_;
  const AskedNode node_;
  const Buckets buckets_;
  mutable WritesInFlight writes_;
  mutable BucketDeleter deleter_;
  mutable std::atomic<std::uint64_t> batches_ = 0;
  mutable std::atomic<std::uint64_t> batched_gets_ = 0;
  mutable std::atomic<std::uint64_t> batched_writes_ = 0;
  const Merging merging_;  // goes first: its threads use all the others
};

}  // namespace kv
