#include "node/coordinator/writes.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/resolution/sums.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// A client's delete of a counter is to remove what its token has seen, and nothing else. A sum can only be removed as a whole.
absl::Status check_counter_delete(const Replica& replica, const storage::View& view,
                                  const KeyWrite& write) {
  if (write.value.has_value() || !write.token.has_value() || !storage::policy_of(write.key).adds())
    return absl::OkStatus();
  const auto object = replica.read(view, write.key);
  if (!object.ok()) return object.status();
  if (!is_seen_in_part(object->versions, write.token->context)) return absl::OkStatus();
  return absl::AbortedError(
      "the counter has changed since the token was read, and the later increments cannot be kept "
      "apart; read it again, or delete it without a token");
}

}  // namespace

Writes::Writes(const Neighbours& neighbours, Replicas& replicas, HlcClock& hlc,
               PeerRequests& peer_requests, std::size_t max_pending, RequestLimits requests)
    : neighbours_(neighbours),
      replicas_(replicas),
      hlc_(hlc),
      max_pending_(max_pending),
      request_limits_(requests),
      peer_requests_(peer_requests) {}

void Writes::start(Step& step, ClientWrite write) {
  const Asker asker{write.id};
  // Two replicas that have not heard of each other's writes would admit one each. At ONE nobody else is asked.
  bool must_be_first = write.value.has_value() && write.level != Level::kOne &&
                       storage::policy_of(write.key).first_wins();
  if (KV_PLANTED(kFirstAnywhere)) must_be_first = false;
  if (must_be_first) write.condition = Condition::kAbsent;
  if (is_over(step, asker, write)) return;
  if (!has_room(step, asker, write) || answer_known(step, asker, write)) return;
  if (!reaches_enough(step, asker, write.partition, write.level)) return;
  route(step, asker, std::move(write));
}

void Writes::route(Step& step, const Asker& asker, ClientWrite write) {
  std::vector<NodeIndex> coordinators = coordinators_of(step.now, write);
  if (coordinators.empty() && is_damaged_here(write.partition))
    return refuse_damaged(step, asker, write.partition);
  if (coordinators.empty()) return refuse_skewed(step, asker, write.partition, write.key);
  start_at(step, asker, std::move(coordinators), std::move(write));
}

// Precondition: there is one.
void Writes::start_at(Step& step, Asker asker, std::vector<NodeIndex> coordinators,
                      ClientWrite write) {
  const NodeIndex target = coordinators.front();
  if (target == neighbours_.self) return inquire(step, asker, std::move(write));
  coordinators.erase(coordinators.begin());
  forward(step, asker, target, std::move(coordinators), std::move(write));
}

bool Writes::is_skewed_for(Now now, const std::string& key) const {
  return storage::policy_of(key).is_ordered() && neighbours_.clocks.is_off(now);
}

// Who can be asked to, the best first: this node, for nobody is nearer, unless all nodes must choose the same; then those whose
// clocks look right from here. One that is catching up comes after them, and one whose clock is off issues no dot in an ordered
// bucket.
std::vector<NodeIndex> Writes::coordinators_of(Now now, const ClientWrite& write) const {
  const Partition partition = write.partition;
  const std::string& key = write.key;
  bool decides = write.condition != Condition::kAlways;
  if (KV_PLANTED(kConditionAnywhere)) decides = false;
  const auto here = replicas_.find(partition);
  const Replica* const own = coordinator_here(partition);
  const bool catching_up = own != nullptr && own->is_catching_up();
  const bool skewed = is_skewed_for(now, key);
  const bool damaged = is_damaged_here(partition);
  if (own != nullptr && !catching_up && !skewed && !damaged && !decides) return {neighbours_.self};
  std::vector<NodeIndex> nodes = neighbours_.reachable(partition);
  if (decides) {
    nodes = neighbours_.ring.replicas(partition);
    std::erase_if(nodes, [&](NodeIndex node) { return !neighbours_.is_up(node); });
  }
  const bool ordered = storage::policy_of(key).is_ordered();
  if (skewed || damaged) std::erase(nodes, neighbours_.self);
  if (damaged && !nodes.empty()) KV_MARK(kForwardedDamaged);
  const auto rank = [&](NodeIndex node) {
    if (node == neighbours_.self) return decides && !catching_up ? 0 : 1;
    if (decides && here != replicas_.end() && !here->second.peers().at(node).is_fit) return 1;
    return ordered && neighbours_.clocks.seems_off(node, now) ? 2 : 0;
  };
  std::stable_sort(nodes.begin(), nodes.end(),
                   [&](NodeIndex a, NodeIndex b) { return rank(a) < rank(b); });
  if (KV_PLANTED(kSkewedNotForwarded) && skewed) nodes.clear();
  if (skewed && own != nullptr && !nodes.empty()) KV_MARK(kForwardedSkewed);
  if (catching_up && nodes.size() > 1) KV_MARK(kForwardedCatchingUp);
  return nodes;
}

