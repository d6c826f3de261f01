// The router's rules, with a kind of request that only records what happens to it.
#include "node/coordinator/router.h"

#include <gtest/gtest.h>

#include "node/coordinator/testing/node_alone.h"
#include "node/messages/redis_failure.h"

namespace kv::router_test {
namespace {

using Retry = Router::Retry;

struct Recorder {
  struct Task {
    Partition partition{};
    Instant deadline{};
    Route route{};
  };
  static constexpr RouteKind kKind = RouteKind::kWrite;

  Candidates candidates(const Step&, const Task&) const { return nodes; }
  void execute(Step&, const Task&) { ++executed; }
  ForwardRequest message(const Task& task, const RequestHeader& header) {
    sent_to.push_back(*task.route.at);
    last = header;
    return {header, {}};
  }
  void retry(Step& step, Task task) {
    not_before = task.route.not_before;
    router.route(step, *this, std::move(task));
  }
  void fail(Step&, const Task& task, Outcome outcome) {
    failures.emplace_back(outcome, task.route.why);
  }

  Router& router;
  Candidates nodes{};
  int executed = 0;
  std::vector<NodeIndex> sent_to{};
  RequestHeader last{};
  Instant not_before{};
  std::vector<std::pair<Outcome, std::string>> failures{};
};

struct OtherKind : Recorder {
  static constexpr RouteKind kKind = RouteKind::kStrict;
};

class RouterTest : public testing::Test {
 protected:
  using Nodes = std::vector<NodeIndex>;
  using Failures = decltype(Recorder::failures);

  void start(const Route& route = {}, std::int64_t timeout_ms = 1000) {
    node_.step([&](Step& step) {
      router_.route(step, kind_, {Partition{0}, node_.in_ms(timeout_ms), route});
    });
  }
  template <typename Kind = Recorder>
  bool is_awaited_from(NodeIndex from) {
    bool is_found = false;
    node_.step([&](Step& step) {
      is_found = router_.on_reply<Kind>(step.now, from, kind_.last.request) != nullptr;
    });
    return is_found;
  }
  void reject(const std::string& why, Retry retry = Retry::kElsewhere) {
    ASSERT_TRUE(is_awaited_from(kind_.sent_to.back()));
    node_.step([&](Step& step) {
      router_.on_rejected(step, kind_, router_.finish<Recorder>(kind_.last.request), why, retry);
    });
  }
  void disconnect_first() {
    kind_.nodes = {b_};
    node_.step([&](Step& step) { router_.on_peer_down(step, a_); });
  }
  // Returns how many messages were sent.
  std::size_t run_ms(std::int64_t ms) {
    std::size_t sent = 0;
    for (; ms > 0; ms -= 100) {
      node_.pass_ms(100);
      sent += node_.step([&](Step& step) { router_.expire(step); }).messages.size();
    }
    return sent;
  }

