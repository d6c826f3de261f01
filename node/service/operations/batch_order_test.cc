#include "node/service/operations/batch_order.h"

#include <gtest/gtest.h>

#include "absl/strings/str_join.h"

namespace kv::batch_order_test {
namespace {

class BatchOrderTest : public testing::Test {
 protected:
  v1::PutRequest& put(const char* key) {
    v1::PutRequest& added = *request_.add_operations()->mutable_put();
    added.set_key(key);
    return added;
  }
  void del(const char* key) { request_.add_operations()->mutable_delete_()->set_key(key); }
  void get(const char* key) { request_.add_operations()->mutable_get()->set_key(key); }
  v1::UpdateRequest& update(const char* field) {
    v1::UpdateRequest& added = *request_.add_operations()->mutable_update();
    added.mutable_leaf()->add_path(field);
    return added;
  }

  // These two return the places of the operations that start as a result.
  std::string plan(PolicyKind kind) {
    order_.emplace(request_).plan({{"", kind}});
    return started();
  }
  std::string answer(int place) {
    order_->on_answered(place);
    return started();
  }

 private:
  std::string started() {
    std::vector<int> places;
    for (; order_->next().has_value(); order_->pop_next()) places.push_back(*order_->next());
    return absl::StrJoin(places, " ");
  }

  v1::BatchRequest request_;
  std::optional<BatchOrder> order_;
};

TEST_F(BatchOrderTest, GetsAndWritesWaitForEachOther) {
  put("a");
  get("a");
  get("a");
  del("a");
  for (const PolicyKind kind : {PolicyKind::kLww, PolicyKind::kStrict, PolicyKind::kRedis}) {
    EXPECT_EQ(plan(kind), "0");
    EXPECT_EQ(answer(0), "1 2");
    EXPECT_EQ(answer(2), "");
    EXPECT_EQ(answer(1), "3");
  }
}

TEST_F(BatchOrderTest, APlainWriteIsNotOvertakenAtAnotherCoordinator) {
  put("a");
  del("a");
  EXPECT_EQ(plan(PolicyKind::kLww), "0");
}

TEST_F(BatchOrderTest, ConditionalWritesRunOneAtATime) {
  for (int i = 0; i < 3; ++i) put("a").set_condition(v1::IF_ABSENT);
  EXPECT_EQ(plan(PolicyKind::kStrict), "0");
  EXPECT_EQ(answer(0), "1");
}

TEST_F(BatchOrderTest, AdditionsToAStrictKeyShareARound) {
  for (int i = 0; i < 3; ++i) update("").set_add(1);
  EXPECT_EQ(plan(PolicyKind::kStrict), "0 1 2");
}

TEST_F(BatchOrderTest, AnOperationOnAWholeKeyIsOrderedWithThoseOnItsLeaves) {
  update("v").set_put("restored");
  get("");
  EXPECT_EQ(plan(PolicyKind::kRedis), "0");
  EXPECT_EQ(answer(0), "1");
}

TEST_F(BatchOrderTest, LeavesOfDifferentPoliciesAreOrderedSeparately) {
  for (const char* leaf_policy : {"register", "register", "flag"}) {
    v1::UpdateRequest& added = update("a");
    added.mutable_leaf()->set_policy(leaf_policy);
    added.set_remove(true);
  }
  EXPECT_EQ(plan(PolicyKind::kMap), "0 2");
}

TEST_F(BatchOrderTest, OfManyOverwritesOnlyTheLastWaits) {
  for (int i = 0; i < 5; ++i) put("a");
  EXPECT_EQ(plan(PolicyKind::kRegister), "0 1 2 3");
}

TEST_F(BatchOrderTest, OnlyOperationsOnItsKeyWaitForADeleteOfSiblings) {
  del("a");
  put("a");
  del("b");
  put("b");
  put("b");
  EXPECT_EQ(plan(PolicyKind::kSiblings), "0 2");
  EXPECT_EQ(answer(2), "3 4");
  EXPECT_EQ(answer(0), "1");
}

TEST_F(BatchOrderTest, PutsOfARegisterWaitForEachOtherButThoseOfAMaxDoNot) {
  put("a");
  put("a");
  get("a");
  EXPECT_EQ(plan(PolicyKind::kRegister), "0");
  EXPECT_EQ(plan(PolicyKind::kMax), "0 1");
  EXPECT_EQ(answer(1), "");
  EXPECT_EQ(answer(0), "2");
}

TEST_F(BatchOrderTest, FieldsOfAMapAreOrderedSeparately) {
  update("visits").set_remove(true);
  update("visits").set_add(1);
  update("city").set_put("London");
  EXPECT_EQ(plan(PolicyKind::kMap), "0 2");
  EXPECT_EQ(answer(0), "1");
}

}  // namespace
}  // namespace kv::batch_order_test
