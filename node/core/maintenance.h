// Background jobs on replicas, and the scheduler that runs them between a shard's requests.
//
// The scheduler works in *turns*, with a short pause after each. A turn has a work budget. It visits
// the scheduled replicas round-robin, and runs every task on each, until the budget is used up. A
// replica stays scheduled as long as one of its tasks uses all that it is given.
//
// The tasks themselves are in maintenance_tasks.h. Not thread-safe: one shard owns them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/replica/replica.h"
#include "node/replica/step.h"

namespace kv {

// How much a task may do in one call.
struct WorkBudget {
  // The unit is the cost of handling one entry of a log or index. Objects that are read or written
  // are charged by their size too (node/replica/work_budget.h).
  std::size_t entries = 0;
  // True if the shard has served clients recently, so that a long turn would delay them.
  bool has_clients = false;
};

// What a task needs to measure its backlog.
struct BacklogQuery {
  const storage::View& view;
  WallMs wall;
  std::uint64_t max_scanned;  // The most stored entries that the task may read for its count.
};

class MaintenanceTask {
 public:
  virtual ~MaintenanceTask() = default;

  // Returns the task's label in the metric dunlin_maintenance_backlog.
  virtual std::string_view name() const = 0;

  // Works on the replica, and returns the entries to charge to the turn. A result
  // of at least `budget.entries` asks for another turn soon. After a smaller result or an error,
  // remaining work may wait until the replica is scheduled again.
  virtual absl::StatusOr<std::size_t> run(Step& step, Replica& replica, WorkBudget budget) = 0;

  // Returns a lower bound on the replica's items that await this task, in the task's own unit, such
  // as log entries or keys. Changes nothing.
  virtual std::uint64_t backlog(const Replica& replica, const BacklogQuery& query) const = 0;
};

// The backlog of each task, by the task's name.
using MaintenanceBacklog = std::map<std::string, std::uint64_t>;

class MaintenanceScheduler {
 public:
  // A turn's budget grows with the changes made just before it, so that maintenance keeps pace with
  // writes and takes about as long as they do. All three numbers are in entries.
  static constexpr std::size_t kBudgetPerChange = 3;
  static constexpr std::size_t kMinBudget = 2000;
  static constexpr std::size_t kMaxBudget = 8000;
  // The pause between two turns.
  static constexpr std::int64_t kPauseUs = 1000;
  // The most stored entries that backlog() lets one task read, over all replicas.
  static constexpr std::uint64_t kMaxScanned = 10'000;

  // `replicas` outlives the scheduler. Replicas may be added and removed between calls.
  explicit MaintenanceScheduler(Replicas& replicas) : replicas_(replicas) {}

  // Adds a task. On each replica, tasks run in the order in which they were added.
  void add(std::unique_ptr<MaintenanceTask> task) { tasks_.push_back(std::move(task)); }

  // Schedules every replica for a visit.
  void schedule_all();

  // Returns when the next turn is due, or kNever if no replica is scheduled.
  Instant next_turn() const { return scheduled_.empty() ? kNever : paused_until_; }

  // Runs one turn. `changes` counts the records and log entries written by the current group of
  // steps. Each task of a replica gets all of the remaining budget, so none can starve another, and
  // the turn is charged for the one that did most. Errors become warnings in the step's effects.
  void run_turn(Step& step, std::size_t changes, bool has_clients);

  // Returns each task's backlog, summed over the replicas that are not corrupt.
  MaintenanceBacklog backlog(const storage::View& view, WallMs wall) const;

 private:
  // Runs every task on the replica, and returns the largest charge.
  std::size_t run_tasks(Step& step, Replica& replica, WorkBudget budget);

  Replicas& replicas_;
  std::vector<std::unique_ptr<MaintenanceTask>> tasks_;
  std::set<Partition> scheduled_;
  Partition last_visited_{};
  Instant paused_until_;
};

}  // namespace kv