// One that the partition is coming to, or has left, only confirms.
const Replica* Writes::coordinator_here(Partition partition) const {
  const auto here = replicas_.find(partition);
  const bool is_one =
      here != replicas_.end() && neighbours_.ring.is_replica(partition, neighbours_.self);
  return is_one ? &here->second : nullptr;
}

bool Writes::is_damaged_here(Partition partition) const {
  const Replica* const here = coordinator_here(partition);
  return here != nullptr && here->is_damaged();
}

void Writes::refuse_damaged(Step& step, const Asker& asker, Partition partition) {
  refuse(step, asker, partition, absl::StatusCode::kUnavailable,
         absl::StrCat("the replica at ", neighbours_.ring.node_id(neighbours_.self),
                      " is corrupt and serves no requests, and too few others are reachable"));
}

void Writes::refuse_skewed(Step& step, const Asker& asker, Partition partition,
                           const std::string& key) {
  KV_MARK(kSkewRefused);
  refuse(step, asker, partition, absl::StatusCode::kUnavailable,
         absl::StrCat(neighbours_.clock_off(step.now),
                      ", so it orders no writes in buckets of policy ",
                      std::string(storage::policy_of(key).name()),
                      "; set its clock, or write through another node"));
}

bool Writes::has_room(Step& step, const Asker& asker, const ClientWrite& write) {
  if (!shortage_.empty() && write.value.has_value() && replicas_.contains(write.partition) &&
      write.partition != neighbours_.ring.catalog()) {
    // Another replica may have room.
    const bool forwarded = std::holds_alternative<Forwarded>(asker);
    refuse(step, asker, write.partition,
           forwarded ? absl::StatusCode::kUnavailable : absl::StatusCode::kResourceExhausted,
           absl::StrCat("the node could not write: ", shortage_));
    return false;
  }
  if (KV_PLANTED(kPendingUnbounded)) return true;
  if (pending() < max_pending_) return true;
  KV_MARK(kOverloaded);
  refuse(step, asker, write.partition, absl::StatusCode::kResourceExhausted,
         absl::StrCat(max_pending_, " writes are in progress at ",
                      neighbours_.ring.node_id(neighbours_.self), ", the limit; try again later"));
  return false;
}

bool Writes::reaches_enough(Step& step, const Asker& asker, Partition partition, Level level) {
  // One that is damaged confirms nothing.
  if (neighbours_.reaches_enough(level, partition, !is_damaged_here(partition))) return true;
  if (neighbours_.reaches_enough(level, partition)) {
    refuse_damaged(step, asker, partition);
    return false;
  }
  KV_MARK(kWriteRefused);
  refuse(step, asker, partition, absl::StatusCode::kUnavailable,
         neighbours_.too_few(partition, level));
  return false;
}

// Its client has given it up, and may have written more since, elsewhere: made now it would be the latest.
bool Writes::is_over(Step& step, const Asker& asker, const ClientWrite& write) {
  if (KV_PLANTED(kWritesTooLate) || step.now.mono < write.deadline) return false;
  KV_MARK(kWriteTooLate);
  // By a clock that was set since the sender looked, it may only seem so: then another replica takes it.
  const bool forwarded = std::holds_alternative<Forwarded>(asker);
  refuse(step, asker, write.partition,
         forwarded ? absl::StatusCode::kUnavailable : absl::StatusCode::kDeadlineExceeded,
         absl::StrCat("the request's deadline passed before ",
                      neighbours_.ring.node_id(neighbours_.self), " could write"));
  return true;
}

