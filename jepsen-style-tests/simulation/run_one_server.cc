// The faults of a plan whose Redis clients are judged against one server. The judge is told of those that excuse something.
#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/run.h"

namespace kv::sim {

void Run::stop_who_has_left(std::int64_t wait_ms) {
  std::optional<std::size_t> node;
  const auto has_left = [&] { return (node = one_database_->take_left()).has_value(); };
  if (!one_database_->is_leaving() || !cluster_.run_until(has_left, wait_ms)) return;
  one_database_->on_stop_or_start();
  cluster_.stop(*node);
  say([&] { return absl::StrCat("n", *node + 1, " has stopped"); });
}

// A process that continues may see its timers before it reads what has arrived. Links keep their order, so it is enough to delay what is sent
// in the first moments of the pause.
void Run::leave_in_sockets(std::size_t node, std::int64_t pause_ms) {
  const std::int64_t late_us = 1000 * (pause_ms + 1);
  for (std::size_t from = 0; from < cluster_.size(); ++from)
    cluster_.set_link_faults(from, node, {.min_delay_us = late_us, .max_delay_us = late_us});
  cluster_.run_for(3);
  for (std::size_t from = 0; from < cluster_.size(); ++from)
    cluster_.set_link_faults(from, node, {});
}

bool Run::apply_to_one_server(const Action& action) {
  constexpr std::int64_t kHandOverMs = 60'000;
  std::uint64_t events = 0;
  cluster_.run_until([&] { return events++ == action.value; }, 5);
  bool are_all_there = !one_database_->is_leaving();
  for (std::size_t node = 0; node < cluster_.size(); ++node) are_all_there &= cluster_.is_up(node);
  switch (action.kind) {
    case Kind::kStop:
      if (are_all_there) one_database_->leave(action.node);
      return are_all_there;
    case Kind::kCrash:
    case Kind::kPowerLoss:
    case Kind::kWipe:
      if (!are_all_there) return false;
      // What was only there would be missing from stretches that have ended.
      if (action.kind != Kind::kCrash && one_database_->has_only_copy(action.node)) return false;
      one_database_->on_crash(action.node);
      break;
    case Kind::kStartAll:
      stop_who_has_left(kHandOverMs);
      if (one_database_->is_leaving()) violate(Check::kAnswered, "a node never hands over");
      one_database_->on_stop_or_start();
      break;
    case Kind::kCut:
    case Kind::kIsolate:
      if (action.kind == Kind::kCut && action.node == action.other) return false;
      one_database_->on_partition();
      break;
    case Kind::kPause:
      if (!apply(action)) return false;
      if (action.value % 4 != 0) leave_in_sockets(action.node, action.amount);
      return true;
    case Kind::kHeal:
      one_database_->on_heal();
      break;
    default:
      break;
  }
  return apply(action);
}

}  // namespace kv::sim
