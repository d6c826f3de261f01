#include "node/runtime/memory/budget.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <list>

#include "node/runtime/memory/heap_charge.h"

namespace kv::budget_test {
namespace {

// A budget of 100 MiB, which is enforced when the test says so.
class SmallBudget : public testing::Test {
 protected:
  static constexpr std::size_t kUnit = 1 << 20;
  using Names = std::vector<std::string>;

  MemoryAccount& client(const std::string& name, MemoryKind kind, std::size_t mib) {
    MemoryAccount& account = accounts_.emplace_back(budget_);
    account.set_owner([name] { return name; }, [this, name] { ended_.push_back(name); });
    account.set(kind, mib * kUnit);
    return account;
  }
  Names enforce() {
    budget_.enforce(now_);
    return std::exchange(ended_, {});
  }
  void wait_until_stalled() { now_ += std::chrono::hours(2); }

  MemoryBudget budget_{{.client_bytes = 100 * kUnit,
                        .reserved = {{"cache", 40 * kUnit}},
                        .lendable = {"cache", 30 * kUnit},
                        .patience = std::chrono::hours(1)}};
  std::list<MemoryAccount> accounts_;
  MemoryBudget::Clock::time_point now_ = MemoryBudget::Clock::now();
  Names ended_;
};

TEST_F(SmallBudget, ChargesWholeChunksAndGetsThemBack) {
  MemoryAccount& account = client("a", MemoryKind::kRedisCommands, 0);
  account.set(MemoryKind::kRedisCommands, MemoryAccount::kChunkBytes - 1);
  EXPECT_EQ(budget_.used(), 0U);
  account.add(MemoryKind::kRedisCommands, 2);
  account.set(MemoryKind::kTransactions, kUnit);
  EXPECT_EQ(budget_.used(), kUnit + MemoryAccount::kChunkBytes);
  EXPECT_EQ(budget_.used(MemoryKind::kTransactions), kUnit);
  accounts_.clear();
  EXPECT_EQ(budget_.used(), 0U);
}

TEST_F(SmallBudget, DisconnectsOnlyTheLargestAndLogsWhich) {
  client("small", MemoryKind::kSubscriptions, 10);
  MemoryAccount& large = client("large", MemoryKind::kTransactions, 85);
  EXPECT_EQ(enforce(), Names{}) << "it fits";
  large.set(MemoryKind::kTransactions, 95 * kUnit);
  testing::internal::CaptureStderr();
  EXPECT_EQ(enforce(), Names{"large"});
  EXPECT_THAT(testing::internal::GetCapturedStderr(),
              testing::HasSubstr("disconnected large, which holds 95 MiB, mostly transactions"));
  EXPECT_EQ(enforce(), Names{}) << "its memory is about to be free";
  EXPECT_EQ(budget_.disconnected(), 1U);
}

TEST_F(SmallBudget, RequestsInProgressCostNoSmallClientItsConnection) {
  client("small", MemoryKind::kTransactions, 1);
  const auto source = budget_.add_source(MemoryKind::kRequests, [] { return 200 * kUnit; });
  EXPECT_EQ(enforce(), Names{});
  EXPECT_EQ(budget_.used(), 201 * kUnit);
}

TEST_F(SmallBudget, ATransferMayExceedItUntilItStalls) {
  MemoryAccount& reader = client("reader", MemoryKind::kRedisReplies, 300);
  wait_until_stalled();
  reader.note_moved(kUnit);
  EXPECT_EQ(enforce(), Names{});
  wait_until_stalled();
  reader.set_served(true);
  EXPECT_EQ(enforce(), Names{}) << "the node is the slow one";
  reader.set_served(false);
  wait_until_stalled();
  reader.note_moved(10);
  EXPECT_EQ(enforce(), Names{"reader"}) << "a trickle does not count";
}

TEST_F(SmallBudget, WhatCannotBeSlowedIsCutAtOnce) {
  client("a", MemoryKind::kGrpcRequests, 50);
  client("b", MemoryKind::kGrpcRequests, 70);
  client("c", MemoryKind::kGrpcResponses, 1);
  EXPECT_EQ(enforce(), Names{"b"});
}

TEST_F(SmallBudget, LargeCommandsTakeTurnsAndASilentClientLosesItsTurn) {
  MemoryAccount& first = client("first", MemoryKind::kRedisCommands, 20);
  MemoryAccount& second = client("second", MemoryKind::kRedisCommands, 20);
  EXPECT_TRUE(first.may_read(now_));
  EXPECT_FALSE(second.may_read(now_));
  EXPECT_TRUE(client("small", MemoryKind::kRedisCommands, 0).may_read(now_));
  now_ += std::chrono::seconds(1);
  first.note_moved(kUnit);
  EXPECT_FALSE(second.may_read(now_));
  now_ += std::chrono::seconds(1);
  EXPECT_TRUE(second.may_read(now_));
  EXPECT_TRUE(first.may_read(now_)) << "it may finish when it resumes";
  second.set(MemoryKind::kRedisCommands, 90 * kUnit);
  EXPECT_FALSE(first.may_read(now_)) << "but not beyond the budget";
  EXPECT_EQ(budget_.slowed(), 2U);
  EXPECT_EQ(enforce(), Names{});
}

TEST_F(SmallBudget, ClientsWithoutALoginSlowNobodyAndGoFirst) {
  client("stranger", MemoryKind::kWithoutLogin, 30);
  client("user", MemoryKind::kTransactions, 60);
  EXPECT_FALSE(budget_.is_short());
  EXPECT_EQ(enforce(), Names{});
  client("other", MemoryKind::kTransactions, 12);
  EXPECT_EQ(enforce(), Names{"stranger"});
}

TEST_F(SmallBudget, SubscribersOfTheSameMessagesGoInEverLargerGroups) {
  budget_.add(MemoryKind::kMessages, 110 * kUnit);
  std::vector<MemoryAccount*> stalled;
  stalled.reserve(100);
  for (int i = 0; i < 100; ++i) {
    stalled.push_back(&client(std::to_string(i), MemoryKind::kMessages, 0));
    stalled.back()->set_shared(110 * kUnit);
  }
  client("reading", MemoryKind::kMessages, 0).set_shared(kUnit);
  for (int round = 0; round < 7; ++round)
    for (const std::string& name : enforce()) {
      ASSERT_NE(name, "reading");
      stalled.at(std::stoul(name))->set_shared(0);
    }
  EXPECT_EQ(budget_.disconnected(), 100U);
}

TEST_F(SmallBudget, CachesShrinkWhenItIsShort) {
  std::size_t cached = 40 * kUnit;
  const auto source = budget_.add_source(
      MemoryKind::kScripts, [&] { return cached; }, [&] { cached /= 2; });
  enforce();
  enforce();
  EXPECT_EQ(cached, 40 * kUnit);
  client("user", MemoryKind::kTransactions, 70);
  EXPECT_EQ(enforce(), Names{});
  EXPECT_EQ(cached, 20 * kUnit);
}

TEST_F(SmallBudget, WorkBorrowsFromTheCacheBeforeAClientGivesWay) {
  std::size_t lent = 0;
  const auto lender = budget_.set_lender([&](std::size_t bytes) { lent = bytes; });
  HeapCharge script(budget_, MemoryKind::kRunningScripts);
  script.set(40 * kUnit);
  enforce();
  EXPECT_EQ(lent, 0U) << "clients do not need their memory";

  client("queue", MemoryKind::kTransactions, 80);
  EXPECT_EQ(enforce(), Names{});
  EXPECT_EQ(lent, 30 * kUnit);
  std::uint64_t sum = 0;
  for (const MemoryBudget::Use& use : budget_.uses()) sum += use.bytes;
  EXPECT_EQ(sum, 130 * kUnit) << "10 of the cache, 40 and 80";

  script.set(60 * kUnit);
  testing::internal::CaptureStderr();
  EXPECT_EQ(enforce(), Names{"queue"});
  EXPECT_THAT(testing::internal::GetCapturedStderr(),
              testing::HasSubstr("are short (running_scripts take 60 MiB)"));
  script.set(0);
  enforce();
  EXPECT_EQ(lent, 0U) << "nothing is lent to clients";
}

}  // namespace
}  // namespace kv::budget_test