void Writes::write_here(Step& step, Asker asker, ClientWrite write) {
  const auto it = replicas_.find(write.partition);
  KV_CHECK(it != replicas_.end(), "only a replica of the partition writes here");
  if (is_over(step, asker, write)) return;
  if (it->second.is_damaged()) return refuse_damaged(step, asker, write.partition);
  bool can_decide = write.condition == Condition::kAlways || it->second.is_fit();
  if (KV_PLANTED(kUnfitServes)) can_decide = true;
  if (!can_decide)
    return refuse(step, asker, write.partition, absl::StatusCode::kUnavailable,
                  absl::StrCat("the replica at ", neighbours_.being_rebuilt(),
                               ", so it cannot tell whether the condition holds"));
  if (write.request.has_value() && it->second.requests() >= request_limits_.most) {
    KV_MARK(kRequestsFull);
    return refuse(
        step, asker, write.partition, absl::StatusCode::kResourceExhausted,
        absl::StrCat("the key's partition remembers ", it->second.requests(),
                     " writes with a request id, the limit; try again later, or without"));
  }
  std::optional<ClientWrite> again;
  if (may_be_outdone(write)) again = write;
  const auto made = issue(step, write);
  if (is_refusal(made.status().code()))
    return refuse(step, asker, write.partition, made.status().code(),
                  std::string(made.status().message()));
  if (!made.ok()) {
    step.effects.warnings.push_back(absl::StrCat("write: ", made.status().ToString()));
    return refuse(step, asker, write.partition,
                  absl::IsDataLoss(made.status()) ? absl::StatusCode::kUnavailable
                                                  : absl::StatusCode::kInternal,
                  absl::StrCat("the replica could not read the key: ", made.status().message()));
  }
  if (again.has_value()) again->expires_ms = made->expires.ms;
  wait_for(step, {asker, made->hlc, own_quorum(write), write.deadline, std::move(again)},
           made->dot);
}

absl::StatusOr<Version> Writes::issue(Step& step, ClientWrite& write) {
  const Hlc of_token = write.token.has_value() ? write.token->hlc : Hlc{};
  Replica& replica = replicas_.at(write.partition);
  const absl::Status exact = check_counter_delete(replica, step.tx.view, write);
  if (!exact.ok()) return exact;
  KeyWrite& taken = write;
  auto delta = replica.write(step.tx, hlc_, std::move(taken));
  if (!delta.ok()) return delta.status();
  Version made{delta->version.dot, delta->version.hlc, {}, delta->version.expires};
  delta->wants_durable = write.durability == Durability::kDisk;
  if (KV_PLANTED(kPushedTimeOff) && made.dot.counter % 8 == 0) ++delta->version.hlc.bits;
  if (KV_PLANTED(kPushedExpiryOff) && delta->version.expires.ms > 0 &&
      !storage::policy_of(delta->key).is_ordered())
    ++delta->version.expires.ms;
  if (KV_PLANTED(kExpiryForgotten)) delta->version.expires = {};
  step.outbox.wants_sync |= delta->wants_durable;
  delta->answered = own_quorum(write).suffices();
  delta->is_bulk = write.is_bulk;
  step.outbox.pushes.emplace_back(write.partition, *std::move(delta));
  if (KV_PLANTED(kReplyTellsOldTime) && of_token > Hlc{}) made.hlc = of_token;
  return made;
}

// Effects are carried out in order: by the time anybody hears of what was written here, the commit has been made.
Quorum Writes::own_quorum(const ClientWrite& write) const {
  Quorum quorum(neighbours_.ring, write.partition, write.level, write.durability);
  if (KV_PLANTED(kDurableAtOnce)) quorum.acknowledge(neighbours_.self, Durability::kDisk);
  quorum.acknowledge(neighbours_.self);
  return quorum;
}

// Answers once the quorum suffices, or at the deadline.
void Writes::wait_for(Step& step, Pending pending, Dot dot) {
  const WriteResult result{Outcome::kApplied, absl::StatusCode::kOk, "", dot,
                           pending.hlc,       pending.quorum.acks()};
  if (pending.quorum.suffices())
    return answer(step, pending.asker, pending.quorum.partition(), result, true);
  answer(step, pending.asker, pending.quorum.partition(), result, false);
  const PendingKey key{dot, next_pending_++};
  deadlines_.emplace(pending.deadline, key);
  pending_.emplace(key, std::move(pending));
}

void Writes::forward(Step& step, Asker asker, NodeIndex target, std::vector<NodeIndex> others,
                     ClientWrite write, bool asked) {
  KV_MARK(kForwarded);
  const std::uint64_t request = peer_requests_.next();
  const std::int64_t left_ms = elapsed_us(step.now.mono, write.deadline) / 1000;
  const auto timeout_ms =
      static_cast<std::uint32_t>(std::clamp<std::int64_t>(left_ms, 1, kMaxDeadlineMs));
  forward_deadlines_.emplace(write.deadline, request);
  ForwardRequest forwarded{request, write, timeout_ms, asked || write.is_first_attempt,
                           neighbours_.clocks.wall_at(target, write.deadline, step.now)};
  if (KV_PLANTED(kForwardForgetsRequest)) forwarded.write.request.reset();
  step.effects.send(target, write.partition, std::move(forwarded));
  forwards_.emplace(request, Forward{asker, std::move(write), target, std::move(others), Dot{},
                                     Hlc{}, neighbours_.ring.version()});
}

