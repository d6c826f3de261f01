#include "jepsen-style-tests/simulation/drivers/fault_injector.h"

#include <cstddef>
#include <cstdint>

#include "absl/strings/str_cat.h"

namespace kv::sim {

bool FaultInjector::apply(const Action& action) {
  if (action.kind == Kind::kReform) return changes_.reform(action);
  if (action.kind == Kind::kUpgrade) return changes_.upgrade(action);
  if (action.kind >= Kind::kCutRegions) return network_.apply_to_regions(action);
  if (action.kind < Kind::kCrash) return network_.apply_to_network(action);
  if (action.kind < Kind::kPowerLoss) return apply_to_process(action);
  if (action.kind < Kind::kClockJump) return disks_.apply(action);
  return apply_to_clock(action);
}

// The fault comes Action::value events late, and thus in the middle of the commands before it.
bool FaultInjector::apply_to_bank(const Action& action) {
  std::uint64_t events = 0;
  cluster_.run_until([&] { return events++ == action.value; }, 5);
  if (action.kind < Kind::kGiveUp) return apply(action);
  if (!cluster_.nodes().is_up(action.node)) return false;
  if (action.kind == Kind::kGiveUp) {
    cluster_.network().give_up(action.node, action.amount);
    control_.note_pause(action.amount);
  } else if (action.kind == Kind::kLowDisk) {
    control_.make_disk_low(action.node, action.amount);
  } else if (action.kind == Kind::kPin) {
    cluster_.clients().change(action.node,
                              {.kind = ClientChange::Kind::kPin,
                               .deadline = after_ms(cluster_.now(), action.amount),
                               .pin = {"redis0", cluster_.regions().site(action.node)}});
  } else {
    cluster_.effects().crash_after_commit([this, victim = action.node, left = action.amount](
                                              std::size_t node, const Effects& effects) mutable {
      if (node != victim || !changes_objects(effects.batch) || --left > 0) return false;
      log_.say([&] { return absl::StrCat("n", node + 1, " dies after a commit"); });
      return true;
    });
  }
  return true;
}

bool FaultInjector::apply_to_process(const Action& action) {
  switch (action.kind) {
    case Kind::kCrash:
      if (!cluster_.nodes().is_up(action.node)) return false;
      control_.crash(action.node, Disk::kKept);
      return true;
    case Kind::kCrashAll:
      control_.crash_all(Disk::kKept);
      return true;
    case Kind::kStop:
      if (!cluster_.nodes().is_up(action.node)) return false;
      cluster_.disks().engine(action.node).set_faults({});
      cluster_.processes().stop(action.node);
      return true;
    case Kind::kPause:
      if (!cluster_.nodes().is_up(action.node)) return false;
      cluster_.nodes().pause(action.node, action.amount);
      control_.note_pause(action.amount);
      return true;
    case Kind::kStart:
      if (cluster_.nodes().is_up(action.node) || control_.is_given_up(action.node)) return false;
      control_.start_node(action.node);
      return true;
    case Kind::kStartDies:
      if (cluster_.nodes().is_up(action.node) || control_.is_given_up(action.node)) return false;
      cluster_.disks().engine(action.node).set_faults({});
      if (cluster_.processes().would_found_again(action.node)) return false;
      cluster_.processes().start(action.node, action.amount == 1 ? Processes::Until::kClaimed
                                                                 : Processes::Until::kRecovered);
      return true;
    default:  // kStartAll
      control_.start_all();
      return true;
  }
}

bool FaultInjector::apply_to_clock(const Action& action) {
  oracle_.note_walls();
  if (action.kind == Kind::kClockJump)
    cluster_.clocks().set_wall_offset(action.node, action.amount);
  else
    cluster_.clocks().set_wall_drift(action.node, action.amount);
  oracle_.note_walls();
  return true;
}

}  // namespace kv::sim
