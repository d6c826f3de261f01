#include "jepsen-style-tests/simulation/judges/final_judge.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/strings/str_cat.h"
#include "jepsen-style-tests/simulation/judges/indexes.h"
#include "jepsen-style-tests/simulation/judges/patience.h"
#include "jepsen-style-tests/simulation/judges/topology_judge.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kEqualWithinMs = 20'000;  // 3 of them until the last probe goes out

}  // namespace

void FinalJudge::check(Rng& rng) {
  if (!check_converges()) return;
  check_all_answered();
  check_nobody_skewed();
  check_sessions(rng);
  if (commands_.strict() != nullptr) commands_.strict()->check_served(UINT32_MAX);
  await_repairs();
  clients_.report_refused_requests();
  check_command_clients();
  await_repairs();
  check_stored_data();
}

// Between regions each page takes a long round trip, and most pairs of replicas compare ten times less often.
std::int64_t FinalJudge::patience() const { return plan_.cluster.regions.empty() ? 1 : 4; }

bool FinalJudge::check_converges() {
  const Instant mended = cluster_.now();
  const auto wait_for = [&](std::int64_t within_ms, const auto& condition) {
    while (!condition()) {
      if (elapsed_us(mended, cluster_.now()) > patience() * within_ms * 1000) return false;
      cluster_.run_for(kLookEveryMs);
      watchers_.follow_cluster();
    }
    return true;
  };
  if (!wait_for(kEqualWithinMs, [&] { return cluster_.inspect().difference().empty(); })) {
    log_.violate(
        cluster_.inspect().clocks_are_equal() ? Check::kSameDotsSameObjects : Check::kConverges,
        cluster_.inspect().difference());
    return false;
  }
  log_.outcome().equal_after_ms = elapsed_us(mended, cluster_.now()) / 1000;
  if (!wait_for(kEqualWithinMs + kRestWithinMs, [&] { return cluster_.inspect().is_quiet(); }))
    log_.violate(Check::kAtRest, cluster_.inspect().is_settled() ? leftovers() : stuck());
  return true;
}

// Lists what keeps each node from being at rest.
std::string FinalJudge::leftovers() const {
  const ClusterInspector& inspect = cluster_.inspect();
  std::string why;
  for (std::size_t node = 0; node < cluster_.size(); ++node) {
    const CoreStatus status = inspect.status(node);
    absl::StrAppend(&why, " n", node + 1, ": ", status.dot_log_entries, " log entries, ",
                    status.pending_requests, " requests, ", status.markers, " markers, ",
                    inspect.contexts(node), " contexts, ", inspect.expired(node), " expired, ",
                    inspect.forgettable(node), " requests to be forgotten, ",
                    inspect.overdue_conflicts(node), " overdue notes of conflicts, ",
                    inspect.resource_use(node).exchanges, " exchanges, ",
                    inspect.resource_use(node).window_bytes, " bytes in flight, ",
                    inspect.resource_use(node).waiting_bytes, " waiting bytes",
                    inspect.has_staged_pages(node) ? ", staged pages;" : ";");
  }
  return why;
}

// Why a move does not end.
std::string FinalJudge::stuck() const {
  const Topology& topology = cluster_.ring().topology();
  std::string why = absl::StrCat("the members do not get on with ", version_and_moves(topology));
  for (const Move& move : topology.moves) {
    const Partition partition{move.partition};
    for (const NodeIndex node : cluster_.ring().holders(partition))
      if (!cluster_.nodes().is_up(node.value) || !cluster_.inspect().is_fit(node.value, partition))
        absl::StrAppend(&why, "; ", partition.value, " is not fit at n", node.value + 1,
                        ", which has ",
                        to_string(cluster_.inspect().replica(node.value, partition).clock));
  }
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.nodes().is_up(node))
      absl::StrAppend(&why, "; n", node + 1, " is at ", cluster_.nodes().version(node),
                      cluster_.inspect().remembers_votes(node) ? "" : " and does not vote");
  return why;
}

void FinalJudge::check_all_answered() {
  for (const auto& [id, operation] : clients_.pending())
    if (operation.incarnation == cluster_.nodes().incarnation(operation.action.node))
      log_.violate(Check::kAnswered, absl::StrCat("never answered: ", to_string(operation.action)));
}

