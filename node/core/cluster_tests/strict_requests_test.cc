// The request ids of a busy strict key in format 3. Request number N adds 1, so its answer must be N,
// however often and wherever it is sent.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "node/core/testing/cluster.h"
#include "node/replica/requests/strict_archive.h"

namespace kv::sim::strict_requests_test {
namespace {

class StrictRequests : public ::testing::Test {
 protected:
  static constexpr char kKey[] = "strict:serial";
  static constexpr std::int64_t kWindowMs = 60'000;

  StrictRequests() {
    options_.partitions = 1;
    options_.voted_format = options_.core.format = kRequestsFormat;
    options_.core.recovers_votes = true;
    options_.core.requests.window_ms = kWindowMs;
  }
  void start() { cluster_.emplace(options_).run_for(10'000); }
  std::size_t node(std::size_t place) {
    return cluster_->ring().replicas(Partition{0})[place].value;
  }

  static WriteOptions request(int number, bool is_first = false) {
    return {.token = {},
            .request_id = std::to_string(number),
            .is_first_attempt = is_first,
            .adds = true};
  }
  void expect_numbers(std::size_t at, int first, int last, bool is_first = false) {
    for (int number = first; number <= last; ++number) {
      const WriteResult result =
          cluster_->clients().write_now(at, kKey, "1", request(number, is_first));
      ASSERT_EQ(result.sum, number) << result.message;
    }
  }
  void change(ClientChange asked) {
    asked.deadline = after_ms(cluster_->now(), 5000);
    cluster_->clients().change(0, std::move(asked));
    cluster_->run_for(5000);
  }

  ClusterOptions options_;
  std::optional<Cluster> cluster_;
};

TEST_F(StrictRequests, AllAreRememberedForTheWindowWhileTheVersionStaysSmall) {
  start();
  for (int number = 1; number <= 200; ++number) {
    expect_numbers(node(0), number, number);
    const Object object = cluster_->inspect().object(node(0), cluster_->keys().place(kKey));
    ASSERT_LE(object.versions.at(0).lineage->requests.size(),
              options_.core.requests.archive_batch + 1);
  }
  cluster_->run_for(kWindowMs - 5000);
  expect_numbers(node(1), 1, 201);
  EXPECT_EQ(cluster_->clients().write_now(node(2), kKey, "2", request(1)).code,
            absl::StatusCode::kInvalidArgument);
  cluster_->run_for(2 * kWindowMs);
  for (std::size_t at = 0; at < 3; ++at) {
    EXPECT_EQ(cluster_->inspect().status(at).request_ids, 0U);
    EXPECT_EQ(cluster_->inspect().status(at).request_filter_bytes, 0U);
  }
}

TEST_F(StrictRequests, ManyAtOnceCountOnce) {
  start();
  std::vector<std::uint64_t> sent(1200);
  for (std::size_t i = 0; i < sent.size(); ++i)
    sent[i] = cluster_->clients().write(node(0), kKey, "1", request(1 + static_cast<int>(i % 600)));
  cluster_->run_for(1100);
  for (std::size_t i = 0; i < sent.size(); ++i)
    ASSERT_EQ(cluster_->clients().write_result(sent[i])->sum, 1 + static_cast<int>(i % 600));
}

TEST_F(StrictRequests, ACoordinatorThatMissedThemAsksTheOthers) {
  start();
  cluster_->network().cut(node(0), node(1));
  cluster_->network().hold(node(2), node(1), is_anti_entropy);
  expect_numbers(node(0), 1, 40);
  cluster_->processes().crash(node(0), Disk::kKept);
  cluster_->run_for(500);
  ASSERT_EQ(cluster_->inspect().status(node(1)).request_ids, 0U);
  expect_numbers(node(1), 41, 42);
  expect_numbers(node(1), 1, 20);
  expect_numbers(node(1), 21, 43, /*is_first=*/true);  // These were overtaken by their retries.
}

TEST_F(StrictRequests, SurviveTheLossOfEveryDiskInTurnAndARestart) {
  start();
  expect_numbers(0, 1, 40);
  for (std::size_t at = 0; at < 3; ++at) {
    cluster_->processes().crash(at, Disk::kWiped);
    cluster_->processes().start(at);
    cluster_->run_for(5000);
    ASSERT_EQ(cluster_->inspect().status(at).strict_waiting, 0U);
  }
  for (std::size_t at = 0; at < 3; ++at) cluster_->processes().stop(at);
  for (std::size_t at = 0; at < 3; ++at) cluster_->processes().start(at);
  cluster_->run_for(2000);
  expect_numbers(0, 1, 41);
}

TEST_F(StrictRequests, MoveWithTheirPartition) {
  options_.shards = {1, 1};
  options_.members = options_.n = 1;
  options_.core.votes = true;
  start();
  expect_numbers(0, 1, 40);
  ClientChange plan;
  plan.kind = ClientChange::Kind::kPlan;
  plan.change.adds.emplace_back().id = "n2";
  plan.change.removes = {"n1"};
  change(plan);
  ClientChange commit;
  commit.kind = ClientChange::Kind::kCommit;
  commit.version = cluster_->ring().version();
  change(commit);
  ASSERT_FALSE(cluster_->nodes().is_member(0));
  expect_numbers(1, 1, 41);
}

TEST_F(StrictRequests, AreNotForgottenBecauseOfOneWrongClock) {
  start();
  expect_numbers(node(0), 1, 40);
  for (const std::int64_t offset_ms : {3'600'000, 7'200'000, 0}) {
    cluster_->clocks().set_wall_offset(node(0), offset_ms);
    cluster_->run_for(2000);
  }
  expect_numbers(node(0), 1, 41);
}

TEST_F(StrictRequests, AreNotForgottenBeforeOtherClocksAreHeard) {
  start();
  expect_numbers(node(0), 1, 20);
  cluster_->processes().crash(node(2), Disk::kKept);
  cluster_->processes().crash(node(0), Disk::kKept);
  cluster_->clocks().set_wall_offset(node(0), 3'600'000);
  cluster_->processes().start(node(0));
  ASSERT_TRUE(cluster_->run_until(
      [&] { return cluster_->inspect().status(node(0)).peers[node(1)].up; }, 5000));
  expect_numbers(node(0), 1, 21);
}

TEST_F(StrictRequests, AtTheLimitNewOnesAreRejectedAndNoneIsForgotten) {
  options_.core.requests.most = options_.core.requests.archive_batch;
  start();
  const auto most = static_cast<int>(options_.core.requests.most + kMaxLineageRequests);
  expect_numbers(node(0), 1, most);
  const WriteResult rejected = cluster_->clients().write_now(node(0), kKey, "1", request(most + 1));
  EXPECT_EQ(rejected.outcome, Outcome::kNotApplied);
  EXPECT_EQ(rejected.code, absl::StatusCode::kResourceExhausted);
  expect_numbers(node(0), 1, 20);
  cluster_->run_for(2 * kWindowMs);
  expect_numbers(node(0), most + 1, most + 20);
}

TEST_F(StrictRequests, ThoseForgottenBeforeTheUpgradeAreNeverExecuted) {
  options_.voted_format = options_.core.format = 2;
  options_.core.votes = true;
  start();
  expect_numbers(0, 1, 20, /*is_first=*/true);
  ClientChange upgrade;
  upgrade.kind = ClientChange::Kind::kUpgrade;
  upgrade.known_formats = {{"n2", kLatestFormat}, {"n3", kLatestFormat}};
  change(upgrade);
  expect_numbers(0, 21, 60, /*is_first=*/true);
  expect_numbers(1, 5, 60);
  const WriteResult forgotten = cluster_->clients().write_now(2, kKey, "1", request(4));
  EXPECT_EQ(forgotten.outcome, Outcome::kUnknown);
  EXPECT_EQ(forgotten.code, absl::StatusCode::kFailedPrecondition);
  cluster_->run_for(2 * kWindowMs);
  expect_numbers(2, 61, 100);
}

}  // namespace
}  // namespace kv::sim::strict_requests_test
