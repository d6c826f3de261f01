#include "node/replication/waiting_groups.h"

#include <gtest/gtest.h>

#include "node/messages/group_codec.h"
#include "node/storage/keys.h"

namespace kv::waiting_groups_test {
namespace {

class WaitingGroupsTest : public testing::Test {
 protected:
  using Counters = std::vector<std::uint64_t>;
  static constexpr WaitingGroups::Origin kFirst{Partition{0}, Actor{1}};
  static constexpr WaitingGroups::Origin kSecond{Partition{0}, Actor{2}};
  static constexpr std::size_t kValueBytes = 10'000;

  void add(WaitingGroups::Origin origin, std::uint64_t counter, std::size_t bytes = kValueBytes) {
    const Dot dot{origin.actor, counter};
    Group group;
    add_write(group, {storage::storage_key(storage::default_bucket(), "k"),
                      {dot, Hlc{1}, std::string(bytes, 'v')},
                      Clock{dot}});
    waiting_.add(origin.partition, {NodeIndex{1}, group, Instant{}}, 20);
  }
  Counters drain(WaitingGroups::Origin origin) {
    Counters counters;
    while (waiting_.front(origin) != nullptr)
      counters.push_back(first_dot(waiting_.pop(origin).group).counter);
    return counters;
  }

  WaitingGroups waiting_{kValueBytes * 9 / 2};  // Four groups fit.
};

TEST_F(WaitingGroupsTest, GroupsLeaveOnceAndInTheOrderOfTheirDots) {
  for (const std::uint64_t counter : {7U, 5U, 7U, 6U}) add(kFirst, counter);
  EXPECT_EQ(drain(kFirst), (Counters{5, 6, 7}));
  EXPECT_TRUE(waiting_.empty());
  EXPECT_EQ(waiting_.bytes(), 0U);
}

TEST_F(WaitingGroupsTest, TheLargestQueueLosesItsNewestGroupAndStaysClosedUntilItIsEmpty) {
  for (const std::uint64_t counter : {2U, 3U, 4U, 5U}) add(kFirst, counter);
  add(kSecond, 9);
  EXPECT_TRUE(waiting_.is_closed(kFirst));
  EXPECT_FALSE(waiting_.is_closed(kSecond));
  EXPECT_EQ(drain(kSecond), Counters{9});
  add(kFirst, 6);
  EXPECT_EQ(drain(kFirst), (Counters{2, 3, 4}));
  add(kFirst, 7);
  EXPECT_EQ(drain(kFirst), Counters{7});
}

TEST_F(WaitingGroupsTest, AGroupLargerThanTheBufferDisplacesNoOtherOrigin) {
  add(kFirst, 2);
  add(kSecond, 2, 10 * kValueBytes);
  EXPECT_EQ(waiting_.front(kSecond), nullptr);
  EXPECT_EQ(drain(kFirst), Counters{2});
}

TEST_F(WaitingGroupsTest, AQueueIsStalledOnlyWithoutProgress) {
  add(kFirst, 5);
  waiting_.note_progress(kFirst, after_ms(Instant{}, 15));
  EXPECT_TRUE(waiting_.take_stalled(after_ms(Instant{}, 34)).empty());
  EXPECT_EQ(waiting_.take_stalled(after_ms(Instant{}, 35)).size(), 1U);
  EXPECT_EQ(waiting_.next_stalled(), after_ms(Instant{}, 75));
}

}  // namespace
}  // namespace kv::waiting_groups_test
