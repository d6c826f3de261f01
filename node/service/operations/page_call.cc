#include "node/service/operations/page_call.h"

#include <algorithm>
#include <utility>

#include "node/base/limits.h"
#include "node/coordinator/session.h"
#include "node/keyspace/scan_visible.h"
#include "node/runtime/shard/clock.h"
#include "node/service/convert.h"

namespace kv {
namespace {

constexpr std::size_t kMaxReadBytes = 16 * 1024 * 1024;  // at once, as far as can be foreseen

constexpr std::uint32_t kShortScanItems = 100;  // So much of a key group has the priority of a get.

std::size_t value_bytes(const ClientReadReply& chunk) {
  std::size_t bytes = 0;
  for (const ReadItem& item : chunk.items)
    for (const Version& version : item.versions) bytes += version.value ? version.value->size() : 0;
  return bytes;
}

Shard::OnTime timer_of(const Bill& bill) {
  if (bill == nullptr) return nullptr;
  return [bill](std::int64_t cpu_us) { bill->add_to_page(cpu_us); };
}

// Each replica's records are read or sent, joined and converted: a microsecond for each, and each KiB.
void charge_chunk(const Bill& bill, const ClientReadReply& chunk) {
  if (bill == nullptr) return;
  const std::size_t us = chunk.items.size() + value_bytes(chunk) / 1024;
  bill->add_to_page(
      static_cast<std::int64_t>(us * std::max<std::size_t>(chunk.replicas.size(), 1)));
}

void submit_scan(Shard& shard, ClientScan scan, const Bill& bill, const Shard::OnRead& done) {
  const auto charge = [bill, done](ClientReadReply chunk) {
    charge_chunk(bill, chunk);
    done(std::move(chunk));
  };
  if (shard.submit(std::move(scan), charge, timer_of(bill))) return;
  ClientReadReply refused;
  refused.code = queue_full().code();
  refused.message = std::string(queue_full().message());
  done(std::move(refused));
}

void continue_scan(Shard& shard, const std::shared_ptr<VisibleScan>& scan, const Bill& bill,
                   const Shard::OnRead& done) {
  submit_scan(shard, scan->request(), bill, [&shard, scan, bill, done](ClientReadReply reply) {
    std::optional<ClientReadReply> visible = scan->on_reply(std::move(reply));
    if (visible.has_value()) return done(*std::move(visible));
    continue_scan(shard, scan, bill, done);
  });
}

}  // namespace

void read_chunk(Shard& shard, ClientScan scan, bool visible_only, const Bill& bill,
                const Shard::OnRead& done) {
  if (!visible_only) return submit_scan(shard, std::move(scan), bill, done);
  continue_scan(shard, std::make_shared<VisibleScan>(std::move(scan), corrected_now().earliest()),
                bill, done);
}

PageCall::PageCall(const Shards& shards, const Ring& ring, const storage::Bucket& bucket,
                   ScanRange range, Level level, ScanPageLimits limits, Instant deadline,
                   PageDone done, std::shared_ptr<const BucketSnapshot> snapshot, Bill bill,
                   std::optional<Session> session)
    : shards_(shards),
      ring_(ring),
      bucket_(bucket),
      first_partition_(ring.first_partition(bucket.n).value),
      skipped_(range.group.has_value() ? range.group->among(ring.partitions()) : 0),
      partitions_(range.group.has_value() ? 1 : ring.partitions()),
      level_(level),
      max_items_(std::min(limits.items, kMaxScanPageItems)),
      looked_at_(static_cast<std::uint32_t>(std::min(limits.looked_at, kMaxScanPageItems))),
      // Exports of clients before version 0.4.0 do not ask for it, and cannot combine the leaves of format 3.
      visible_only_(
          bucket.policy == PolicyKind::kRedis &&
          (limits.visible_only || (snapshot != nullptr && ring.format() >= kMergeFormat))),
      deadline_(deadline),
      done_(std::move(done)),
      snapshot_(std::move(snapshot)),
      bill_(std::move(bill)),
      session_(std::move(session)),
      range_(std::move(range)) {}

void PageCall::ask(std::size_t partitions) {
  const std::size_t begin = asked_;
  const std::size_t end = std::min<std::size_t>(begin + partitions, partitions_);
  asked_ = end;
  {
    const MutexLock lock(mutex_);
    waiting_ = end - begin;
  }
  const ScanRange range = range_;
  std::optional<Shard::Bulk> bulk;
  if (!range.group.has_value() || looked_at_ > kShortScanItems) bulk.emplace();
  const std::uint32_t bytes =
      std::min<std::uint32_t>(chunk_bytes(kMaxScanPageBytes, partitions_), kMaxScanPageBytes);
  for (std::size_t i = skipped_ + begin, last = skipped_ + end; i < last; ++i) {
    const Partition partition{static_cast<std::uint16_t>(first_partition_ + i)};
    ClientScan scan{0, partition, range.from, range.end, looked_at_, bytes, level_, deadline_};
    scan.is_reverse = range.is_reverse;
    if (session_.has_value()) scan.session = needs_of(*session_, partition);
    if (snapshot_ != nullptr) {
      scan.use = SnapshotUse::kRead;
      scan.holder = snapshot_->parts[i].holder;
      scan.snapshot = snapshot_->parts[i].number;
    }
    const auto answer = [me = shared_from_this(), partition](ClientReadReply chunk) {
      me->handle_answer(partition, std::move(chunk));
    };
    read_chunk(shards_.of(partition), std::move(scan), visible_only_, bill_, answer);
  }
}

void PageCall::handle_answer(Partition partition, ClientReadReply chunk) {
  // A dropped bucket of this name with another separator may have left keys that no get finds.
  if (bucket_.policy != PolicyKind::kRedis && partitions_ > 1 &&
      bucket_ != storage::default_bucket())
    std::erase_if(chunk.items, [&](const ReadItem& item) {
      const KeyPlacement placement =
          bucket_.separator.empty()
              ? storage::placement_of(item.key)
              : storage::placement_of(bucket_, storage::client_key_of(item.key));
      return first_partition_ + placement.among(partitions_) != partition.value;
    });
  {
    const MutexLock lock(mutex_);
    if (chunk.code != absl::StatusCode::kOk) failure_ = to_failure(chunk);
    chunks_.push_back(std::move(chunk));
    if (--waiting_ > 0) return;
  }
  resume();
}

void PageCall::resume() {
  MutexLock lock(mutex_);
  const v1::Failure failure = failure_;
  std::vector<ClientReadReply> chunks = std::exchange(chunks_, {});
  lock.unlock();
  if (failure.code() != 0) return done_({}, "", failure);
  std::size_t largest = 1;
  for (const ClientReadReply& chunk : chunks) largest = std::max(largest, value_bytes(chunk));
  v1::ScanResponse response;
  if (session_.has_value()) {
    auto session = session_after_read(
        *session_, ring_.partition_of(range_.group.value(), bucket_.n), chunks.front());
    if (!session.ok()) return done_({}, "", not_applied(session.status()));
    response.set_session(*std::move(session));
  }
  ScanPage page = merge_chunks(std::move(chunks), max_items_, kMaxScanPageBytes, range_.is_reverse);
  if (asked_ == partitions_) {
    response.set_reverse(range_.is_reverse);
    response.set_of_snapshot(snapshot_ != nullptr);
    for (const ReadItem& item : page.items) to_proto(item, response.add_entries());
    return done_(std::move(response), page.more ? range_.cursor_after(page.last) : "", {});
  }
  if (page.more) range_.stop_at(range_.cursor_after(page.last));
  ClientReadReply so_far;
  so_far.items = std::move(page.items);
  so_far.more = page.more;
  so_far.last = std::move(page.last);
  lock.lock();
  chunks_.push_back(std::move(so_far));
  lock.unlock();
  ask(std::max<std::size_t>(kMaxReadBytes / largest, 1));
}

}  // namespace kv
