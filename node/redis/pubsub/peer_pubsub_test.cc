// Publications between two regions of three nodes. The test carries the messages.
#include "node/redis/pubsub/peer_pubsub.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "node/storage/memory_engine.h"

namespace kv::peer_pubsub_test {
namespace {

using testing::ElementsAre;

class Relays : public testing::Test {
 protected:
  struct Node {
    Node(const Ring& ring, std::uint16_t index)
        : peer_states(ring, NodeIndex{index}, 500), router(peer_states, 1000ULL * (index + 1U)) {
      peer_states.up.assign(ring.nodes().size(), true);
    }
    PeerStates peer_states;
    Router router;
    PeerPubSub pubsub{peer_states, router};
    std::vector<std::string> heard;
    int disconnects = 0;
  };
  struct Sent {
    std::uint16_t from;
    std::uint16_t to;
    Published message;
  };

  Relays() {
    for (std::uint16_t i = 0; i < 6; ++i) nodes_.emplace_back(ring_, i);
    pass(1);
    pass(5000);
  }

  static bool is_far(std::uint16_t a, std::uint16_t b) { return a / 3 != b / 3; }

  template <typename What>
  void at(std::uint16_t index, What what) {
    Effects effects;
    Step step{{now_, {}}, {storage::View(engine_, effects.batch), effects.batch, {}}, effects};
    Node& node = nodes_[index];
    what(step, node);
    for (const Publication& each : effects.published) node.heard.push_back(each.payload);
    node.disconnects += static_cast<int>(effects.missed.size());
    for (const Envelope& envelope : effects.messages)
      for (const NodeIndex to : envelope.to) {
        crossed_ += is_far(index, to.value) ? 1 : 0;
        under_way_.push_back({index, to.value, std::get<Published>(envelope.message.body)});
      }
  }
  void send(std::uint16_t from, const std::string& text) {
    at(from, [&](Step& step, Node& node) {
      node.pubsub.publish(step, Partition{0}, {{"news", text}});
    });
  }
  // Delivers everything, and lets the time pass.
  void pass(std::int64_t ms) {
    for (; !under_way_.empty(); under_way_.pop_front()) {
      const Sent sent = under_way_.front();
      at(sent.to, [&](Step& step, Node& node) {
        node.pubsub.on_published(step, NodeIndex{sent.from}, Partition{0}, sent.message);
      });
    }
    now_ = after_ms(now_, ms);
    for (std::uint16_t i = 0; i < 6; ++i)
      at(i, [](Step& step, Node& node) { node.pubsub.tick(step); });
  }
  void connect(std::uint16_t a, std::uint16_t b, bool is_up) {
    for (const auto& ends : {std::pair(a, b), std::pair(b, a)})
      at(ends.first, [&](Step& step, Node& node) {
        const NodeIndex peer{ends.second};
        node.peer_states.up[peer.value] = is_up;
        if (is_up) return node.pubsub.on_peer_up(step, peer);
        node.pubsub.on_peer_down(step, peer);
      });
  }
  void connect_to_far(std::uint16_t node, bool is_up) {
    for (std::uint16_t far = 3; far < 6; ++far) connect(node, far, is_up);
  }

