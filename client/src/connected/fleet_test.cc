#include "client/src/connected/fleet.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

namespace kv::client::fleet_test {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using End = Fleet::End;
using ::testing::ElementsAre;

class FleetTest : public ::testing::Test {
 protected:
  FleetTest() {
    given_ = fleet_.add({.address = "lb:7000"});
    for (int i = 1; i <= 3; ++i)
      members_.push_back(fleet_.add(
          {.id = "n" + std::to_string(i), .address = "10.0.0." + std::to_string(i) + ":7101"}));
    fleet_.note_health(given_, true, now_);
    for (const Fleet::Name member : members_) fleet_.note_health(member, true, now_);
    fleet_.take_news();
  }

  std::optional<Fleet::Name> take(std::vector<Fleet::Name> preferred = {},
                                  std::vector<Fleet::Name> tried = {}) {
    return fleet_.take(preferred, tried, "", now_);
  }
  // How often each is chosen, if each call ends well.
  std::map<Fleet::Name, int> chosen(const std::vector<Fleet::Name>& preferred) {
    std::map<Fleet::Name, int> times;
    for (int i = 0; i < 100; ++i) {
      const Fleet::Name name = *take(preferred);
      ++times[name];
      fleet_.end(name, End::kAnswered, microseconds(100), now_);
    }
    return times;
  }
  void fail(Fleet::Name name, int times) {
    for (int i = 0; i < times; ++i) {
      EXPECT_EQ(take({name}), name);
      fleet_.end(name, End::kSilent, milliseconds(1), now_);
    }
  }

