#include "node/coordinator/known_requests.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/simulation.h"
#include "node/coordinator/pre_write_query.h"
#include "node/coordinator/transferred_write.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// An order check asks again after the first interval, and doubles it up to the second.
constexpr std::int64_t kFirstIntervalUs = 10'000;
constexpr std::int64_t kLongestIntervalUs = 250'000;

// ALL is needed only if no attempt can have been acknowledged by fewer replicas.
Level level_to_check(Level retry, const std::vector<StoredRequest>& attempts) {
  const bool has_quorum = std::ranges::any_of(
      attempts, [](const StoredRequest& each) { return each.attempt.level == Level::kQuorum; });
  return has_quorum ? Level::kQuorum : retry;
}

}  // namespace

bool KnownRequests::answer(Step& step, const WriteTask& write) {
  if (KV_PLANTED(kRequestIgnored)) return false;
  if (!write.request.has_value()) return false;
  const auto here = replicas_.find(write.partition);
  if (here == replicas_.end() || here->second.is_corrupt()) return false;
  const auto made = here->second.find_request(step.tx.view, *write.request);
  if (!made.ok()) {
    replies_.reject_failed(step, write, made.status());
    return true;
  }
  if (!made->has_value()) return false;
  if ((*made)->id != *write.request) {
    replies_.reject(step, write, absl::StatusCode::kInvalidArgument,
                    absl::StrCat("this request id has made another write of this key (",
                                 to_string((*made)->dot), ") within the last ", window_ms_ / 60'000,
                                 " minutes; a new write needs a new id"));
    return true;
  }
  KV_MARK(kRequestKnown);
  if (!(*made)->attempt.is_described() || !may_be_superseded(write)) {
    resume(step, write, **made);
    return true;
  }
  const std::uint64_t number = router_.next_number();
  order_checks_.add(number, {write, {}, step.now.mono, kFirstIntervalUs});
  check_order(step, order_checks_.find(number));
  return true;
}

// As if the first attempt had come now: whoever is known to have its dot counts.
void KnownRequests::resume(Step& step, const WriteTask& write, const storage::RequestRecord& made) {
  Replica& here = replicas_.at(write.partition);
  if (!here.clock().contains(made.dot)) process_transferred_write(step, here, write, {});
  const bool disk = write.durability == Durability::kDisk;
  Quorum quorum = peer_states_.quorum(write.partition, write.level, write.durability);
  // The request may have come before what it has written.
  if ((disk ? here.durable() : here.clock()).contains(made.dot))
    quorum.acknowledge(peer_states_.self, write.durability);
  for (const auto& [peer, clock] : here.peers())
    if ((disk ? clock.durable : clock.applied).contains(made.dot))
      quorum.acknowledge(peer, write.durability);
  if (!quorum.suffices()) {
    step.outbox.wants_sync |= !quorum.has(peer_states_.self);
    const bool lacks_it = !here.clock().contains(made.dot);
    for (const auto& [peer, clock] : here.peers())
      if (!quorum.has(peer) && (lacks_it || quorum.is_counted(peer)))
        step.outbox.exchanges.emplace_back(write.partition, peer);
  }
  pending_.wait_for(step, {WriteAsker(write), made.hlc, std::move(quorum), write.deadline},
                    made.dot);
}

void KnownRequests::on_order_answer(Step& step, NodeIndex from, const WriteAnswer& answer) {
  const auto it = order_checks_.find(answer.request);
  if (it == order_checks_.end()) return;
  it->second.order.on_answer(from, answer);
  check_order(step, it);
}

