// Reads of large values take turns.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "node/core/testing/cluster.h"

namespace kv::sim::large_reads_test {
namespace {

class LargeReads : public ::testing::Test {
 protected:
  static constexpr std::size_t kValueBytes = 100'000;
  using Ids = std::vector<std::uint64_t>;

  void begin(std::size_t nodes) {
    ClusterOptions options;
    options.shards.assign(nodes, 1);
    options.partitions = 1;
    options.core.read_window_bytes = 2 * kValueBytes;
    options.core.are_replies_full = [this](bool, std::size_t) { return are_buffers_full_; };
    cluster_.emplace(options);
    cluster_->run_for(5000);
    ASSERT_EQ(cluster_->clients().write_now(0, "large", value_).outcome, Outcome::kApplied);
    cluster_->run_for(1000);
  }
  Ids read_many(std::size_t node, Level level, const std::optional<Clock>& session = {}) {
    Ids ids(20);
    for (std::uint64_t& id : ids)
      id = cluster_->clients().read(node, "large", level, 1000, session);
    return ids;
  }
  std::ptrdiff_t ended(const Ids& ids, absl::StatusCode code = absl::StatusCode::kOk) {
    return std::ranges::count_if(ids, [&](std::uint64_t id) {
      const ClientReadReply* const reply = cluster_->clients().read_reply(id);
      return reply != nullptr && reply->code == code &&
             (code != absl::StatusCode::kOk || reply->items.at(0).versions.at(0).value == value_);
    });
  }

  const std::string value_ = std::string(kValueBytes, 'v');
  bool are_buffers_full_ = false;
  std::optional<Cluster> cluster_;
};

TEST_F(LargeReads, OnlyAWindowOfValuesIsOnItsWayAlsoToANodeWithoutAReplica) {
  for (std::size_t node = 0; node < 4; ++node) {
    begin(4);
    WriteOptions expiring;  // Otherwise equal replicas would send no value at all.
    expiring.ttl_ms = 3'600'000;
    ASSERT_EQ(cluster_->clients().write_now(0, "large", value_, expiring).outcome,
              Outcome::kApplied);
    cluster_->run_for(1000);
    std::vector<int> values(4);
    for (std::size_t from = 0; from < 4; ++from)
      cluster_->network().hold(from, node, [&values, from](const Message& message) {
        const auto* const reply = std::get_if<ReadReply>(&message.body);
        const bool has_value = reply != nullptr && !reply->object.versions.empty();
        values[from] += has_value ? 1 : 0;
        return has_value;
      });
    const Ids ids = read_many(node, Level::kQuorum);
    cluster_->run_for(30);
    EXPECT_EQ(std::ranges::max(values), 2) << node;
    EXPECT_EQ(cluster_->inspect().resource_use(node).reads, 20U);
    for (std::size_t from = 0; from < 4; ++from) cluster_->network().unclog(from, node);
    cluster_->run_for(100);
    EXPECT_EQ(ended(ids), 20) << node;
  }
}

TEST_F(LargeReads, ScansTakeTurnsToo) {
  for (std::size_t node = 0; node < 4; ++node) {
    begin(4);
    int values = 0;
    for (std::size_t from = 0; from < 4; ++from)
      cluster_->network().hold(from, node, [&values](const Message& message) {
        const auto* const reply = std::get_if<ScanChunkReply>(&message.body);
        return reply != nullptr && !reply->items.empty() && ++values > 0;
      });
    const ClientScan scan{
        0, Partition{0}, "", "", 10, 1000, Level::kQuorum, after_ms(cluster_->now(), 1000)};
    Ids ids(20);
    for (std::uint64_t& id : ids) id = cluster_->clients().scan(node, scan);
    cluster_->run_for(30);
    EXPECT_THAT(values, ::testing::AnyOf(2, 4)) << "two from each replica that is asked";
    for (std::size_t from = 0; from < 4; ++from) cluster_->network().unclog(from, node);
    cluster_->run_for(100);
    EXPECT_EQ(ended(ids), 20) << node;
  }
}

TEST_F(LargeReads, ASilentReplicaHoldsUpOnlyTheLevelThatNeedsIt) {
  begin(3);
  cluster_->network().block(2, 0, true);
  const Ids all = read_many(0, Level::kAll);
  const Ids scan{cluster_->clients().scan(0, Partition{0}, Level::kAll, 10, 1000)};
  const Ids quorum = read_many(0, Level::kQuorum);
  const Ids one = read_many(0, Level::kOne);
  cluster_->run_for(700);
  EXPECT_EQ(ended(quorum), 20);
  EXPECT_EQ(ended(one), 20);
  cluster_->run_for(400);
  EXPECT_EQ(ended(all, absl::StatusCode::kDeadlineExceeded), 2);
  EXPECT_EQ(ended(all, absl::StatusCode::kResourceExhausted), 18);
  EXPECT_EQ(ended(scan, absl::StatusCode::kDeadlineExceeded), 1) << "so its client continues";
}

TEST_F(LargeReads, AStaleSessionGivesUpItsTurn) {
  begin(3);
  cluster_->network().isolate(0);
  const Clock session{cluster_->clients().write_now(1, "large", value_).dot};
  cluster_->run_for(100);
  const Ids stale = read_many(0, Level::kOne, session);
  const Ids plain = read_many(0, Level::kOne);
  cluster_->run_for(30);
  EXPECT_EQ(ended(plain), 20);
  cluster_->run_for(1000);
  EXPECT_EQ(ended(stale, absl::StatusCode::kUnavailable), 20);

  const Ids healed = read_many(0, Level::kOne, session);
  cluster_->run_for(30);
  cluster_->network().heal_all();
  cluster_->run_for(1000);
  EXPECT_EQ(ended(healed), 20);
}

TEST_F(LargeReads, ASessionThatWaitsForSilentReplicasLetsOthersPass) {
  begin(3);
  for (const std::size_t other : {1U, 2U}) cluster_->network().block(other, 0, true);
  const Clock session{cluster_->clients().write_now(1, "large", value_).dot};
  for (int i = 0; i < 2; ++i) cluster_->clients().read(0, "large", Level::kOne, 30'000, session);
  cluster_->run_for(700);
  const Ids plain = read_many(0, Level::kOne);
  cluster_->run_for(1000);
  EXPECT_EQ(ended(plain), 20);
}

TEST_F(LargeReads, FullBuffersSlowThemAndNoSmallRead) {
  begin(3);
  are_buffers_full_ = true;
  const Ids ids = read_many(0, Level::kOne);
  EXPECT_EQ(cluster_->clients().read_now(0, "small", Level::kOne).code, absl::StatusCode::kOk);
  cluster_->run_for(30);
  EXPECT_THAT(ended(ids), ::testing::AnyOf(4, 5)) << "16 MB a second";
  are_buffers_full_ = false;
  cluster_->run_for(10);
  EXPECT_EQ(ended(ids), 20);
}

}  // namespace
}  // namespace kv::sim::large_reads_test
