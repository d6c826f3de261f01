#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "node/replica/context_index.h"
#include "node/replica/due_index.h"
#include "node/replica/requests/request_index.h"
#include "node/storage/memory_engine.h"

namespace kv::indexes_test {
namespace {

class IndexesTest : public testing::Test {
 protected:
  // Returns the keys that were handled, one letter each. The handler fails at the key `failing`.
  std::string process(std::int64_t until_ms, std::size_t budget, const std::string& failing = "") {
    std::string handled;
    const auto handle = [&](const std::string& key, WallMs at) {
      if (key == failing) return absl::UnavailableError("a read failed");
      handled += key;
      due_.erase(batch_, key, at);
      return absl::OkStatus();
    };
    EXPECT_EQ(due_.process(tx_.view, WallMs{until_ms}, budget, handle).ok(), failing.empty());
    return handled;
  }

  storage::MemoryEngine engine_;
  storage::WriteBatch batch_;
  Transaction tx_{storage::View(engine_, batch_), batch_};
  DueIndex due_{storage::due_prefix(Partition{0})};
};

TEST_F(IndexesTest, DueEntriesAreHandledInOrderOfTimeWithinTheBudget) {
  due_.add(batch_, "p", WallMs{DueIndex::kFirstTime.ms - 1});
  due_.add(batch_, "a", WallMs{30});
  due_.add(batch_, "b", WallMs{20});
  due_.add(batch_, "c", WallMs{10});
  due_.add(batch_, "d", WallMs{31});
  EXPECT_EQ(due_.backlog(tx_.view, WallMs{30}, 10), 3U);
  EXPECT_EQ(due_.backlog(tx_.view, WallMs{30}, 2), 2U);
  EXPECT_EQ(process(30, 2), "cb");
  EXPECT_EQ(due_.next().ms, 30);
  EXPECT_EQ(process(30, 2), "a");
  EXPECT_EQ(due_.next().ms, 31);
  EXPECT_EQ(due_.backlog(tx_.view, WallMs{30}, 10), 0U);
}

TEST_F(IndexesTest, ADueEntryWhoseHandlerFailedIsOfferedAgain) {
  for (const char* key : {"a", "b", "c"}) due_.add(batch_, key, WallMs{10});
  EXPECT_EQ(process(10, 10, "b"), "a");
  EXPECT_EQ(process(10, 10), "bc");
}

TEST_F(IndexesTest, APassOverContextsStartsWhenTheClockCoversOne) {
  constexpr bool kIsConverged = false;
  const std::string key = storage::storage_key(storage::default_bucket(), "k");
  const Clock context{Dot{Actor{1}, 1}};
  ContextIndex index(Partition{0});
  EXPECT_TRUE(index.may_be_ahead()) << "nothing is known after a restart";
  ASSERT_TRUE(index.start_or_resume_pass({}, kIsConverged));
  EXPECT_TRUE(index.next_keys(tx_.view, 10)->empty());
  EXPECT_FALSE(index.may_be_ahead());

  index.update(batch_, key, {}, {{}, context}, {});
  EXPECT_TRUE(index.may_be_ahead());
  EXPECT_FALSE(index.start_or_resume_pass({}, kIsConverged));
  EXPECT_EQ(index.backlog({}), 0U);
  EXPECT_EQ(index.backlog(context), 1U);
  ASSERT_TRUE(index.start_or_resume_pass(context, kIsConverged));
  EXPECT_EQ(*index.next_keys(tx_.view, 10), std::vector<std::string>{key});
}

TEST_F(IndexesTest, ARequestIsBacklogFromTheEndOfItsWindowUntilItIsDropped) {
  const RequestLimits limits{.window_ms = 100};
  const storage::RequestRecord request{{}, {Actor{1}, 1}, hlc_from_wall(WallMs{1000})};
  RequestIndex index(Partition{0}, 0);
  ASSERT_TRUE(index.add_missing(tx_, {request, request}).ok());
  EXPECT_EQ(index.size(), 1U);
  EXPECT_EQ(index.backlog(tx_.view, WallMs{1099}, limits, 10), 0U);
  EXPECT_EQ(index.backlog(tx_.view, WallMs{1100}, limits, 10), 1U);
  ASSERT_TRUE(index.maintain(tx_, {WallMs{1100}}, limits, 10, [](Dot) { return true; }).ok());
  EXPECT_EQ(index.size(), 0U);
  EXPECT_EQ(index.backlog(tx_.view, WallMs{1100}, limits, 10), 0U);
}

}  // namespace
}  // namespace kv::indexes_test