void Writes::on_forward_request(Step& step, NodeIndex from, Partition partition,
                                const ForwardRequest& request) {
  if (!peer_requests_.add(from, request.request)) return;
  const Asker asker{Forwarded{from, request.request}};
  if (coordinator_here(partition) == nullptr) {  // any more: the sender is about to hear of it
    KV_MARK(kForwardedPast);
    return refuse(step, asker, partition, absl::StatusCode::kUnavailable,
                  absl::StrCat("the key has left ", neighbours_.ring.node_id(neighbours_.self)));
  }
  if (peer_requests_.is_from_before(step.now, request.timeout_ms, request.until))
    return refuse(step, asker, partition, absl::StatusCode::kUnavailable,
                  absl::StrCat(neighbours_.ring.node_id(neighbours_.self), " stalled"));
  ClientWrite write{request.write, 0, partition,
                    end_of(step.now, request.timeout_ms, request.until), request.asked};
  if (!has_room(step, asker, write) || answer_known(step, asker, write)) return;
  if (!reaches_enough(step, asker, partition, write.level)) return;
  if (is_skewed_for(step.now, write.key)) return refuse_skewed(step, asker, partition, write.key);
  if (is_over(step, asker, write)) return;
  inquire(step, asker, std::move(write));
}

void Writes::on_forward_reply(Step& step, NodeIndex from, const ForwardReply& reply) {
  const auto it = forwards_.find(reply.request);
  if (it == forwards_.end() || it->second.target != from) return;
  Forward& forward = it->second;
  if (!reply.final) {
    forward.dot = reply.result.dot;
    forward.hlc = reply.result.hlc;
    return answer(step, forward.asker, forward.write.partition, reply.result, false);
  }
  forward_deadlines_.erase({forward.write.deadline, it->first});
  Forward ended = std::move(forward);
  forwards_.erase(it);
  const bool skewed =
      is_skewed_for(step.now, ended.write.key) || is_damaged_here(ended.write.partition);
  std::erase_if(ended.others, [&](NodeIndex node) {
    return node == neighbours_.self ? skewed : !neighbours_.is_up(node);
  });
  const bool is_refused = reply.result.outcome == Outcome::kNotApplied &&
                          reply.result.code == absl::StatusCode::kUnavailable;
  const bool has_moved = ended.version < neighbours_.ring.version();  // others answer for it
  if (is_refused && (has_moved || !ended.others.empty())) {
    KV_MARK(kForwardedOn);
    if (answer_known(step, ended.asker, ended.write)) return;  // it has come here meanwhile
    if (has_moved) return route(step, ended.asker, std::move(ended.write));
    return start_at(step, ended.asker, std::move(ended.others), std::move(ended.write));
  }
  answer(step, ended.asker, ended.write.partition, reply.result, true, ended.target);
}

void Writes::finish_forward(Step& step, std::map<std::uint64_t, Forward>::iterator it,
                            std::string why) {
  const Forward& forward = it->second;
  const WriteResult result{Outcome::kUnknown, absl::StatusCode::kDeadlineExceeded,
                           std::move(why),    forward.dot,
                           forward.hlc,       forward.dot.counter > 0 ? 1U : 0U};
  answer(step, forward.asker, forward.write.partition, result, true, forward.target);
  forward_deadlines_.erase({forward.write.deadline, it->first});
  forwards_.erase(it);
}

// The next one; if this one has enough, it is answered and goes.
std::map<Writes::PendingKey, Writes::Pending>::iterator Writes::settle(
    Step& step, std::map<PendingKey, Pending>::iterator it) {
  const Pending& pending = it->second;
  if (!pending.quorum.suffices()) return std::next(it);
  answer(step, pending.asker, pending.quorum.partition(),
         {Outcome::kApplied, absl::StatusCode::kOk, "", it->first.first, pending.hlc,
          pending.quorum.acks()},
         true);
  deadlines_.erase({pending.deadline, it->first});
  return pending_.erase(it);
}

