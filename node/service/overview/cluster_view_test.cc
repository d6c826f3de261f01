#include "node/service/overview/cluster_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace kv::cluster_view_test {
namespace {

using testing::ElementsAre;

// n1 shows the page. What it asks is answered when the test says so.
class ClusterViewTest : public testing::Test {
 protected:
  void answer(const std::string& id, const std::string& state = "up", std::uint64_t keys = 0) {
    ClusterView::Answer answer{state};
    answer.overview.mutable_status()->set_keys(keys);
    const auto done = std::move(asked_.extract(id).mapped());
    done(std::move(answer));
  }
  std::vector<std::string> asked() const {
    std::vector<std::string> ids;
    ids.reserve(asked_.size());
    for (const auto& [id, done] : asked_) ids.push_back(id);
    return ids;
  }
  void look() {
    view_.look([this] { ++shown_; });
  }
  v1::ClusterOverview::Node node(const std::string& id) const {
    const v1::ClusterOverview cluster = view_.overview();
    for (const auto& node : cluster.nodes())
      if (node.id() == id) return node;
    return {};
  }

  std::vector<ClusterView::Peer> peers_{{"n2", true}, {"n3", true}};
  std::map<std::string, std::function<void(ClusterView::Answer)>> asked_;
  int shown_ = 0;
  ClusterView view_{sources()};

  ClusterView::Sources sources() {
    return {.self = "n1",
            .cluster = [] { return v1::ClusterResponse(); },
            .peers = [this] { return peers_; },
            .ask = [this](const std::string& id, auto done) { asked_[id] = std::move(done); },
            .list_buckets = [](const auto& done) { done({}); },
            .fresh_us = 0};
  }
};

TEST_F(ClusterViewTest, AsksNobodyUntilSomebodyLooksAndThenOnceForAllWhoDo) {
  EXPECT_THAT(asked(), ElementsAre());
  look();
  look();
  EXPECT_THAT(asked(), ElementsAre("n1", "n2", "n3"));
  answer("n1");
  answer("n3", "older");
  EXPECT_EQ(shown_, 0);
  answer("n2", "up", 7);
  EXPECT_EQ(shown_, 2);
  EXPECT_EQ(node("n2").overview().status().keys(), 7U);
  EXPECT_EQ(node("n3").state(), "older");
}

TEST_F(ClusterViewTest, AsksNobodyAgainWhileWhatItKnowsIsFresh) {
  ClusterView::Sources patient = sources();
  patient.fresh_us = INT64_MAX / 4;
  ClusterView view(patient);
  view.look([] {});
  for (const char* id : {"n1", "n2", "n3"}) answer(id);
  view.look([this] { ++shown_; });
  EXPECT_EQ(shown_, 1);
  EXPECT_THAT(asked(), ElementsAre());
}

TEST_F(ClusterViewTest, ShowsTheLastStateOfANodeThatIsDown) {
  look();
  for (const char* id : {"n1", "n2", "n3"}) answer(id, "up", 7);
  peers_ = {{"n2", false}, {"n3", false}};
  look();
  EXPECT_THAT(asked(), ElementsAre("n1"));
  answer("n1");
  EXPECT_EQ(node("n2").state(), "down");
  EXPECT_EQ(node("n2").overview().status().keys(), 7U);
}

TEST_F(ClusterViewTest, ForgetsNodesThatHaveLeft) {
  look();
  for (const char* id : {"n1", "n2", "n3"}) answer(id);
  peers_ = {{"n2", true}};
  look();
  for (const char* id : {"n1", "n2"}) answer(id);
  EXPECT_EQ(view_.overview().nodes_size(), 2);
}

TEST_F(ClusterViewTest, AsksAFewNodesAtATime) {
  for (int i = 0; i < 100; ++i) peers_.push_back({"m" + std::to_string(i), true});
  look();
  std::size_t most = 0;
  std::size_t all = 0;
  for (; !asked_.empty(); ++all) {
    most = std::max(most, asked_.size());
    answer(asked().front());
  }
  EXPECT_EQ(all, 103U);
  EXPECT_LT(most, 20U);
  EXPECT_EQ(shown_, 1);
}

}  // namespace
}  // namespace kv::cluster_view_test
