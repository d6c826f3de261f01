#include "node/replication/atomic/snapshot_sender.h"

#include <algorithm>

#include "node/storage/keys.h"

namespace kv {
namespace {

// A snapshot keeps deleted data on the disk. If that is low, or the peer may have finished, it is kept
// only for this long without a request.
constexpr std::int64_t kShortTransferIdleMs = 10'000;

// Up to this size the dot log is always preferred: it lets the receiver pass the same writes on.
constexpr std::uint64_t kSmallRepairBytes = 16 << 20;

// A replica that was discarded or released has a successor with another actor.
bool is_still_readable(const FrozenReplica& frozen, const Replica& replica) {
  return frozen.replica().actor() == replica.actor() && !replica.is_corrupt();
}

SyncPage refusal_of(const SyncRequest& request) {
  SyncPage page;
  page.request = request.request;
  page.snapshot = request.snapshot;
  page.is_refused = true;
  return page;
}

}  // namespace

PageLimits snapshot_page_limits(const PageLimits& ordinary) {
  return {std::max<std::size_t>(ordinary.bytes / kSnapshotPagesPerPage, 1),
          std::max<std::size_t>(ordinary.dots / kSnapshotPagesPerPage, 1)};
}

absl::StatusOr<SyncPage> SnapshotSender::answer(Step& step, NodeIndex from, Replica& replica,
                                                const SyncRequest& request, bool may_open) {
  const SnapshotPage asked = request.snapshot.value();
  const std::pair name{replica.partition(), from};
  auto it = snapshots_.find(name);
  const bool is_held = it != snapshots_.end() && it->second.request == request.request &&
                       (asked.id == 0 || asked.id == it->second.id) &&
                       is_still_readable(it->second.frozen, replica);
  if (!is_held) {
    if (asked.id != 0 || !may_open || replica.is_corrupt()) return refusal_of(request);
    snapshots_.erase(name);
    it = snapshots_.emplace(name, open(step, replica, request)).first;
  }
  Snapshot& snapshot = it->second;
  snapshot.asked_at = step.now.mono;
  if (snapshot.sizes.is_full_smaller) {
    SyncPage refusal = refusal_of(request);
    refusal.full = true;
    return refusal;
  }
  auto page = read_page(snapshot, asked.number);
  if (const Replica& copy = snapshot.frozen.replica(); copy.is_corrupt()) {
    replica.record_if_corrupt(absl::DataLossError(copy.corruption())).IgnoreError();
    snapshots_.erase(it);
    return refusal_of(request);
  }
  if (page.ok() && asked.number == 0 && !page->more) snapshots_.erase(it);
  return page;
}

SnapshotSender::Snapshot SnapshotSender::open(Step& step, const Replica& replica,
                                              const SyncRequest& request) {
  Snapshot snapshot{.request = request.request,
                    .id = rng_.next() | 1,
                    .frozen = FrozenReplica(replica, engine_, step.tx.batch),
                    .is_full = request.full || !request.applied.covers(replica.pruned()),
                    .has_lost_data = replica.lost_data()};
  if (!snapshot.is_full) {
    snapshot.keys = request.keys;
    std::sort(snapshot.keys.begin(), snapshot.keys.end());
    snapshot.keys.erase(std::unique(snapshot.keys.begin(), snapshot.keys.end()),
                        snapshot.keys.end());
  }
  snapshot.cursors.emplace(0, Cursor{.sent = request.applied});
  return snapshot;
}

absl::StatusOr<SyncPage> SnapshotSender::read_page(Snapshot& snapshot, std::uint64_t number) const {
  // If an earlier request was lost or overtaken, its page is read only to find where this one begins.
  for (std::uint64_t known = snapshot.cursors.rbegin()->first;
       known < number && number - known <= kMaxPagesAhead && !snapshot.has_ended; ++known)
    if (auto skipped = build_page(snapshot, known); !skipped.ok()) return skipped;
  if (!snapshot.cursors.contains(number)) return absl::OutOfRangeError("no such page");
  return build_page(snapshot, number);
}

absl::StatusOr<SyncPage> SnapshotSender::build_page(Snapshot& snapshot,
                                                    std::uint64_t number) const {
  const Replica& replica = snapshot.frozen.replica();
  Cursor cursor = snapshot.cursors.at(number);
  auto page = cursor.key < snapshot.keys.size()
                  ? read_named_keys(snapshot, cursor)
                  : answer_sync(replica, snapshot.frozen.view(),
                                {cursor.sent, {}, snapshot.is_full, cursor.after}, limits_);
  if (!page.ok()) return page;
  page->request = snapshot.request;
  page->snapshot = {snapshot.id, number};
  page->applied = number == 0 ? replica.clock() : Clock{};
  page->durable = {};
  page->unfit = !replica.is_in_sync();
  page->lost_data = snapshot.has_lost_data;
  page->stable = number == 0 && snapshot.is_full ? replica.stable() : Clock{};
  snapshot.has_ended |= !page->more;
  if (!page->more) return page;
  for (const Item& item : page->items) cursor.sent.join(item.dots);
  cursor.after = page->last;
  if (!snapshot.is_full && !snapshot.cursors.contains(number + 1))
    compare_sizes(snapshot, *page, replica.clock().minus(cursor.sent).count());
  snapshot.cursors.try_emplace(number + 1, std::move(cursor));
  if (snapshot.cursors.size() > kMaxPagesAhead + 1)
    snapshot.cursors.erase(snapshot.cursors.begin());
  return page;
}

void SnapshotSender::compare_sizes(Snapshot& snapshot, const SyncPage& page,
                                   std::uint64_t dots_left) {
  Sizes& sizes = snapshot.sizes;
  for (const Item& item : page.items) {
    sizes.sent_bytes += item_bytes(item);
    sizes.sent_dots += item.dots.count();
  }
  const auto is_measured_enough = [&] {
    return sizes.sent_bytes < kSmallRepairBytes + sizes.measured_bytes;
  };
  if (is_measured_enough() || dots_left < sizes.sent_dots) return;
  const Partition partition = snapshot.frozen.replica().partition();
  const std::string from =
      std::max(storage::partition_prefix(partition), storage::next_key(sizes.measured_until));
  const std::size_t overhead = item_bytes(Item{});
  const absl::Status scanned = snapshot.frozen.view().scan(
      storage::Family::kObjects, from, storage::partition_end(partition),
      [&](std::string_view key, std::string_view record) {
        sizes.measured_bytes += overhead + key.size() + record.size();
        sizes.measured_until = key;
        return !is_measured_enough();
      });
  sizes.is_full_smaller = scanned.ok() && !is_measured_enough();
}

absl::StatusOr<SyncPage> SnapshotSender::read_named_keys(const Snapshot& snapshot,
                                                         Cursor& cursor) const {
  SyncPage page;
  page.more = true;
  for (std::size_t bytes = 0; bytes < limits_.bytes && cursor.key < snapshot.keys.size();) {
    const std::string& key = snapshot.keys[cursor.key++];
    auto object = snapshot.frozen.replica().read(snapshot.frozen.view(), key);
    if (!object.ok()) return object.status();
    page.items.push_back({key, *std::move(object), {}});
    bytes += item_bytes(page.items.back());
  }
  return page;
}

bool SnapshotSender::is_sending(NodeIndex peer, Partition partition, const Clock& applied) const {
  const auto it = snapshots_.find({partition, peer});
  return it != snapshots_.end() && !applied.covers(it->second.frozen.replica().clock());
}

void SnapshotSender::forget(Partition partition) {
  std::erase_if(snapshots_, [&](const auto& each) { return each.first.first == partition; });
}

void SnapshotSender::expire(const Replicas& replicas, Instant now, bool is_low_on_disk) {
  std::erase_if(snapshots_, [&](const auto& each) {
    const auto& [partition, peer] = each.first;
    const Snapshot& snapshot = each.second;
    const auto here = replicas.find(partition);
    if (here == replicas.end() || !here->second.peers().contains(peer) ||
        !is_still_readable(snapshot.frozen, here->second))
      return true;
    // A peer that has lost its disk, or rolls back, needs pages although it is known to have their dots.
    const bool has_all =
        here->second.peers().at(peer).applied.covers(snapshot.frozen.replica().clock());
    return after_ms(snapshot.asked_at,
                    has_all || is_low_on_disk ? kShortTransferIdleMs : kMaxTransferIdleMs) <= now;
  });
}

}  // namespace kv
