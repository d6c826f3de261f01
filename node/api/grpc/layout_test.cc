// Where clients are told that keys are.
#include "node/service/cluster/layout.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "absl/strings/str_cat.h"
#include "node/api/grpc/testing/service_in_process.h"
#include "node/base/hash.h"

namespace kv::layout_test {
namespace {

class LayoutTest : public ::testing::Test {
 protected:
  template <typename Response, typename Method, typename Request>
  Response ask(Method method, const Request& request) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(30));
    Response response;
    const grpc::Status status = (service_.admin().*method)(&context, request, &response);
    EXPECT_TRUE(status.ok()) << status.error_message();
    return response;
  }
  v1::LayoutResponse layout(std::uint64_t known = 0) {
    v1::LayoutRequest request;
    request.set_known(known);
    return ask<v1::LayoutResponse>(&v1::Admin::Stub::Layout, request);
  }

  // Something that the bucket's policy takes; buckets have the names of their policies.
  v1::Dot write(const std::string& bucket, const std::string& key) {
    if (bucket == "default" || bucket == "siblings") {
      v1::PutRequest put;
      put.set_bucket(bucket);
      put.set_key(key);
      return service_.put(put).second.dot();
    }
    v1::UpdateRequest update;
    update.set_bucket(bucket);
    update.set_key(key);
    if (bucket == "counter") update.set_add(1);
    if (bucket == "set") {
      update.mutable_leaf()->set_element("e");
      update.set_present(true);
    }
    if (bucket == "map") {
      update.mutable_leaf()->add_path("field");
      update.mutable_leaf()->set_policy("register");
      update.set_put("v");
    }
    const auto [status, response] = service_.update(update);
    EXPECT_TRUE(status.ok()) << status.error_message();
    return response.dot();
  }

  // Where the write has landed.
  std::uint32_t partition_of(const v1::Dot& dot) {
    v1::HoldsRequest request;
    *request.add_dots() = dot;
    const auto holds = ask<v1::HoldsResponse>(&v1::Admin::Stub::Holds, request);
    EXPECT_TRUE(holds.held(0).applied());
    return holds.held(0).partition();
  }

  ServiceInProcess service_;
};

TEST_F(LayoutTest, KeysOfEveryPolicyAreWhereItSays) {
  for (const char* policy : {"siblings", "counter", "set", "map"})
    ASSERT_TRUE(service_.create_bucket(policy, policy).first.ok()) << policy;
  const v1::LayoutResponse layout = this->layout();
  ASSERT_EQ(layout.buckets_size(), 5) << "these and the default one";
  for (const auto& bucket : layout.buckets()) {
    std::set<std::uint32_t> partitions;
    for (int i = 0; i < 30; ++i) {
      const std::string key = absl::StrCat("key", i);
      const std::uint32_t partition = partition_of(write(bucket.name(), key));
      const std::uint64_t hash = stable_hash(absl::StrCat(bucket.prefix(), key, bucket.suffix()));
      EXPECT_EQ(hash % layout.partitions(), partition) << bucket.name() << " " << key;
      partitions.insert(partition);
    }
    EXPECT_EQ(partitions.size(), layout.partitions()) << bucket.name();
  }
}

TEST_F(LayoutTest, WhoHasItGetsItAgainOnlyWhenItHasChanged) {
  const v1::LayoutResponse first = layout();
  EXPECT_EQ(first.id(), "n1");
  EXPECT_EQ(first.members_size(), 1);
  const v1::LayoutResponse same = layout(first.version());
  EXPECT_EQ(same.version(), first.version());
  EXPECT_EQ(same.id(), "n1");
  EXPECT_EQ(same.members_size(), 0);
  ASSERT_TRUE(service_.create_bucket("new", "lww").first.ok());
  EXPECT_EQ(layout(first.version()).buckets_size(), 2);
}

}  // namespace
}  // namespace kv::layout_test