void FinalJudge::check_nobody_skewed() {
  const auto nobody_skewed = [&] {
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (cluster_.nodes().is_member(node) && cluster_.inspect().is_skewed(node)) return false;
    return true;
  };
  if (!cluster_.run_until(nobody_skewed, kRestWithinMs))
    log_.violate(Check::kSkewGuarded,
                 "all clocks agree, and some node still takes its own for off");
}

void FinalJudge::check_sessions(Rng& rng) {
  for (const auto& [client, session] : clients_.sessions()) {
    for (std::size_t key = 0; key < std::min(clients_.keys().size(), kCheckedKeys); ++key) {
      const std::string& name = clients_.keys()[key].name;
      const std::size_t node = rng.below(cluster_.size());
      if (!cluster_.nodes().is_member(node)) continue;
      const auto needs = session.needs(clients_.keys()[key].place.partition);
      const auto read = [&] { return cluster_.clients().read_now(node, name, Level::kOne, needs); };
      ClientReadReply reply = read();
      if (oracle_.lost_something()) continue;  // answered it must be all the same
      for (std::int64_t ms = 0; reply.code != absl::StatusCode::kOk && ms < kServeWithinMs;
           ms += kLookEveryMs) {  // connections may not all be back
        cluster_.run_for(kLookEveryMs);
        reply = read();
      }
      if (reply.code != absl::StatusCode::kOk)
        log_.violate(Check::kSessionServed, absl::StrCat("client ", client, " reads ", name,
                                                         " at n", node + 1, ": ", reply.message));
    }
  }
}

// The reads of a check may find damage, and the next check needs whole replicas.
void FinalJudge::await_repairs() {
  if (!cluster_.run_until([&] { return cluster_.inspect().is_quiet(); },
                          patience() * kRestWithinMs))
    log_.violate(Check::kAtRest, "damage that was found at last is not mended");
}

void FinalJudge::check_command_clients() {
  if (commands_.redis() != nullptr) commands_.redis()->check_at_end(oracle_.lost_something());
  if (commands_.one_database() != nullptr)
    log_.say([judged = commands_.one_database()->check_at_end()] { return judged; });
  if (commands_.regional() != nullptr)
    log_.say([judged = commands_.regional()->check_at_end()] { return judged; });
  if (commands_.bank() != nullptr) bank_judge_.check_at_end();
  if (commands_.strict() != nullptr) commands_.strict()->check_at_end();
}

void FinalJudge::check_stored_data() {
  oracle_.check_winners();
  oracle_.check_numbers();
  oracle_.check_counters();
  oracle_.check_repeated_puts();
  oracle_.check_key_counts();
  check_indexes(cluster_, log_);
  watchers_.check_at_end();
  oracle_.check_conflicts();
  if (!plan_.reforms && reached(simulation::Mark::kFullTransferAsked) > transfers_before_ &&
      !oracle_.lost_a_disk() && reached(simulation::Mark::kLogCut) == cuts_before_)
    log_.violate(Check::kNoNeedlessTransfer,
                 "no disk was lost and no log was cut, and a full transfer was needed");
}

// As those of real processes are: in the end every node is asked for every key.
void FinalJudge::check_history() {
  history_->equal(cluster_.now());
  cluster_.run_for(kLookEveryMs);  // connections may not all be back
  for (const auto& [name, place] : clients_.keys()) {
    if (!history_->takes(name)) continue;
    for (std::uint32_t node = 0; node < cluster_.size(); ++node) {
      if (!cluster_.nodes().is_member(node)) continue;
      const std::uint64_t id = cluster_.clients().read(node, name, Level::kOne);
      ClientHistory::Sent sent{.node = node, .name = name, .final = true};
      history_->sent(id, cluster_.now(), sent);
      cluster_.run_until([&] { return cluster_.clients().read_reply(id) != nullptr; },
                         kServeWithinMs);
    }
  }
  std::vector<std::size_t> members;
  for (std::size_t node = 0; node < cluster_.size(); ++node)
    if (cluster_.nodes().is_member(node)) members.push_back(node);
  const std::string wrong = history_->judge(cluster_.now(), members);
  if (!wrong.empty()) log_.violate(Check::kHistory, wrong);
}

}  // namespace kv::sim
