// One page of a scan: keys in order, out of all partitions, each of which is asked for its share. A range within
// one key group is read from that group's partition alone.
//
// A partition hands out one key at least, however large its value is, and a page of large values holds few of them: reading all
// partitions at once would take many times the memory of the page. So some are asked first. What they hold says how many of the
// others may be read at once, and up to which key the page can reach at all.
//
// Keeps itself until the page is there. Thread-safe.
#pragma once

#include <memory>
#include <vector>

#include "node/base/mutex.h"
#include "node/runtime/shard/shard.h"
#include "node/service/operations/operations.h"

namespace kv {

// Reads one partition's share of a page, and calls `done` once, on any thread. With `visible_only`,
// which is for Redis databases, the reply has only what commands show. The cost is added to the
// bill's current page: the time of this node's shard, and an estimate for the other replicas.
void read_chunk(Shard& shard, ClientScan scan, bool visible_only, const Bill& bill,
                const Shard::OnRead& done);

class PageCall : public std::enable_shared_from_this<PageCall> {
 public:
  // `shards` and `ring` outlive it. `snapshot`: null for the present.
  PageCall(const Shards& shards, const Ring& ring, const storage::Bucket& bucket, ScanRange range,
           Level level, ScanPageLimits limits, Instant deadline, PageDone done,
           std::shared_ptr<const BucketSnapshot> snapshot, Bill bill,
           std::optional<Session> session);

  void start() { ask(kFirst); }

 private:
  static constexpr std::size_t kFirst = 16;  // partitions that are asked before anything is known

  void ask(std::size_t partitions);
  void handle_answer(Partition partition, ClientReadReply chunk);
  void resume();  // once all that were asked have answered

  const Shards& shards_;
  const Ring& ring_;
  const storage::Bucket bucket_;
  const std::uint32_t first_partition_;  // of the bucket
  const std::uint32_t skipped_;          // partitions of the bucket before the first that is read
  const std::uint32_t partitions_;       // that are read
  const Level level_;
  const std::size_t max_items_;
  const std::uint32_t looked_at_;
  const bool visible_only_;
  const Instant deadline_;
  const PageDone done_;
  const std::shared_ptr<const BucketSnapshot> snapshot_;
  const Bill bill_;
  const std::optional<Session> session_;
  ScanRange range_;  // its end comes closer as the page fills
  std::size_t asked_ = 0;

  Mutex mutex_;
  std::size_t waiting_ ABSL_GUARDED_BY(mutex_) = 0;
  std::vector<ClientReadReply> chunks_
      ABSL_GUARDED_BY(mutex_);  // the page so far is the first of them
  v1::Failure failure_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
