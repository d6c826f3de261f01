// What a backup needs of the core: snapshots, and the floor of fences.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "node/base/limits.h"
#include "node/core/testing/cluster.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/storage/collections.h"
#include "node/strict/fence_floor.h"

namespace kv::sim::backups_test {
namespace {

class Backups : public ::testing::Test {
 protected:
  static ClusterOptions options(std::uint32_t format = 1) {
    ClusterOptions options;
    options.voted_format = format;
    options.shards = {1, 1, 1, 1};
    options.partitions = 1;
    options.core.recovers_votes = true;
    options.redis_layout = BucketLayout::kSingle;
    options.core.orders.leaves_at_once = 16;
    return options;
  }
  explicit Backups(std::uint32_t format = 1) : cluster_(options(format)) {
    cluster_.run_for(3000);
    const std::vector<NodeIndex>& replicas = cluster_.ring().replicas(Partition{0});
    a_ = replicas[0].value;
    b_ = replicas[1].value;
    c_ = replicas[2].value;
    outsider_ = 0 + 1 + 2 + 3 - a_ - b_ - c_;
  }

  ClientScan request(SnapshotUse use) const {
    return {0,  Partition{0}, "-", "-", 1, 1 << 20, Level::kQuorum, after_ms(cluster_.now(), 5000),
            use};
  }
  ClientReadReply ask(std::size_t node, ClientScan scan) {
    const std::uint64_t id = cluster_.clients().scan(node, std::move(scan));
    EXPECT_TRUE(
        cluster_.run_until([&] { return cluster_.clients().read_reply(id) != nullptr; }, 6000));
    return *cluster_.clients().read_reply(id);
  }
  ClientReadReply take(std::size_t node, std::optional<std::size_t> holder = std::nullopt) {
    ClientScan scan = request(SnapshotUse::kTake);
    if (holder.has_value()) scan.holder = index_of(*holder);
    return ask(node, scan);
  }
  ClientReadReply use(std::size_t node, const ClientReadReply& taken, SnapshotUse how) {
    ClientScan scan = request(how);
    scan.from = scan.end = "";
    scan.max_items = 100'000;
    scan.holder = taken.replicas.at(0);
    scan.snapshot = taken.snapshot;
    return ask(node, scan);
  }
  // Its values, or why it cannot be read.
  std::string read(std::size_t node, const ClientReadReply& taken) {
    const ClientReadReply reply = use(node, taken, SnapshotUse::kRead);
    std::string values = reply.message;
    for (const ReadItem& item : reply.items) values += item.versions.front().value.value_or("");
    return values;
  }
  WriteResult put(std::size_t node, const std::string& key, std::optional<std::string> value) {
    WriteResult result = cluster_.clients().write_now(node, key, std::move(value));
    EXPECT_EQ(result.outcome, Outcome::kApplied) << result.message;
    return result;
  }

