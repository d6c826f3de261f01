// What the commands of one connection meet at the shards: limits, and the loss of an answer.
#include "node/api/resp/calls.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>

#include "node/messages/redis_failure.h"
#include "node/runtime/shard/clock.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv::resp_calls_test {
namespace {

struct CallsAtNode {
  explicit CallsAtNode(std::size_t nodes, const Shard::Options& options = {})
      : node(nodes, options) {}

  template <typename Call>
  static RedisReply answer_to(Call call) {
    const auto answer = std::make_shared<std::promise<RedisReply>>();
    call([answer](RedisReply reply) { answer->set_value(std::move(reply)); });
    return answer->get_future().get();
  }
  static storage::Bucket database(int number) {
    storage::Bucket whole{PolicyKind::kRedis, redis_database(number)};
    whole.layout = BucketLayout::kSingle;
    return whole;
  }

  const std::atomic<bool> is_stopping{false};
  const std::function<bool()> is_connected = [] { return true; };
  ShardsInMemory node;
  RedisCalls calls{
      {node.shards(), node.ring(), node.operations().buckets()}, Level::kOne, is_stopping};
};

TEST(RedisCalls, OnlyTheNamesOfDatabasesHaveNumbers) {
  for (int i = 0; i < kRedisDatabases; ++i) EXPECT_EQ(number_of_database(redis_database(i)), i);
  for (const char* name : {"redis", "redis16", "redis01", "redis-0", "redis+1", "redis1x", "1"})
    EXPECT_EQ(number_of_database(name), std::nullopt) << name;
}

TEST(RedisCalls, AFullNodeRejectsNothingThatAConnectionWaitsFor) {
  using Done = RedisCalls::Done;
  Shard::Options full_queue;
  full_queue.max_queued_requests = 0;
  Shard::Options full_core;
  full_core.core.max_pending = 0;
  for (const Shard::Options& options : {full_queue, full_core}) {
    CallsAtNode at(1, options);
    const RedisCalls& calls = at.calls;
    const storage::Bucket database = CallsAtNode::database(0);
    const Instant until = after_ms(monotonic_now(), 60'000);
    const std::vector<std::function<void(Done)>> all = {
        [&](const Done& done) { calls.keep_script("sha1", "return 1", done); },
        [&](const Done& done) { calls.find_script("sha1", done); },
        [&](const Done& done) { calls.count_confirmed(database, until, done); },
        [&](const Done& done) { calls.count_on_disk(database, until, done); },
        [&](const Done& done) {
          calls.list_keys(database, {}, 10).start([done](const RedisCalls::KeyPage& page) {
            done(page.error);
          });
        }};
    for (const auto& call : all)
      EXPECT_THAT(CallsAtNode::answer_to(call).text, testing::StartsWith("TRYAGAIN"));
    at.calls.set_connection(1, at.is_connected);
    for (const auto& call : all) {
      const RedisReply reply = CallsAtNode::answer_to(call);
      EXPECT_FALSE(reply.is_error()) << reply.text;
    }
    const auto publish = [&](const Done& done) { calls.publish("c", "m", done); };
    EXPECT_FALSE(CallsAtNode::answer_to(publish).is_error()) << "subscribers would miss it";
  }
}

TEST(RedisCalls, OnlyACommandWithPartsGoesOnAfterAnUnknownOutcome) {
  for (const bool has_parts : {false, true}) {
    CallsAtNode at(3);
    at.node.set_all_peers_up();
    at.calls.set_connection(1, at.is_connected);
    at.calls.set_has_parts(has_parts);
    storage::Bucket database = CallsAtNode::database(0);
    for (int i = 1; at.node.ring().replicas(at.calls.partition_of(database, "k"))[0].value == 0;
         ++i)
      database = CallsAtNode::database(i);  // another node is its primary
    const RedisReply next = CallsAtNode::answer_to([&](const RedisCalls::Done& done) {
      at.calls.run(database, {"SET", "k", "first"}, [&, done](const RedisReply& first) {
        EXPECT_EQ(failure_of(first), RedisFailure::kLost) << first.text;
        at.calls.run(database, {"SET", "k", "next"}, done);
      });
      for (const auto& shard : at.node.shards().all())
        for (const NodeIndex peer : {NodeIndex{1}, NodeIndex{2}}) shard->post(PeerDown{peer});
    });
    EXPECT_THAT(next.text, testing::HasSubstr(has_parts ? "OK" : "order of its connection"));
  }
}

}  // namespace
}  // namespace kv::resp_calls_test
