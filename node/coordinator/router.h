// Takes each request to the node that executes it. Writes, strict keys and Redis commands share it.
//
// The router forwards a request, watches its deadline and its peer, and decides by the outcome
// what happens next:
//
//   applied       the request is answered
//   not applied   it goes to the next candidate, while there is one and time is left
//   unknown       it is sent again only if it changes nothing. A write is reported as unknown,
//                 and its client may repeat it under its request id (request_id.h).
//
// Only the node that a client asked retries; a node in between passes the outcome back.
// At the receiving node the router drops repeated messages, and recognises those that lay in a
// socket while the process was paused. Not thread-safe: one shard owns it.
#pragma once

#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "node/base/deadline_map.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

// The router's state of one request.
struct Route {
  std::optional<NodeIndex> from{};  // the node that forwarded it; none: a client asked here
  bool is_idempotent = false;
  bool is_probed = false;   // the peer is asked every second whether it still has the request
  bool is_patient = false;  // it is awaited past its deadline, while the peer answers probes

  std::optional<NodeIndex> at{};  // where it went last
  std::string why{};              // it has failed there, for people; empty: it has not
  std::vector<NodeIndex> rejected_by{};
  std::uint64_t ring_version = 0;  // by which those rejected it
  Instant no_candidate_since = kNever;
  Instant not_before{};  // the next attempt
};

using Candidates = absl::InlinedVector<NodeIndex, 4>;  // the best first

enum class RouteKind : std::uint8_t { kWrite, kStrict, kCommand };

// What a kind of request supplies so that the router can forward it. Its Task has the members
// `partition`, `deadline` and `route`.
template <typename Kind>
concept Forwardable = requires(Kind kind, Step step, typename Kind::Task task,
                               RequestHeader header) {
  { Kind::kKind } -> std::convertible_to<RouteKind>;
  kind.message(task, header);                           // Builds the message for `route.at`.
  kind.retry(step, std::move(task));                    // Routes the request again, now or later.
  kind.fail(step, std::move(task), Outcome::kUnknown);  // Answers, with `route.why` if that is set.
};

// What it supplies in addition if the router also chooses the node.
template <typename Kind>
concept Routable = Forwardable<Kind> && requires(Kind kind, Step step, typename Kind::Task task) {
  { kind.candidates(step, task) } -> std::same_as<Candidates>;
  kind.execute(step, std::move(task));  // Executes the request at this node.
};

class Router {
 public:
  static constexpr std::size_t kRemembered = 16 * 1024;
  // An idle node has several turns a second. By default others give a node up after two seconds.
  static constexpr std::int64_t kPauseMs = 1500;
  // A node that answers its heartbeats, and nothing else for so long, cannot reach this one.
  static constexpr std::int64_t kMuteMs = 10'000;
  static constexpr std::int64_t kBackoffUs = 10'000;

  // `first_number`: random, so that a restarted node does not take an old answer for a new one.
  // `remembered`: how many requests of peers are recognised if they come again.
  // `pause_ms`: the time between two turns after which others may have given this node up.
  Router(const PeerStates& peer_states, std::uint64_t first_number,
         std::size_t remembered = kRemembered, std::int64_t pause_ms = kPauseMs)
      : peer_states_(peer_states),
        next_number_(first_number),
        max_remembered_(remembered),
        pause_ms_(pause_ms) {}

  // For any message that is answered, or must not be handled twice.
  std::uint64_t next_number() { return next_number_++; }

  // ---- Sending ----

  // Returns true if it is too late to forward or begin a request. Its client may have gone to
  // another node and written more there, and a late write would replace that.
  static bool is_over(Now now, Instant deadline);

  template <Routable Kind>
  void route(Step& step, Kind& kind, typename Kind::Task task) {
    const std::optional<NodeIndex> to = choose(task.route, kind.candidates(step, task));
    if (!to.has_value() || is_over(step.now, task.deadline))
      return kind.fail(step, std::move(task), Outcome::kNotApplied);
    send(step, kind, std::move(task), *to);
  }

  // The two halves of route(), for a kind that has to keep its requests in order between them.
  std::optional<NodeIndex> choose(Route& route, const Candidates& candidates) const;
  template <Routable Kind>
  void send(Step& step, Kind& kind, typename Kind::Task task, NodeIndex to) {
    if (to != peer_states_.self) return forward(step, kind, std::move(task), to);
    task.route.at = to;
    kind.execute(step, std::move(task));
  }
  // Sends the request to the peer `to`, and holds it until its outcome is decided.
  template <Forwardable Kind>
  void forward(Step& step, Kind& kind, typename Kind::Task&& task, NodeIndex to) {
    task.route.at = to;
    const RequestHeader header = header_for(to, task.deadline, step.now);
    step.effects.send(to, task.partition, kind.message(task, header));
    track(step.now, header.request, std::make_unique<TaskOf<Kind>>(kind, std::move(task)));
  }

  // ---- Answers ----