  Cluster cluster_;
  std::size_t a_ = 0, b_ = 0, c_ = 0;  // the replicas
  std::size_t outsider_ = 0;
};

TEST_F(Backups, ASnapshotShowsOneMomentAtEveryNode) {
  put(a_, "k1", "a");
  put(a_, "k2", "b");
  const ClientReadReply taken = take(outsider_);
  put(b_, "k1", std::nullopt);
  put(b_, "k2", "later");
  put(c_, "k3", "later");
  cluster_.network().set_faults(
      {.lost_permille = 100, .repeated_permille = 300, .reordered = true});
  cluster_.run_for(20'000);  // the tombstone goes
  for (std::size_t node = 0; node < 4; ++node) EXPECT_EQ(read(node, taken), "ab");
}

TEST_F(Backups, AHolderThatLagsFirstGetsWhatWasAcknowledged) {
  const auto is_data = [](const Message& message) {
    return is_push(message) || std::holds_alternative<SyncPage>(message.body);
  };
  for (const std::size_t from : {a_, b_}) cluster_.network().hold(from, c_, is_data);
  put(a_, "k", "acknowledged");
  EXPECT_EQ(read(c_, take(c_)), "acknowledged") << "the replica that has most holds it";
  EXPECT_EQ(take(c_, c_).code, absl::StatusCode::kDeadlineExceeded);
  for (const std::size_t from : {a_, b_}) cluster_.network().unclog(from, c_);
  EXPECT_EQ(read(c_, take(c_, c_)), "acknowledged");
}

// Format 1 has no flushes, and deletes key by key.
class BackupsAfterAFlush : public Backups {
 protected:
  BackupsAfterAFlush() : Backups(kLatestFormat) {}
};

TEST_F(BackupsAfterAFlush, ScansAndSnapshotsDoNotReadFlushedKeys) {
  constexpr std::size_t kMembers = 5'000;
  std::vector<std::string> add = {"SADD", "flushed"};
  for (std::size_t i = 0; i < kMembers; ++i) add.push_back(absl::StrCat(i));
  cluster_.clients().command_now(a_, add);
  cluster_.run_for(2000);
  const std::string leaf = use(a_, take(a_), SnapshotUse::kRead).items.at(0).key;
  const storage::KeyRange database =
      storage::keys_with_prefix({PolicyKind::kRedis, std::string(storage::bucket_of(leaf))}, "");
  cluster_.clients().command_now(a_, {redis::kFlush, ""});
  cluster_.clients().command_now(a_, {"HSET", "later", "a", "1", "b", "2", "c", "3"});
  const ClientReadReply taken = take(a_);
  for (const SnapshotUse how : {SnapshotUse::kNone, SnapshotUse::kRead}) {
    ClientScan scan = request(how);
    scan.from = database.from;
    scan.end = database.end;
    scan.max_items = 2;
    scan.holder = taken.replicas.at(0);
    scan.snapshot = taken.snapshot;
    const ClientReadReply first = ask(a_, scan);
    EXPECT_EQ(first.items.size(), 2U) << first.message;
    scan.from = storage::next_key(first.last);
    const ClientReadReply second = ask(a_, scan);
    EXPECT_EQ(second.items.size(), 1U) << "the page begins within a key";
    EXPECT_FALSE(second.more);
  }
  EXPECT_GT(cluster_.inspect().status(a_).keys, 100U) << "flushed leaves are still stored";
}

TEST_F(Backups, ASnapshotHasAllOfALargeCommandOrNothing) {
  constexpr std::size_t kMembers = 3'000;
  cluster_.clients().command_now(a_, {"INCR", "n"});
  cluster_.clients().command_now(a_, {"DEL", "n"});
  std::vector<std::string> add = {"SADD", "set"};
  for (std::size_t i = 0; i < kMembers; ++i) add.push_back(absl::StrCat(i));
  cluster_.clients().command(a_, add, 5000);
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().status(a_).keys > 0; }, 5000));
  ASSERT_LT(cluster_.inspect().status(a_).keys, kMembers) << "it is written in parts";
  ClientScan scan = request(SnapshotUse::kTake);
  scan.level = Level::kOne;
  EXPECT_EQ(use(a_, ask(a_, scan), SnapshotUse::kRead).items.size(), kMembers);
}

TEST_F(Backups, ASnapshotDuringAHandOverHasAllOfALargeCommand) {
  constexpr std::size_t kMembers = 3'000;
  std::vector<std::string> add = {"SADD", "set"};
  for (std::size_t i = 0; i < kMembers; ++i) add.push_back(absl::StrCat(i));
  cluster_.clients().command(a_, add, 5000);
  ASSERT_TRUE(cluster_.run_until([&] { return cluster_.inspect().status(b_).keys > 0; }, 5000));
  cluster_.clients().control(a_, "k", ClientControl::HandOver{},
                             5000);  // too soon to finish the command first
  const ClientReadReply half = take(b_, b_);
  const ClientReadReply whole = ask(outsider_, request(SnapshotUse::kTakeAtPrimary));
  ASSERT_EQ(whole.code, absl::StatusCode::kOk) << whole.message;
  EXPECT_EQ(whole.replicas.at(0), index_of(b_));
  EXPECT_EQ(use(c_, whole, SnapshotUse::kRead).items.size(), kMembers);
  EXPECT_LT(use(c_, half, SnapshotUse::kRead).items.size(), kMembers);
}

