#include "node/coordinator/writes.h"

#include <algorithm>
#include <functional>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/base/number.h"
#include "node/base/simulation.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// The time for an exchange with another replica: a round trip or two.
constexpr std::int64_t kCatchUpUs = 5'000;

// A touch is a small request that copies a whole value, so the shard cannot limit it by its size.
// Instead, one commit takes touches, and sends the values that they lack, up to about this many bytes.
constexpr std::size_t kMaxCopiedBytes = 8 << 20;

bool has_room_for_touch(const storage::WriteBatch& batch) {
  std::size_t bytes = 0;
  for (const auto& [key, change] : batch.changes()) bytes += change.value.value_or("").size();
  return bytes < kMaxCopiedBytes;
}

bool has_room_for_repair(const Effects& effects) {
  std::size_t bytes = 0;
  for (const Envelope& each : effects.messages)
    if (const auto* repair = std::get_if<Repair>(&each.message.body);
        repair != nullptr && repair->version.value.has_value())
      bytes += repair->version.value->size();
  return bytes < kMaxCopiedBytes;
}

// Returns the total that an addition to a counter with a TTL is about to make, so that a rate limiter
// needs no read. Other additions ask no replica first, so they cannot know it.
std::optional<std::int64_t> total_after(const Replica& replica, const Transaction& tx,
                                        const KeyWrite& write, const ObservedKey* observed) {
  if (write.ttl_ms == 0 || !write.value.has_value() || !storage::policy_of(write.key).adds())
    return std::nullopt;
  const auto object = observed != nullptr ? observed->object : replica.read(tx.view, write.key);
  if (!object.ok()) return std::nullopt;
  const std::vector<Version> shown =
      storage::policy_of(write.key).shown(without_expired(object->versions, tx.expired_by()));
  const auto before = to_number(shown.empty() ? "0" : shown.front().value.value_or(""));
  const auto amount = to_number(*write.value);
  std::int64_t total = 0;
  if (!before.has_value() || !amount.has_value() ||
      __builtin_add_overflow(*before, *amount, &total))
    return std::nullopt;
  return total;
}

// True if the write is decided by a value of which only this node's clock says that it has expired.
bool turns_on_expiry(const Replica& replica, const Transaction& tx, const KeyWrite& write) {
  const Policy& policy = storage::policy_of(write.key);
  const bool has_window = policy.takes_numbers() && write.ttl_ms > 0;
  if (write.condition == Condition::kAlways && !policy.first_wins() && !write.renews && !has_window)
    return false;
  const auto object = replica.read(tx.view, write.key);
  return object.ok() && std::ranges::any_of(object->versions, [&](const Version& version) {
           return is_expired(version, tx.wall) && !is_expired(version, tx.expired_by());
         });
}

// A node older than 0.4.0 names only the dots of its versions. That is all that a write needs to
// replace them, and a put of a max or min can leave them in place. Conditions and counters need more.
WriteAnswer with_state(WriteAnswer answer, const KeyWrite& write) {
  const Policy& policy = storage::policy_of(write.key);
  if (answer.state.has_value() || write.condition != Condition::kAlways || policy.adds())
    return answer;
  answer.state = QueriedKey{};
  if (!policy.takes_numbers() || !write.value.has_value())
    answer.state->object.context = answer.versions;
  return answer;
}

// True if every other replica has answered that it does not know the write's request. The attempt is
// then the first one, although its client has not said so. LOCAL does not ask other regions.
bool is_new_to_all(const PeerStates& peer_states, const Replica& here, const ClientWrite& write,
                   const PreWriteQuery& query) {
  return query.has_wanted_answers(here) && write.level != Level::kLocal &&
         peer_states.count_reachable(write.partition) ==
             peer_states.ring.replicas(write.partition).size();
}

}  // namespace

Writes::Writes(const PeerStates& peer_states, Replicas& replicas, HlcClock& hlc, Router& router,
               std::size_t max_pending, RequestLimits requests)
    : peer_states_(peer_states),
      replicas_(replicas),
      max_pending_(max_pending),
      request_limits_(requests),
      router_(router),
      replies_(peer_states),
      pending_(peer_states, replicas, hlc),
      known_(peer_states, replicas, router, pending_, requests.window_ms,
             std::bind_front(&Writes::retry, this)) {}

