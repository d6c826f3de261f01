#include "jepsen-style-tests/simulation/judges/answer_judge.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/coordinator/validate.h"
#include "node/storage/keys.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kAnswerSlackMs = 100;

Reach reach_of(const Action& action) { return {action.level, action.node}; }

}  // namespace

ClientOperation AnswerJudge::begin(const Action& action, const Place& place) const {
  ClientOperation operation;
  operation.action = action;
  operation.key = place.key;
  operation.partition = place.partition;
  operation.acknowledged_before = oracle_.acknowledged_count(operation.key);
  operation.began = cluster_.now();
  operation.deadline = after_ms(cluster_.now(), action.amount);
  operation.incarnation = cluster_.nodes().incarnation(action.node);
  operation.least_time = oracle_.least_time_at(action.node);
  const std::size_t shard = place.partition.value % cluster_.nodes().shards(action.node);
  operation.is_clock_unchecked = cluster_.nodes().time_at(action.node, shard).doubt.is_unchecked;
  operation.unfit = unfit_replicas(cluster_, operation.partition);
  return operation;
}

void AnswerJudge::check_foreign_token(const ClientOperation& operation, const Token& token,
                                      const std::string& its_key) {
  if (checked_token(make_token(token, its_key), operation.key).ok())
    log_.violate(Check::kForeignToken,
                 absl::StrCat("a token of ", its_key, " was accepted for ", operation.key));
}

void AnswerJudge::check_served(const ClientOperation& operation, const ClientReply& reply) {
  if (cluster_.now() > after_ms(operation.deadline, kAnswerSlackMs) &&
      !control_.has_ever_paused() && plan_.cluster.max_turn_delay_us < 5'000)
    log_.violate(Check::kAnswered,
                 absl::StrCat("answered too late: ", to_string(operation.action)));
  if (operation.action.level == Level::kLocal) local_.check(operation, reply);
}

void AnswerJudge::check_session(const ClientOperation& operation, const WriteResult& result,
                                ClientSession& session) {
  const auto found = session.on_write(operation.key, operation.partition, operation.before, result);
  if (found.has_value()) log_.violate(found->first, found->second);
}

void AnswerJudge::check_applied(const ClientOperation& operation, const WriteResult& result,
                                bool is_first) {
  if (operation.must_be_refused && oracle_.exists_for_sure(operation.key))
    log_.violate(Check::kConditionMet, absl::StrCat(to_string(operation.action),
                                                    " was to be the first, and there was one"));
  oracle_.acknowledged(operation.key, result, operation.action.level, operation.action.durability,
                       is_first ? operation.acknowledged_before : 0, operation.action.node);
  if (is_first) check_order(operation, result);
  if (operation.token.has_value() && result.hlc <= operation.token->hlc)
    log_.violate(Check::kCausalOrder,
                 absl::StrCat(to_string(operation.action), " is at ", to_string(result.hlc),
                              " and its token had seen ", to_string(operation.token->hlc)));
}

void AnswerJudge::check_order(const ClientOperation& operation, const WriteResult& result) {
  const Policy& policy = storage::policy_of(operation.key);
  // Where a delete leaves nothing, it takes the time of what it deletes with it.
  if (!policy.latest_wins() || (oracle_.was_deleted(operation.key) && !policy.is_ordered())) return;
  const auto earlier = oracle_
                           .must_see(operation.key, operation.acknowledged_before,
                                     reach_of(operation.action), Clock{})
                           .greatest;
  // One that has been replaced since leaves it to that.
  if (earlier.has_value() && oracle_.greatest_of(operation.key) <= *earlier &&
      std::pair(result.hlc, result.dot) < *earlier)
    log_.violate(
        operation.action.level == Level::kLocal ? Check::kLocalOrder : Check::kLaterWins,
        absl::StrCat(to_string(operation.action), " is ", to_string(result.dot), " at ",
                     to_string(result.hlc), ", and ", to_string(earlier->second), " at ",
                     to_string(earlier->first), " had been acknowledged before it was sent"));
}

void AnswerJudge::check_items(const ClientOperation& operation, const ClientReadReply& reply) {
  const WallMs wall = std::min(operation.least_time, oracle_.least_time_at(operation.action.node));
  for (const ReadItem& item : reply.items) oracle_.read(item, wall);
  if (operation.action.kind != Kind::kScan) check_silent(operation, reply);
}

// Who is damaged or being rebuilt, and has been since the read began, has not answered it.
void AnswerJudge::check_silent(const ClientOperation& operation, const ClientReadReply& reply) {
  for (const UnfitReplica& replica : unfit_replicas(cluster_, operation.partition))
    if (operation.unfit.contains(replica) &&
        std::find(reply.replicas.begin(), reply.replicas.end(),
                  NodeIndex{static_cast<std::uint16_t>(replica.node)}) != reply.replicas.end())
      log_.violate(Check::kUnfitSilent,
                   absl::StrCat(to_string(operation.action), " was answered by n", replica.node + 1,
                                ", whose replica is not fit"));
}

bool AnswerJudge::has_lost_topology(std::size_t node) const {
  return oracle_.lost_a_disk() && cluster_.nodes().version(node) == 1 &&
         cluster_.nodes().has_reformed();
}

void AnswerJudge::check_get(const ClientOperation& operation, const ClientReadReply& reply,
                            ClientSession* session) {
  // The checks take the token for what the read knew. A node that has heard no other clock leaves expired
  // values out of it, so that a write with the token cannot erase live ones.
  ClientReadReply known = reply;
  Clock& noticed = known.items.at(0).token.context;
  if (operation.is_clock_unchecked) noticed.join(oracle_.expired_dots(operation.key));
  if (session != nullptr) {
    const auto found = session->on_read(operation.partition, operation.before, known, oracle_);
    if (found.has_value())
      log_.violate(found->first, absl::StrCat(to_string(operation.action), ": ", found->second));
  }
  if (has_lost_topology(operation.action.node)) return;
  const auto [must, missed] = oracle_.must_see(operation.key, operation.acknowledged_before,
                                               reach_of(operation.action), noticed);
  const Check regular =
      operation.action.level == Level::kLocal ? Check::kLocalRead : Check::kRegularRead;
  if (missed.has_value()) {
    std::string who;
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      if (cluster_.inspect().replica(node, operation.partition).clock.contains(*missed))
        absl::StrAppend(&who, " n", node + 1);
    std::string asked;
    for (const NodeIndex node : reply.replicas) absl::StrAppend(&asked, " n", node.value + 1);
    log_.violate(regular, absl::StrCat(to_string(operation.action), ", answered by", asked,
                                       ", knows nothing of ", to_string(*missed), " in partition ",
                                       operation.partition.value,
                                       ", which was acknowledged and is at", who));
  }
  if (!storage::policy_of(operation.key).is_ordered()) return;
  const auto seen = greatest_version(reply.items.at(0));
  // Ties are not its business: which of them wins is greatest-wins.
  const bool gone =
      must.has_value() &&
      (seen.has_value() ? oracle_.may_have_returned(operation.key, seen->second, must->first)
                        : oracle_.gone_at_or_after(operation.key, must->first));
  if (must.has_value() && !gone && (!seen.has_value() || must->first > seen->first))
    log_.violate(regular, absl::StrCat(to_string(operation.action), " returned ",
                                       seen ? to_string(seen->second) : "nothing", " after ",
                                       to_string(must->second), " was acknowledged"));
}

}  // namespace kv::sim
