#include "node/core/topology/voting.h"

#include <gtest/gtest.h>

#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "node/storage/memory_engine.h"

namespace kv::voting_test {
namespace {

constexpr std::uint64_t kVersion = 2;

using Requests = std::vector<Voting::Outgoing>;
// Who answered, and what: on its way until a test lets it arrive.
using Answers = std::vector<std::pair<std::uint16_t, VoteReply>>;

// Five voters, who hear of each other what a test delivers.
class Voters : public testing::Test {
 protected:
  Voters() {
    for (std::uint16_t i = 0; i < 5; ++i) {
      voters_.push_back(NodeIndex{i});
      all_.push_back(std::make_unique<Voting>(Rng(100 + i)));
    }
    for (std::uint16_t i = 0; i < 5; ++i) start(i, false);
  }

  Voting& at(std::uint16_t node) { return *all_[node]; }

  void start(std::uint16_t node, bool may_forget) {
    ASSERT_TRUE(at(node).recover(storage::MemoryEngine(), may_forget).ok());
    at(node).begin(kVersion, NodeIndex{node}, voters_);
  }

  // Begins with an empty disk, and asks these what it may have said.
  void lose_disk(std::uint16_t node, std::initializer_list<std::uint16_t> helpers) {
    all_[node] = std::make_unique<Voting>(Rng(7 + node));
    start(node, true);
    for (int tries = 0; at(node).is_new() && tries < 20; ++tries) {
      now_.mono =
          std::max(now_.mono, at(node).next_wake() == kNever ? now_.mono : at(node).next_wake());
      at(node).tick(now_);
      arrive(node, answers(node, at(node).take_requests(), helpers));
    }
    EXPECT_FALSE(at(node).is_new());
  }

  // What these say to the requests of `from`.
  Answers answers(std::uint16_t from, const Requests& requests,
                  std::initializer_list<std::uint16_t> to) {
    Answers given;
    for (const Voting::Outgoing& request : requests)
      for (const std::uint16_t node : to) {
        if (request.to != NodeIndex{node}) continue;
        at(node).on_request(NodeIndex{from}, std::get<VoteRequest>(request.body));
        for (const Voting::Outgoing& reply : at(node).take_replies())
          given.emplace_back(node, std::get<VoteReply>(reply.body));
      }
    return given;
  }

  // The document that `to` now knows to be decided.
  std::optional<std::string> arrive(std::uint16_t to, const Answers& answers) {
    std::optional<std::string> decided;
    for (const auto& [from, reply] : answers)
      if (auto document = at(to).on_reply(NodeIndex{from}, reply, now_)) decided = document;
    return decided;
  }

  // Both questions of a proposal, to these.
  std::optional<std::string> decide(std::uint16_t node, const std::string& document,
                                    std::initializer_list<std::uint16_t> with) {
    at(node).propose(document, now_);
    for (int tries = 0; tries < 20; ++tries) {
      arrive(node, answers(node, at(node).take_requests(), with));
      if (const auto decided = arrive(node, answers(node, at(node).take_requests(), with)))
        return decided;
      now_.mono = std::max(now_.mono, at(node).next_wake());
      at(node).tick(now_);
    }
    return std::nullopt;
  }

  Now now_{};

