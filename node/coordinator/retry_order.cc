#include "node/coordinator/retry_order.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "node/base/hash.h"
#include "node/base/simulation.h"

namespace kv {
namespace {

using TimesByNode = std::vector<std::pair<Hlc, NodeIndex>>;

// Never 0, which stands for none.
std::uint32_t short_hash(std::string_view name) {
  return std::max(static_cast<std::uint32_t>(stable_hash(name)), 1U);
}

// An upper limit for the key's timestamp at a replica where the attempt was the latest write.
Hlc just_before(const storage::RequestRecord& attempt) { return Hlc{attempt.hlc.bits - 1}; }

// Returns the least timestamp that a quorum of the nodes does not exceed, or kMaxHlc.
Hlc least_of_quorum(TimesByNode times, Quorum quorum) {
  std::sort(times.begin(), times.end());
  for (const auto& [time, node] : times) {
    quorum.acknowledge(node);
    if (quorum.suffices()) return time;
  }
  return kMaxHlc;
}

}  // namespace

Attempt describe_attempt(const PeerStates& peer_states, const ClientWrite& write) {
  const Ring& ring = peer_states.ring;
  if (!write.request.has_value() || ring.format() < kAttemptsFormat) return {};
  return {
      .kind = write.is_first_attempt ? Attempt::Kind::kFirst : Attempt::Kind::kRetry,
      .level = write.level,
      .region = write.level == Level::kLocal ? short_hash(ring.region_of(peer_states.self)) : 0};
}

std::uint32_t coordinator_hash(const Ring& ring, NodeIndex node) {
  return short_hash(ring.node_id(node));
}

const storage::RequestRecord& leading_attempt(const std::vector<StoredRequest>& attempts) {
  return *std::ranges::max_element(attempts, {}, [](const StoredRequest& each) {
    return std::tuple(each.attempt.has_checked_order(), each.hlc, each.dot);
  });
}

bool needs_order_check(const std::vector<StoredRequest>& attempts, const Attempt& retry) {
  if (KV_PLANTED(kRetryNotOrdered)) return false;
  return std::ranges::all_of(attempts, [&](const StoredRequest& each) {
    return each.attempt.overlaps(retry) && !each.attempt.has_checked_order();
  });
}

AttemptOrder report_order(const Replica& replica, const Object& object,
                          const std::vector<StoredRequest>& attempts, const OrderQuestion& asked) {
  AttemptOrder order{.latest = greatest_hlc(object),
                     .needs_check = needs_order_check(attempts, asked.retry)};
  // A read or a full transfer can bring an attempt without its record.
  if (attempts.empty() && replica.is_in_sync() && !replica.clock().contains(asked.attempt))
    order.before = order.latest;
  for (const StoredRequest& each : attempts) {
    if (!each.lost_to.has_value()) return {std::nullopt, order.latest, order.needs_check};
    const Hlc before = std::max(*each.lost_to, just_before(each));
    order.before = std::min(order.before.value_or(kMaxHlc), before);
  }
  return order;
}

RetryOrder::Bound RetryOrder::bound(const Ring& ring, const Quorum& quorum,
                                    const std::vector<StoredRequest>& attempts) const {
  TimesByNode least;
  TimesByNode greatest;
  for (const NodeIndex node : ring.holders(quorum.partition())) {
    Bound range{Hlc{}, kMaxHlc};
    if (const auto answer = answers_.find(node); answer != answers_.end()) {
      const AttemptOrder& order = answer->second.order.value();
      range = {order.before.value_or(Hlc{}), order.before.value_or(answer->second.after)};
    }
    // An attempt is later than all that its coordinator held, so that node need not answer.
    for (const StoredRequest& each : attempts)
      if (each.attempt.coordinator == coordinator_hash(ring, node))
        range.greatest = std::min(range.greatest, just_before(each));
    least.emplace_back(std::min(range.least, range.greatest), node);
    greatest.emplace_back(range.greatest, node);
  }
  return {least_of_quorum(std::move(least), quorum), least_of_quorum(std::move(greatest), quorum)};
}

RetryOrder::Verdict RetryOrder::verdict(const PeerStates& peer_states, const Quorum& quorum,
                                        const Policy& policy,
                                        const std::vector<StoredRequest>& attempts) const {
  using Test = absl::FunctionRef<bool(const WriteAnswer&)>;
  const auto at_any = [this](Test holds) {
    return std::ranges::any_of(answers_, [&](const auto& entry) { return holds(entry.second); });
  };
  const auto at_quorum = [&](Test holds) {
    return quorum.would_suffice([&](NodeIndex node) {
      const auto answer = answers_.find(node);
      return answer != answers_.end() && holds(answer->second);
    });
  };
  if (at_any([](const WriteAnswer& answer) { return !answer.order.value().needs_check; }))
    return Verdict::kExchange;  // It brings the attempt that this node lacks.
  const Bound limit = bound(peer_states.ring, quorum, attempts);
  if (leading_attempt(attempts).hlc > limit.greatest) return Verdict::kInOrder;

  // The request takes effect just before a later write. Once a quorum has that, no read can tell.
  // Policies that keep concurrent versions also drop an attempt for a write that has seen it.
  const auto is_overwritten = [&](const WriteAnswer& answer) {
    const auto is_held = [&](const StoredRequest& each) {
      return answer.versions.contains(each.dot);
    };
    return answer.order.value().latest > limit.greatest ||
           (!policy.is_ordered() && answer.known && std::ranges::none_of(attempts, is_held));
  };
  if (at_quorum(is_overwritten)) return Verdict::kInOrder;
  if (at_any(is_overwritten)) return Verdict::kExchange;

  // With a lower bound, the request may have been acknowledged before the write that it has lost to.
  // A later delete may also have been dropped, so that only the replica's floor is left of it.
  const auto may_hide_delete = [&](const WriteAnswer& answer) {
    return policy.is_ordered() && answer.known && answer.versions.empty() &&
           answer.after > limit.greatest;
  };
  const bool is_certain = limit.least == limit.greatest && !at_any(may_hide_delete) &&
                          at_quorum([](const WriteAnswer&) { return true; });
  return is_certain ? Verdict::kWriteAgain : Verdict::kUndecided;
}

Hlc RetryOrder::latest() const {
  Hlc latest;
  for (const auto& [node, answer] : answers_) latest = std::max(latest, answer.after);
  return latest;
}

Clock RetryOrder::versions() const {
  Clock dots;
  for (const auto& [node, answer] : answers_) dots.join(answer.versions);
  return dots;
}

}  // namespace kv
