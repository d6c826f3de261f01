#include "node/keyspace/deletes/sweeper.h"

#include <utility>

#include "node/base/limits.h"
#include "node/keyspace/layout/key_layout.h"

namespace kv {
namespace {

// The most log entries that surviving_leaves() reads. The limit is lower for expired keys, because
// they are many and mostly small.
constexpr std::uint64_t kMaxUnseenWrites = 10'000;
constexpr std::uint64_t kMaxUnseenWritesIfExpired = 100;

}  // namespace

absl::Status Sweeper::write(Transaction& tx, HlcClock& hlc, KeyWrite write) {
  auto delta = replica_.write(tx, hlc, std::move(write));
  if (!delta.ok()) return delta.status();
  deltas_.push_back(*std::move(delta));
  return absl::OkStatus();
}

bool Sweeper::awaits_writes(const LazyDelete& lazy_delete) const {
  const bool lacks_some =
      lazy_delete.is_undecided || !replica_.clock().covers(lazy_delete.hidden.seen);
  return lacks_some && !replica_.peers().empty() && !replica_.is_converged();
}

absl::Status Sweeper::sweep(Transaction& tx, HlcClock& hlc, const Hidden& hidden,
                            const std::string& prefix, SweepProgress& progress,
                            std::size_t& budget) {
  std::vector<Item> items;
  bool more = false;
  const absl::Status scanned = replica_.read_range(
      tx.view, progress.next.empty() ? prefix : progress.next, storage::prefix_end(prefix),
      budget / kLeafCost + 1, kMaxValueBytes, items, more);
  if (!scanned.ok()) return scanned;
  for (const Item& item : items) {
    const Clock dead = hidden.dots_in(storage::policy_of(item.key), item.object);
    spend_budget(budget, dead.empty() ? 1 : kLeafCost);
    // A flush spares the lazy deletes of single keys, which may hide more than it does.
    if (dead.empty() || layout::is_lazy_delete(item.key)) continue;
    const absl::Status deleted = write(tx, hlc, {.key = item.key, .token = Token{dead, {}}});
    if (!deleted.ok()) return deleted;
  }
  if (!items.empty()) progress.next = storage::next_key(items.back().key);
  if (more)
    budget = 0;
  else
    progress.final_clock = replica_.clock();
  return absl::OkStatus();
}

std::vector<Delta> Sweeper::take_deltas() {
  for (Delta& delta : deltas_) delta.is_bulk = true;
  return std::exchange(deltas_, {});
}

std::optional<LeafWatch::Keys> surviving_leaves(const Replica& replica, const storage::View& view,
                                                const LazyDelete& lazy_delete,
                                                std::string_view prefix) {
  const Clock unseen = replica.clock().minus(lazy_delete.hidden.seen).minus(lazy_delete.dots);
  const std::uint64_t limit =
      lazy_delete.hidden.expired.ms == 0 ? kMaxUnseenWrites : kMaxUnseenWritesIfExpired;
  if (unseen.count() > limit || !unseen.intersect(replica.pruned()).empty()) return std::nullopt;
  LeafWatch::Keys leaves;
  const auto add = [&](Dot, const storage::LogEntry& entry) {
    if (entry.storage_key.starts_with(prefix)) leaves.emplace(entry.storage_key);
    return true;
  };
  for (const Clock::Run& run : unseen.runs())
    if (!replica.log().visit(view, run, add).ok()) return std::nullopt;
  return leaves;
}

}  // namespace kv
