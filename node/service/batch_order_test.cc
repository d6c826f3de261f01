#include "node/service/batch_order.h"

#include <gtest/gtest.h>

#include "absl/strings/str_join.h"

namespace kv {
namespace {

class BatchOrderTest : public testing::Test {
 protected:
  void put(const char* key) { request_.add_operations()->mutable_put()->set_key(key); }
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

TEST_F(BatchOrderTest, PlainLwwOperationsAllStartAtOnce) {
  put("a");
  del("a");
  put("a");
  get("a");
  EXPECT_EQ(plan(PolicyKind::kLww), "0 1 2 3");
}

TEST_F(BatchOrderTest, OnlyOperationsOnItsKeyWaitForADeleteOfSiblings) {
  del("a");
  put("a");
  del("b");
  put("b");
  get("b");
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
}  // namespace kv
