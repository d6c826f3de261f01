// A bucket that is dropped while one node does not hear of it, and remembers it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::bucket_drop_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

TEST(BucketDrop, TheNameIsFreeOnceEveryNodeHasConfirmed) {
  DirectCluster cluster;
  const auto put = [&](const std::string& id) {
    return cluster.at(id)({"--bucket", "carts", "--level", "one", "put", "k", "v"});
  };
  ASSERT_EQ(cluster.kv()({"bucket", "create", "carts", "--policy", "lww"}).code, 0);
  for (const Node& node : cluster.nodes()) ASSERT_EQ(put(node.id).code, 0);

  cluster.pause("n3");
  ASSERT_TRUE(eventually([&] {
    const Json status = cluster.status_of("n1");
    return !status.is_null() && status.at("peers").at(1).at("unreachable_ms") > 0;
  }));
  cluster.await_unheard("n2", "n3");
  const Result dropped = cluster.at("n1")({"bucket", "drop", "carts"});
  EXPECT_EQ(dropped.code, 0) << dropped;
  EXPECT_THAT(dropped.err, AllOf(HasSubstr("dropped carts and its 1 keys"),
                                 HasSubstr("its name is free once every node has confirmed")));
  EXPECT_EQ(put("n2").code, 2) << "n2 knew the bucket, and has heard that it is gone";
  const Result refused = cluster.at("n2")({"bucket", "create", "carts", "--policy", "max"});
  EXPECT_EQ(refused.code, 5) << refused;
  EXPECT_THAT(refused.err, HasSubstr("its name is free once every node has confirmed"));

  cluster.resume("n3");
  cluster.await_connected();
  ASSERT_TRUE(eventually([&] {
    return cluster.at("n2")({"bucket", "ls"}).err.empty();
  })) << "the nodes finish the deletion by themselves";
  const Result created = cluster.at("n2")({"bucket", "create", "carts", "--policy", "max"});
  EXPECT_EQ(created.code, 0) << created;
  // The policy of before would have taken it.
  const Result text = put("n3");
  EXPECT_EQ(text.code, 2) << text;
  EXPECT_THAT(text.err, Not(HasSubstr("no bucket")));
  EXPECT_EQ(cluster.at("n3")({"--bucket", "carts", "put", "k", "7"}).code, 0);
  EXPECT_EQ(cluster.at("n1")({"--bucket", "carts", "get", "k"}).out, "7");
}

}  // namespace
}  // namespace kv::e2e::bucket_drop_test
