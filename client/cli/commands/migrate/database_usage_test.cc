#include "client/cli/commands/migrate/database_usage.h"

#include <gtest/gtest.h>

namespace kv::cli::migrate::database_usage_test {
namespace {

// A cache of 1,000 bytes on two nodes, which have evicted keys before the copy.
class WatchedDatabase : public ::testing::Test {
 protected:
  WatchedDatabase() {
    for (const char* id : {"n1", "n2"})
      nodes_.push_back(
          {.id = id,
           .report = client::NodeReport{.uptime_ms = 500'000, .databases = {{"redis0", 0, 7}}}});
    EXPECT_EQ(after_a_second(), kOk);
  }

  client::NodeReport::Database& at(std::size_t node) { return nodes_[node].report->databases[0]; }

  void restart(std::size_t node) {
    nodes_[node].report->uptime_ms = 0;
    at(node).evicted_keys = 0;
  }

  // The state also goes through its text, as it does when a migration is resumed.
  ExitCode after_a_second() {
    for (client::NodeStatus& node : nodes_)
      if (node.report.has_value()) node.report->uptime_ms += 1000;
    usage_ = DatabaseUsage::decode(usage_.encode());
    usage_.observe(bucket_, nodes_, now_ms_ += 1000);
    const std::optional<Fatal> error = usage_.verify("redis0");
    return error.has_value() ? error->code : kOk;
  }

  client::Bucket bucket_{.name = "redis0", .max_bytes = 1000, .eviction = "allkeys-lru"};
  std::vector<client::NodeStatus> nodes_;
  std::int64_t now_ms_ = 1'000'000;
  DatabaseUsage usage_;
};

TEST_F(WatchedDatabase, AnEvictionAtAnyNodeFailsEvenIfTheLimitIsThenRemoved) {
  ++at(1).evicted_keys;
  EXPECT_EQ(after_a_second(), kRefused);
  bucket_.max_bytes = 0;
  EXPECT_EQ(after_a_second(), kRefused);
}

TEST_F(WatchedDatabase, ARestartDoesNotHideEvictions) {
  restart(0);
  at(0).evicted_keys = 7;
  EXPECT_EQ(after_a_second(), kRefused);
}

TEST_F(WatchedDatabase, LostCountersDoNotMatterFarBelowTheLimit) {
  usage_.count("key", 100);
  restart(0);
  nodes_[1].report.reset();
  EXPECT_EQ(after_a_second(), kOk);
}

TEST_F(WatchedDatabase, LostCountersLeaveTheOutcomeUnknownNearTheLimit) {
  usage_.count("key", 950);
  const client::NodeStatus node = nodes_[1];
  nodes_[1].report.reset();
  EXPECT_EQ(after_a_second(), kUnknown);
  nodes_[1] = node;
  EXPECT_EQ(after_a_second(), kOk);
  restart(0);
  EXPECT_EQ(after_a_second(), kUnknown);
}

TEST_F(WatchedDatabase, BeingOverTheLimitFailsOnlyWithEviction) {
  at(0).used_bytes = 1001;
  EXPECT_EQ(after_a_second(), kRefused);
  bucket_.eviction.clear();
  EXPECT_EQ(after_a_second(), kOk);
  usage_.note_full();
  EXPECT_EQ(after_a_second(), kRefused);
}

}  // namespace
}  // namespace kv::cli::migrate::database_usage_test
