#include "node/core/maintenance_tasks.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/keyspace/index/index_builder.h"
#include "node/keyspace/keyspace.h"
#include "node/replica/garbage_collection.h"
#include "node/replica/work_budget.h"
#include "node/ring/quorum.h"
#include "node/storage/keys.h"
#include "node/strict/majority_time.h"

namespace kv {
namespace {

// A node that a partition is leaving, or only joining, writes no deletes of its own. The move may end
// or be aborted without waiting for them, and they would be erased with the partition.
bool may_write_deletes(const PeerStates& peer_states, const Replica& replica) {
  return peer_states.ring.is_replica(replica.partition(), peer_states.self);
}

// Returns a time that the clocks of a majority of the replicas have reached, if one is known.
std::optional<WallMs> agreed_time(const PeerStates& peer_states, const Replica& replica, Now now) {
  const auto time = strict::majority_time(peer_states, replica.partition(), now);
  if (!time.has_value()) return std::nullopt;
  return time->earliest;
}

// Pushes what a task has written. The writes of Replica::clean_up() travel as one command, because
// a key's expiry and its value must vanish together.
void push_gc_deltas(Step& step, Replica& replica) {
  for (Delta& delta : keyspace_of(replica).take_gc_deltas())
    step.outbox.pushes.emplace_back(replica.partition(), std::move(delta));
  std::vector<Delta> clean_ups = replica.transactional().take_clean_ups();
  for (std::size_t i = 0; i < clean_ups.size(); ++i) {
    clean_ups[i].answered = true;
    clean_ups[i].has_next = i + 1 < clean_ups.size();
    step.outbox.pushes.emplace_back(replica.partition(), std::move(clean_ups[i]));
  }
}

std::uint64_t log_length(const Replica& replica) {
  return replica.clock().count() - replica.pruned().count();
}

// The result of a task that is not urgent: it keeps to the budget, but never asks for another turn.
absl::StatusOr<std::size_t> uncharged(const absl::Status& status) {
  if (!status.ok()) return status;
  return 0;
}

// Runs a job that may take many turns in a row. Each request of a client would wait for one of them,
// so the job gets only a part of the budget while there are clients.
template <typename Job>
absl::StatusOr<std::size_t> run_yielding(WorkBudget budget, std::size_t parts, Job job) {
  const std::size_t share = budget.has_clients ? budget.entries / parts + 1 : budget.entries;
  absl::StatusOr<std::size_t> done = job(share);
  if (done.ok() && *done >= share) return budget.entries;
  return done;
}

// The `parts` of run_yielding() for jobs that write an object for each entry.
constexpr std::size_t kShorterForClients = 12;

// Removes causally stable log entries, and the tombstones that they name.
class PruneLogTask final : public MaintenanceTask {
 public:
  std::string_view name() const override { return "prune_log"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    return prune_log(replica, step.tx, step.tx.expired_by(), budget.entries);
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery&) const override {
    return prune_backlog(replica);
  }
};

// Ends atomic repair, which needs extra disk space, in a partition that has held no key of a Redis
// database for some time. The wait spares a database that is often empty from switching back and forth.
class RepairModeTask final : public MaintenanceTask {
 public:
  std::string_view name() const override { return "repair_mode"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    constexpr std::int64_t kIdleMs = 600'000;
    if (!replica.transactional().are_present()) return 0;
    Idle& idle = idle_[replica.partition()];
    if (replica.transactional().take_use()) idle = {step.now.mono, replica.clock()};
    if (step.now.mono < after_ms(idle.since, kIdleMs) || replica.transactional().is_incomplete() ||
        !replica.stable().covers(idle.clock))
      return 0;
    idle.since = step.now.mono;
    return uncharged(replica.record_if_corrupt(unmark_if_empty(step.tx.view, replica, budget)));
  }

  std::uint64_t backlog(const Replica&, const BacklogQuery&) const override { return 0; }

 private:
  static absl::Status unmark_if_empty(const storage::View& view, Replica& replica,
                                      WorkBudget budget) {
    const std::string staged = storage::staged_prefix(replica.partition());
    const auto pages = view.keys(storage::Family::kMeta, staged, storage::prefix_end(staged), 1);
    if (!pages.ok() || !pages->empty()) return pages.status();
    const std::string partition = storage::partition_prefix(replica.partition());
    const std::string from = partition + static_cast<char>(PolicyKind::kRedis);
    bool is_empty = true;
    std::size_t visited = 0;
    absl::Status status =
        view.scan(storage::Family::kObjects, from, storage::prefix_end(from),
                  [&](std::string_view key, std::string_view record) {
                    visited += record.size() / kBytesPerWorkUnit;
                    is_empty = !replica.transactional().contains(key.substr(partition.size())) &&
                               ++visited < budget.entries;
                    return is_empty;
                  });
    if (status.ok() && is_empty) replica.transactional().mark_absent();
    return status;
  }