void Writes::start(Step& step, ClientWrite asked) {
  Task write{std::move(asked)};
  write.level = peer_states_.effective(write.level);
  // Two replicas that have not heard of each other's writes would admit one each. At ONE nobody
  // else is asked.
  bool must_be_first = write.value.has_value() && write.level != Level::kOne &&
                       storage::policy_of(write.key).first_wins();
  if (KV_PLANTED(kFirstAnywhere)) must_be_first = false;
  if (must_be_first && write.condition == Condition::kAlways) write.condition = Condition::kAbsent;
  if (reject_if_late(step, write) || !has_capacity(step, write) || known_.answer(step, write))
    return;
  if (reaches_enough(step, write)) router_.route(step, *this, std::move(write));
}

// Who can be asked to, the best first: this node, for nobody is nearer, unless all nodes must
// choose the same; then those whose clocks look right from here. One that is catching up comes
// after them, and one whose clock is off issues no dot in an ordered bucket. Among equals this
// region comes first. LOCAL never leaves it, so each region decides LOCAL conditions by itself.
Candidates Writes::candidates(const Step& step, const Task& write) const {
  const Now now = step.now;
  const Partition partition = write.partition;
  if (write.known_at.has_value() && peer_states_.ring.is_replica(partition, *write.known_at) &&
      peer_states_.is_up(*write.known_at))
    return {*write.known_at};
  const std::string& key = write.key;
  bool decides = write.condition != Condition::kAlways;
  if (KV_PLANTED(kConditionAnywhere)) decides = false;
  const auto here = replicas_.find(partition);
  const Replica* const own = coordinator_here(peer_states_, replicas_, partition);
  const bool catching_up = own != nullptr && own->is_catching_up();
  const bool skewed = is_skewed_for(peer_states_, now, key);
  const bool corrupt = is_corrupt_here(partition);
  if (own != nullptr && !catching_up && !skewed && !corrupt && !decides) return {peer_states_.self};
  std::vector<NodeIndex> nodes = peer_states_.reachable(partition);
  if (decides) {
    nodes = peer_states_.ring.replicas(partition);
    std::erase_if(nodes, [&](NodeIndex node) { return !peer_states_.is_up(node); });
  }
  if (!decides || write.level == Level::kLocal) peer_states_.prefer_near(nodes, write.level);
  const bool ordered = storage::policy_of(key).is_ordered();
  if (skewed || corrupt) std::erase(nodes, peer_states_.self);
  if (corrupt && !nodes.empty()) KV_MARK(kForwardedDamaged);
  const auto cost = [&](NodeIndex node) {
    if (node == peer_states_.self) return decides && !catching_up ? 0 : 1;
    if (decides && here != replicas_.end() && !here->second.peers().at(node).is_in_sync) return 1;
    return ordered && peer_states_.clocks.seems_off(node, now) ? 2 : 0;
  };
  std::stable_sort(nodes.begin(), nodes.end(),
                   [&](NodeIndex a, NodeIndex b) { return cost(a) < cost(b); });
  if (KV_PLANTED(kSkewedNotForwarded) && skewed) nodes.clear();
  if (skewed && own != nullptr && !nodes.empty()) KV_MARK(kForwardedSkewed);
  if (catching_up && nodes.size() > 1) KV_MARK(kForwardedCatchingUp);
  return {nodes.begin(), nodes.end()};
}

bool Writes::is_corrupt_here(Partition partition) const {
  const Replica* const here = coordinator_here(peer_states_, replicas_, partition);
  return here != nullptr && here->is_corrupt();
}

void Writes::reject_skewed(Step& step, const Task& write) {
  KV_MARK(kSkewRefused);
  replies_.reject(step, write, absl::StatusCode::kUnavailable,
                  absl::StrCat(peer_states_.clock_off(step.now),
                               ", so it orders no writes in buckets of policy ",
                               std::string(storage::policy_of(write.key).name()),
                               "; set its clock, or write through another node"));
}

