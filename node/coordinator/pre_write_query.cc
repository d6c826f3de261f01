#include "node/coordinator/pre_write_query.h"

#include <algorithm>

#include "node/base/simulation.h"
#include "node/coordinator/join_answers.h"
#include "node/coordinator/retry_order.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

// Answers that the write can do without are awaited for this share of the time that is left.
constexpr std::int64_t kQueryShare = 4;
constexpr std::int64_t kMinQueryUs = 1'000;
constexpr std::int64_t kMaxQueryUs = 250'000;
// With another region, the query, the write and a forwarded answer each take a long round trip.
constexpr std::int64_t kFarQueryShare = 3;
constexpr std::int64_t kMaxFarQueryUs = 1'000'000;

std::int64_t query_time_us(std::int64_t left_us, bool is_far) {
  return is_far ? std::clamp(left_us / kFarQueryShare, kMinQueryUs, kMaxFarQueryUs)
                : std::clamp(left_us / kQueryShare, kMinQueryUs, kMaxQueryUs);
}

// Whether the write supersedes all that the key holds, rather than what a token names.
bool replaces_all(const KeyWrite& write, const Policy& policy) {
  if (write.renews) return false;
  if (!write.value.has_value()) return !write.token.has_value();
  if (policy.takes_numbers()) return !policy.adds();
  return policy.first_wins() || (!write.token.has_value() && !policy.any_order());
}

// Whether the write stores something that is computed from the current values: the reset of a
// counter or the end of its window, the best number of a max or min, or a renewal.
bool needs_values(const KeyWrite& write, const Policy& policy) {
  bool joins_window = policy.adds() && write.ttl_ms > 0;
  if (KV_PLANTED(kWindowUnasked)) joins_window = false;
  if (write.renews || joins_window) return true;
  return policy.takes_numbers() && policy.adds() != write.value.has_value();
}

// Whether a lagging replica would give the write another effect, conditions aside. Under an ordered
// policy the timestamp alone decides, except for a touch.
// Puts of a Redis key's leaves come from imports, and merge.
bool depends_on_state(const KeyWrite& write, const Policy& policy) {
  if (KV_PLANTED(kRenewalUnasked) && write.renews) return false;
  if (policy.is_ordered()) return write.renews;
  if (write.value.has_value() &&
      (policy.first_wins() || PolicyKind{write.key.front()} == PolicyKind::kRedis))
    return false;
  return replaces_all(write, policy) || needs_values(write, policy);
}

bool follows_session(const KeyWrite& write, const Policy& policy) {
  if (KV_PLANTED(kWriteIgnoresSession)) return false;
  return !write.session.empty() && depends_on_state(write, policy);
}

// The replicas that must describe the key before the write is made; 0 if none must.
std::size_t required_states(const PeerStates& peer_states, const ClientWrite& write,
                            const Policy& policy) {
  if (write.level == Level::kOne) return 0;
  bool is_required = depends_on_state(write, policy);
  if (KV_PLANTED(kDeleteUnasked) && !write.value.has_value()) is_required = false;
  if (KV_PLANTED(kPutUnasked) && write.value.has_value()) is_required = false;
  if (!is_required && write.condition == Condition::kAlways) return 0;
  return peer_states.quorum(write.partition, write.level).needed();
}

QueriedKey describe_key(const Replica& replica, Object object, const Policy& policy) {
  if (!policy.takes_numbers())
    for (Version& version : object.versions)
      if (version.value.has_value()) version.value.emplace();
  // The clock of a replica that is being rebuilt can have thousands of gaps.
  if (!replica.is_in_sync()) return {{std::move(object.versions), {}}, {}, false};
  if (KV_PLANTED(kQueryHidesDeletes)) return {{std::move(object.versions), {}}, {}, true};
  return {std::move(object), replica.clock(), true};
}

}  // namespace

absl::StatusOr<WriteAnswer> answer_query(const Replica& replica, const storage::View& view,
                                         const WriteQuery& query) {
  WriteAnswer answer{query.request};
  if (query.id.has_value()) {
    const auto made = replica.find_request(view, *query.id);
    if (!made.ok()) return made.status();
    answer.known = made->has_value();
  }
  if (query.key.empty()) return answer;
  auto object = replica.read(view, query.key);
  if (!object.ok()) return object.status();
  answer.after = std::max(replica.state().floor, greatest_hlc(*object));
  answer.versions = dots_of(*object);
  if (query.order.has_value() && query.id.has_value()) {
    const auto attempts = replica.find_attempts(view, *query.id);
    if (!attempts.ok()) return attempts.status();
    answer.order = report_order(replica, *object, *attempts, *query.order);
  }
  if (query.wants_state)
    answer.state = describe_key(replica, *std::move(object), storage::policy_of(query.key));
  return answer;
}