  struct Idle {
    Instant since{};
    Clock clock{};  // It has all writes of transactional keys.
  };
  std::map<Partition, Idle> idle_;
};

// Shortens a log that lagging peers have made too long.
class CutLogTask final : public MaintenanceTask {
 public:
  CutLogTask(const CoreOptions& options, const PeerStates& peer_states)
      : options_(options), peer_states_(peer_states) {}

  std::string_view name() const override { return "cut_log"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    const std::uint64_t limit = dot_log_limit(options_, peer_states_.ring, replica.partition());
    return cut_log(replica, step.tx, peer_states_.up, limit, budget.entries);
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery&) const override {
    const std::uint64_t limit = dot_log_limit(options_, peer_states_.ring, replica.partition());
    return std::max(log_length(replica), limit) - limit;
  }

 private:
  const CoreOptions& options_;
  const PeerStates& peer_states_;
};

// Drops expired versions, and hands expired Redis keys and strict keys over for deletion.
class DueVersionsTask final : public MaintenanceTask {
 public:
  DueVersionsTask(const PeerStates& peer_states, const StrictKeys& strict)
      : peer_states_(peer_states), strict_(strict) {}

  std::string_view name() const override { return "due_versions"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    if (!strict_.can_expire_more()) return 0;
    return drop_due(replica, step.tx, step.tx.expired_by(), budget.entries,
                    agreed_time(peer_states_, replica, step.now));
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery& query) const override {
    return replica.due_index().backlog(query.view, query.wall, query.max_scanned);
  }

 private:
  const PeerStates& peer_states_;
  const StrictKeys& strict_;
};

// Deletes expired Redis keys and hash fields.
class ExpiredKeysTask final : public MaintenanceTask {
 public:
  ExpiredKeysTask(const CoreOptions& options, const PeerStates& peer_states, HlcClock& hlc,
                  const RedisLayer& redis)
      : options_(options), peer_states_(peer_states), hlc_(hlc), redis_(redis) {}

  std::string_view name() const override { return "expired_keys"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    if (step.tx.doubt.is_unchecked || !may_write_deletes(peer_states_, replica)) return 0;
    std::optional<ExpiryGrace> grace;
    if (options_.expiry_grace_ms > 0)
      if (const auto agreed = agreed_time(peer_states_, replica, step.now))
        grace = {WallMs{agreed->ms - options_.expiry_grace_ms},
                 Quorum(peer_states_.ring, replica.partition(), Level::kQuorum), peer_states_.self};
    // A command that runs in several turns still sees the keys that were alive at its start.
    const WallMs in_use_since = redis_.oldest_time_in_use(replica.partition(), step.tx.earliest());
    auto done =
        keyspace_of(replica).delete_expired(step.tx, hlc_, in_use_since, budget.entries, grace);
    push_gc_deltas(step, replica);
    return done;
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery& query) const override {
    return keyspace_of(replica).expiry_queue().backlog(query.view, query.wall, query.max_scanned);
  }

 private:
  const CoreOptions& options_;
  const PeerStates& peer_states_;
  HlcClock& hlc_;
  const RedisLayer& redis_;
};

// Deletes the leaves of lazily deleted keys and flushed databases.
class LazyDeletesTask final : public MaintenanceTask {
 public:
  LazyDeletesTask(const PeerStates& peer_states, HlcClock& hlc)
      : peer_states_(peer_states), hlc_(hlc) {}

  std::string_view name() const override { return "lazy_deletes"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    if (!may_write_deletes(peer_states_, replica)) return 0;
    auto done = run_yielding(budget, kShorterForClients, [&](std::size_t share) {
      return keyspace_of(replica).lazy_deletes().collect_garbage(step.tx, hlc_, share);
    });
    push_gc_deltas(step, replica);
    return done;
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery&) const override {
    return keyspace_of(replica).lazy_deletes().backlog();
  }

 private:
  const PeerStates& peer_states_;
  HlcClock& hlc_;
};

// Deletes the segments of large strings that have been replaced.
class OrphanSegmentsTask final : public MaintenanceTask {
 public:
  OrphanSegmentsTask(const PeerStates& peer_states, HlcClock& hlc)
      : peer_states_(peer_states), hlc_(hlc) {}

  std::string_view name() const override { return "orphan_segments"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    if (!may_write_deletes(peer_states_, replica)) return 0;
    auto done = keyspace_of(replica).segments().delete_orphans(step.tx, hlc_, budget.entries);
    push_gc_deltas(step, replica);
    return done;
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery& query) const override {
    return keyspace_of(replica).segments().backlog(query.view, query.max_scanned);
  }

