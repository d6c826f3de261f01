#include "node/feed/checkpoints.h"

#include <algorithm>
#include <utility>

#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

constexpr std::size_t kMaxCheckpointBytes = 2 << 20;
constexpr std::size_t kMinCheckpoints = 8;  // however large they are
constexpr std::size_t kMaxRunsOfSource = 1000;

}  // namespace

bool is_catching_up(const storage::ReplicaState& replica) {
  return replica.rebuilding || replica.installation.has_value() ||
         replica.clock.runs().size() > kMaxRunsOfSource;
}

const Checkpoint::Replica* Checkpoint::find(Partition partition, Actor actor) const {
  const auto it = replicas.find(partition);
  return it != replicas.end() && it->second.actor == actor ? &it->second : nullptr;
}

void Checkpoints::take(absl::FunctionRef<CorrectedTime()> read_time, bool with_expiry) {
  Checkpoint taken{.before = engine_.position()};
  const CorrectedTime time = read_time();  // after the position
  const WallMs wall = time.earliest();
  // What has expired by a clock that was ahead stays expired when the clock is corrected. Nothing
  // expires in the log by a clock that no peer has checked.
  taken.wall = std::max(highest_wall_, wall);
  if (!time.doubt.is_unchecked) highest_wall_ = taken.wall;
  read_replicas(taken);
  for (auto& [partition, replica] : taken.replicas) {
    if (const auto* last = all_.empty() ? nullptr : all_.back().find(partition, replica.actor))
      replica.expired = std::min(last->expired, wall);
    if (with_expiry) replica.expired = expired_until(partition, replica.expired, wall);
  }
  taken.after = engine_.position();
  if (!all_.empty() && all_.back().before == taken.after) {  // nothing was committed since
    taken.wall = std::min(taken.wall, all_.back().wall);
    all_.pop_back();
  }
  all_.push_back(std::move(taken));
  thin_out();
}

std::optional<storage::ReplicaState> Checkpoints::read_replica(Partition partition) const {
  if (!journal_.catch_up().ok()) return std::nullopt;
  const auto record = engine_.get(storage::Family::kMeta, storage::replica_key(partition));
  if (!record.ok() || !record->has_value()) return std::nullopt;
  auto state = storage::decode_replica(**record);
  if (!state.ok()) return std::nullopt;
  journal_.extend_clock(partition, *state);
  return *std::move(state);
}

// A replica that cannot be read is left out.
void Checkpoints::read_replicas(Checkpoint& checkpoint) const {
  if (!journal_.catch_up().ok()) return;
  const auto add = [&](std::string_view key, std::string_view value) {
    auto state = storage::decode_replica(value);
    if (!state.ok()) return true;
    const Partition partition = storage::partition_of_replica_key(key);
    journal_.extend_clock(partition, *state);
    if (is_catching_up(*state) && !state->clock.empty()) return true;
    checkpoint.bytes +=
        2 * sizeof(Checkpoint::Replica) + state->clock.runs().size() * sizeof(Clock::Run);
    if (!is_catching_up(*state))
      checkpoint.replicas.emplace(partition,
                                  Checkpoint::Replica{state->actor, std::move(state->clock)});
    else if (!state->installation.has_value())
      checkpoint.empty_replicas.emplace(partition, state->actor);
    return true;
  };
  const std::string prefix = storage::replica_prefix();
  engine_.scan(storage::Family::kMeta, prefix, storage::prefix_end(prefix), add).IgnoreError();
}

// An entry that is filed late, for a time before `known`, is of a version that no watcher was shown.
WallMs Checkpoints::expired_until(Partition partition, WallMs known, WallMs wall) const {
  const WallMs from{std::max(known, kEmptiedTime).ms + 1};
  if (from > wall) return known;
  WallMs until = wall;
  const absl::Status scanned =
      engine_.scan(storage::Family::kMeta, storage::due_key(partition, from, ""),
                   storage::due_key(partition, WallMs{wall.ms + 1}, ""),
                   [&](std::string_view key, std::string_view) {
                     until = WallMs{storage::due_of_key(key).at.ms - 1};
                     return false;
                   });
  return scanned.ok() ? until : known;
}

// Drops those whose loss leaves the smallest gap for its age, never the first or the last.
void Checkpoints::thin_out() {
  std::size_t bytes = 0;
  for (const Checkpoint& checkpoint : all_) bytes += checkpoint.bytes;
  const auto gap_without = [&](auto it) {
    return static_cast<double>((it + 1)->before - (it - 1)->before) /
           static_cast<double>(all_.back().before - it->before + 1);
  };
  while (all_.size() > (bytes > kMaxCheckpointBytes ? kMinCheckpoints : kMaxCount)) {
    auto least = all_.begin() + 1;
    for (auto it = least; it + 1 != all_.end(); ++it)
      if (gap_without(it) < gap_without(least)) least = it;
    bytes -= least->bytes;
    all_.erase(least);
  }
}

const Checkpoint* Checkpoints::passed_at(std::uint64_t position) const {
  const auto it = std::find_if(all_.rbegin(), all_.rend(),
                               [&](const Checkpoint& one) { return one.after <= position; });
  return it == all_.rend() ? nullptr : &*it;
}

std::optional<Checkpoints::Start> Checkpoints::start_for(
    const Cursor& cursor, const storage::ReplicaState& current) const {
  for (auto one = all_.rbegin(); one != all_.rend(); ++one) {
    if (const Checkpoint::Replica* const replica = one->find(cursor.partition, current.actor)) {
      bool has_writes = cursor.delivered.covers(replica->clock);
      bool has_expiries = one->wall <= cursor.expired;
      if (KV_PLANTED(kTakeoverSkipsWrites)) has_writes = true;
      if (KV_PLANTED(kTakeoverSkipsExpiry)) has_expiries = true;
      if (has_writes && has_expiries) return Start{one->before, replica->clock};
    }
    // The caller checks that the log names every dot gained since. A full transfer adds dots to the
    // clock only at its end, so that check proves nothing while the replica is still catching up.
    if (is_catching_up(current)) continue;
    const auto empty = one->empty_replicas.find(cursor.partition);
    if (empty != one->empty_replicas.end() && empty->second == current.actor)
      return Start{one->before, {}};
  }
  return std::nullopt;
}

}  // namespace kv