// Ends the check if the answers allow that. Otherwise asks again if that is due.
void KnownRequests::check_order(Step& step, OrderCheckAt it) {
  OrderCheck& check = it->second;
  const WriteTask& write = check.write;
  if (!replicas_.contains(write.partition)) return route_again_(step, order_checks_.pop(it).write);
  const Replica& here = replicas_.at(write.partition);
  if (here.is_corrupt()) return replies_.reject_corrupt(step, order_checks_.pop(it).write);
  const auto attempts = here.find_attempts(step.tx.view, write.request.value());
  if (!attempts.ok())
    return replies_.reject_failed(step, order_checks_.pop(it).write, attempts.status());
  if (attempts->empty())
    return route_again_(step, order_checks_.pop(it).write);  // its window has ended
  const storage::RequestRecord& leading = leading_attempt(*attempts);
  Attempt scope = describe_attempt(peer_states_, write);
  scope.level = level_to_check(write.level, *attempts);
  if (!scope.is_described() || !needs_order_check(*attempts, describe_attempt(peer_states_, write)))
    return resume(step, order_checks_.pop(it).write, leading);

  const WriteQuery query{it->first, write.request, write.key, false,
                         OrderQuestion{leading.dot, scope}};
  auto verdict = RetryOrder::Verdict::kUndecided;
  const Quorum quorum = peer_states_.quorum(write.partition, scope.level);
  if (!here.transactional().is_paused(write.key)) {
    auto own = answer_query(here, step.tx.view, query);
    if (!own.ok()) return replies_.reject_failed(step, order_checks_.pop(it).write, own.status());
    check.order.on_answer(peer_states_.self, *std::move(own));
    verdict = check.order.verdict(peer_states_, quorum, storage::policy_of(write.key), *attempts);
  }
  if (verdict == RetryOrder::Verdict::kInOrder)
    return resume(step, order_checks_.pop(it).write, leading);
  const Instant now = step.now.mono;
  if (write.deadline <= now)
    return replies_.answer(
        step, WriteAsker(order_checks_.pop(it).write),
        {Outcome::kUnknown, absl::StatusCode::kDeadlineExceeded,
         "an earlier attempt was written, but the replicas that answered cannot tell "
         "whether it came before or after another write of the key; try again, or read "
         "the key and write it with a new request id",
         leading.dot, leading.hlc, 0},
        true);
  if (verdict == RetryOrder::Verdict::kWriteAgain) {
    if (coordinator_here(peer_states_, replicas_, write.partition) != nullptr &&
        !is_skewed_for(peer_states_, step.now, write.key))
      return write_again(step, order_checks_.pop(it), *attempts);
    // Another replica can do it, once it knows the request.
    for (const auto& [peer, clock] : here.peers())
      step.outbox.exchanges.emplace_back(write.partition, peer);
    return replies_.reject(step, order_checks_.pop(it).write, absl::StatusCode::kUnavailable,
                           absl::StrCat(peer_states_.ring.node_id(peer_states_.self),
                                        " cannot order this write now; try another node"));
  }
  if (check.deadline > now) return;
  KV_MARK(kRetryOrderAsked);
  for (const auto& [peer, clock] : here.peers()) {
    if (!peer_states_.is_up(peer) || !quorum.is_counted(peer)) continue;
    step.effects.send(peer, write.partition, query);
    if (verdict == RetryOrder::Verdict::kExchange)
      step.outbox.exchanges.emplace_back(write.partition, peer);
  }
  order_checks_.set_deadline(it, std::min(after_us(now, check.interval_us), write.deadline));
  check.interval_us = std::min(2 * check.interval_us, kLongestIntervalUs);
}

// Makes a new attempt that replaces the earlier ones, with a timestamp above those of a quorum.
void KnownRequests::write_again(Step& step, OrderCheck check,
                                const std::vector<StoredRequest>& attempts) {
  WriteTask& write = check.write;
  const std::string key = write.key;
  Token seen = write.token.value_or(Token{check.order.versions(), Hlc{}});
  for (const StoredRequest& each : attempts) seen.context.add(each.dot);
  write.token = std::move(seen);
  write.is_first_attempt = false;
  write.attempt = describe_attempt(peer_states_, write);
  write.attempt.follows = check.order.latest();
  write.after = std::max(write.after, write.attempt.follows);
  const auto made = pending_.issue(step, write);
  if (!made.ok()) return replies_.reject_failed(step, write, made.status());
  KV_MARK(kRetryOrderedAgain);
  // The earlier attempts are no lost writes, whichever version they have lost to.
  for (const StoredRequest& each : attempts)
    pending_.retract(step, write.partition, {key, each.dot, each.hlc, Clock{each.dot}});
  pending_.wait_for(
      step, {WriteAsker(write), made->hlc, pending_.own_quorum(write), write.deadline}, made->dot);
}

void KnownRequests::on_new_ring(Step& step, const std::set<Partition>& changed) {
  std::vector<std::uint64_t> moved;
  for (const auto& [number, check] : order_checks_)
    if (changed.contains(check.write.partition)) moved.push_back(number);
  for (const std::uint64_t number : moved)
    route_again_(step, order_checks_.pop(order_checks_.find(number)).write);
}

void KnownRequests::expire(Step& step) {
  const Instant now = step.now.mono;
  for (auto it = order_checks_.first_due(now); it != order_checks_.end();
       it = order_checks_.first_due(now))
    check_order(step, it);
}

}  // namespace kv