 private:
  const PeerStates& peer_states_;
  HlcClock& hlc_;
};

// Builds the stored indexes of large Redis collections, unless disk space is low.
class BuildIndexesTask final : public MaintenanceTask {
 public:
  std::string_view name() const override { return "build_indexes"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    return run_yielding(budget, kLeafCost, [&](std::size_t share) {
      return build_indexes(keyspace_of(replica), step.tx, share);
    });
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery& query) const override {
    return index_backlog(keyspace_of(replica), query.view, query.max_scanned);
  }
};

// Forgets the request ids that clients may no longer repeat, and rebuilds their filters after a restart.
class RequestIdsTask final : public MaintenanceTask {
 public:
  RequestIdsTask(const CoreOptions& options, const PeerStates& peer_states)
      : options_(options), peer_states_(peer_states) {}

  std::string_view name() const override { return "request_ids"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    if (must_wait_for_clocks(step) || replica.requests().size() == 0) return 0;
    RequestClocks clocks{step.tx.wall};
    if (const auto time = strict::majority_time(peer_states_, replica.partition(), step.now))
      clocks.majority = RequestClocks::Bounds{time->earliest, time->latest};
    return replica.maintain_requests(step.tx, clocks, options_.requests, budget.entries);
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery& query) const override {
    return replica.requests().backlog(query.view, query.wall, options_.requests, query.max_scanned);
  }

 private:
  // A clock that is in doubt forgets no ids, until the doubt has lasted for a whole window by the monotonic
  // clock. All earlier ids are over by then, and waiting longer would fill the index.
  bool must_wait_for_clocks(const Step& step) {
    in_doubt_since_ = step.tx.doubt.any() ? std::min(in_doubt_since_, step.now.mono) : kNever;
    return step.tx.doubt.any() &&
           step.now.mono < after_ms(in_doubt_since_, options_.requests.window_ms);
  }

  const CoreOptions& options_;
  const PeerStates& peer_states_;
  Instant in_doubt_since_ = kNever;
};

// Removes from stored contexts the dots that the replica clock covers.
class StripContextsTask final : public MaintenanceTask {
 public:
  StripContextsTask(const PeerStates& peer_states, HlcClock& hlc)
      : peer_states_(peer_states), hlc_(hlc) {}

  std::string_view name() const override { return "strip_contexts"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    // Once all replicas have equal clocks, stripping writes a delete for each context that is left.
    const auto is_equal = [&](const auto& peer) { return peer.second.applied == replica.clock(); };
    if (!may_write_deletes(peer_states_, replica) &&
        (replica.contexts().is_converged_pass() ||
         std::all_of(replica.peers().begin(), replica.peers().end(), is_equal)))
      return 0;
    auto done = run_yielding(budget, kShorterForClients, [&](std::size_t share) {
      return strip_contexts(replica, step.tx, hlc_, share);
    });
    push_gc_deltas(step, replica);
    return done;
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery&) const override {
    return replica.contexts().backlog(replica.clock());
  }

 private:
  const PeerStates& peer_states_;
  HlcClock& hlc_;
};

// Keeps the conflict journal within its bounds.
class TrimConflictsTask final : public MaintenanceTask {
 public:
  std::string_view name() const override { return "trim_conflicts"; }

  absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) override {
    return uncharged(trim_conflicts(replica, step.tx, budget.entries));
  }

  std::uint64_t backlog(const Replica& replica, const BacklogQuery&) const override {
    return replica.conflicts().backlog();
  }
};

}  // namespace

void add_maintenance_tasks(MaintenanceScheduler& scheduler, const CoreOptions& options,
                           const PeerStates& peer_states, HlcClock& hlc, const RedisLayer& redis,
                           const StrictKeys& strict) {
  scheduler.add(std::make_unique<PruneLogTask>());
  scheduler.add(std::make_unique<CutLogTask>(options, peer_states));
  scheduler.add(std::make_unique<DueVersionsTask>(peer_states, strict));
  scheduler.add(std::make_unique<ExpiredKeysTask>(options, peer_states, hlc, redis));
  scheduler.add(std::make_unique<LazyDeletesTask>(peer_states, hlc));
  scheduler.add(std::make_unique<OrphanSegmentsTask>(peer_states, hlc));
  scheduler.add(std::make_unique<BuildIndexesTask>());
  scheduler.add(std::make_unique<RequestIdsTask>(options, peer_states));
  scheduler.add(std::make_unique<StripContextsTask>(peer_states, hlc));
  scheduler.add(std::make_unique<TrimConflictsTask>());
  scheduler.add(std::make_unique<RepairModeTask>());
}

}  // namespace kv