bool Writes::has_capacity(Step& step, const Task& write) {
  if (!low_disk_.empty() && write.value.has_value() && replicas_.contains(write.partition) &&
      write.partition != peer_states_.ring.catalog()) {
    // Another replica may have disk space.
    const bool forwarded = write.route.from.has_value();
    replies_.reject(
        step, write,
        forwarded ? absl::StatusCode::kUnavailable : absl::StatusCode::kResourceExhausted,
        absl::StrCat("the node could not write: ", low_disk_));
    return false;
  }
  if (KV_PLANTED(kPendingUnbounded)) return true;
  if (pending() < max_pending_) return true;
  KV_MARK(kOverloaded);
  replies_.reject(
      step, write, absl::StatusCode::kResourceExhausted,
      absl::StrCat(max_pending_, " writes are in progress at ",
                   peer_states_.ring.node_id(peer_states_.self), ", the limit; try again later"));
  return false;
}

bool Writes::reaches_enough(Step& step, const Task& write) {
  const Partition partition = write.partition;
  const Level level = write.level;
  // A corrupt replica confirms nothing.
  if (peer_states_.reaches_enough(level, partition, !is_corrupt_here(partition))) return true;
  if (peer_states_.reaches_enough(level, partition)) {
    replies_.reject_corrupt(step, write);
    return false;
  }
  KV_MARK(kWriteRefused);
  replies_.reject(step, write, absl::StatusCode::kUnavailable,
                  peer_states_.too_few(partition, level));
  return false;
}

bool Writes::reject_if_late(Step& step, const Task& write) {
  if (!Router::is_over(step.now, write.deadline)) return false;
  KV_MARK(kWriteTooLate);
  // By a clock that was set since the sender looked, it may only seem so: then another replica
  // takes it.
  const bool forwarded = write.route.from.has_value();
  replies_.reject(step, write,
                  forwarded ? absl::StatusCode::kUnavailable : absl::StatusCode::kDeadlineExceeded,
                  absl::StrCat("the request's deadline passed before ",
                               peer_states_.ring.node_id(peer_states_.self), " could write"));
  return true;
}

// Precondition: this node holds a replica, and may write.
void Writes::execute(Step& step, Task write) {
  const Replica& here = replicas_.at(write.partition);
  if (here.transactional().is_paused(write.key)) return await_installation(step, std::move(write));
  if (step.tx.doubt.is_unchecked && await_clocks(step, write)) return;
  // A sole replica bootstraps only during a move. If it started from a backup, that move may have
  // ended long ago, and no other replica takes part in the write that could tell it so.
  if (!here.is_in_sync() && !here.is_corrupt() &&
      peer_states_.ring.replicas(write.partition).size() == 1)
    return replies_.reject(step, write, absl::StatusCode::kUnavailable,
                           peer_states_.being_rebuilt());
  if (write.condition != Condition::kAlways) {
    if (const auto deciding = peer_states_.still_deciding(here); deciding.has_value()) {
      KV_MARK(kDecisionHandedOver);
      return catch_up(step, std::move(write), *deciding);
    }
  }
  PreWriteQuery query(peer_states_, here, write, step.now.mono);
  if (query.verdict(here, step.now.mono) != PreWriteQuery::Verdict::kWait)
    return act_on_verdict(step, std::move(write), query);
  const std::uint64_t number = router_.next_number();
  const Instant next_look = query.send(step, number);
  pre_writes_.add(number, {std::move(write), std::move(query), next_look});
}

void Writes::on_write_query(Step& step, NodeIndex from, Partition partition,
                            const WriteQuery& query) {
  const auto here = replicas_.find(partition);
  if (here == replicas_.end() || here->second.is_corrupt()) return;
  if (!query.key.empty() && here->second.transactional().is_paused(query.key))
    return;  // It will be asked again.
  auto reply = answer_query(here->second, step.tx.view, query);
  // No answer after a read error: the coordinator must not take corruption for absence.
  if (!reply.ok())
    return step.effects.warnings.push_back(absl::StrCat("request: ", reply.status().ToString()));
  if (auto repair = repair_for(here->second, step.tx.view, query, *reply);
      repair.has_value() && has_room_for_repair(step.effects))
    step.effects.send(from, partition, *std::move(repair));
  step.effects.send(from, partition, *std::move(reply));
}