  Fleet::Time now_{milliseconds(1'000'000)};
  Fleet fleet_{{.balancing = Balancing::kRandom,
                .breaker = {.failures_to_open = 3, .open_for = milliseconds(1000)}},
               7};
  Fleet::Name given_ = 0;
  std::vector<Fleet::Name> members_;
};

TEST_F(FleetTest, HoldersOfTheKeyComeFirst) {
  const auto times = chosen({members_[0], members_[2]});
  EXPECT_EQ(times.size(), 2U);
  EXPECT_FALSE(times.contains(members_[1]));
  EXPECT_EQ(chosen({}).size(), 3U)
      << "the address that was given is for when no member can be reached";
}

TEST_F(FleetTest, WithoutHoldersOthersAreAskedAndThenWhatWasGiven) {
  EXPECT_EQ(take({members_[0]}, {members_[0], members_[1]}), members_[2]);
  EXPECT_EQ(take({members_[0]}, members_), given_);
  EXPECT_EQ(take({}, {given_, members_[0], members_[1], members_[2]}), std::nullopt);
}

TEST_F(FleetTest, WhoFailsIsLeftAloneUntilItIsWell) {
  fail(members_[0], 3);
  EXPECT_THAT(fleet_.take_news(),
              ElementsAre("n1 (10.0.0.1:7101) is left alone: 3 requests in a row got no answer"));
  EXPECT_FALSE(chosen({}).contains(members_[0]));
  now_ += milliseconds(400);
  EXPECT_THAT(fleet_.in_question(now_), ElementsAre(members_[0]));
  fleet_.note_health(members_[0], true, now_);
  ASSERT_EQ(take({members_[0]}), members_[0]) << "it is tried, long before its time is over";
  EXPECT_NE(take({members_[0]}), members_[0]) << "by one call at a time";
  fleet_.end(members_[0], End::kAnswered, microseconds(100), now_);
  EXPECT_EQ(take({members_[0]}), members_[0]);
  fleet_.end(members_[0], End::kAnswered, microseconds(100), now_);
  EXPECT_THAT(fleet_.take_news(), ElementsAre("n1 (10.0.0.1:7101) is back"));
  EXPECT_EQ(chosen({members_[0]}).size(), 1U);
}

TEST_F(FleetTest, ShortCallsWithoutAnAnswerCountOnlyIfTheNodeDoesNotSayHowItIs) {
  const auto be_late = [&](Fleet::Name name, milliseconds waited) {
    for (int i = 0; i < 3; ++i) {
      EXPECT_EQ(take({name}), name);
      fleet_.end(name, End::kLate, waited, now_);
    }
  };
  be_late(members_[0], milliseconds(20));
  EXPECT_TRUE(fleet_.take_news().empty());
  EXPECT_NE(take({members_[0]}), members_[0]) << "others are asked first";
  now_ += milliseconds(1000);
  EXPECT_THAT(fleet_.in_question(now_), ::testing::Contains(members_[0]));
  fleet_.note_health(members_[0], true, now_);
  be_late(members_[0], milliseconds(20));
  fleet_.note_health(members_[0], false, now_);
  EXPECT_THAT(
      fleet_.take_news(),
      ::testing::Contains("n1 (10.0.0.1:7101) is left alone: 3 requests in a row got no answer"));
  be_late(members_[1], milliseconds(500));
  EXPECT_THAT(fleet_.take_news(),
              ElementsAre("n2 (10.0.0.2:7101) is left alone: 3 requests in a row got no answer"));
}

TEST_F(FleetTest, WhoAnswersBeforeItIsAskedHowItIsIsToldToBeWell) {
  ASSERT_EQ(take({members_[0]}), members_[0]);
  fleet_.note_health(members_[0], false, now_);
  fleet_.end(members_[0], End::kAnswered, milliseconds(900), now_);
  fleet_.note_health(members_[0], true, now_);
  EXPECT_THAT(fleet_.take_news(), ElementsAre("n1 (10.0.0.1:7101) does not say that it is well",
                                              "n1 (10.0.0.1:7101) is well"));
}

TEST_F(FleetTest, AnAddressThatWasGivenIsAskedOnceItIsTrusted) {
  const Fleet::Name other = fleet_.add({.address = "lb:7001"});
  EXPECT_EQ(take({}, {given_, members_[0], members_[1], members_[2]}), std::nullopt);
  EXPECT_THAT(fleet_.why_none(now_), ::testing::HasSubstr("lb:7001: has not been reached yet"));
  fleet_.trust(other);
  EXPECT_EQ(take({}, {given_, members_[0], members_[1], members_[2]}), other);
}

TEST_F(FleetTest, IfAllFailNobodyIsAsked) {
  for (const Fleet::Name member : members_) {
    for (int i = 0; i < 3; ++i) {
      ASSERT_EQ(take({member}), member);
      fleet_.end(member, End::kSilent, milliseconds(1), now_);
    }
  }
  for (int i = 0; i < 3; ++i) {
    ASSERT_EQ(take(), given_);
    fleet_.end(given_, End::kSilent, milliseconds(1), now_);
  }
  EXPECT_EQ(take(), std::nullopt);
  EXPECT_THAT(fleet_.why_none(now_),
              ::testing::HasSubstr("n2 (10.0.0.2:7101): got no answer lately"));
  now_ += milliseconds(1000);
  EXPECT_TRUE(take().has_value()) << "after a while each is tried again";
}

TEST_F(FleetTest, WhoCannotDoItNowIsAskedLast) {
  fleet_.avoid(members_[0], now_ + milliseconds(100));
  EXPECT_NE(take({members_[0]}), members_[0]);
  EXPECT_EQ(take({}, {given_, members_[1], members_[2]}), members_[0]);
  now_ += milliseconds(100);
  EXPECT_EQ(take({members_[0]}), members_[0]);
}

TEST_F(FleetTest, AnswersSpareQuestions) {
  EXPECT_TRUE(fleet_.in_question(now_).empty()) << "all have just been asked";
  now_ += milliseconds(4000);
  chosen({members_[0]});
  now_ += milliseconds(1000);
  EXPECT_THAT(fleet_.in_question(now_), ElementsAre(given_, members_[1], members_[2]));
  ASSERT_EQ(take({members_[0]}), members_[0]);
  now_ += milliseconds(1001);
  EXPECT_EQ(fleet_.in_question(now_).size(), 4U) << "one has owed an answer for a second";
}

TEST_F(FleetTest, WhoHasLeftGetsNothing) {
  fleet_.remove(members_[0]);
  EXPECT_FALSE(chosen({members_[0]}).contains(members_[0]));
  EXPECT_EQ(fleet_.nodes(now_).size(), 3U);
}

TEST(FleetGathering, StreamedCallsStayWithANodeWhileItAnswers) {
  const Fleet::Time now{milliseconds(1'000'000)};
  Fleet fleet({}, 1);
  for (const char* id : {"n1", "n2", "n3"}) {
    const Fleet::Name name = fleet.add({.id = id, .address = id});
    fleet.note_health(name, true, now);
    fleet.end(*fleet.take({name}, {}, "", now), End::kAnswered, microseconds(100), now);
  }
  const auto first = fleet.take({}, {}, "", now, true);
  for (int i = 0; i < 31; ++i) EXPECT_EQ(fleet.take({}, {}, "", now, true), first);
  EXPECT_NE(fleet.take({}, {}, "", now, false), first);
  EXPECT_NE(fleet.take({}, {}, "", now + milliseconds(50), true), first);
}

}  // namespace
}  // namespace kv::client::fleet_test
