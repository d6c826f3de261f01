#include "jepsen-style-tests/checkers/sequential/client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/shared/policies.h"

namespace kv::sequential::client_test {
namespace {

TEST(SequentialClient, UsesEveryOperationOfEveryPolicy) {
  Generator generator({});
  std::map<std::string, std::set<Verb>> verbs;
  std::map<std::string, std::set<std::string>> conditions;
  std::set<std::string> with_ttl;
  for (const Step& step : make_steps(1, 20)) {
    const Operation operation = generator.next(step);
    generator.on_answer(step, operation, {.token = "token"});
    verbs[operation.bucket.policy].insert(operation.verb);
    conditions[operation.bucket.policy].insert(operation.condition);
    if (operation.ttl_ms > 0) with_ttl.insert(operation.bucket.policy);
  }
  for (const std::string& policy : policies_that()) {
    if (policy == "redis") continue;
    SCOPED_TRACE(policy);
    const bool is_collection = policy == "set" || policy == "map";
    std::set expected{Verb::kScan, Verb::kDelete, is_collection ? Verb::kList : Verb::kGet};
    if (is_collection) expected.insert(Verb::kClear);
    if (policy != "counter") expected.insert(Verb::kPut);
    if (policy == "counter" || policy == "map" || policy == "strict") expected.insert(Verb::kAdd);
    EXPECT_EQ(verbs[policy], expected);
    EXPECT_EQ(conditions[policy].contains("if_current"), !is_collection);
    EXPECT_EQ(with_ttl.contains(policy), policy_named(policy).values_expire);
  }
}

TEST(SequentialClient, UsesWhatFormat4AddsOnlyIfAsked) {
  for (const bool is_asked : {false, true}) {
    const Settings settings{
        .in_session = true, .uses_format_4 = is_asked, .has_private_buckets = is_asked};
    Generator generator(settings);
    std::map<std::string, bool> used;
    for (const Step& step : make_steps(1, 20, settings)) {
      const Operation operation = generator.next(step);
      generator.on_answer(step, operation, {});
      used["touch"] |= operation.verb == Verb::kTouch;
      used["has"] |= operation.verb == Verb::kHas;
      used["size"] |= operation.verb == Verb::kSize;
      used["bucket TTL"] |= operation.verb == Verb::kSetBucketTtl;
      used["delete bucket"] |= operation.verb == Verb::kDeleteBucket;
      used["if exists"] |= operation.condition == "if_exists";
      used["reverse"] |= operation.is_reverse;
      used["scan in a session"] |= operation.verb == Verb::kScan && operation.in_session;
      used["window"] |= operation.bucket.holds_numbers() && operation.ttl_ms > 0;
    }
    EXPECT_THAT(used, testing::Each(testing::Pair(testing::_, is_asked)));
  }
}

TEST(SequentialClient, SendsExpiryTimesAndKeepsThemInAModify) {
  Generator generator({.has_absolute_expiry = true});
  std::size_t absolute = 0;
  std::size_t kept = 0;
  for (const Step& step : make_steps(1, 20)) {
    const Operation operation = generator.next(step);
    generator.on_answer(step, operation,
                        {.values = {"a", "b"}, .token = "token", .expires_ms = {9, 7}});
    absolute += operation.is_ttl_absolute ? 1U : 0U;
    if (operation.kept_expiry_ms == 0) continue;
    ++kept;
    EXPECT_EQ(operation.kept_expiry_ms, 9);
    EXPECT_EQ(operation.condition, "if_current");
  }
  EXPECT_GT(absolute, 0U);
  EXPECT_GT(kept, 0U);
}

TEST(SequentialClient, FailsOnAServerThatStoresNothing) {
  const Report report = run_client(make_steps(1, 1), {}, [](const Operation&) { return Answer{}; });
  EXPECT_THAT(report.violation, testing::HasSubstr("but one server gives"));
}

TEST(SequentialClient, FailsOnAServerThatRejectsEverything) {
  const auto reject = [](const Operation&) { return Answer{.code = "UNAVAILABLE"}; };
  EXPECT_THAT(run_client(make_steps(1, 1), {}, reject).violation, testing::HasSubstr("only 0 of"));
}

}  // namespace
}  // namespace kv::sequential::client_test
