#include "client/src/policies/retry_budget.h"

#include <gtest/gtest.h>

namespace kv::client::retry_budget_test {
namespace {

TEST(RetryBudget, GivesAShareOfTheCalls) {
  RetryBudget budget(0.25, 3);
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(budget.take());
  EXPECT_FALSE(budget.take()) << "the reserve is used up";
  int repeated = 0;
  for (int i = 0; i < 100; ++i) {
    budget.called();
    if (budget.take()) ++repeated;
  }
  EXPECT_EQ(repeated, 25);
  for (int i = 0; i < 1000; ++i) budget.called();
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(budget.take());
  EXPECT_FALSE(budget.take()) << "no more is saved up than the reserve";
}

TEST(RetryBudget, OfNothingIsNothing) {
  RetryBudget budget(0, 0);
  budget.called();
  EXPECT_FALSE(budget.take());
}

}  // namespace
}  // namespace kv::client::retry_budget_test
