#include "node/redis/executor/blocked_clients.h"

#include "node/redis/executor/replies.h"
#include "node/redis/key/names.h"
#include "node/redis/streams/stream.h"

namespace kv {

void BlockedClients::await(Step& step, const ClientControl& control) {
  const auto& [database, key, is_stream] = std::get<ClientControl::AwaitKey>(control.what);
  const auto it = replicas_.find(control.partition);
  if (it == replicas_.end() || !it->second.is_in_sync() ||
      it->second.transactional().is_installing() || waits_.size() >= max_clients_)
    return answer_control(step, control.id, {});
  std::string prefix = storage::leaves_under(database, redis::stored_key(key), {}).from;
  if (is_stream)
    prefix = redis::summary_prefix(prefix);
  else if (runner_.exists(step, control.partition, database, key))
    return answer_control(step, control.id, RedisReply::of(1));
  leaves_.await(prefix);
  const WaitId id{control.deadline, control.id};
  by_prefix_[prefix].insert(id);
  waits_.add(id, {std::move(prefix), control.deadline});
}

void BlockedClients::wake(Step& step) {
  for (const std::string& prefix : leaves_.take_woken()) {
    const auto woken = by_prefix_.extract(prefix);
    if (woken.empty()) continue;
    for (const WaitId& id : woken.mapped()) {
      if (const auto it = waits_.find(id); it != waits_.end()) waits_.pop(it);
      answer_control(step, id.second, RedisReply::of(1));
    }
  }
}

void BlockedClients::expire(Step& step) {
  const Instant now = step.now.mono;
  for (auto it = waits_.first_due(now); it != waits_.end(); it = waits_.first_due(now)) {
    const WaitId id = it->first;
    const auto same_key = by_prefix_.find(waits_.pop(it).prefix);
    same_key->second.erase(id);
    if (same_key->second.empty()) {
      leaves_.end_await(same_key->first);
      by_prefix_.erase(same_key);
    }
    answer_control(step, id.second, RedisReply::of(0));
  }
}

}  // namespace kv
