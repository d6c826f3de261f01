#include "jepsen-style-tests/simulation/drivers/mender.h"

#include <algorithm>

namespace kv::sim {

// They start in the order of `nodes`.
void Mender::mend_only(std::uint32_t members, bool silent, const std::vector<std::size_t>& nodes) {
  cluster_.effects().crash_after_commit(nullptr);
  cluster_.network().set_region_bandwidth(0);
  cluster_.network().set_faults({});
  for (std::size_t a = 0; a < cluster_.size(); ++a) {
    for (std::size_t b = 0; b < cluster_.size(); ++b) {
      if (a == b) continue;
      const bool inside = (members >> a & 1U) != 0 && (members >> b & 1U) != 0;
      cluster_.network().unclog(a, b);
      cluster_.network().block(a, b, !inside && silent);
      if (inside || silent)
        cluster_.network().heal(a, b);
      else
        cluster_.network().cut(a, b);
    }
  }
  for (const std::size_t node : nodes) {
    cluster_.disks().engine(node).set_faults({});
    control_.free_disk_space(node);
    if (!cluster_.nodes().is_up(node) && !control_.is_given_up(node)) control_.start_node(node);
  }
  const ReplicationOptions& options = plan_.cluster.core.replication;
  cluster_.run_for(control_.pause_left_ms() + options.overdue_ms + 3000);
}

void Mender::mend_all() {
  cluster_.network().set_faults({});
  cluster_.network().heal_all();
  control_.disks_well();
  control_.allow_all_back();
  control_.start_all();
  mend_clocks();
  cluster_.run_for(control_.pause_left_ms());
}

// All clocks agree again. One wrong clock is set to the true time. Otherwise all come to the latest time that any node has
// used, so that markers from the future are due. That is also needed if the wrong clock has made timestamps while its node knew no better.
void Mender::mend_clocks() {
  if (commands_.strict() != nullptr) commands_.strict()->clocks_are_set();
  oracle_.note_walls();
  constexpr std::int64_t kPassesSoonMs = 15'000;
  std::int64_t latest_ms = oracle_.greatest().wall_ms();
  if (latest_ms > cluster_.clocks().true_wall().ms + kPassesSoonMs)
    oracle_.stop_judging_by_true_time();
  latest_ms = oracle_.true_time() != nullptr ? cluster_.clocks().true_wall().ms
                                             : std::max(latest_ms, oracle_.greatest_wall_ms());
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    cluster_.clocks().set_wall(node, WallMs{latest_ms});
  oracle_.note_walls();
}

}  // namespace kv::sim
