#include "node/service/buckets/bucket_sweep.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "node/runtime/shard/clock.h"
#include "node/storage/collections.h"

namespace kv {
namespace {

constexpr std::uint32_t kSweptPartitionsAtOnce = 8;
constexpr std::uint32_t kSweptItemsPerPage = 100;
constexpr std::uint32_t kSweptBytesPerPage = 256 << 10;
constexpr std::int64_t kSweepPageMs = 10'000;

ClientWrite delete_of(const BucketSweep& sweep, const ClientScan& scan, const ReadItem& item) {
  ClientWrite write{
      {.key = item.key, .level = sweep.level, .is_bulk = true}, 0, scan.partition, scan.deadline};
  // A token saves the pre-write query. But a counter's sum may have grown, and Redis keys hide versions.
  if (!storage::policy_of(item.key).adds() && sweep.bucket.policy != PolicyKind::kRedis)
    write.token = item.token;
  return write;
}

Task<absl::StatusOr<bool>> sweep_partition(const BucketSweep* sweep, Partition partition) {
  const storage::KeyRange range = storage::keys_with_prefix(sweep->bucket, "");
  ClientScan scan{
      0, partition, range.from, range.end, kSweptItemsPerPage, kSweptBytesPerPage, sweep->level,
      {}};
  bool was_empty = true;
  std::string last_key;
  while (!sweep->progress.is_cancelled) {
    scan.deadline = after_ms(monotonic_now(), kSweepPageMs);
    const ClientReadReply page = co_await read_from(sweep->shards, scan);
    if (!is_ok(page)) co_return absl::Status(page.code, page.message);
    was_empty &= page.items.empty() && page.agreed;
    std::vector<Task<ClientWriteReply>> deletes;
    deletes.reserve(page.items.size());
    for (const ReadItem& item : page.items)
      deletes.push_back(write_to(sweep->shards, delete_of(*sweep, scan, item)));
    const std::vector<ClientWriteReply> replies = co_await run_all(deletes);
    absl::Status status;
    for (std::size_t i = 0; i < replies.size(); ++i) {
      const WriteResult& result = replies[i].result;
      if (result.outcome == Outcome::kUnknown) sweep->writes.note_unknown(scan.deadline);
      status.Update(absl::Status(result.code, result.message));
      const std::string_view key = storage::collection_prefix(page.items[i].key);
      if (is_ok(result) && std::exchange(last_key, key) != key) ++sweep->progress.keys;
    }
    if (!status.ok()) co_return status;
    if (!replies.empty()) sweep->progress.last_at = monotonic_now();
    if (!page.more) co_return was_empty;
    scan.from = storage::next_key(page.last);
  }
  co_return absl::UnavailableError("the node is stopping");
}

}  // namespace

// A partition that fails does not keep the others from being swept.
Task<absl::StatusOr<bool>> sweep_bucket(BucketSweep sweep) {
  if (sweep.bucket.n != 0 && !sweep.ring.offers(sweep.bucket.n)) co_return true;
  std::uint32_t next = sweep.ring.first_partition(sweep.bucket.n).value;
  const std::uint32_t end = next + sweep.ring.partitions();
  absl::Status status;
  bool was_empty = true;
  while (next < end) {
    std::vector<Task<absl::StatusOr<bool>>> some;
    for (; next < end && some.size() < kSweptPartitionsAtOnce; ++next)
      some.push_back(sweep_partition(&sweep, Partition{static_cast<std::uint16_t>(next)}));
    const std::vector<absl::StatusOr<bool>> results = co_await run_all(some);
    for (const absl::StatusOr<bool>& result : results) {
      status.Update(result.status());
      was_empty &= result.value_or(false);
    }
  }
  if (!status.ok()) co_return status;
  co_return was_empty;
}

}  // namespace kv