TEST_F(Backups, NoReplicaStandsInForThePrimary) {
  const auto holder = [&](std::size_t node) {
    const ClientReadReply taken = ask(node, request(SnapshotUse::kTakeAtPrimary));
    return taken.code == absl::StatusCode::kOk ? absl::StrCat(taken.replicas.at(0).value)
                                               : taken.message;
  };
  for (const std::size_t primary : {a_, b_, c_}) {
    // No command has made it the primary yet.
    EXPECT_EQ(holder(outsider_), absl::StrCat(primary));
    EXPECT_EQ(holder(c_), absl::StrCat(primary));
    cluster_.clients().control(primary, "k", ClientControl::HandOver{}, 5000);
    cluster_.run_for(100);
  }
  EXPECT_THAT(holder(c_), ::testing::HasSubstr("finds no primary"));
}

TEST_F(Backups, ASnapshotThatIsGoneIsNeverReplaced) {
  put(a_, "k", "v");
  const ClientReadReply before_restart = take(b_, a_);
  cluster_.processes().crash(a_, Disk::kKept);
  cluster_.run_for(100);
  EXPECT_THAT(read(b_, before_restart), ::testing::HasSubstr("cannot be reached"));
  cluster_.processes().restart(a_, true);
  cluster_.run_for(3000);
  const ClientReadReply released = take(b_, a_);
  const ClientReadReply idle = take(b_, a_);
  const ClientReadReply busy = take(b_, a_);
  use(c_, released, SnapshotUse::kRelease);
  cluster_.run_for(100);
  for (const ClientReadReply* gone : {&before_restart, &released})
    EXPECT_THAT(read(b_, *gone), ::testing::HasSubstr("has lost the snapshot"));
  for (int half = 0; half < 2; ++half) {
    cluster_.run_for(kMaxSnapshotIdleMs / 2);
    EXPECT_EQ(read(b_, busy), "v");
  }
  EXPECT_THAT(read(b_, idle), ::testing::HasSubstr("has lost the snapshot"));
}

TEST_F(Backups, AReplicaHoldsOnlySoManySnapshots) {
  std::vector<ClientReadReply> taken(kMaxSnapshots);
  for (ClientReadReply& each : taken) each = take(b_, a_);
  EXPECT_EQ(take(b_, a_).code, absl::StatusCode::kResourceExhausted);
  cluster_.run_for(11'000);
  EXPECT_EQ(read(b_, taken[0]), "");
  EXPECT_EQ(take(b_, a_).code, absl::StatusCode::kOk);
  EXPECT_EQ(read(b_, taken[0]), "") << "it is in use";
  EXPECT_THAT(read(b_, taken[1]), ::testing::HasSubstr("has lost the snapshot"));
}

TEST_F(Backups, TheFloorIsAboveTheFencesOfKeysThatAreGone) {
  cluster_.network().isolate(c_);
  cluster_.run_for(100);
  put(a_, "strict:lock", "me");
  const Hlc fence = put(a_, "strict:lock", std::nullopt).hlc;
  cluster_.network().heal_all();
  cluster_.run_for(1000);
  EXPECT_GE(take(c_, c_).fence_floor, fence);
}

// The replica that missed it coordinates next.
TEST_F(Backups, ARaisedFloorHoldsForEveryKeyAndCoordinator) {
  const Hlc floor = hlc_from_wall(WallMs{cluster_.clocks().wall(a_).ms + 3'600'000});
  put(a_, "strict:lock", "before");
  cluster_.network().isolate(a_);
  cluster_.run_for(100);
  WriteOptions raising;
  raising.after = floor;
  const std::string key = storage::storage_key({PolicyKind::kStrict, strict::kFloorBucket}, "0");
  const auto raise = [&] {
    const std::uint64_t id =
        cluster_.clients().write(outsider_, Place{key, Partition{0}}, std::nullopt, raising);
    cluster_.run_for(1100);
    return cluster_.clients().write_result(id)->outcome;
  };
  EXPECT_NE(raise(), Outcome::kApplied) << "the node that is cut off might follow up below it";
  cluster_.network().heal_all();
  cluster_.run_for(100);
  ASSERT_EQ(raise(), Outcome::kApplied);
  EXPECT_GT(put(a_, "strict:lock", "me").hlc, floor);
}

}  // namespace
}  // namespace kv::sim::backups_test