void Writes::on_new_ring(Step& step, const std::set<Partition>& changed) {
  std::erase_if(doubts_, [&](const Doubt& doubt) { return changed.contains(doubt.partition); });
  for (auto it = pending_.begin(); it != pending_.end();) it = settle(step, it);
  std::vector<std::uint64_t> moved;
  for (const auto& [number, inquiry] : inquiries_)
    if (changed.contains(inquiry.write.partition)) moved.push_back(number);
  for (const std::uint64_t number : moved) {
    Inquiry inquiry = take_inquiry(inquiries_.find(number));
    if (!answer_known(step, inquiry.asker, inquiry.write))
      route(step, inquiry.asker, std::move(inquiry.write));
  }
}

void Writes::on_peer_down(Step& step, NodeIndex peer) {
  std::erase_if(doubts_, [&](const Doubt& doubt) { return doubt.node == peer; });
  for (auto it = forwards_.begin(); it != forwards_.end();) {
    const auto next = std::next(it);
    if (it->second.target == peer) KV_MARK(kForwardBroken);
    if (it->second.target == peer)
      finish_forward(
          step, it,
          absl::StrCat("the connection to ", neighbours_.ring.node_id(peer),
                       ", to which the write was forwarded, broke; it may still take effect"));
    it = next;
  }
  for (auto it = inquiries_.begin(); it != inquiries_.end();) {
    const auto next = std::next(it);
    note_unknown(step, it, peer);
    it = next;
  }
}

void Writes::expire(Step& step) {
  while (!inquiry_deadlines_.empty() && inquiry_deadlines_.begin()->first <= step.now.mono) {
    KV_MARK(kRequestUnanswered);
    const auto it = inquiries_.find(inquiry_deadlines_.begin()->second);
    KV_CHECK(it != inquiries_.end(), "every deadline has its inquiry");
    write_unknown(step, take_inquiry(it));
  }
  while (!deadlines_.empty() && deadlines_.begin()->first <= step.now.mono) {
    const auto it = pending_.find(deadlines_.begin()->second);
    KV_CHECK(it != pending_.end(), "every deadline has its write");
    const Pending& pending = it->second;
    KV_MARK(kWriteExpired);
    Outcome outcome = Outcome::kUnknown;
    bool is_final = true;
    if (KV_PLANTED(kOkAtDeadline)) outcome = Outcome::kApplied;
    if (KV_PLANTED(kNotAppliedAtDeadline)) outcome = Outcome::kNotApplied;
    if (KV_PLANTED(kDeadlineForgotten)) is_final = false;
    answer(
        step, pending.asker, pending.quorum.partition(),
        {outcome, absl::StatusCode::kDeadlineExceeded,
         absl::StrCat("written, but only ", pending.quorum.count(), " of the ",
                      pending.quorum.needed(), " replicas that ", to_string(pending.quorum.level()),
                      " needs confirmed it in time; it may still take effect"),
         it->first.first, pending.hlc, pending.quorum.acks()},
        is_final);
    deadlines_.erase(deadlines_.begin());
    pending_.erase(it);
  }
  while (!forward_deadlines_.empty() && forward_deadlines_.begin()->first <= step.now.mono) {
    const auto it = forwards_.find(forward_deadlines_.begin()->second);
    KV_CHECK(it != forwards_.end(), "every deadline has its request");
    finish_forward(step, it,
                   absl::StrCat(neighbours_.ring.node_id(it->second.target),
                                ", to which the write was forwarded, did not answer in time; it "
                                "may still take effect"));
  }
}

Instant Writes::next_deadline() const {
  Instant next = kNever;
  if (!deadlines_.empty()) next = std::min(next, deadlines_.begin()->first);
  if (!forward_deadlines_.empty()) next = std::min(next, forward_deadlines_.begin()->first);
  if (!inquiry_deadlines_.empty()) next = std::min(next, inquiry_deadlines_.begin()->first);
  return next;
}

void Writes::answer(Step& step, const Asker& asker, Partition partition, const WriteResult& result,
                    bool final, NodeIndex coordinator) {
  if (const auto* forwarded = std::get_if<Forwarded>(&asker))
    step.effects.send(forwarded->from, partition, ForwardReply{forwarded->request, final, result});
  else if (final)
    step.effects.replies.push_back(
        ClientWriteReply{std::get<std::uint64_t>(asker), coordinator, result});
}

void Writes::refuse(Step& step, const Asker& asker, Partition partition, absl::StatusCode code,
                    std::string why) {
  answer(step, asker, partition,
         {Outcome::kNotApplied, code, absl::StrCat(why, "; not applied"), Dot{}, Hlc{}, 0}, true);
}

}  // namespace kv
