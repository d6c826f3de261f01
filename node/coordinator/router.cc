#include "node/coordinator/router.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/base/simulation.h"
#include "node/messages/redis_failure.h"

namespace kv {
namespace {

constexpr std::int64_t kProbeEveryMs = 1000;
constexpr std::int64_t kWallMayBeOffMs = 50;

}  // namespace

// ---- Sending ------------------------------------------------------------------------------------

std::optional<NodeIndex> Router::choose(Route& route, const Candidates& candidates) const {
  const std::uint64_t version = peer_states_.ring.version();
  if (std::exchange(route.ring_version, version) != version) route.rejected_by.clear();
  for (const NodeIndex node : candidates)
    if (std::ranges::count(route.rejected_by, node) == 0) return node;
  return std::nullopt;
}

bool Router::is_over(Now now, Instant deadline) {
  if (KV_PLANTED(kWritesTooLate)) return false;
  return deadline <= now.mono;
}

RequestHeader Router::header_for(NodeIndex to, Instant deadline, Now now) {
  const std::int64_t left_ms = elapsed_us(now.mono, deadline) / 1000;
  return {next_number(),
          static_cast<std::uint32_t>(std::clamp<std::int64_t>(left_ms, 1, kMaxDeadlineMs)),
          peer_states_.clocks.wall_at(to, deadline, now)};
}

void Router::track(Now now, std::uint64_t request, std::unique_ptr<AnyTask> task) {
  const Route& route = task->route();
  // The peer answers by the deadline, or says that it needs longer.
  Instant until = after_ms(task->deadline(), route.is_patient ? kDefaultDeadlineMs : 0);
  if (KV_PLANTED(kPrimaryNotAwaited) && task->kind() == RouteKind::kCommand && !route.is_probed)
    until = after_ms(now.mono, 100);
  const Instant wake = route.is_probed ? std::min(until, after_ms(now.mono, kProbeEveryMs)) : until;
  ++counts_[static_cast<std::size_t>(task->kind())];
  forwarded_.add(request, {std::move(task), now.mono, until, wake});
}

// ---- Answers ------------------------------------------------------------------------------------

Router::Verdict Router::classify(const WriteResult& result) {
  const bool may_retry =
      result.outcome == Outcome::kNotApplied && result.code == absl::StatusCode::kUnavailable;
  return may_retry ? Verdict::kRejected : Verdict::kFinal;
}

Router::Verdict Router::classify(const RedisReply& reply) {
  if (!reply.is_error()) return Verdict::kFinal;
  switch (failure_of(reply)) {
    case RedisFailure::kRefused:
      return Verdict::kRejected;
    case RedisFailure::kLost:
      return Verdict::kLost;
    case RedisFailure::kLonger:
      return Verdict::kInProgress;
    default:
      return Verdict::kFinal;
  }
}

Router::AnyTask* Router::hear(Now now, NodeIndex from, std::uint64_t request, RouteKind kind) {
  heard_at_[from] = now.mono;
  const auto it = forwarded_.find(request);
  if (it == forwarded_.end()) return nullptr;
  AnyTask& task = *it->second.task;
  return task.kind() == kind && task.route().at == from ? &task : nullptr;
}

std::unique_ptr<Router::AnyTask> Router::pop(std::uint64_t request) {
  std::unique_ptr<AnyTask> task = forwarded_.pop(forwarded_.find(request)).task;
  --counts_[static_cast<std::size_t>(task->kind())];
  return task;
}

void Router::extend(Now now, std::uint64_t request, Instant until) {
  Forwarded& sent = forwarded_.find(request)->second;
  sent.until = std::max(sent.until, until);
  if (sent.task->route().is_patient) sent.until = std::max(sent.until, after_ms(now.mono, kMuteMs));
}

bool Router::plan_retry(Now now, Route& route, Instant deadline, Retry retry) {
  if (route.from.has_value()) return false;
  if (retry == Retry::kElsewhere) route.rejected_by.push_back(route.at.value());
  if (retry == Retry::kElsewhere || retry == Retry::kAtOnce) return true;
  route.no_candidate_since =
      retry == Retry::kSameNode ? kNever : std::min(route.no_candidate_since, now.mono);
  route.not_before = std::min(after_us(now.mono, kBackoffUs), deadline);
  const std::int64_t patience_ms = route.is_patient ? kMuteMs : kDefaultDeadlineMs;
  return now.mono < after_ms(route.no_candidate_since, patience_ms);
}

void Router::on_unknown(Step& step, std::uint64_t request, std::string why) {
  const std::unique_ptr<AnyTask> task = pop(request);
  Route& route = task->route();
  if (route.is_idempotent && !route.from.has_value() && step.now.mono < task->deadline())
    return task->retry(step);
  route.why = std::move(why);
  task->fail(step, Outcome::kUnknown);
}

void Router::on_peer_down(Step& step, NodeIndex peer) {
  std::vector<std::uint64_t> lost;
  for (const auto& [request, sent] : forwarded_) {
    if (sent.task->route().at != peer) continue;
    if (sent.task->kind() == RouteKind::kWrite) KV_MARK(kForwardBroken);
    lost.push_back(request);
  }
  for (const std::uint64_t request : lost) {
    on_unknown(step, request,
               absl::StrCat("the connection to ", peer_states_.ring.node_id(peer), " broke"));
  }
}

// A probe finds an answer that was lost with a connection of which only the peer knows that it
// broke.
void Router::expire(Step& step) {
  const Instant now = step.now.mono;
  const Instant resumed_at = this->resumed_at(now);
  for (auto it = forwarded_.first_due(now); it != forwarded_.end();
       it = forwarded_.first_due(now)) {
    const Forwarded& sent = it->second;
    const Route& route = sent.task->route();
    const NodeIndex peer = route.at.value();
    const Instant heard_at = std::max({sent.sent_at, heard_at_[peer], resumed_at});
    if (sent.until <= now || (route.is_patient && after_ms(heard_at, kMuteMs) <= now)) {
      on_unknown(step, it->first,
                 absl::StrCat(peer_states_.ring.node_id(peer), " did not answer in time"));
      continue;
    }
    step.effects.send(peer, sent.task->partition(),
                      ProgressQuery{next_number(), it->first, route.is_patient});
    forwarded_.set_deadline(it, std::min(sent.until, after_ms(now, kProbeEveryMs)));
  }
}

// ---- Receiving ----------------------------------------------------------------------------------

std::optional<Router::Arrival> Router::accept(Now now, NodeIndex from,
                                              const RequestHeader& header) {
  if (is_repeat(from, header.request)) return std::nullopt;
  const Instant deadline = end_of(now, header.timeout_ms, header.until);
  const Instant sent_at = after_ms(deadline, -std::int64_t{header.timeout_ms});
  const Instant resumed_at = this->resumed_at(now.mono);
  return Arrival{deadline,
                 resumed_at != Instant{} && sent_at < after_ms(resumed_at, kWallMayBeOffMs)};
}

bool Router::is_repeat(NodeIndex from, std::uint64_t request) {
  const std::pair key{from, request};
  if (!seen_.insert(key).second) {
    KV_MARK(kForwardRepeated);
    if (KV_PLANTED(kForwardTwice)) return false;
    return true;
  }
  seen_order_.push_back(key);
  if (KV_PLANTED(kForwardsRemembered)) return false;
  if (seen_order_.size() > max_remembered_) {
    seen_.erase(seen_order_.front());
    seen_order_.pop_front();
  }
  return false;
}

Instant Router::resumed_at(Instant now) {
  const Instant before = std::exchange(last_turn_, now);
  if (before != Instant{} && after_ms(before, pause_ms_) < now) resumed_at_ = now;
  return resumed_at_;
}

}  // namespace kv