void Writes::on_write_answer(Step& step, NodeIndex from, const WriteAnswer& answer) {
  if (answer.order.has_value()) return known_.on_order_answer(step, from, answer);
  const auto it = pre_writes_.find(answer.request);
  if (it == pre_writes_.end() || !it->second.query.has_value()) return;
  if (!answer.known) {
    const Task& asked = it->second.write;
    it->second.query->on_answer(replicas_.at(asked.partition), from, with_state(answer, asked));
    try_finish_query(step, it);
    return;
  }
  Task write = pre_writes_.pop(it).write;
  if (known_.answer(step, write)) return;  // it has come here meanwhile
  KV_MARK(kRequestElsewhere);
  write.known_at = from;
  router_.send(step, *this, std::move(write), from);
}

bool Writes::try_finish_query(Step& step, PreWriteAt it) {
  const Partition partition = it->second.write.partition;
  const auto verdict = it->second.query->verdict(replicas_.at(partition), step.now.mono);
  // A retry waits for the remaining answers in any case, since one of them may know its request.
  const Task& write = it->second.write;
  const bool is_retry = write.request.has_value() && !write.is_first_attempt;
  if (verdict == PreWriteQuery::Verdict::kWait &&
      (is_retry || peer_states_.reaches_enough(write.level, partition)))
    return false;
  PreWrite done = pre_writes_.pop(it);
  if (can_still_write(step, done.write)) act_on_verdict(step, std::move(done.write), *done.query);
  return true;
}

bool Writes::can_still_write(Step& step, const Task& write) {
  if (known_.answer(step, write) || !reaches_enough(step, write)) return false;
  if (!is_skewed_for(peer_states_, step.now, write.key)) return true;
  reject_skewed(step, write);
  return false;
}

void Writes::act_on_verdict(Step& step, Task write, const PreWriteQuery& query) {
  switch (query.verdict(replicas_.at(write.partition), step.now.mono)) {
    case PreWriteQuery::Verdict::kWrite:
      return write_here(step, std::move(write), query);
    case PreWriteQuery::Verdict::kCatchUp:
      return catch_up(step, std::move(write), query.peer_ahead());
    case PreWriteQuery::Verdict::kStale:
      return replies_.reject(
          step, write, absl::StatusCode::kUnavailable,
          absl::StrCat("stale: the session has seen writes that no replica asked from ",
                       peer_states_.ring.node_id(peer_states_.self),
                       " has, and this write depends on them; try another node, or begin a new "
                       "session if they were lost with a disk"));
    case PreWriteQuery::Verdict::kWait:
    case PreWriteQuery::Verdict::kTooFew:
      return replies_.reject(
          step, write, absl::StatusCode::kUnavailable,
          absl::StrCat("this write must first read the key at ", to_string(write.level),
                       ", and too few in-sync replicas answered in time; try again, "
                       "with a longer timeout or a lower level"));
  }
}

bool Writes::postpone(Step& step, Task write, const std::string& why) {
  const Instant again = after_us(step.now.mono, kCatchUpUs);
  const bool has_time = again < write.deadline;
  if (has_time)
    pre_writes_.add(router_.next_number(), {std::move(write), std::nullopt, again});
  else
    replies_.reject(step, write, absl::StatusCode::kUnavailable, why);
  return has_time;
}

void Writes::catch_up(Step& step, Task write, NodeIndex peer) {
  const Partition partition = write.partition;
  if (postpone(step, std::move(write),
               absl::StrCat("the replica at ", peer_states_.ring.node_id(peer_states_.self),
                            " lacks a write of the key that ", peer_states_.ring.node_id(peer),
                            " has, and did not get it in time; try again")))
    step.outbox.exchanges.emplace_back(partition, peer);
}

void Writes::await_installation(Step& step, Task write) {
  postpone(step, std::move(write),
           absl::StrCat(peer_states_.ring.node_id(peer_states_.self),
                        " is installing the writes that it had missed; try again, with a "
                        "longer timeout or at another node"));
}