  sim::NodeAlone node_;
  const NodeIndex self_ = node_.node(0);
  const NodeIndex a_ = node_.node(1);
  const NodeIndex b_ = node_.node(2);
  Router router_{node_.peer_states(), 100, 2};
  Recorder kind_{router_, {a_, b_}};
};

TEST_F(RouterTest, WhatIsNotAppliedGoesToEachCandidateOnce) {
  start();
  reject("first");
  reject("second");
  EXPECT_EQ(kind_.sent_to, (Nodes{a_, b_}));
  EXPECT_EQ(kind_.failures, (Failures{{Outcome::kNotApplied, "second"}}));
  EXPECT_EQ(router_.forwarded(RouteKind::kWrite), 0U);
  EXPECT_EQ(router_.next_deadline(), kNever);
}

TEST_F(RouterTest, ThisNodeIsACandidateLikeAnyOther) {
  kind_.nodes = {a_, self_};
  start();
  reject("no");
  EXPECT_EQ(kind_.executed, 1);
  EXPECT_EQ(kind_.sent_to, Nodes{a_});
}

TEST_F(RouterTest, NothingIsSentAfterItsDeadline) {
  start();
  node_.pass_ms(1000);
  reject("no");
  EXPECT_EQ(kind_.sent_to, Nodes{a_});
  EXPECT_EQ(kind_.failures, (Failures{{Outcome::kNotApplied, "no"}}));
}

TEST_F(RouterTest, AWriteOfUnknownOutcomeIsNeverSentAgain) {
  start();
  disconnect_first();
  start();
  run_ms(1000);
  EXPECT_EQ(kind_.sent_to, (Nodes{a_, b_})) << "each once";
  EXPECT_EQ(kind_.failures,
            (Failures{{Outcome::kUnknown, "the connection to " + node_.id(1) + " broke"},
                      {Outcome::kUnknown, node_.id(2) + " did not answer in time"}}));
}

TEST_F(RouterTest, AReadOfUnknownOutcomeIsSentAgain) {
  start({.is_idempotent = true});
  disconnect_first();
  EXPECT_EQ(kind_.sent_to, (Nodes{a_, b_}));
  EXPECT_EQ(kind_.failures, Failures{});
}

TEST_F(RouterTest, ANodeInBetweenRetriesNothing) {
  start({.from = b_});
  reject("no");
  start({.from = b_, .is_idempotent = true});
  disconnect_first();
  EXPECT_EQ(kind_.sent_to, (Nodes{a_, a_}));
  ASSERT_EQ(kind_.failures.size(), 2U);
  EXPECT_EQ(kind_.failures[0].first, Outcome::kNotApplied);
  EXPECT_EQ(kind_.failures[1].first, Outcome::kUnknown);
}

TEST_F(RouterTest, ABusyNodeIsAskedUntilTheDeadlineAndASuccessorIsSoughtForAWhile) {
  start({}, 30'000);
  reject("busy", Retry::kSameNode);
  EXPECT_GT(kind_.not_before, node_.in_ms(0));
  node_.pass_ms(20'000);
  reject("busy", Retry::kSameNode);
  reject("gone", Retry::kSuccessor);
  EXPECT_EQ(kind_.sent_to, (Nodes{a_, a_, a_, a_}));
  node_.pass_ms(9000);
  reject("gone", Retry::kSuccessor);
  EXPECT_EQ(kind_.failures, (Failures{{Outcome::kNotApplied, "gone"}}));
}

TEST_F(RouterTest, AReplyCountsOnlyFromTheNodeAndForTheKindThatWasAsked) {
  start();
  EXPECT_FALSE(is_awaited_from(b_));
  EXPECT_FALSE(is_awaited_from<OtherKind>(a_));
  EXPECT_TRUE(is_awaited_from(a_));
}

TEST_F(RouterTest, APatientRequestIsAwaitedWhileItsPeerAnswersProbes) {
  start({.is_probed = true, .is_patient = true});
  for (int second = 0; second < 20; ++second) {
    EXPECT_EQ(run_ms(1000), 1U);
    ASSERT_TRUE(is_awaited_from(a_));
    node_.step([&](Step& step) { router_.extend(step.now, kind_.last.request, Instant{}); });
  }
  run_ms(Router::kMuteMs);
  ASSERT_EQ(kind_.failures.size(), 1U);
  EXPECT_EQ(kind_.failures[0].first, Outcome::kUnknown);
}

TEST_F(RouterTest, OnlyWhatAnotherAttemptMayApplyIsClassifiedAsRejected) {
  using Verdict = Router::Verdict;
  const auto of_write = [](Outcome outcome, absl::StatusCode code) {
    return Router::classify(WriteResult{outcome, code, "", {}, {}, 0});
  };
  EXPECT_EQ(of_write(Outcome::kNotApplied, absl::StatusCode::kUnavailable), Verdict::kRejected);
  EXPECT_EQ(of_write(Outcome::kNotApplied, absl::StatusCode::kAborted), Verdict::kFinal);
  EXPECT_EQ(of_write(Outcome::kUnknown, absl::StatusCode::kUnavailable), Verdict::kFinal);
  EXPECT_EQ(Router::classify(unavailable("busy")), Verdict::kRejected);
  EXPECT_EQ(Router::classify(failed(RedisFailure::kLost, "")), Verdict::kLost);
  EXPECT_EQ(Router::classify(failed(RedisFailure::kLonger, "")), Verdict::kInProgress);
  EXPECT_EQ(Router::classify(failed(RedisFailure::kTooFew, "")), Verdict::kFinal);
  EXPECT_EQ(Router::classify(RedisReply::error("TRYAGAIN says a script")), Verdict::kFinal);
  EXPECT_EQ(Router::classify(RedisReply::of(static_cast<std::int64_t>(RedisFailure::kRefused))),
            Verdict::kFinal);
}

TEST_F(RouterTest, ARepeatIsDroppedAndWhatWaitedOutAPauseIsStale) {
  const auto accept = [&](NodeIndex from, std::uint64_t request) {
    std::optional<Router::Arrival> arrival;
    node_.step([&](Step& step) { arrival = router_.accept(step.now, from, {request, 1000}); });
    return arrival;
  };
  run_ms(100);
  EXPECT_EQ(accept(a_, 1).value().deadline, node_.in_ms(1000));
  EXPECT_FALSE(accept(a_, 1).has_value());
  EXPECT_FALSE(accept(b_, 1).value().is_stale);
  node_.pass_ms(Router::kPauseMs + 1);
  EXPECT_TRUE(accept(a_, 2).value().is_stale);
  run_ms(100);
  EXPECT_FALSE(accept(a_, 3).value().is_stale);
  EXPECT_EQ(router_.remembered(), 2U);
}

}  // namespace
}  // namespace kv::router_test