std::optional<Repair> repair_for(const Replica& replica, const storage::View& view,
                                 const WriteQuery& query, const WriteAnswer& answer) {
  if (!query.repair_beyond.has_value() || query.repair_beyond->covers(answer.versions) ||
      !replica.is_in_sync())
    return std::nullopt;
  auto object = replica.read(view, query.key);
  if (!object.ok() || object->versions.empty()) return std::nullopt;
  object->context.join(replica.clock());
  return Repair{query.key, std::move(object->versions.front()), std::move(object->context)};
}

PreWriteQuery::PreWriteQuery(const PeerStates& peer_states, const Replica& here,
                             const ClientWrite& write, Instant now)
    : peer_states_(&peer_states), partition_(write.partition), level_(write.level) {
  const Policy& policy = storage::policy_of(write.key);
  required_ = required_states(peer_states, write, policy);
  if (follows_session(write, policy) && needs_values(write, policy))
    required_dots_ = write.session.minus(here.clock());
  if (write.condition != Condition::kAlways) {
    if (level_ == Level::kOne) wanted_ = peer_states.quorum(partition_, Level::kQuorum).needed();
    wanted_dots_ = write.session;
    if (write.token.has_value()) wanted_dots_.join(write.token->context);
    if (KV_PLANTED(kConditionUnasked)) required_ = wanted_ = 0;
  }
  message_.wants_state = required_ > 0 || wanted_ > 0 || !required_dots_.empty();
  if (write.renews && message_.wants_state) message_.repair_beyond = here.clock();

  // A first attempt that waits for answers can be overtaken by its own retry. It must notice that,
  // or it would replace what its client has written since.
  if (!write.is_first_attempt || message_.wants_state) message_.id = write.request;
  if (KV_PLANTED(kRequestIgnored)) message_.id.reset();
  bool needs_floor = policy.is_ordered() && here.is_catching_up();
  if (KV_PLANTED(kFloorNotAsked)) needs_floor = false;
  wants_all_ = (message_.id.has_value() && !write.is_first_attempt) || needs_floor;
  if (!wants_all_ && !message_.wants_state) return;

  // Older releases may undo a retry in favour of the very writes that it would now be ordered after.
  const bool needs_quorum = message_.id.has_value() && !write.is_first_attempt &&
                            level_ != Level::kOne && peer_states.ring.format() >= kAttemptsFormat;
  if (needs_quorum) {
    answered_ = peer_states.quorum(partition_, level_);
    answered_->acknowledge(peer_states.self);
  }
  if (needs_floor || message_.wants_state || (needs_quorum && policy.latest_wins()))
    message_.key = write.key;
  silent_ = peers_to_ask();
  if (!silent_.empty() && message_.id.has_value()) KV_MARK(kRequestAsked);
  if (!silent_.empty() && needs_floor) KV_MARK(kFloorAsked);
  const std::int64_t left_us = elapsed_us(now, write.deadline);
  interval_us_ = query_time_us(left_us, !silent_.empty() && !peer_states.is_near(silent_.back()));
  proceed_at_ = after_us(now, std::min(interval_us_, left_us / kFarQueryShare));
  // Before the deadline, so that the client learns that nothing was written.
  reject_at_ = after_us(now, left_us - left_us / kQueryShare);
}

// LOCAL asks only this region, unless the session's writes have to be found elsewhere.
std::vector<NodeIndex> PreWriteQuery::peers_to_ask() const {
  std::vector<NodeIndex> peers = peer_states_->reachable(partition_);
  // While the partition moves, a quorum also needs the replicas that reads do not ask.
  if (answered_.has_value())
    for (const NodeIndex holder : peer_states_->ring.holders(partition_))
      if (peer_states_->is_up(holder) && std::ranges::find(peers, holder) == peers.end())
        peers.push_back(holder);
  std::erase(peers, peer_states_->self);
  Level reach = required_dots_.empty() ? level_ : Level::kAll;
  if (KV_PLANTED(kLocalQueriesFar)) reach = Level::kAll;
  peer_states_->prefer_near(peers, reach);
  return peers;
}

