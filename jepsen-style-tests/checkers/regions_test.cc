// What the level LOCAL promises, and what it does not.
#include "jepsen-style-tests/checkers/testing/story.h"

namespace kv::check::regions_test {
namespace {

// n1 to n3 stand in eu, n4 to n6 in us.
class Regions : public testing::Test {
 protected:
  void SetUp() override { tell_of("lww"); }

  void tell_of(const std::string& policy) {
    history::Setup& setup = story_.history().setup;
    setup.policies["b"] = policy;
    setup.nodes = {"n1", "n2", "n3", "n4", "n5", "n6"};
    setup.replicas = 6;
    setup.replicas_in = {{"eu", 3}, {"us", 3}};
    for (const std::string& node : setup.nodes) setup.regions[node] = node <= "n3" ? "eu" : "us";
  }

  static Operation& in_eu(Operation& op) { return at_local(op, "n1", "n2"); }
  static Operation& in_us(Operation& op) { return at_local(op, "n4", "n5"); }

  void cut_link(std::int64_t at) {
    std::set<std::pair<std::string, std::string>> cuts;
    for (const char* here : {"n1", "n2", "n3"})
      for (const char* there : {"n4", "n5", "n6"}) cuts.insert({{here, there}, {there, here}});
    story_.condition(at, {}, cuts);
  }

  Story story_;

 private:
  static Operation& at_local(Operation& op, const std::string& node, const std::string& other) {
    op.level = Level::kLocal;
    op.node = op.coordinator = node;
    op.replicas = {node, other};
    return op;
  }
};

TEST_F(Regions, AReadMayMissWhatAnotherRegionWrote) {
  in_eu(story_.put("a", 0, 10));
  in_us(story_.get({}, 20, 30));
  Operation& quorum = story_.get({}, 20, 30);
  quorum.replicas = {"n3", "n4", "n5", "n6"};
  in_eu(story_.get({"a"}, 20, 30));
  story_.end({"a"});
  EXPECT_TRUE(is_good(story_.judge()));
}

TEST_F(Regions, AReadMustSeeWhatItsOwnRegionWrote) {
  in_us(story_.put("a", 0, 10));
  in_us(story_.get({}, 20, 30));
  story_.end({"a"});
  EXPECT_TRUE(is_only(story_.judge(), Demand::kRegularRead));
}

TEST_F(Regions, OnlyADiskOfTheRegionExcusesAStaleRead) {
  in_eu(story_.put("a", 0, 10));
  story_.lose_disk("n4", 15);
  in_eu(story_.get({}, 20, 30));
  story_.end({"a"});
  EXPECT_TRUE(is_only(story_.judge(), Demand::kRegularRead));
  story_.history().disk_losses.front().node = "n2";
  EXPECT_TRUE(is_good(story_.judge()));
}

TEST_F(Regions, ACounterShowsTheAdditionsOfItsRegion) {
  tell_of("counter");
  in_eu(story_.add(1, 0, 10));
  in_us(story_.add(2, 0, 10));
  in_eu(story_.get({"1"}, 20, 30));
  Operation& read = in_us(story_.get({"2"}, 20, 30));
  story_.end({"3"});
  EXPECT_TRUE(is_good(story_.judge()));
  read.values = {"1"};
  EXPECT_TRUE(is_only(story_.judge(), Demand::kNumberRight));
}

TEST_F(Regions, AnAnswerOfAnotherRegionDoesNotCount) {
  in_eu(story_.get({}, 20, 30)).replicas = {"n1", "n4"};
  story_.end({});
  EXPECT_TRUE(is_only(story_.judge(), Demand::kLevelHonest));
}

TEST_F(Regions, ACutLinkExcusesQuorumAndNotLocalEvenAtOnce) {
  story_.condition(0, {});
  cut_link(10'000);
  Operation& put = Story::failed(story_.put("a", 10'100, 10'200), Outcome::kNotApplied);
  story_.end({});
  EXPECT_TRUE(is_good(story_.judge()));
  in_eu(put);
  EXPECT_TRUE(is_only(story_.judge(), Demand::kAvailable));
}

TEST_F(Regions, AMinorityOfARegionNeedNotServe) {
  story_.condition(0, {"n2", "n3"});
  in_eu(Story::failed(story_.put("a", 10'100, 10'200), Outcome::kNotApplied));
  story_.end({});
  EXPECT_TRUE(is_good(story_.judge()));
}

TEST_F(Regions, QuorumInAPinnedDatabaseNeedsTheMajorityOfItsRegion) {
  story_.condition(0, {"n2", "n3"});
  Operation& put = Story::failed(story_.put("a", 10'100, 10'200), Outcome::kNotApplied);
  put.bucket = "redis0";
  EXPECT_TRUE(story_.judge().has(Demand::kAvailable));
  story_.history().setup.pins["redis0"] = "us";
  EXPECT_TRUE(story_.judge().has(Demand::kAvailable));
  story_.history().setup.pins["redis0"] = "eu";
  EXPECT_FALSE(story_.judge().has(Demand::kAvailable));
  put.level = Level::kOne;
  EXPECT_TRUE(story_.judge().has(Demand::kAvailable));
}

TEST_F(Regions, AnyRedisWriteMayFailUntilTheLossOfItsPrimaryIsNoticed) {
  story_.condition(0, {});
  story_.condition(10'000, {"n3"});
  in_eu(Story::failed(story_.insert("a", 10'100, 10'200), Outcome::kUnknown)).bucket = "redis0";
  EXPECT_FALSE(story_.judge().has(Demand::kAvailable));
  in_eu(Story::failed(story_.insert("a", 17'000, 17'100), Outcome::kUnknown)).bucket = "redis0";
  EXPECT_TRUE(story_.judge().has(Demand::kAvailable));
}

}  // namespace
}  // namespace kv::check::regions_test
