#include "node/core/identity.h"

#include <gtest/gtest.h>

#include "node/ring/testing/changes.h"
#include "node/storage/keys.h"
#include "node/storage/memory_engine.h"

namespace kv::identity_test {
namespace {

const Identity kNode{"shop", "n1", 64, "boot-1"};

Identity with_boot(const std::string& boot_id) {
  Identity identity = kNode;
  identity.boot_id = boot_id;
  return identity;
}

// A start that gets as far as having recovered.
absl::StatusOr<Claim> start(storage::Engine& engine, const Identity& identity) {
  auto claimed = claim(engine, identity);
  if (claimed.ok()) {
    EXPECT_TRUE(record_recovered(engine, identity).ok());
  }
  return claimed;
}

TEST(Identity, AnEmptyDirectoryIsNewAndMayHaveLostAnything) {
  storage::MemoryEngine engine;
  const Claim first = start(engine, kNode).value();
  EXPECT_TRUE(first.is_new);
  EXPECT_FALSE(first.keep_actors);
  EXPECT_EQ(engine.unsynced(), 0U) << "whose it is survives a power loss";
}

TEST(Identity, ActorsAreKeptAfterAMereDeathOfTheProcess) {
  storage::MemoryEngine engine;
  ASSERT_TRUE(start(engine, kNode).ok());
  const Claim again = start(engine, kNode).value();
  EXPECT_FALSE(again.is_new);
  EXPECT_TRUE(again.keep_actors);
}

TEST(Identity, ActorsAreNotKeptAcrossABootWithoutACleanStop) {
  storage::MemoryEngine engine;
  ASSERT_TRUE(start(engine, kNode).ok());
  EXPECT_FALSE(start(engine, with_boot("boot-2")).value().keep_actors);
  EXPECT_TRUE(start(engine, with_boot("boot-2")).value().keep_actors)
      << "the new boot has been recorded";
  ASSERT_TRUE(start(engine, with_boot("")).ok());
  EXPECT_FALSE(start(engine, with_boot("")).value().keep_actors)
      << "a boot that is not known proves nothing";
}

TEST(Identity, ACleanStopKeepsThemOnce) {
  storage::MemoryEngine engine;
  ASSERT_TRUE(start(engine, kNode).ok());
  ASSERT_TRUE(record_clean_stop(engine, kNode).ok());
  engine.crash(0);
  EXPECT_TRUE(start(engine, with_boot("boot-2")).value().keep_actors);
  engine.crash(0);
  EXPECT_FALSE(start(engine, with_boot("boot-3")).value().keep_actors)
      << "that run did not stop cleanly";
}

TEST(Identity, AStartThatDiesBeforeItHasRecoveredProvesNothing) {
  storage::MemoryEngine engine;
  ASSERT_TRUE(start(engine, kNode).ok());
  EXPECT_FALSE(claim(engine, with_boot("boot-2")).value().keep_actors);
  EXPECT_FALSE(claim(engine, with_boot("boot-2")).value().keep_actors)
      << "the old actors are still on the disk";
  ASSERT_TRUE(record_recovered(engine, with_boot("boot-2")).ok());
  EXPECT_TRUE(claim(engine, with_boot("boot-2")).value().keep_actors);
}

TEST(Identity, ACopyOfTheDirectoryKeepsNoActors) {
  Identity identity = kNode;
  identity.directory = "inode 1";
  storage::MemoryEngine engine;
  ASSERT_TRUE(start(engine, identity).ok());
  identity.directory_found = "inode 1";
  EXPECT_TRUE(start(engine, identity).value().keep_actors);
  ASSERT_TRUE(record_clean_stop(engine, identity).ok());
  identity.directory_found = identity.directory = "inode 2";
  EXPECT_FALSE(start(engine, identity).value().keep_actors) << "however cleanly it was stopped";
  EXPECT_TRUE(start(engine, identity).value().keep_actors) << "from now on it is this one";
}

TEST(Identity, AForeignDirectoryIsRefusedAndLeftAlone) {
  storage::MemoryEngine engine;
  ASSERT_TRUE(start(engine, kNode).ok());
  const auto refusal = [&](const Identity& identity) {
    const auto claimed = start(engine, identity);
    EXPECT_EQ(claimed.status().code(), absl::StatusCode::kFailedPrecondition);
    return std::string(claimed.status().message());
  };
  EXPECT_EQ(refusal({"bank", "n1", 64, "boot-1"}),
            "the data directory belongs to cluster \"shop\", not to \"bank\"");
  EXPECT_EQ(
      refusal({"shop", "n2", 64, "boot-1"}),
      "the data directory belongs to node n1, not to n2; give each node a directory of its own");
  EXPECT_EQ(refusal({"shop", "n1", 128, "boot-1"}),
            "the data directory was made for 64 partitions and the configuration says 128; the "
            "number is fixed when a "
            "cluster is created");
  EXPECT_TRUE(start(engine, kNode).value().keep_actors);
}

TEST(Identity, ADamagedRecordIsNotAnEmptyDirectory) {
  storage::MemoryEngine engine;
  storage::WriteBatch damage;
  damage.put(storage::Family::kMeta, storage::node_key(), "rubbish");
  ASSERT_TRUE(engine.commit(damage).ok());
  EXPECT_EQ(start(engine, kNode).status().code(), absl::StatusCode::kDataLoss);
}

Topology first_of(std::vector<RingNode> nodes) {
  return Ring::make(std::move(nodes), 4, 3).value().topology();
}

TEST(Kinship, NoVersionOfItsOwnHistoryMakesANodeGiveItsDataUp) {
  std::vector<Topology> history{first_of({{"n1", ""}})};
  const auto add = [&](Topology next) { history.push_back(std::move(next)); };
  add(planned(history.back(), {.adds = {{"n9", ""}}}).value());
  add(committed(history.back(), {}, 0).value());
  add(aborted(history.back(), 0).value());
  add(changed(history.back(), {.adds = {{"n2", ""}, {"n3", ""}}}));
  add(changed(history.back(), {.removes = {"n2", "n3"}}));
  add(changed(history.back(), {.adds = {{"n2", ""}}}));
  add(changed(history.back(), {.removes = {"n1"}}));
  for (const Topology& own : history)
    for (const Topology& other : history) {
      const bool is_later = other.version > own.version;
      // Nobody is ahead of the only member.
      if (is_later && own.members.size() == 1) continue;
      EXPECT_EQ(kinship(own, other, "n1"), is_later ? Kinship::kLater : Kinship::kNothingNew)
          << own.version << " hears of " << other.version;
    }
}

TEST(Kinship, ANodeThatBeganAloneAgainAndItsClusterDoNotTakeEachOthersVersions) {
  Topology alone = first_of({{"n1", ""}});
  const Topology grown = changed(alone, {.adds = {{"n2", ""}, {"n3", ""}}});
  for (; alone.version < grown.version + 3; alone = planned(alone, {.replicas = 2}).value()) {
    EXPECT_EQ(kinship(alone, grown, "n1"), Kinship::kTrueCluster) << alone.version;
    EXPECT_EQ(kinship(grown, alone, "n2"), Kinship::kNothingNew) << alone.version;
  }
}

TEST(Kinship, AFileAloneProvesNothing) {
  const Topology alone = first_of({{"n1", ""}});
  const Topology of_file = first_of({{"n1", ""}, {"n2", ""}});
  EXPECT_EQ(kinship(alone, of_file, "n1"), Kinship::kNothingNew);
  EXPECT_EQ(kinship(of_file, planned(alone, {.replicas = 2}).value(), "n2"), Kinship::kLater)
      << "n2 learns that it is no member yet";
}

TEST(Kinship, AVersionWithOtherPartitionsIsNotTaken) {
  const Topology own = first_of({{"n1", ""}, {"n2", ""}});
  EXPECT_EQ(kinship(own, upgraded(own), "n1"), Kinship::kLater);
  const Topology other = Ring::make({{"n1", ""}, {"n2", ""}}, 2 * own.partitions, 2)->topology();
  EXPECT_EQ(kinship(own, upgraded(other), "n1"), Kinship::kNothingNew);
}

}  // namespace
}  // namespace kv::identity_test
