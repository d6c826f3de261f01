// Deletes buckets with their keys (docs/design/buckets.md). All state is in the catalog, so the work
// continues after a restart:
//
//   1. The node that is asked replaces the definition by a *deletion*, and deletes the keys at QUORUM.
//   2. Each member *confirms* once it has the deletion and its own writes have ended, including those
//      deletes. It never writes to that bucket again.
//   3. After all confirmations, the first member deletes what is left, until a scan at ALL is empty.
//      It then removes the entry, which frees the name.
//
// So neither a late put nor a late delete can reach the next bucket of that name. Commands of
// the Redis port are not awaited: they create their database, so they may belong to the next one.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/runtime/shard/ticker.h"
#include "node/service/buckets/bucket_sweep.h"
#include "node/service/buckets/buckets.h"

namespace kv {

class BucketDeleter {
 public:
  using Done = std::function<void(v1::DeleteBucketResponse, v1::Failure)>;

  // All references outlive it.
  BucketDeleter(const Shards& shards, const Ring& ring, NodeIndex self, const Buckets& buckets,
                WritesInFlight& writes);

  // Begins or joins a deletion. Calls `done` once, on any thread, as Admin.DeleteBucket describes.
  void start(const v1::DeleteBucketRequest& request, Instant deadline, Done done);
  // Looks for deletions if the catalog has changed. Otherwise it costs next to nothing.
  void follow_catalog();
  // Answers all waiting clients, and begins no more work. Must be called before the shards stop.
  void stop();

 private:
  // What one attempt to advance a deletion has found.
  struct Turn {
    enum Kind : std::uint8_t { kWorking, kAwaitsOthers, kBlocked, kEnded };
    Kind kind = kWorking;
    std::string why = "its keys are being deleted";
  };
  struct Waiter {
    Instant since;
    Instant deadline;
    Done done;
  };
  // This node's part of one deletion.
  struct Job {
    std::string name;
    std::uint64_t id = 0;
    DeletionProgress progress;
    // Only the running turn uses these two.
    bool has_swept = false;
    std::optional<WritesInFlight::Mark> earlier_writes;
    // The mutex guards the rest.
    bool is_running = false;
    Instant due_at{};
    Turn last;
    Instant last_began{};
    std::vector<Waiter> waiters;
  };

  // Writes the deletion unless there is one, and returns its id. Returns 0 if there is no bucket.
  Task<ValueOrFailure<std::uint64_t>> mark_deleted(std::string name, Instant deadline) const;
  void await(const std::string& name, std::uint64_t id, Instant deadline, Done done);
  Job& job_for(const std::string& name, std::uint64_t id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  void tick();
  void list_deletions();
  void answer_waiters();
  Task<Turn> take_turn(Job* job) const;
  Task<Turn> confirm(Job* job, BucketDeletion deletion) const;
  Task<Turn> finish(Job* job, BucketDeletion deletion, Token entry) const;
  bool have_writes_ended(Job& job) const;

  const Shards& shards_;
  const Ring& ring_;
  const std::string self_;
  const Buckets& buckets_;
  const BucketCatalog catalog_;
  WritesInFlight& writes_;

  std::atomic<std::uint64_t> followed_ = 0;  // Buckets::catalog_changes() at the last look, plus 1.
  std::atomic<bool> must_list_ = false;
  Mutex mutex_;
  std::map<std::pair<std::string, std::uint64_t>, Job> jobs_ ABSL_GUARDED_BY(mutex_);
  bool is_stopped_ ABSL_GUARDED_BY(mutex_) = false;
  Ticker ticker_;
};

}  // namespace kv
