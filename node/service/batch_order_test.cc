#include "node/service/batch_order.h"

#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"

namespace kv {
namespace {

// "place@round" of each operation, in the order in which they start.
std::string steps_of(const v1::BatchRequest& request) {
  std::string text;
  for (const BatchStep step : order_batch(request))
    absl::StrAppend(&text, text.empty() ? "" : " ", step.place, "@", step.round);
  return text;
}

TEST(BatchOrder, RepeatedOperationsAndOtherKeysShareARound) {
  v1::BatchRequest request;
  request.add_operations()->mutable_put()->set_key("a");
  request.add_operations()->mutable_put()->set_key("a");
  request.add_operations()->mutable_delete_()->set_key("b");
  EXPECT_EQ(steps_of(request), "0@0 1@0 2@0");
}

TEST(BatchOrder, AnotherKindOfOperationOnTheKeyWaits) {
  v1::BatchRequest request;
  for (const char* key : {"a", "b"}) {
    request.add_operations()->mutable_delete_()->set_key(key);
    request.add_operations()->mutable_put()->set_key(key);
  }
  v1::GetRequest& get = *request.add_operations()->mutable_get();
  get.set_key("a");
  get.set_bucket("default");
  EXPECT_EQ(steps_of(request), "0@0 2@0 1@1 3@1 4@2");
}

TEST(BatchOrder, FieldsOfAMapAreOrderedSeparately) {
  v1::BatchRequest request;
  const auto update = [&](const char* field) {
    v1::UpdateRequest* added = request.add_operations()->mutable_update();
    added->mutable_leaf()->add_path(field);
    return added;
  };
  update("visits")->set_remove(true);
  update("visits")->set_add(1);
  update("city")->set_put("London");
  EXPECT_EQ(steps_of(request), "0@0 2@0 1@1");
}

}  // namespace
}  // namespace kv
