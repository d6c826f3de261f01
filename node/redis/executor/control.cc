// What Redis clients and the node ask for besides commands: waiting, publishing and handing over.
#include <algorithm>

#include "node/coordinator/publish.h"
#include "node/redis/executor/executor.h"
#include "node/redis/key/names.h"
#include "node/redis/streams/stream.h"

namespace kv {
namespace {

// A primary that is to stop hands over at the latest when this is left of its time.
constexpr std::int64_t kHandOverMs = 15'000;

void answer_control(Step& step, std::uint64_t id, RedisReply reply) {
  auto& answer = step.effects.replies.emplace_back().emplace<ClientCommandReply>();
  answer.id = id;
  answer.reply = std::move(reply);
}

}  // namespace

void CommandExecutor::start(Step& step, ClientControl control) {
  notice_pause(step);
  if (auto* publication = std::get_if<Publication>(&control.what)) {
    const std::size_t nodes =
        publish_to_peers(step, neighbours_, router_, control.partition, std::move(*publication));
    answer_control(step, control.id, RedisReply::of(static_cast<std::int64_t>(nodes)));
  } else if (const auto* find = std::get_if<ClientControl::FindPrimary>(&control.what)) {
    const auto primary = primary_for(step, control.partition, find->database, true);
    answer_control(step, control.id,
                   RedisReply::of(primary.has_value() ? neighbours_.ring.node_id(*primary) : ""));
  } else if (std::holds_alternative<ClientControl::HandOver>(control.what)) {
    leaving_.push_back(std::move(control));
  } else {
    await(step, control);
  }
}

// ---- Waiting ------------------------------------------------------------------------------------

void CommandExecutor::await(Step& step, const ClientControl& control) {
  const auto& [database, key, is_stream] = std::get<ClientControl::AwaitKey>(control.what);
  const auto it = replicas_.find(control.partition);
  if (it == replicas_.end() || !it->second.is_fit() || waits_.size() >= max_pending_)
    return answer_control(step, control.id, {});
  std::string all = storage::leaves_under(database, redis::stored_key(key), {}).from;
  if (is_stream)
    all = redis::summary_prefix(all);
  else if (runner_.exists(step, control.partition, database, key))
    return answer_control(step, control.id, RedisReply::of(1));
  leaves_.await(all);
  waits_.add(all, control.deadline, control.id);
}

void CommandExecutor::wake(Step& step) {
  for (const std::string& key : leaves_.take_woken())
    for (const std::uint64_t client : waits_.take(key))
      answer_control(step, client, RedisReply::of(1));
}

void CommandExecutor::expire_waits(Step& step) {
  const auto end_await = [this](const std::string& key) { leaves_.end_await(key); };
  for (const std::uint64_t client : waits_.take_expired(step.now.mono, end_await))
    answer_control(step, client, RedisReply::of(0));
}

// ---- Publishing ---------------------------------------------------------------------------------

// Keyspace events, and what scripts have published.
void CommandExecutor::publish_events(Step& step, Partition partition) {
  publish(step, neighbours_, router_, partition, runner_.take_published());
}

// By the node that has set the time. If that has gone, by one primary, a while later.
void CommandExecutor::tell_expired(Step& step, const std::vector<ReplicaNews::Expired>& keys) {
  for (const ReplicaNews::Expired& key : keys) {
    if (!key.is_own && !(election_.is_here(key.partition) && election_.is_first(key.partition)))
      continue;
    runner_.tell_expired(key.expiry);
    publish_events(step, key.partition);
  }
}

// ---- Handing over -------------------------------------------------------------------------------

// No other primary can begin before the last part of a command, so this one serves until then.
void CommandExecutor::hand_over_when_ready(Step& step) {
  if (leaving_.empty() || election_.has_left()) return;
  if (has_any_begun() && after_ms(step.now.mono, kHandOverMs) < leaving_.front().deadline) return;
  handed_over_ = election_.leave(step);
  resume(step, false);
}

void CommandExecutor::answer_hand_over(Step& step) {
  std::erase_if(leaving_, [&](const ClientControl& leave) {
    const bool is_done = has_handed_over();
    if (step.now.mono < leave.deadline && !is_done) return false;
    if (!is_done)
      step.effects.warnings.emplace_back(
          "stopping although a Redis command is unfinished, or no other replica has the last "
          "writes");
    answer_control(step, leave.id, {});
    return true;
  });
}

bool CommandExecutor::has_any_begun() const {
  return std::ranges::any_of(
      holders_, [](const Deferred* holder) { return holder->task.progress.has_begun(); });
}

// Some connected replica that could be the next primary has them, or there is none. The last
// replica of a region that `is_leaving` is followed by one of another region.
bool CommandExecutor::is_copied(const Replica& here, const Clock& dots, bool is_leaving) const {
  for (const bool is_near : {true, false}) {
    bool is_alone = true;
    for (const auto& [peer, known] : here.peers()) {
      if (!neighbours_.is_up(peer) || !election_.may_follow(peer) ||
          neighbours_.is_near(peer) != is_near)
        continue;
      if (known.applied.covers(dots)) return true;
      is_alone &= !known.is_fit && !is_leaving;
    }
    if (!is_alone || !is_leaving) return is_alone;
  }
  return true;
}

// Nothing is half done, and whoever follows this node can have all that it has written.
bool CommandExecutor::has_handed_over() const {
  if (!election_.has_left() || !unconfirmed_.empty() || has_any_begun()) return false;
  return std::all_of(handed_over_.begin(), handed_over_.end(), [&](Partition partition) {
    const auto here = replicas_.find(partition);
    return here == replicas_.end() || is_copied(here->second, own_writes(here->second), true);
  });
}

}  // namespace kv
