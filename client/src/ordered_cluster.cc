#include "client/src/ordered_cluster.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "client/src/backoff.h"
#include "client/src/messages.h"

namespace kv::client {

// One call of run(): its position among the endpoints, and what it has seen so far.
class OrderedCluster::Request {
 public:
  Request(OrderedCluster& cluster, RequestKind kind, Clock::time_point deadline)
      : cluster_(cluster),
        kind_(kind),
        deadline_(deadline),
        index_(cluster.preferred()),
        list_(cluster.endpoints_.list()),
        backoff_(cluster.next_seed()),
        turns_(list_->nodes.size(), kTurns) {}

  std::optional<Failure> run(Send send) {
    while (true) {
      const absl::StatusOr<std::shared_ptr<Node::Stubs>> stubs = node().connect(connect_deadline());
      if (!stubs.ok()) {
        if (!leave_node(stubs.status(), false)) return overall(passed_over());
        continue;
      }
      Route route{index_, list_->nodes[index_], *stubs, Clock::now(), deadline_};
      const Reply reply = send(route);
      cluster_.endpoints_.note_answer(index_, reply.region);
      if (reply.status.ok()) {
        prefer(index_);
        return std::nullopt;
      }
      Verdict verdict = judge_reply(reply, kind_, node().address());
      if (verdict.answered && list_->is_near(index_)) home_ = index_;
      if (!verdict.answered && !reply.is_node_alive) node().drop(*stubs);
      const bool is_unknown = verdict.failure.outcome == Outcome::kUnknown;
      if (is_unknown && (!unknown_.has_value() || verdict.failure.dot.has_value()))
        unknown_ = verdict.failure;
      if (!go_on(verdict)) return overall(std::move(verdict.failure));
    }
  }

 private:
  // The second is for a connection that broke under the first.
  static constexpr int kTurns = 2;

  Node& node() { return *list_->nodes[index_]; }
  // Other regions come when this one has no turn left.
  std::size_t next_index() const {
    const std::size_t count = turns_.size();
    for (std::size_t i = 1; i <= count; ++i)
      if (const std::size_t next = (index_ + i) % count; turns_[next] > 0 && list_->is_near(next))
        return next;
    return (index_ + 1) % count;
  }
  bool has_turns_left() const {
    return std::any_of(turns_.begin(), turns_.end(), [](int turns) { return turns > 0; });
  }
  // A region that has only rejected this request may serve the next.
  void prefer(std::size_t index) {
    cluster_.endpoints_.prefer(list_->is_near(index) ? index : home_.value_or(index));
  }

  // What is left is shared by the endpoints not yet tried and the request itself.
  Clock::time_point connect_deadline() const {
    const Clock::time_point now = Clock::now();
    const auto untried =
        std::count_if(turns_.begin(), turns_.end(), [](int left) { return left > 0; });
    return now + (deadline_ - now) / (untried + 1);
  }

  // Moves on to the next endpoint; false when none has a turn left or time is up. After `broke_off` this one gets its second
  // turn once the others have had their first.
  bool leave_node(const absl::Status& why, bool broke_off) {
    reasons_.emplace_back(&node(), why);
    turns_[index_] = broke_off ? turns_[index_] - 1 : 0;
    do index_ = next_index();
    while (turns_[index_] == 0 && has_turns_left());
    prefer(index_);
    return has_turns_left() && Clock::now() < deadline_;
  }

  // Whether there is another attempt after this verdict; otherwise the verdict's failure is the
  // answer.
  bool go_on(Verdict& verdict) {
    if (verdict.answered) prefer(index_);
    switch (verdict.next) {
      case Next::kReturn:
        // The node may be gone or stuck: others start with the next one.
        if (!verdict.answered) prefer(list_->after(index_));
        return false;
      case Next::kNextEndpoint:
        if (verdict.answered) refusal_ = verdict.failure;
        if (leave_node(absl::UnknownError(verdict.failure.message), verdict.broke_off)) return true;
        if (!has_turns_left()) verdict.failure = passed_over();
        return false;
      case Next::kBackoff:
        return pause(verdict.failure.retry_after);
    }
    return false;
  }

  // The attempt after it has at least as much time as it took itself: one that is cut short makes an unknown outcome of a clear
  // refusal.
  bool pause(Backoff::Milliseconds asked_for) {
    const Backoff::Milliseconds wait = backoff_.next();
    if (Clock::now() + 2 * wait + time_to_obey(asked_for) >= deadline_) return false;
    std::this_thread::sleep_for(asked_for + wait);
    if (Clock::now() + wait / 2 >= deadline_) return false;  // this thread was held up
    refusal_.reset();
    reasons_.clear();  // what could not be reached before the pause may be back
    turns_.assign(turns_.size(), kTurns);
    index_ = next_index();
    return true;
  }

  Failure overall(Failure latest) const {
    return unknown_.has_value() ? after_unknown(std::move(latest), *unknown_) : latest;
  }

  // The answer when no endpoint is left to try: what a node said goes before what none did.
  Failure passed_over() const {
    if (refusal_.has_value()) return *refusal_;
    const auto explain = [this](std::string* out, const auto& reason) {
      out->append(reason.first->explain(reason.second, deadline_));
    };
    return Failure{.code = absl::StatusCode::kUnavailable,
                   .message = absl::StrCat("no node could be reached: ",
                                           absl::StrJoin(reasons_, "; ", explain)),
                   .reached = false};
  }

  OrderedCluster& cluster_;
  const RequestKind kind_;
  const Clock::time_point deadline_;
  std::size_t index_;
  const std::shared_ptr<const Endpoints::List> list_;  // read after `index_`, so it has that node
  std::optional<std::size_t> home_;                    // a node of the region that has answered
  Backoff backoff_;
  std::optional<Failure> refusal_;  // by one of those passed over
  std::optional<Failure> unknown_;  // an attempt that may have been applied, with its dot if known
  // Why endpoints were left since the last pause.
  std::vector<std::pair<Node*, absl::Status>> reasons_;
  std::vector<int> turns_;  // left to each endpoint until the next pause
};

OrderedCluster::OrderedCluster(const ClientOptions& options,
                               const std::shared_ptr<Identity>& identity, std::uint64_t seed)
    : Cluster(identity, seed, options.unary_only),
      endpoints_(options.endpoints, identity, options.are_guesses, options.region) {}

std::optional<Route> OrderedCluster::begin_attempt(const Call& call) {
  if (!endpoints_.is_settled()) return std::nullopt;
  Route route{.index = preferred(), .sent = Clock::now()};
  route.node = endpoints_.list()->nodes[route.index];
  route.stubs = route.node->connected();
  route.until = route.sent + call.timeout;
  if (route.stubs == nullptr) return std::nullopt;
  return route;
}

std::optional<Verdict> OrderedCluster::end_attempt(const Call& call, const Route& route,
                                                   const Reply& reply) {
  endpoints_.note_answer(route.index, reply.region);
  if (reply.status.ok()) return std::nullopt;
  Verdict verdict = judge_reply(reply, call.kind, route.node->address());
  if (!verdict.answered && !reply.is_node_alive) {
    route.node->drop(route.stubs);
    leave(route.index);
  }
  return verdict;
}

std::optional<Failure> OrderedCluster::run_attempts(const Call& call, Send send) {
  const Clock::time_point deadline = Clock::now() + call.timeout;
  if (absl::Status status = endpoints_.prepare(deadline); !status.ok()) return to_failure(status);
  return Request(*this, call.kind, deadline).run(send);
}

}  // namespace kv::client
