#include "jepsen-style-tests/simulation/drivers/one_server_faults.h"

#include <optional>

#include "absl/strings/str_cat.h"

namespace kv::sim {

void OneServerFaults::stop_who_has_left(std::int64_t wait_ms) {
  std::optional<std::size_t> node;
  const auto has_left = [&] { return (node = database_.take_left()).has_value(); };
  if (!database_.is_leaving() || !cluster_.run_until(has_left, wait_ms)) return;
  database_.on_stop_or_start();
  cluster_.processes().stop(*node);
  log_.say([&] { return absl::StrCat("n", *node + 1, " has stopped"); });
}

// A process that continues may see its timers before it reads what has arrived. Links keep their order, so it is enough to delay what is sent
// in the first moments of the pause.
void OneServerFaults::leave_in_sockets(std::size_t node, std::int64_t pause_ms) {
  const std::int64_t late_us = 1000 * (pause_ms + 1);
  for (std::size_t from = 0; from < cluster_.size(); ++from)
    cluster_.network().set_link_faults(from, node,
                                       {.min_delay_us = late_us, .max_delay_us = late_us});
  cluster_.run_for(3);
  for (std::size_t from = 0; from < cluster_.size(); ++from)
    cluster_.network().set_link_faults(from, node, {});
}

bool OneServerFaults::apply(const Action& action) {
  constexpr std::int64_t kHandOverMs = 60'000;
  std::uint64_t events = 0;
  cluster_.run_until([&] { return events++ == action.value; }, 5);
  bool are_all_there = !database_.is_leaving();
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    are_all_there &= cluster_.nodes().is_up(node);
  switch (action.kind) {
    case Kind::kStop:
      if (are_all_there) database_.leave(action.node);
      return are_all_there;
    case Kind::kCrash:
    case Kind::kPowerLoss:
    case Kind::kWipe:
      if (!are_all_there) return false;
      // What was only there would be missing from stretches that have ended.
      if (action.kind != Kind::kCrash && database_.has_only_copy(action.node)) return false;
      database_.on_crash(action.node);
      break;
    case Kind::kStartAll:
      stop_who_has_left(kHandOverMs);
      judge_.check_handed_over(!database_.is_leaving());
      database_.on_stop_or_start();
      break;
    case Kind::kCut:
    case Kind::kIsolate:
      if (action.kind == Kind::kCut && action.node == action.other) return false;
      database_.on_partition();
      break;
    case Kind::kPause:
      if (!faults_.apply(action)) return false;
      if (action.value % 4 != 0) leave_in_sockets(action.node, action.amount);
      return true;
    case Kind::kHeal:
      database_.on_heal();
      break;
    default:
      break;
  }
  return faults_.apply(action);
}

}  // namespace kv::sim
