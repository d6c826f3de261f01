// A replica that is in the coordinator's state answers a get with "same", and any other in full.
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "node/core/testing/cluster.h"

namespace kv::same_answers_test {
namespace {

class SameAnswers : public testing::Test, public sim::Observer {
 protected:
  SameAnswers() {
    sim::ClusterOptions options;
    options.partitions = 1;
    options.voted_format = options.core.format = kLatestFormat;
    cluster_.emplace(options, this).run_for(4000);
  }

  void put(std::size_t node, const std::string& value, sim::WriteOptions options = {}) {
    ASSERT_EQ(cluster_->clients().write_now(node, "k", value, std::move(options)).outcome,
              Outcome::kApplied);
    cluster_->run_for(20);
  }

  // Returns the value, followed by how the other replicas have answered.
  std::string get(Level level) {
    answers_.clear();
    const ClientReadReply reply = cluster_->clients().read_now(0, "k", level);
    if (reply.code != absl::StatusCode::kOk) return reply.message;
    const auto& versions = reply.items.at(0).versions;
    return (versions.empty() ? "none" : versions.front().value.value()) + answers_;
  }

  void on_event(std::size_t /*node*/, std::size_t /*shard*/, const Event& event) override {
    const auto* heard = std::get_if<FromPeer>(&event);
    const auto* reply = heard != nullptr ? std::get_if<ReadReply>(&heard->message.body) : nullptr;
    if (reply != nullptr) answers_ += reply->is_same ? " same" : " full";
  }

  std::optional<sim::Cluster> cluster_;
  std::string answers_;
};

TEST_F(SameAnswers, EqualReplicasSendNoObjectExceptAtAll) {
  EXPECT_EQ(get(Level::kQuorum), "none same");
  put(0, "first");
  EXPECT_EQ(get(Level::kOne), "first");
  EXPECT_EQ(get(Level::kQuorum), "first same");
  EXPECT_EQ(get(Level::kAll), "first full full");
}

TEST_F(SameAnswers, TheTokenIsThatOfFullAnswers) {
  put(1, "first");
  put(2, "second");
  const Token full = cluster_->clients().read_now(0, "k", Level::kAll).items.at(0).token;
  EXPECT_EQ(cluster_->clients().read_now(0, "k", Level::kQuorum).items.at(0).token, full);
  EXPECT_EQ(cluster_->clients().read_now(0, "k", Level::kOne).items.at(0).token, full);
}

TEST_F(SameAnswers, AReplicaThatIsAheadAnswersInFull) {
  put(0, "first");
  for (const std::size_t from : {1U, 2U})
    cluster_->network().hold(
        from, 0, [](const Message& each) { return !std::holds_alternative<ReadReply>(each.body); });
  put(1, "second");
  EXPECT_EQ(get(Level::kQuorum), "second full");
}

TEST_F(SameAnswers, AValueThatExpiresIsComparedInFull) {
  sim::WriteOptions options;
  options.ttl_ms = 60'000;
  put(0, "brief", options);
  EXPECT_EQ(get(Level::kQuorum), "brief full");
}

}  // namespace
}  // namespace kv::same_answers_test