 private:
  std::vector<NodeIndex> voters_;
  std::vector<std::unique_ptr<Voting>> all_;
};

TEST_F(Voters, AMajorityDecides) {
  EXPECT_EQ(decide(1, "X", {0, 1, 2}), "X");
  EXPECT_EQ(decide(3, "Y", {2, 3, 4}), "X") << "what is decided stays";
}

TEST_F(Voters, APromiseThatComesLateIsNoVote) {
  at(1).propose("X", now_);
  const Answers promises = answers(1, at(1).take_requests(), {0, 1, 2, 3, 4});
  arrive(1, {promises[0], promises[1], promises[2]});
  const Requests proposal = at(1).take_requests();
  ASSERT_EQ(proposal.size(), 5U) << "a majority has promised";

  EXPECT_EQ(arrive(1, {promises[3], promises[4]}), std::nullopt);
  EXPECT_EQ(arrive(1, answers(1, proposal, {1})), std::nullopt) << "one voter is no majority";
  EXPECT_EQ(decide(3, "Y", {0, 2, 3}), "Y");
  EXPECT_EQ(decide(4, "Z", {1, 2, 4}), "Y");
}

// What a node of an earlier version answers names its question, too.
TEST_F(Voters, APromiseOfAnOlderNodeIsNoVoteEither) {
  at(1).propose("X", now_);
  Answers promises = answers(1, at(1).take_requests(), {0, 1, 2, 3, 4});
  for (auto& [from, reply] : promises) reply.lives.clear();
  arrive(1, {promises[0], promises[1], promises[2]});
  Answers votes = answers(1, at(1).take_requests(), {0, 1, 2});
  for (auto& [from, reply] : votes) reply.lives.clear();
  EXPECT_EQ(arrive(1, {votes[0], votes[1], promises[3]}), std::nullopt);
  EXPECT_EQ(arrive(1, {votes[2]}), "X");
}

// Voter 0 promises something to 1, loses its disk, and helps 3, of which 1 does not hear.
TEST_F(Voters, APromiseIsVoidOnceItsVoterHasLostItsDisk) {
  at(1).propose("X", now_);
  Requests asks = at(1).take_requests();
  for (int i = 0; i < 7; ++i) {  // nobody hears it, so its ballots grow
    now_.mono = std::max(now_.mono, at(1).next_wake());
    at(1).tick(now_);
    asks = at(1).take_requests();
  }
  arrive(1, answers(1, asks, {0, 1}));
  lose_disk(0, {2, 3, 4});
  EXPECT_EQ(decide(3, "Y", {0, 3, 4}), "Y");

  arrive(1, answers(1, asks, {2}));
  EXPECT_EQ(arrive(1, answers(1, at(1).take_requests(), {1, 2, 4})), std::nullopt);
  now_.mono = at(1).next_wake();
  at(1).tick(now_);
  EXPECT_EQ(decide(1, "X", {0, 1, 2}), "Y");
}

// It may have voted about the version after the one that it hears of.
TEST_F(Voters, WhoeverMayHaveGoneFurtherAsksAgain) {
  EXPECT_EQ(decide(1, "X", {1, 2, 3}), "X");
  lose_disk(0, {2, 3, 4});
  at(0).begin(kVersion + 1, NodeIndex{0}, {NodeIndex{0}, NodeIndex{1}, NodeIndex{2}});
  EXPECT_TRUE(at(0).is_new());
}

TEST_F(Voters, WhoeverHasMissedNothingVotesOn) {
  lose_disk(0, {2, 3, 4});
  at(0).begin(kVersion + 1, NodeIndex{0}, {NodeIndex{0}, NodeIndex{1}, NodeIndex{2}});
  EXPECT_FALSE(at(0).is_new());
}

TEST_F(Voters, AnAnswerToARecoveryIsRepeatedWhenTheAskerConnects) {
  start(0, true);
  at(0).tick(now_);
  const Requests question = at(0).take_requests();
  arrive(0, answers(0, question, {1, 2}));
  answers(0, question, {3});  // lost: 3 has no connection to 0 yet
  ASSERT_TRUE(at(0).is_new());
  at(3).on_peer_up(NodeIndex{0}, now_);
  for (const Voting::Outgoing& reply : at(3).take_replies())
    arrive(0, {{3, std::get<VoteReply>(reply.body)}});
  EXPECT_FALSE(at(0).is_new());
}

TEST_F(Voters, AVoterThatHasRecoveredAnswersAgain) {
  for (const std::uint16_t node : {std::uint16_t{0}, std::uint16_t{1}}) start(node, true);
  at(1).tick(now_);
  const Answers on_their_way = answers(1, at(1).take_requests(), {0, 2, 3, 4});
  at(0).tick(now_);
  arrive(0, answers(0, at(0).take_requests(), {1, 2, 3}));  // 4 has died
  ASSERT_TRUE(at(0).is_new());
  arrive(1, on_their_way);
  ASSERT_FALSE(at(1).is_new());
  for (const Voting::Outgoing& reply : at(1).take_replies())
    arrive(0, {{1, std::get<VoteReply>(reply.body)}});
  EXPECT_FALSE(at(0).is_new());
}

}  // namespace
}  // namespace kv::voting_test