Instant PreWriteQuery::send(Step& step, std::uint64_t number) {
  message_.request = number;
  for (const NodeIndex peer : peers_to_ask()) {
    const auto state = states_.find(peer);
    if (state == states_.end() || !state->second.is_in_sync)
      step.effects.send(peer, partition_, message_);
  }
  const Instant now = step.now.mono;
  return now < proceed_at_ ? proceed_at_ : std::min(after_us(now, interval_us_), reject_at_);
}

void PreWriteQuery::on_answer(const Replica& here, NodeIndex from, const WriteAnswer& answer) {
  std::erase(silent_, from);
  latest_ = std::max(latest_, answer.after);
  if (answered_.has_value()) answered_->acknowledge(from);
  if (!message_.wants_state) return;
  const bool is_ahead = !here.clock().covers(answer.versions);
  if (is_ahead) KV_MARK(kCoordinatorBehind);
  if (answer.state.has_value() && !(is_ahead && message_.repair_beyond.has_value()))
    states_[from] = *answer.state;
  else if (is_ahead)
    peer_ahead_ = from;
  else  // an older node, which holds nothing that is new here
    states_[from] = QueriedKey{};
}

bool PreWriteQuery::has_states(const Replica& here, std::size_t count) const {
  std::size_t in_sync = here.is_in_sync() ? 1 : 0;
  for (const auto& [peer, state] : states_)
    if (state.is_in_sync && (level_ != Level::kLocal || peer_states_->is_near(peer))) ++in_sync;
  // A replica that is being rebuilt may lack what it once acknowledged, so it does not count. But
  // once all replicas have answered, no other copy of the key exists.
  return in_sync >= count || states_.size() + 1 == peer_states_->ring.replicas(partition_).size();
}

bool PreWriteQuery::have_processed(const Replica& here, const Clock& dots) const {
  if (dots.empty()) return true;
  Clock missing = dots.minus(here.clock());
  for (const auto& [peer, state] : states_) missing = missing.minus(state.clock);
  return missing.empty();
}

PreWriteQuery::Verdict PreWriteQuery::verdict(const Replica& here, Instant now) const {
  if (peer_ahead_.has_value()) return Verdict::kCatchUp;
  const bool has_time = now < reject_at_;
  if (!has_states(here, required_) || (answered_.has_value() && !answered_->suffices()))
    return has_time ? Verdict::kWait : Verdict::kTooFew;
  if (!have_processed(here, required_dots_))
    return has_time && !silent_.empty() ? Verdict::kWait : Verdict::kStale;
  return now >= proceed_at_ || has_wanted_answers(here) ? Verdict::kWrite : Verdict::kWait;
}

bool PreWriteQuery::has_wanted_answers(const Replica& here) const {
  return silent_.empty() ||
         (!wants_all_ && has_states(here, wanted_) && have_processed(here, wanted_dots_));
}

absl::StatusOr<std::optional<ObservedKey>> PreWriteQuery::observe(const Replica& here,
                                                                  const Transaction& tx,
                                                                  const KeyWrite& write) const {
  const Policy& policy = storage::policy_of(write.key);
  const bool has_session = follows_session(write, policy);
  if (!message_.wants_state && !has_session) return std::nullopt;
  const auto stored = here.read(tx.view, write.key);
  if (!stored.ok()) return stored.status();
  std::vector<ReplicaObject> answers{{&*stored, &here.clock()}};
  for (const auto& [peer, state] : states_) answers.push_back({&state.object, &state.clock});
  Joined joined = join_answers(answers, policy, tx.wall);
  ObservedKey observed{std::move(joined.object), {}};
  // As with the token of a read, the clocks are included. They name the versions that the current
  // ones have replaced, which a third replica may still hold.
  if (replaces_all(write, policy)) {
    observed.superseded = std::move(joined.context);
    if (has_session) observed.superseded.join(write.session);
  } else if (policy.adds() && write.value.has_value()) {
    // If a delete elsewhere has taken this actor's sum, the new sum must not stand beside it here.
    for (const Version& sum : stored->versions)
      if (is_value(sum) && sum.dot.actor == here.actor() &&
          !dots_of(observed.object).contains(sum.dot))
        observed.superseded.add(sum.dot);
  }
  return observed;
}

}  // namespace kv