// A connected peer's clock is known one round trip later. Without a peer, a TTL starts by this node's
// clock, since ONE must be served; but no value is replaced only because that clock says it has expired.
bool Writes::await_clocks(Step& step, Task& write) {
  const bool has_peer = !peer_states_.connected_peers().empty();
  const bool starts_ttl = write.ttl_ms > 0 && write.expires_ms == 0;
  const bool may_be_alone = write.level == Level::kOne || write.level == Level::kLocal;
  if (!(starts_ttl && (has_peer || !may_be_alone)) &&
      !turns_on_expiry(replicas_.at(write.partition), step.tx, write))
    return false;
  KV_MARK(kWriteAwaitsClocks);
  const std::string why = absl::StrCat(
      peer_states_.ring.node_id(peer_states_.self),
      " has not compared its clock with another node's since it started, and this write depends on "
      "a TTL; try again, or at another node");
  if (has_peer)
    postpone(step, std::move(write), why);
  else
    replies_.reject(step, write, absl::StatusCode::kUnavailable, why);
  return true;
}

void Writes::write_here(Step& step, Task write, const PreWriteQuery& query) {
  const auto it = replicas_.find(write.partition);
  KV_CHECK(it != replicas_.end(), "only a replica of the partition writes here");
  if (reject_if_late(step, write)) return;
  if (it->second.is_corrupt()) return replies_.reject_corrupt(step, write);
  if (it->second.transactional().is_paused(write.key))
    return await_installation(step, std::move(write));
  bool can_decide =
      (write.condition == Condition::kAlways && !write.renews) || it->second.is_in_sync();
  if (KV_PLANTED(kUnfitServes)) can_decide = true;
  if (!can_decide)
    return replies_.reject(
        step, write, absl::StatusCode::kUnavailable,
        absl::StrCat("the replica at ", peer_states_.being_rebuilt(),
                     ", so it cannot tell whether ",
                     write.renews ? "the key has a value" : "the condition holds"));
  if (write.request.has_value() && it->second.requests().size() >= request_limits_.most) {
    KV_MARK(kRequestsFull);
    return replies_.reject(
        step, write, absl::StatusCode::kResourceExhausted,
        absl::StrCat("the key's partition remembers ", it->second.requests().size(),
                     " writes with a request id, the limit; try again later, or without"));
  }
  if (write.renews && !has_room_for_touch(step.tx.batch)) {
    postpone(step, std::move(write), "too many large values are being written; try again");
    return;
  }
  std::optional<ClientWrite> again;
  write.after = std::max(write.after, query.latest());
  write.attempt = describe_attempt(peer_states_, write);
  if (write.attempt.kind == Attempt::Kind::kRetry &&
      is_new_to_all(peer_states_, it->second, write, query))
    write.attempt.kind = Attempt::Kind::kFirst;
  if (write.attempt.is_described() && storage::policy_of(write.key).latest_wins()) {
    if (query.has_read_time())
      write.attempt.follows = std::max(write.after, Hlc{1});
    else if (write.level != Level::kOne)
      write.attempt.coordinator = coordinator_hash(peer_states_.ring, peer_states_.self);
  }
  if (may_be_superseded(write) && !query.has_read_at_level()) again = write;
  const auto observed = query.observe(it->second, step.tx, write);
  if (!observed.ok()) return replies_.reject_failed(step, write, observed.status());
  const ObservedKey* const key = observed->has_value() ? &**observed : nullptr;
  const std::optional<std::int64_t> total = total_after(it->second, step.tx, write, key);
  const auto made = pending_.issue(step, write, key);
  if (!made.ok()) return replies_.reject_failed(step, write, made.status());
  if (again.has_value()) again->expires_ms = made->expires.ms;
  pending_.wait_for(step,
                    {WriteAsker(write),
                     made->hlc,
                     pending_.own_quorum(write),
                     write.deadline,
                     std::move(again),
                     {},
                     {},
                     total},
                    made->dot);
}

ForwardRequest Writes::message(const Task& write, const RequestHeader& header) {
  KV_MARK(kForwarded);
  if (!write.route.why.empty()) KV_MARK(kForwardedOn);
  ForwardRequest request{header, write, write.is_first_attempt || write.known_at == write.route.at};
  if (KV_PLANTED(kForwardForgetsRequest)) request.write.request.reset();
  return request;
}

