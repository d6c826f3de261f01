#include "jepsen-style-tests/simulation/sequential/retrying_client.h"

#include "absl/strings/str_cat.h"

namespace kv::sim {
namespace {

using sequential::Answer;
using sequential::Operation;

constexpr std::int64_t kTimeoutMs = 5'000;
constexpr std::int64_t kStalledTimeoutMs = 1'000;
constexpr int kRetries = 4;
constexpr std::int64_t kSyncedAfterMs = 200;

bool has_failed(const Answer& answer) { return answer.is_unknown || answer.is_unserved(); }

// Two attempts of one write can begin two windows. The workload "lifetimes" judges that case.
bool needs_all_nodes(const Operation& operation) {
  return operation.level == "all" || (operation.bucket.has_windows() && !operation.is_read());
}

}  // namespace

Answer RetryingClient::send(Operation operation) {
  if (stall_.has_value() && (--stall_->operations_left < 0 || needs_all_nodes(operation))) {
    end_stall();
    await_agreement();
  }
  cluster_.run_for(operation.pause_ms);
  if (!operation.is_read() && (stall_.has_value() || !one_in(4))) {
    operation.request_id = absl::StrCat(operation.number);
    operation.is_first_attempt = !one_in(5);
  }
  const auto [first, is_lost] = send_first(operation);
  const bool may_retry = operation.is_read() || (!operation.request_id.empty() && has_attempts());
  Answer answer = is_lost || (has_failed(first) && may_retry) ? retry(operation, first) : first;
  answer.sent_ms = first.sent_ms;
  // A token from here on may name only one attempt of a request that was applied twice.
  if (!stall_.has_value() || stall_->abandoned == 0) return answer;
  answer.token.clear();
  // An abandoned number outlasts a delete that a put has followed (docs/design/request-ids.md).
  if (operation.policy() == "max" || operation.policy() == "min")
    stall_->operations_left = std::min<std::int64_t>(stall_->operations_left, 1);
  return answer;
}

std::pair<Answer, bool> RetryingClient::send_first(Operation& operation) {
  const bool may_begin = may_stall_ && has_attempts() && !stall_.has_value() &&
                         !needs_all_nodes(operation) &&
                         (operation.is_read() || !operation.request_id.empty());
  const auto stalled_timeout_ms = [&] {
    // Without the flag, a quarter of the time must suffice to ask all replicas for the request.
    return (operation.is_first_attempt ? rng_.between(2, 6) : 12) * delay_ms_;
  };
  // A stall has the most ways to do harm where timestamps decide.
  const bool is_by_time = operation.policy() == "lww";
  if (may_begin && one_in(is_by_time ? 2 : 10)) {
    stall_ = Stall{.node = operation.node, .operations_left = rng_.between(1, is_by_time ? 3 : 6)};
    if (!operation.is_read() &&
        one_in(is_by_time ? 5 : 2)) {  // The stall begins after the write's query.
      hold_writes();
      Answer answer = api_.send(operation, stalled_timeout_ms());
      stall_links();
      return {std::move(answer), false};
    }
    stall_->is_one_way = one_in(2);
    stall_links();
    operation.node = any_serving_node();
  } else if (stall_.has_value()) {
    // A deleted counter may read 0 after several duplicates (docs/design/request-ids.md).
    const bool may_be_abandoned =
        operation.verb != sequential::Verb::kAdd || stall_->abandoned == 0;
    const bool meets_stall =
        !operation.is_read() && may_be_abandoned && !stall_->is_down && !one_in(3);
    operation.node = meets_stall ? stall_->node : any_serving_node();
    if (meets_stall) return {api_.send(operation, stalled_timeout_ms()), false};
  }
  if (stall_.has_value()) return {api_.send(operation, kStalledTimeoutMs), false};
  // A few deadlines are too short, which leads to rejections and unknown outcomes.
  if (one_in(30)) return {api_.send(operation, rng_.between(1, 4 * delay_ms_)), false};
  const bool is_lost = !operation.request_id.empty() && one_in(10);
  return {api_.send(operation, kTimeoutMs, is_lost), is_lost};
}

Answer RetryingClient::retry(Operation operation, const Answer& first) {
  bool is_unknown = first.is_unknown;
  bool must_wait = is_unknown && !stall_.has_value();
  if (stall_.has_value() && is_unknown) {
    ++stall_->abandoned;
    if (one_in(4)) {  // The retry races with the messages that were held.
      const bool has_earlier = stall_->abandoned > 1;
      end_stall();
      if (has_earlier || one_in(2)) await_agreement();
      must_wait = true;
    } else if (!stall_->is_down && one_in(3)) {
      cluster_.run_for(kSyncedAfterMs);
      cluster_.processes().crash(stall_->node, Disk::kUnsyncedLost);
      stall_->is_down = true;
    }
  }
  Answer answer;
  for (int number = 0; number < kRetries; ++number) {
    // Conditions and strict keys may depend on the stalled node.
    if (number == kRetries / 2 && stall_.has_value()) {
      end_stall();
      await_agreement();
    }
    operation.is_first_attempt &= !is_unknown && has_failed(first);
    operation.node = any_serving_node();
    answer = api_.send(operation, stall_.has_value() ? kStalledTimeoutMs : kTimeoutMs);
    is_unknown |= answer.is_unknown;
    if (!has_failed(answer)) break;
    if (stall_.has_value() && answer.is_unknown) ++stall_->abandoned;
  }
  // A rejection says nothing about the attempts before it.
  answer.is_unknown =
      answer.code != "OK" && (is_unknown || (has_failed(answer) && first.code == "OK"));
  answer.message = absl::StrCat("retried at n", operation.node + 1, " after ", first.code,
                                answer.message.empty() ? "" : ": ", answer.message);
  if (must_wait) await_agreement();
  // Before the vote, a retry answers with the first dot even if the write was ordered again under a
  // second one, as in 0.4.0. A condition with that token is then rejected, and changes nothing.
  const bool is_by_time = operation.policy() == "lww" || operation.policy() == "register";
  if (is_unknown || (is_by_time && !operation.is_read() && !has_attempts())) answer.token.clear();
  return answer;
}

std::size_t RetryingClient::any_serving_node() {
  if (!stall_.has_value()) return rng_.below(cluster_.size());
  return (stall_->node + 1 + rng_.below(cluster_.size() - 1)) % cluster_.size();
}

void RetryingClient::stall_links() {
  for (std::size_t other = 0; other < cluster_.size(); ++other) {
    cluster_.network().clog(other, stall_->node);
    if (!stall_->is_one_way) cluster_.network().clog(stall_->node, other);
  }
}

void RetryingClient::hold_writes() {
  for (std::size_t other = 0; other < cluster_.size(); ++other)
    cluster_.network().hold(stall_->node, other, [](const Message& message) {
      return is_push(message) || is_anti_entropy(message);
    });
}

void RetryingClient::end_stall() {
  for (std::size_t other = 0; other < cluster_.size(); ++other) {
    cluster_.network().unclog(other, stall_->node);
    cluster_.network().unclog(stall_->node, other);
  }
  if (stall_->is_down) cluster_.processes().start(stall_->node);
  stall_.reset();
}

// If the replicas never agree, the answers that follow show it.
void RetryingClient::await_agreement() {
  constexpr std::int64_t kStepMs = 100;
  constexpr std::int64_t kLongestMs = 60'000;
  for (std::int64_t waited_ms = 0; waited_ms < kLongestMs; waited_ms += kStepMs) {
    cluster_.run_for(kStepMs);
    if (cluster_.inspect().clocks_are_equal()) return;
  }
}

}  // namespace kv::sim