  const Ring ring_ = Ring::make({{"n1", "", "eu"},
                                 {"n2", "", "eu"},
                                 {"n3", "", "eu"},
                                 {"n4", "", "us"},
                                 {"n5", "", "us"},
                                 {"n6", "", "us"}},
                                1, 6)
                         .value();
  storage::MemoryEngine engine_;
  Instant now_{};
  std::deque<Node> nodes_;
  std::deque<Sent> under_way_;
  int crossed_ = 0;
};

TEST_F(Relays, EachMessageCrossesOnceAndAllHearThemInOrder) {
  for (const char* text : {"a", "b", "c"}) send(0, text);
  pass(60'000);
  EXPECT_EQ(crossed_, 3);
  for (const Node& node : nodes_) {
    EXPECT_THAT(node.heard, ElementsAre("a", "b", "c"));
    EXPECT_EQ(node.disconnects, 0);
  }
}

TEST_F(Relays, AnotherTakesOverAndNobodyIsDisconnectedIfNothingWasLost) {
  send(0, "a");
  const std::uint16_t relay = under_way_.front().to;
  pass(1);
  connect(0, relay, false);
  send(0, "b");
  connect(0, relay, true);
  send(0, "c");
  pass(60'000);
  for (const Node& node : nodes_) {
    EXPECT_THAT(node.heard, ElementsAre("a", "b", "c"));
    EXPECT_EQ(node.disconnects, 0);
  }
}

TEST_F(Relays, WhatTheNextOneHasOvertakenIsLostAndReported) {
  send(0, "a");
  const Sent slow = under_way_.front();
  under_way_.pop_front();
  connect(0, slow.to, false);
  pass(3000);
  EXPECT_EQ(nodes_[4].disconnects, 1) << "although no message has followed";
  send(0, "b");
  pass(1);
  under_way_.push_back(slow);
  pass(60'000);
  for (std::size_t node = 3; node < 6; ++node) {
    EXPECT_THAT(nodes_[node].heard, ElementsAre("b"));
    EXPECT_EQ(nodes_[node].disconnects, 1);
  }
}

TEST_F(Relays, ANodeThatWasCutOffFromTheRelayLearnsWhatItMissed) {
  connect(3, 4, false);
  send(0, "a");
  ASSERT_EQ(under_way_.front().to, 3);
  pass(1);
  connect(3, 4, true);
  pass(3000);
  EXPECT_EQ(nodes_[4].disconnects, 1);
  EXPECT_EQ(nodes_[5].disconnects, 0);
}

TEST_F(Relays, ALinkThatBreaksAgainAndAgainDisconnectsRarelyButAfterEveryLoss) {
  for (int round = 0; round < 10; ++round)
    for (std::uint16_t node = 0; node < 3; ++node) {
      connect_to_far(node, false);
      send(node, "lost");
      connect_to_far(node, true);
      pass(500);
    }
  EXPECT_EQ(nodes_[5].disconnects, 1);
  pass(30'000);
  EXPECT_EQ(nodes_[5].disconnects, 2);
  pass(60'000);
  EXPECT_EQ(nodes_[5].disconnects, 2);
  EXPECT_EQ(nodes_[1].disconnects, 0);
}

TEST_F(Relays, ABurstWaitsForTheLinkAndArrivesWhole) {
  for (int i = 0; i < 200; ++i) send(0, std::to_string(i) + std::string(10'000, 'x'));
  EXPECT_LT(crossed_, 60);
  connect(0, 4, true);  // the names of the last ones overtake nothing
  pass(60'000);
  EXPECT_TRUE(nodes_[5].heard == nodes_[0].heard);
  EXPECT_EQ(nodes_[5].disconnects, 0);
}

TEST_F(Relays, WhatTheLinkCannotCarryIsDroppedAndReported) {
  for (int i = 0; i < 1000; ++i) send(0, std::string(10'000, 'x'));
  pass(3000);
  EXPECT_LT(nodes_[5].heard.size(), 500U);
  EXPECT_EQ(nodes_[5].disconnects, 1) << "although no message has followed";
  EXPECT_EQ(nodes_[1].heard.size(), 1000U);
  EXPECT_EQ(nodes_[1].disconnects, 0);
}

TEST_F(Relays, LostReceiptsDoNotCloseTheWindowForGood) {
  for (int i = 0; i < 100; ++i) send(0, std::string(10'000, 'x'));
  under_way_.clear();
  pass(PublishQueue::kMaxWaitMs);
  send(0, "a");
  pass(3000);
  EXPECT_THAT(nodes_[5].heard, ElementsAre("a"));
  EXPECT_EQ(nodes_[5].disconnects, 1);
}

}  // namespace
}  // namespace kv::peer_pubsub_test
