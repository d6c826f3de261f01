#include "node/keyspace/expiry/expiry_queue.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/replica/work_budget.h"
#include "node/storage/keys.h"

namespace kv {

ExpiryQueue::ExpiryQueue(Replica& replica)
    : replica_(replica), index_(storage::expiry_prefix(replica.partition())) {}

WallMs ExpiryQueue::scheduled_at(KeyTime expiry) const {
  const std::int64_t delay_ms = expiry.by == replica_.actor() ? 0 : kPeersExpireAfterMs;
  return std::max(WallMs{expiry.at.ms + delay_ms}, DueIndex::kFirstTime);
}

void ExpiryQueue::schedule(storage::WriteBatch& batch, std::string_view leaf, KeyTime expiry) {
  replica_.due_index().add(batch, leaf, scheduled_at(expiry));
}

// This misses an entry that the replica added under an earlier actor. That one goes when it is due.
void ExpiryQueue::unschedule(storage::WriteBatch& batch, std::string_view leaf, KeyTime expiry) {
  const WallMs at = scheduled_at(expiry);
  if (at >= replica_.due_index().next()) replica_.due_index().erase(batch, leaf, at);
}

bool ExpiryQueue::is_scheduled(const storage::View& view, std::string_view leaf, WallMs at) const {
  const auto entry =
      view.get(storage::Family::kMeta, storage::due_key(replica_.partition(), at, leaf));
  return entry.ok() && entry->has_value();
}

void ExpiryQueue::enqueue(storage::WriteBatch& batch, std::string_view leaf, WallMs at) {
  index_.add(batch, leaf, at);
}

bool ExpiryQueue::may_be_queued(const storage::View& view, std::string_view leaf, WallMs at) const {
  const auto entry =
      view.get(storage::Family::kMeta, storage::expiry_key(replica_.partition(), at, leaf));
  return !entry.ok() || entry->has_value();
}

std::uint64_t ExpiryQueue::backlog(const storage::View& view, WallMs wall,
                                   std::uint64_t most) const {
  return index_.backlog(view, wall, most);
}

absl::StatusOr<std::size_t> ExpiryQueue::process(Transaction& tx, HlcClock& hlc, WallMs wall,
                                                 std::size_t limit,
                                                 const std::optional<ExpiryGrace>& grace,
                                                 Remove remove) {
  if (all_.pending.has_value() && replica_.pruned().contains(*all_.pending)) all_.confirm();
  if (grace.has_value() && majority_.pending.has_value() &&
      is_settled_at_majority(*grace, Clock{*majority_.pending}))
    majority_.confirm();
  WallMs until = replica_.peers().empty() ? wall : all_.confirmed;
  if (grace.has_value()) until = std::max(until, majority_.confirmed);
  if (KV_PLANTED(kExpiredUnheard)) until = wall;

  const ExpiryPass pass{wall, until, all_.confirmed, majority_.confirmed, grace};
  std::size_t budget = limit;
  absl::Status status =
      index_.process(tx.view, until, budget, [&](const std::string& leaf, WallMs at) {
        const ByteCharge charge(replica_, budget);
        index_.erase(tx.batch, leaf, at);
        absl::Status removed = remove(pass, leaf, budget);
        if (!removed.ok()) index_.add(tx.batch, leaf, at);
        return removed;
      });
  if (!status.ok()) return replica_.record_if_corrupt(status);
  if (index_.next() <= until) return limit;

  const WallMs past_everywhere{wall.ms - max_clock_skew_ms(hlc)};
  status = advance(tx, hlc, all_, past_everywhere);
  if (status.ok() && grace.has_value())
    status = advance(tx, hlc, majority_, std::min(past_everywhere, grace->over));
  if (!status.ok()) return status;
  return limit - budget;
}

absl::Status ExpiryQueue::advance(Transaction& tx, HlcClock& hlc, Barrier& barrier, WallMs at) {
  if (replica_.peers().empty() || index_.next() > at) return absl::OkStatus();
  if (!barrier.pending.has_value()) {
    barrier.pending = replica_.next_dot();
    barrier.pending_time = at;
    return absl::OkStatus();
  }
  if (replica_.clock().contains(*barrier.pending)) return absl::OkStatus();
  std::string first;
  const Partition partition = replica_.partition();
  const absl::Status scanned =
      tx.view.scan(storage::Family::kMeta, storage::expiry_key(partition, index_.next(), ""),
                   storage::prefix_end(storage::expiry_prefix(partition)),
                   [&](std::string_view entry, std::string_view) {
                     first = storage::due_of_key(entry).storage_key;
                     return false;
                   });
  if (!scanned.ok() || first.empty()) return replica_.record_if_corrupt(scanned);
  // A delete with an empty token takes a dot and removes nothing.
  return replica_.clean_up(tx, hlc, {.key = first, .token = Token{}});
}

bool ExpiryQueue::is_settled_at_majority(const ExpiryGrace& grace, const Clock& dots) const {
  if (KV_PLANTED(kGraceWithoutMajority)) return true;
  return grace.majority.would_suffice([&](NodeIndex node) {
    if (node == grace.self) return replica_.is_in_sync() && replica_.durable().covers(dots);
    const auto peer = replica_.peers().find(node);
    return peer != replica_.peers().end() && peer->second.is_in_sync &&
           peer->second.settled.covers(dots);
  });
}

bool ExpiryQueue::may_be_recreated(const Object& object, WallMs expired) const {
  const auto is_later_and_after_gap = [&](const Version& version) {
    return version.hlc.wall_ms() >= expired.ms &&
           replica_.clock().base(version.dot.actor) < version.dot.counter;
  };
  return std::any_of(object.versions.begin(), object.versions.end(), is_later_and_after_gap) &&
         !replica_.peers().empty() && !replica_.is_converged();
}

}  // namespace kv
