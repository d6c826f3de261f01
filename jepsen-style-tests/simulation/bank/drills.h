// Scripted situations in which the Redis database of a bank plan must make progress.
//
// Random faults show that nothing wrong happens. A drill sets up the exact conditions of a promise of
// availability, and checks that it is kept. The clients judge all replies as usual meanwhile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "jepsen-style-tests/simulation/bank/bank_clients.h"

namespace kv::sim {

class Drills {
 public:
  // The first three arguments outlive this object.
  Drills(const Plan& plan, Cluster& cluster, BankClients& clients, Violate violate)
      : plan_(plan),
        cluster_(cluster),
        clients_(clients),
        violate_(std::move(violate)),
        rng_(stream(plan.seed, "drills")) {}

  // `nodes` are sound and reach each other, and know that they reach no other node. Each must serve
  // writes at those of the plan's levels for which they hold enough replicas.
  void check_served(const std::vector<std::size_t>& nodes);

  // Runs the drill that the plan names. The cluster must be sound, and is so again afterwards.
  void run_planned();

 private:
  // Cuts a region off under load, or a node if there are no regions. It must catch up while the
  // link flaps and the load continues, and must keep up once the link is steady.
  void catch_up();
  // Fills the disks one after another under load. Reads and deletes must still succeed.
  void fill_disks();

  void expect_written(std::size_t node, const redis::Args& args, Level level);
  void set_cut(std::size_t side, bool is_cut);
  void load_for(std::int64_t ms, std::int64_t every_ms);
  std::size_t any_replica();
  Level any_write_level();

  const Plan& plan_;
  Cluster& cluster_;
  BankClients& clients_;
  const Violate violate_;
  Rng rng_;
};

}  // namespace kv::sim