  // What a reply means for the routing of its request, and so what the caller does next.
  enum class Verdict : std::uint8_t {
    kFinal,       // The reply is the client's answer, even if it is an error: finish().
    kRejected,    // Nothing was applied, and another attempt may succeed: on_rejected().
    kLost,        // The peer cannot say what became of the request: on_unknown().
    kInProgress,  // The peer needs longer, and another reply follows: extend().
  };
  static Verdict classify(const WriteResult& result);  // Returns kFinal or kRejected.
  static Verdict classify(const RedisReply& reply);

  // The request that a reply is for; null if none is awaited from that node.
  template <Forwardable Kind>
  typename Kind::Task* on_reply(Now now, NodeIndex from, std::uint64_t request) {
    AnyTask* const found = hear(now, from, request, Kind::kKind);
    return found == nullptr ? nullptr : &static_cast<TaskOf<Kind>*>(found)->task;
  }

  // Precondition of the next three: on_reply() has found the request.
  template <Forwardable Kind>
  typename Kind::Task finish(std::uint64_t request) {
    return std::move(static_cast<TaskOf<Kind>&>(*pop(request)).task);
  }
  void extend(Now now, std::uint64_t request, Instant until);  // the peer needs longer
  void on_unknown(Step& step, std::uint64_t request, std::string why);

  enum class Retry : std::uint8_t {
    kElsewhere,  // the node that rejected it is not asked again
    kAtOnce,     // it was rejected only because an earlier request was
    kSameNode,   // the only candidate is busy: after a backoff, until the deadline
    kSuccessor,  // the only candidate has gone: after a backoff, for a limited time
  };
  // `route.at` has not applied the request, and another attempt may succeed.
  template <Forwardable Kind>
  void on_rejected(Step& step, Kind& kind, typename Kind::Task task, std::string why,
                   Retry retry = Retry::kElsewhere) {
    task.route.why = std::move(why);
    if (plan_retry(step.now, task.route, task.deadline, retry))
      kind.retry(step, std::move(task));
    else
      kind.fail(step, std::move(task), Outcome::kNotApplied);
  }

  void on_peer_down(Step& step, NodeIndex peer);
  void expire(Step& step);  // probes, and ends what is past its deadline
  Instant next_deadline() const { return forwarded_.next_deadline(); }
  std::size_t forwarded(RouteKind kind) const { return counts_[static_cast<std::size_t>(kind)]; }

  // ---- Receiving ----

  struct Arrival {
    Instant deadline;
    // It was sent before this process was paused: its sender may have given it up and gone on.
    bool is_stale = false;
  };
  std::optional<Arrival> accept(Now now, NodeIndex from, const RequestHeader& header);  // or repeat
  bool is_repeat(NodeIndex from, std::uint64_t request);
  std::size_t remembered() const { return seen_.size(); }

  // When this process last resumed after a pause, which shows as a long time between two calls.
  Instant resumed_at(Instant now);

 private:
  struct AnyTask {
    virtual ~AnyTask() = default;
    virtual RouteKind kind() const = 0;
    virtual Route& route() = 0;
    virtual Partition partition() const = 0;
    virtual Instant deadline() const = 0;
    virtual void retry(Step& step) = 0;
    virtual void fail(Step& step, Outcome outcome) = 0;
  };
  template <typename Kind>
  struct TaskOf final : AnyTask {
    TaskOf(Kind& of, typename Kind::Task&& sent) : owner(of), task(std::move(sent)) {}
    RouteKind kind() const override { return Kind::kKind; }
    Route& route() override { return task.route; }
    Partition partition() const override { return task.partition; }
    Instant deadline() const override { return task.deadline; }
    void retry(Step& step) override { owner.retry(step, std::move(task)); }
    void fail(Step& step, Outcome outcome) override { owner.fail(step, std::move(task), outcome); }

    Kind& owner;
    typename Kind::Task task;
  };
  struct Forwarded {
    std::unique_ptr<AnyTask> task;
    Instant sent_at;
    Instant until;     // the answer is awaited so long
    Instant deadline;  // that, or the next probe
  };

  static bool plan_retry(Now now, Route& route, Instant deadline, Retry retry);
  RequestHeader header_for(NodeIndex to, Instant deadline, Now now);
  void track(Now now, std::uint64_t request, std::unique_ptr<AnyTask> task);
  AnyTask* hear(Now now, NodeIndex from, std::uint64_t request, RouteKind kind);
  std::unique_ptr<AnyTask> pop(std::uint64_t request);

  const PeerStates& peer_states_;
  std::uint64_t next_number_;
  const std::size_t max_remembered_;
  const std::int64_t pause_ms_;

  DeadlineMap<std::uint64_t, Forwarded> forwarded_;  // by number
  std::array<std::size_t, 3> counts_{};              // of those, by RouteKind
  std::map<NodeIndex, Instant> heard_at_;            // the last reply of each peer

  std::set<std::pair<NodeIndex, std::uint64_t>> seen_;
  std::deque<std::pair<NodeIndex, std::uint64_t>> seen_order_;  // the oldest first
  Instant last_turn_{};
  Instant resumed_at_{};
};

}  // namespace kv
