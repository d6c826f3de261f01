#include "node/ring/plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "node/base/sealed.h"
#include "node/ring/quorum.h"
#include "node/ring/ring.h"
#include "node/ring/topology_codec.h"

namespace kv::plan_test {
namespace {

using ::testing::HasSubstr;

Topology first(std::size_t nodes, std::uint32_t n = 3, std::uint32_t partitions = 64,
               const std::set<std::uint32_t>& bucket_n = {}) {
  std::vector<RingNode> named;
  for (std::size_t i = 1; i <= nodes; ++i) named.push_back({"n" + std::to_string(i), ""});
  return Ring::make(std::move(named), partitions, n, bucket_n).value().topology();
}

MemberChange add(const std::vector<std::string>& ids) {
  MemberChange change;
  for (const std::string& id : ids) change.adds.push_back({id, "", id + ":1", id + ":2"});
  return change;
}

Topology begun(const Topology& now, const MemberChange& change) {
  const auto plan = planned(now, change);
  EXPECT_TRUE(plan.ok()) << plan.status();
  const auto running = committed(*plan, {}, 1000);
  EXPECT_TRUE(running.ok()) << running.status();
  return *running;
}

Topology all_ready(const Topology& now) {
  std::set<std::uint16_t> ready;
  for (const Move& move : now.moves) ready.insert(move.partition);
  return advanced(now, ready, 2000);
}

Topology ended(Topology now) {
  while (now.plan.state == Plan::State::kRunning) now = all_ready(now);
  return now;
}

std::vector<std::size_t> loads(const Topology& topology) {
  std::vector<std::size_t> held(topology.members.size());
  for (std::size_t p = 0; p < topology.partitions; ++p)
    for (const std::uint16_t place : topology.replicas[p]) ++held[place];
  return held;
}

TEST(Plan, AllNodesOwnEquallyManyPartitionsAfterEveryChange) {
  Topology topology = upgraded(first(3), kOrderFormat);
  MemberChange removal;
  removal.removes = {"n2", "n5"};
  for (const MemberChange& change : {add({"n4"}), add({"n5", "n6"}), removal, add({"n7"})}) {
    topology = ended(begun(topology, change));
    std::vector<std::size_t> owned(topology.members.size());
    for (std::size_t p = 0; p < topology.partitions; ++p) ++owned[topology.replicas[p].front()];
    EXPECT_LE(std::ranges::max(owned), std::ranges::min(owned) + 1) << owned.size() << " nodes";
  }
}

TEST(Plan, ANodeThatIsAddedTakesItsShareAndNothingElseMoves) {
  const Topology before = first(5);
  const auto plan = planned(before, add({"n6"}));
  ASSERT_TRUE(plan.ok()) << plan.status();
  EXPECT_EQ(plan->version, 2U);
  EXPECT_EQ(plan->replicas, before.replicas) << "nothing moves yet";
  const Topology running = begun(before, add({"n6"}));
  EXPECT_EQ(running.version, 3U);
  // A sixth of 192 replicas, and one more of the catalog; evening out may take another.
  EXPECT_GE(running.plan.copies, 32U + 1U);
  EXPECT_LE(running.plan.copies, 32U + 3U);
  const Topology after = ended(running);
  const auto held = loads(after);
  EXPECT_EQ(held, std::vector<std::size_t>(6, 32));
  EXPECT_EQ(after.plan.state, Plan::State::kDone);
  EXPECT_TRUE(after.members.back().votes);
}

TEST(Plan, OfManyMembersSomeInEveryZoneVote) {
  std::vector<Member> members;
  for (const char* zone : {"a", "b", "c"})
    for (int i = 0; i < 10; ++i) members.push_back({zone + std::to_string(i), zone});
  choose_voters(members);
  std::map<std::string, std::size_t> votes;
  for (const Member& member : members) votes[member.zone] += member.votes ? 1U : 0U;
  EXPECT_EQ(votes, (std::map<std::string, std::size_t>{{"a", 3}, {"b", 3}, {"c", 3}}));
  // A new one does not take the place of one that votes.
  members.insert(members.begin(), {"a", "a", "", "", 2, false});
  choose_voters(members);
  EXPECT_FALSE(members.front().votes);
}

TEST(Plan, ANodeThatReplacesAnotherTakesItsPlaces) {
  MemberChange change = add({"n6"});
  change.removes = {"n2"};
  const Topology before = first(5);
  const Topology running = begun(before, change);
  const std::size_t held = loads(before)[1];
  EXPECT_LE(running.plan.copies, held + held / 4);
  const Topology after = ended(running);
  EXPECT_EQ(after.members.size(), 5U);
  EXPECT_THAT(after.removed, ::testing::ElementsAre("n2"));
  const auto loads_after = loads(after);
  EXPECT_LE(*std::max_element(loads_after.begin(), loads_after.end()),
            *std::min_element(loads_after.begin(), loads_after.end()) + 1);
}

TEST(Plan, ACommitNamesWhatItIsAbout) {
  const Topology before = first(3);
  EXPECT_THAT(std::string(committed(before, {}, 0).status().message()), HasSubstr("no plan"));
  const Topology running = begun(before, add({"n4"}));
  EXPECT_THAT(std::string(planned(running, add({"n5"})).status().message()),
              HasSubstr("a plan is in progress, which adds n4"));
  const auto plan = planned(before, add({"n4"}));
  EXPECT_THAT(std::string(committed(*plan, {"n1"}, 0).status().message()),
              HasSubstr("n1 is not removed by the plan"));
}

TEST(Plan, ALostNodeVotesNoMoreAndIsNoMember) {
  MemberChange change = add({"n4"});
  change.removes = {"n2"};
  const auto running = committed(*planned(first(3), change), {"n2"}, 0);
  ASSERT_TRUE(running.ok()) << running.status();
  const Ring ring(*running);
  EXPECT_FALSE(ring.is_member(*ring.find("n2")));
  EXPECT_EQ(ring.voters().size(), 2U);
}

// By partition: who is read, and the groups of which every write needs enough.
struct Access {
  Places read;
  std::vector<Places> written;
};
std::vector<Access> access_to(const Topology& now) {
  std::vector<Access> all;
  all.reserve(now.replicas.size());
  for (const Places& places : now.replicas) all.push_back({places, {places}});
  for (const Move& move : now.moves) {
    if (move.phase != Phase::kCopying) all[move.partition].written.push_back(move.to);
    if (move.phase == Phase::kReading) all[move.partition].read = move.to;
  }
  return all;
}

// Nodes hear of a version one after another: who reads at one of two that follow each other meets what is written at the other.
void expect_to_meet(const Topology& before, const Topology& after) {
  const auto a = access_to(before);
  const auto b = access_to(after);
  const auto is_lost = [&](const Places& places) {
    return std::all_of(places.begin(), places.end(),
                       [&](std::uint16_t place) { return after.members[place].is_lost; });
  };
  for (std::size_t p = 0; p < a.size(); ++p) {
    if (!is_lost(a[p].read)) {
      EXPECT_THAT(b[p].written, testing::Contains(a[p].read)) << "partition " << p;
    }
    if (!is_lost(b[p].read)) {
      EXPECT_THAT(a[p].written, testing::Contains(b[p].read)) << "partition " << p;
    }
  }
}

// n5 replaces n2, and one node dies for good when some partitions have gone so many steps.
TEST(Plan, GoesOnWithoutAnyNodeThatWillNotReturn) {
  for (const std::uint32_t n : {1U, 2U, 3U})
    for (const std::string lost : {"n2", "n5", "n3"})
      for (int steps = 0; steps < 6; ++steps) {
        SCOPED_TRACE(lost + " is lost after " + std::to_string(steps) +
                     " steps, n=" + std::to_string(n));
        MemberChange change = add({"n5"});
        change.removes = {"n2"};
        Topology now = begun(first(4, n, 16), change);
        for (int step = 0; step < steps && now.plan.state == Plan::State::kRunning; ++step) {
          std::set<std::uint16_t> ready;  // half of them, so that they are in different phases
          for (const Move& move : now.moves)
            if (ready.size() <= now.moves.size() / 2) ready.insert(move.partition);
          now = advanced(now, ready, 0);
        }
        if (now.plan.state != Plan::State::kRunning) continue;
        const auto without = committed(now, {lost}, 0);
        ASSERT_TRUE(without.ok()) << without.status();
        expect_to_meet(now, *without);
        now = *without;
        while (now.plan.state == Plan::State::kRunning) {
          const Topology next = all_ready(now);
          if (next.plan.state == Plan::State::kRunning) expect_to_meet(now, next);
          ASSERT_LT(next.version, 40U) << "it does not end";
          now = next;
        }
        EXPECT_THAT(now.removed, testing::Contains(lost));
        EXPECT_EQ(now.members.size(), lost == "n2" ? 4U : 3U);
        for (const Places& places : now.replicas)
          if (&places != &now.replicas[now.partitions]) {
            EXPECT_EQ(places.size(), n);
          }
      }
}

TEST(Plan, ALostNodeIsRefusedIfBucketsNeedIt) {
  const Topology running = begun(first(3, 3, 8, {3}), add({"n4"}));
  ASSERT_TRUE(committed(running, {"n4"}, 0).ok());
  EXPECT_THAT(std::string(committed(running, {"n4", "n1"}, 0).status().message()),
              HasSubstr("buckets may have 3 replicas, and 2 nodes would be left"));
  EXPECT_THAT(std::string(committed(running, {"n9"}, 0).status().message()),
              HasSubstr("n9 is not a member"));
  EXPECT_THAT(std::string(committed(running, {}, 0).status().message()),
              HasSubstr("in progress already"));
}

TEST(Plan, CanBeGivenUpUntilANewReplicaIsRead) {
  const Topology before = first(3);
  Topology running = begun(before, add({"n4", "n5"}));
  running = all_ready(running);
  const auto back = aborted(running, 0);
  ASSERT_TRUE(back.ok()) << back.status();
  EXPECT_EQ(back->replicas, before.replicas);
  EXPECT_EQ(back->members, before.members);
  EXPECT_TRUE(back->moves.empty());
  EXPECT_TRUE(planned(*back, add({"n4"})).ok()) << "it may be tried again";
  EXPECT_THAT(std::string(aborted(all_ready(running), 0).status().message()),
              HasSubstr("read from their new replicas already"));
}

TEST(Plan, RefusesWhatCannotBe) {
  const Topology now = first(3, 3, 8, {2});
  const auto refusal = [&](const MemberChange& change) {
    return std::string(planned(now, change).status().message());
  };
  EXPECT_THAT(refusal({}), HasSubstr("nothing to change"));
  EXPECT_THAT(refusal(add({"n1"})), HasSubstr("n1 is a member already"));
  EXPECT_THAT(refusal(add({"n4", "n4"})), HasSubstr("n4 is named twice"));
  EXPECT_THAT(refusal({.removes = {"n9"}}),
              HasSubstr("n9 is not a member; the members are n1, n2, n3"));
  EXPECT_THAT(refusal({.removes = {"n1", "n2", "n3"}}), HasSubstr("no node would be left"));
  EXPECT_THAT(refusal({.removes = {"n1", "n2"}}),
              HasSubstr("buckets may have 2 replicas, and 1 node would be left"));
}

TEST(Plan, FromOneNodeToSevenAndBack) {
  Topology now = first(1);
  for (const auto& ids :
       std::vector<std::vector<std::string>>{{"n2", "n3"}, {"n4", "n5"}, {"n6", "n7"}})
    now = ended(begun(now, add(ids)));
  EXPECT_EQ(now.members.size(), 7U);
  for (std::size_t p = 0; p < 64; ++p) EXPECT_EQ(now.replicas[p].size(), 3U);
  now = ended(begun(now, {.removes = {"n1", "n2", "n3", "n4", "n5", "n6"}}));
  ASSERT_EQ(now.members.size(), 1U);
  for (std::size_t p = 0; p <= 64; ++p) EXPECT_EQ(now.replicas[p], Places{0});
}

TEST(Plan, WhatTheConfigurationHasLearntIsAdded) {
  const Topology now = first(2);
  const MemberChange missing = missing_from(now, first(3));
  ASSERT_EQ(missing.adds.size(), 1U);
  EXPECT_EQ(missing.adds[0].id, "n3");
  EXPECT_EQ(missing_from(first(3), now), MemberChange{}) << "nobody is removed so";
  const Topology without = ended(begun(first(3), {.removes = {"n3"}}));
  EXPECT_EQ(missing_from(without, first(3)), MemberChange{})
      << "who was removed does not come back so";
}

TEST(Topology, EveryVersionIsReadAsItWasWritten) {
  Topology now = begun(first(3, 2, 8, {1, 3}), add({"n4"}));
  for (int i = 0; i < 4; ++i) {
    const auto read = decode_topology(encode_topology(now));
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(*read, now);
    now = all_ready(now);
  }
  std::string damaged = encode_topology(now);
  damaged[damaged.size() / 2] ^= 1;
  EXPECT_EQ(decode_topology(damaged).status().code(), absl::StatusCode::kDataLoss);
}

TEST(Topology, TheFormatOutlastsEveryChange) {
  const Topology before = upgraded(first(3));
  EXPECT_EQ(before.version, 2U);
  const Topology running = begun(before, add({"n4"}));
  for (const Topology& each : {before, running, ended(running), aborted(running, 0).value()})
    EXPECT_EQ(decode_topology(encode_topology(each)).value().format, kLatestFormat);
}

TEST(Topology, OnlyReleasesThatKnowTheFormatCanReadIt) {
  EXPECT_TRUE(unseal(encode_topology(first(3))).ok());
  Topology topology = upgraded(first(3));
  std::string bytes = encode_topology(topology);
  EXPECT_FALSE(unseal(bytes).ok()) << "older releases begin with this";
  for (const std::uint32_t damaged : {1U, kLatestFormat - 1, kLatestFormat + 1}) {
    bytes.front() = static_cast<char>(damaged);
    EXPECT_EQ(decode_topology(bytes).status().code(), absl::StatusCode::kDataLoss) << damaged;
  }
  topology.format = kLatestFormat + 1;
  EXPECT_EQ(decode_topology(encode_topology(topology)).status().code(),
            absl::StatusCode::kFailedPrecondition);
}

// ---- What a ring shows of it ----------------------------------------------------------------------------------------

TEST(Ring, WhileAPartitionMovesAWriteNeedsItsOldAndItsNewReplicas) {
  const Topology before = first(3, 1, 1);
  const std::string old_id = before.members[before.replicas[0][0]].id;
  Ring ring(before);
  const Partition partition{0};
  const NodeIndex old_node = ring.replicas(partition)[0];
  ring.take(begun(before, {.adds = {{"n4", ""}}, .removes = {old_id}}));
  ASSERT_NE(ring.move_of(partition), nullptr);
  const NodeIndex new_node = ring.targets(partition)[0];
  const auto suffices = [&](const std::vector<NodeIndex>& nodes) {
    Quorum quorum(ring, partition, Level::kOne);
    for (const NodeIndex node : nodes) quorum.acknowledge(node);
    return quorum.suffices();
  };
  EXPECT_EQ(ring.replicas(partition), std::vector{old_node}) << "copying";
  EXPECT_EQ(ring.holders(partition).size(), 2U);
  EXPECT_TRUE(suffices({old_node}));
  EXPECT_FALSE(suffices({new_node}));
  ring.take(all_ready(ring.topology()));
  EXPECT_EQ(ring.replicas(partition), std::vector{old_node}) << "joining";
  EXPECT_FALSE(suffices({old_node}));
  EXPECT_TRUE(suffices({old_node, new_node}));
  ring.take(all_ready(ring.topology()));
  EXPECT_EQ(ring.replicas(partition), std::vector{new_node}) << "reading";
  EXPECT_FALSE(suffices({new_node}));
  EXPECT_TRUE(suffices({old_node, new_node}));
  ring.take(all_ready(ring.topology()));
  EXPECT_EQ(ring.holders(partition), std::vector{new_node});
  EXPECT_TRUE(suffices({new_node}));
  EXPECT_EQ(ring.node_id(old_node), old_id) << "indexes stay";
  EXPECT_FALSE(ring.is_member(old_node));
}

TEST(Ring, ACopyStaysAtItsVersion) {
  Ring ring(first(3));
  const Ring copy(ring);
  ring.take(begun(ring.topology(), add({"n4"})));
  EXPECT_EQ(copy.version(), 1U);
  EXPECT_EQ(ring.version(), 3U);
  EXPECT_EQ(ring.nodes().size(), 4U);
}

}  // namespace
}  // namespace kv::plan_test
