#include "jepsen-style-tests/simulation/judges/local_judge.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/coordinator/validate.h"

namespace kv::sim {
namespace {

// Empty if the request was served, which includes a no to what it asked.
std::string failure_in(const ClientReply& reply) {
  if (const auto* read = std::get_if<ClientReadReply>(&reply))
    return read->code == absl::StatusCode::kOk ? "" : "failed: " + read->message;
  const WriteResult& result = std::get<ClientWriteReply>(reply).result;
  const bool is_served = result.outcome == kv::Outcome::kApplied ||
                         (result.outcome == kv::Outcome::kNotApplied && is_refusal(result.code));
  return is_served ? "" : "failed: " + result.message;
}

}  // namespace

bool LocalJudge::must_serve_local(const ClientOperation& operation) const {
  const Action& action = operation.action;
  const bool is_asked_alone = is_region_alone_ && action.client >= plan_.clients;
  if (!plan_.only_link_fails && !is_asked_alone) return false;
  // Clients must stop retrying when the window ends. After that only some replicas may know the
  // request, and "unknown" is better than a write that undoes a later one.
  if (operation.is_late_retry) return false;
  // A node that cannot check its clock rejects a write whose result depends on whether a value has
  // expired. A guess could replace a value that is alive.
  const bool depends_on_value =
      operation.is_conditional ||
      (action.kind == Kind::kPut && storage::policy_of(operation.key).first_wins());
  if (operation.is_clock_unchecked && depends_on_value &&
      !oracle_.expired_dots(operation.key).empty())
    return false;
  const Ring& ring = cluster_.ring();
  if (!ring.topology().moves.empty() || oracle_.is_rotten(operation.partition)) return false;
  bool has_replica = false;
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    if (cluster_.regions().distance_us(node, action.node) > 0 || !cluster_.nodes().is_member(node))
      continue;
    if (!cluster_.nodes().is_up(node) || cluster_.nodes().version(node) != ring.version() ||
        cluster_.inspect().is_skewed(node))
      return false;
    if (!cluster_.inspect().is_replica(node, operation.partition)) continue;
    has_replica = true;
    // What an empty replica lacks may be in other regions only.
    if (!cluster_.inspect().is_fit(node, operation.partition) && is_asked_alone) return false;
  }
  return has_replica && cluster_.nodes().is_member(action.node);
}

void LocalJudge::check(const ClientOperation& operation, const ClientReply& reply) {
  const std::int64_t round_trip_us = 2 * plan_.cluster.region_delay_us;
  if (operation.action.amount * 1000 < round_trip_us || !must_serve_local(operation)) return;
  std::string wrong = failure_in(reply);
  // A forwarded request states its deadline by the receiver's clock. Until the sender has heard that
  // this clock was set, the receiver cannot tell the request from one that was stalled, and rejects it.
  const auto was_just_set = [&](const Action& fault) {
    const std::int64_t ago_ms = operation.began.us / 1000 - fault.at_ms;
    return fault.kind == Kind::kClockJump && fault.node != operation.action.node &&
           cluster_.inspect().is_replica(fault.node, operation.partition) &&
           cluster_.regions().distance_us(fault.node, operation.action.node) == 0 &&
           fault.at_ms <= log_.now_ms() && ago_ms <= 2 * plan_.cluster.heartbeat_interval_ms;
  };
  if (absl::StrContains(wrong, "deadline passed before") &&
      std::ranges::any_of(plan_.actions, was_just_set))
    return;
  const std::int64_t took_us = elapsed_us(operation.began, cluster_.now());
  // After other faults a disk may still be slow.
  if (wrong.empty() && plan_.only_link_fails && took_us >= round_trip_us)
    wrong = absl::StrCat("took ", took_us / 1000, " ms");
  if (!wrong.empty())
    log_.violate(Check::kLocalServed, absl::StrCat(to_string(operation.action), " ", wrong));
}

}  // namespace kv::sim