void Writes::on_forward_request(Step& step, NodeIndex from, Partition partition,
                                ForwardRequest request) {
  const auto arrival = router_.accept(step.now, from, request);
  if (!arrival.has_value()) return;
  Task write{
      {std::move(request.write), request.request, partition, arrival->deadline, request.asked},
      {from}};
  const std::string& self = peer_states_.ring.node_id(peer_states_.self);
  // The partition has moved away, and the sender is about to hear of it.
  if (coordinator_here(peer_states_, replicas_, partition) == nullptr) {
    KV_MARK(kForwardedPast);
    return replies_.reject(step, write, absl::StatusCode::kUnavailable,
                           absl::StrCat("the key has left ", self));
  }
  // A new topology has separated the two. The replicas here are not those that its client reads.
  if (write.level == Level::kLocal && !peer_states_.is_near(from))
    return replies_.reject(step, write, absl::StatusCode::kUnavailable,
                           absl::StrCat(self, " is in another region"));
  if (arrival->is_stale)
    return replies_.reject(step, write, absl::StatusCode::kUnavailable,
                           absl::StrCat(self, " stalled"));
  if (!has_capacity(step, write) || known_.answer(step, write) || !reaches_enough(step, write))
    return;
  if (is_skewed_for(peer_states_, step.now, write.key)) return reject_skewed(step, write);
  if (!reject_if_late(step, write)) execute(step, std::move(write));
}

void Writes::on_forward_reply(Step& step, NodeIndex from, const ForwardReply& reply) {
  Task* const sent = router_.on_reply<Writes>(step.now, from, reply.request);
  if (sent == nullptr) return;
  const WriteResult& result = reply.result;
  if (!reply.final) {
    sent->dot = result.dot;
    sent->hlc = result.hlc;
    return replies_.answer(step, WriteAsker(*sent), result, false);
  }
  Task write = router_.finish<Writes>(reply.request);
  if (Router::classify(result) == Router::Verdict::kRejected)
    return router_.on_rejected(step, *this, std::move(write), result.message);
  replies_.answer(step, WriteAsker(write), result, true, from);
}

// Its first attempt may have arrived here meanwhile.
void Writes::retry(Step& step, Task write) {
  if (!known_.answer(step, write)) router_.route(step, *this, std::move(write));
}

void Writes::fail(Step& step, const Task& write, Outcome outcome) {
  const Route& route = write.route;
  if (outcome == Outcome::kUnknown)
    return replies_.answer(
        step, WriteAsker(write),
        {outcome, absl::StatusCode::kDeadlineExceeded,
         absl::StrCat("the write was forwarded, and ", route.why, "; it may still take effect"),
         write.dot, write.hlc, write.dot.counter > 0 ? 1U : 0U},
        true, route.at);
  if (!route.why.empty())
    return replies_.answer(step, WriteAsker(write),
                           {outcome, absl::StatusCode::kUnavailable, route.why, {}, {}, 0}, true,
                           route.at);
  if (reject_if_late(step, write)) return;
  if (write.level == Level::kLocal && !reaches_enough(step, write)) return;
  if (is_corrupt_here(write.partition)) return replies_.reject_corrupt(step, write);
  reject_skewed(step, write);
}

void Writes::on_new_ring(Step& step, const std::set<Partition>& changed) {
  pending_.on_new_ring(step, changed);
  std::vector<std::uint64_t> moved;
  for (const auto& [number, pre_write] : pre_writes_)
    if (changed.contains(pre_write.write.partition)) moved.push_back(number);
  for (const std::uint64_t number : moved)
    retry(step, pre_writes_.pop(pre_writes_.find(number)).write);
  known_.on_new_ring(step, changed);
}

void Writes::on_peer_down(Step& step, NodeIndex peer) {
  pending_.on_peer_down(peer);
  for (auto next = pre_writes_.begin(); next != pre_writes_.end();) {
    const auto it = next++;
    if (!it->second.query.has_value()) continue;
    it->second.query->on_peer_down(peer);
    try_finish_query(step, it);
  }
}

void Writes::expire(Step& step) {
  const Instant now = step.now.mono;
  for (auto it = pre_writes_.first_due(now); it != pre_writes_.end();
       it = pre_writes_.first_due(now)) {
    if (!it->second.query.has_value()) {
      Task write = pre_writes_.pop(it).write;
      if (can_still_write(step, write)) execute(step, std::move(write));
      continue;
    }
    KV_MARK(kRequestUnanswered);
    if (!try_finish_query(step, it))
      pre_writes_.set_deadline(it, it->second.query->send(step, it->first));
  }
  known_.expire(step);
  pending_.expire(step);
}

}  // namespace kv
