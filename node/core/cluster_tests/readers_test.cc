// Every reader of a Redis key, against every state that hides something of it
// (docs/design/read-path.md#what-readers-see-of-a-redis-key).
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "node/core/testing/cluster.h"
#include "node/feed/feed.h"
#include "node/keyspace/scan_visible.h"
#include "node/redis/table/commands.h"

namespace kv::sim::readers_test {
namespace {

// What a reader shows of the key "k": an entry such as "h/field=value" for each leaf. Expiry leaves
// have no value here, and long values are cut to 8 bytes.
using SeenLeaves = std::set<std::string>;

// Three replicas without garbage collection, so whatever is hidden stays stored. All readers ask
// node 2 at QUORUM.
class ReadersCluster {
 public:
  // A step is a command for node 0, or with "2:" in front for node 2. "cut" isolates node 2, which
  // then exchanges no data until a reader waits for it. "wait" lets a TTL of 20 s pass.
  explicit ReadersCluster(const std::vector<std::string>& steps, std::uint32_t format = 2)
      : cluster_(options(format)) {
    cluster_.run_for(3000);
    for (const std::string& step : steps) take(step);
    for (const char* neighbour : {"SET a 1", "SET z 1"}) take(neighbour);
    cluster_.network().heal_all();
    for (const std::size_t other : {0U, 1U}) {
      cluster_.network().hold(other, kReader, is_data);
      cluster_.network().hold(kReader, other, is_data);
    }
    cluster_.run_for(1000);
  }

  void take(const std::string& step) {
    if (step == "wait") return cluster_.run_for(30'000);
    if (step == "cut") {
      cluster_.network().isolate(kReader);
      return cluster_.run_for(5000);
    }
    const bool is_at_reader = step.starts_with("2:");
    std::vector<std::string> args = absl::StrSplit(step.substr(is_at_reader ? 2 : 0), ' ');
    if (step == "FLUSHDB") args = {redis::kFlush, ""};
    const RedisReply reply = cluster_.clients().command_now(is_at_reader ? kReader : 0, args);
    EXPECT_FALSE(reply.is_error()) << step << ": " << reply.text;
    cluster_.run_for(10);
  }

  RedisReply command(std::vector<std::string> args) {
    const std::uint64_t id =
        cluster_.clients().command(kReader, std::move(args), kTimeoutMs, Level::kQuorum);
    await([&] { return cluster_.clients().command_reply(id) != nullptr; });
    return cluster_.clients().command_reply(id)->reply;
  }

  SeenLeaves by_commands() {
    SeenLeaves seen;
    const std::string type = command({"TYPE", "k"}).text;
    if (command({"PTTL", "k"}).number > 0) seen.insert("e");
    if (type == "string") seen.insert("v=" + command({"GET", "k"}).text.substr(0, 8));
    if (type == "set")
      for (const RedisReply& member : command({"SMEMBERS", "k"}).items)
        seen.insert("s=" + member.text);
    if (type != "hash") return seen;
    for (const RedisReply& field : command({"HKEYS", "k"}).items) {
      seen.insert(absl::StrCat("h/", field.text, "=", command({"HGET", "k", field.text}).text));
      if (command({"HPTTL", "k", "FIELDS", "1", field.text}).items.at(0).number > 0)
        seen.insert(absl::StrCat("h/", field.text, "/t"));
    }
    return seen;
  }

  // From now on, scans read a snapshot, as exports and backups do.
  void take_snapshot() {
    ClientScan scan = request({"-", "-"}, 1, Level::kQuorum);
    scan.use = SnapshotUse::kTake;
    snapshot_ = ask(scan);
    EXPECT_EQ(snapshot_->message, "");
  }

  ClientReadReply chunk(const storage::KeyRange& range, std::uint32_t items,
                        Level level = Level::kQuorum) {
    VisibleScan scan(request(range, items, level), cluster_.clocks().wall(kReader));
    while (true) {
      if (auto reply = scan.on_reply(ask(scan.request())); reply.has_value()) return *reply;
      if (between_requests_) between_requests_();
    }
  }

  // Calls `action` before each request of a chunk except the first.
  void between_requests(std::function<void()> action) { between_requests_ = std::move(action); }

  // Reads the range in chunks of `items` leaves.
  SeenLeaves scan(storage::KeyRange range, std::uint32_t items, Level level = Level::kQuorum) {
    SeenLeaves seen;
    for (bool more = true; more;) {
      const ClientReadReply reply = chunk(range, items, level);
      EXPECT_EQ(reply.message, "");
      for (const ReadItem& item : reply.items) {
        const std::string key = storage::collection_of(item.key);
        scanned_keys_.insert(key);
        EXPECT_TRUE(key != "k" || seen.insert(describe(item)).second) << "a leaf came twice";
      }
      more = reply.more && reply.last >= range.from;
      EXPECT_EQ(more, reply.more) << "the scan does not advance";
      range.from = storage::next_key(reply.last);
    }
    return seen;
  }

  // Returns how many leaves of the key a scan for a delete finds.
  std::size_t leaves_to_delete() {
    return ask(request(path({}), 1000, Level::kQuorum)).items.size();
  }

  // Returns how many leaves have values by the events of a watch at node 0.
  std::size_t watched_leaves() {
    std::set<std::string> leaves;
    EXPECT_TRUE(feed_.advance().ok());
    for (bool more = true; more;) {
      const FeedPage page = feed_.read(watch_, cluster_.clocks().wall(0)).value();
      for (const FeedEvent& event : page.events) {
        leaves.erase(event.key);
        if (!event.shown.empty()) leaves.insert(event.key);
      }
      more = page.more;
    }
    return leaves.size();
  }

  // Lets the writes of node 2 reach only this one of the other two nodes.
  void replicate_only_to(std::size_t node) {
    cluster_.network().hold(node, 1 - node, is_data);
    cluster_.network().unclog(kReader, node);
    cluster_.run_for(10'000);
  }
  void never_exchange() { may_exchange_ = false; }
  std::size_t scanned_keys() const { return scanned_keys_.size(); }
  std::size_t requests() const { return requests_; }
  static storage::KeyRange all() { return storage::keys_with_prefix(database(), ""); }
  static storage::KeyRange path(const storage::Path& path) {
    return storage::leaves_under(database(), "k", path);
  }

 private:
  static constexpr std::size_t kReader = 2;
  static constexpr std::int64_t kTimeoutMs = 10'000;

  static storage::Bucket database() { return {PolicyKind::kRedis, "redis0"}; }
  static ClusterOptions options(std::uint32_t format) {
    ClusterOptions options;
    options.partitions = 1;
    options.voted_format = format;
    options.core.maintenance_interval_ms = 3'600'000;
    options.core.orders.leaves_at_once = 16;
    return options;
  }
  static bool is_data(const Message& message) {
    return is_push(message) || std::holds_alternative<SyncPage>(message.body);
  }
  static std::string describe(const ReadItem& item) {
    const storage::Leaf leaf = storage::leaf_of(item.key).value();
    std::string path = absl::StrJoin(leaf.path, "/");
    if (path == "e" || leaf.path.size() == 3) return path;
    return absl::StrCat(path, "=", leaf.element, item.versions.at(0).value.value().substr(0, 8));
  }

  void await(const std::function<bool()>& is_answered) {
    if (cluster_.run_until(is_answered, 20)) return;
    for (std::size_t other = 0; may_exchange_ && other < kReader; ++other) {
      cluster_.network().unclog(other, kReader);
      cluster_.network().unclog(kReader, other);
    }
    EXPECT_TRUE(cluster_.run_until(is_answered, 2 * kTimeoutMs));
  }
  ClientScan request(const storage::KeyRange& range, std::uint32_t items, Level level) const {
    ClientScan scan{0,     Partition{0}, range.from, range.end,
                    items, 1 << 20,      level,      after_ms(cluster_.now(), kTimeoutMs)};
    if (!snapshot_.has_value()) return scan;
    scan.use = SnapshotUse::kRead;
    scan.holder = snapshot_->replicas.at(0);
    scan.snapshot = snapshot_->snapshot;
    return scan;
  }
  ClientReadReply ask(const ClientScan& scan) {
    ++requests_;
    const std::uint64_t id = cluster_.clients().scan(kReader, scan);
    await([&] { return cluster_.clients().read_reply(id) != nullptr; });
    return *cluster_.clients().read_reply(id);
  }

  Cluster cluster_;
  Feed feed_{cluster_.disks().engine(0), cluster_.ring().catalog(), {}};
  Watch watch_ = feed_.open(path({}), std::nullopt).value();
  std::optional<ClientReadReply> snapshot_;
  std::set<std::string> scanned_keys_;
  std::function<void()> between_requests_;
  std::size_t requests_ = 0;
  bool may_exchange_ = true;
};

struct ReadersRow {
  std::string name;
  std::vector<std::string> steps;
  SeenLeaves visible;
  std::size_t watched;  // Watches are an exception: they report every stored leaf.
};

std::ostream& operator<<(std::ostream& out, const ReadersRow& row) { return out << row.name; }

std::vector<ReadersRow> readers_table() {
  const std::string hash = "HSET k f 1 g 2";
  const std::string expire_f = "HEXPIRE k 20 FIELDS 1 f";
  const std::string large_string = "SET k " + std::string(5000, '.');
  std::string large_set = "SADD k";
  for (int i = 0; i < 40; ++i) absl::StrAppend(&large_set, " m", i);
  return {
      {"Live",
       {hash, "EXPIRE k 900", "HEXPIRE k 900 FIELDS 1 f"},
       {"e", "h/f=1", "h/f/t", "h/g=2"},
       4},
      {"ExpiredString", {"SET k 1 EX 20", "wait"}, {}, 1},
      {"ExpiredHash", {hash, "EXPIRE k 20", "wait"}, {}, 3},
      {"ExpiredAndReused", {hash, "EXPIRE k 20", "wait", "HSET k n 3"}, {"h/n=3"}, 5},
      {"ExpiredField", {hash, "HINCRBY k f 1", expire_f, "wait"}, {"h/g=2"}, 4},
      {"ExpiredLastField", {"HSET k f 1", expire_f, "EXPIRE k 900", "wait"}, {}, 3},
      {"SetAfterExpiredFields", {"HSET k f 1", expire_f, "wait", "SADD k m"}, {"s=m"}, 3},
      {"LazilyDeleted", {large_set, "DEL k"}, {}, 41},
      {"LazilyDeletedAndReused", {large_set, "DEL k", "SADD k n"}, {"s=n"}, 42},
      {"Flushed", {large_set, "FLUSHDB"}, {}, 40},
      {"FlushedElsewhere", {large_set, "cut", "FLUSHDB", "2:SADD k n"}, {"s=n"}, 40},
      {"StringRenewedElsewhere", {"SET k 1 EX 20", "cut", "EXPIRE k 900", "wait"}, {"e", "v=1"}, 3},
      {"HashPersistedElsewhere",
       {hash, "EXPIRE k 20", "cut", "PERSIST k", "wait"},
       {"h/f=1", "h/g=2"},
       2},
      {"FieldRenewedElsewhere",
       {hash, expire_f, "cut", "HEXPIRE k 900 FIELDS 1 f", "wait"},
       {"h/f=1", "h/f/t", "h/g=2"},
       3},
      {"ExpiredElsewhere", {hash, "cut", "EXPIRE k 20", "wait"}, {}, 3},
      {"ReusedHereRenewedElsewhere",
       {hash, "EXPIRE k 20", "cut", "EXPIRE k 900", "wait", "2:HSET k n 3"},
       {"e", "h/f=1", "h/g=2", "h/n=3"},
       3},
      {"ExpiryOfALosingString", {"cut", "2:SET k old EX 20", "SET k new", "wait"}, {"v=new"}, 1},
      {"StringWinsOverHash", {"cut", hash, "2:SET k 1"}, {"v=1"}, 2},
      {"HashWinsOverSet", {"cut", hash, "2:SADD k m"}, {"h/f=1", "h/g=2"}, 2},
      {"Segmented", {large_string, "SETRANGE k 2 xy"}, {"v=..xy...."}, 2},
      {"SegmentedAndExpired", {large_string + " EX 20", "SETRANGE k 2 xy", "wait"}, {}, 2},
  };
}

// Each reader gets a new cluster, so that none profits from a repair that another has caused.
class Readers : public ::testing::TestWithParam<ReadersRow> {};

TEST_P(Readers, Command) {
  EXPECT_EQ(ReadersCluster(GetParam().steps).by_commands(), GetParam().visible);
}

// A get of a whole string is the command GET. This is the get of one path, as by `kv map get`.
TEST_P(Readers, Get) {
  for (const std::string path : {"e", "v", "s", "h", "h/f", "h/f/t"}) {
    SeenLeaves expected = GetParam().visible;
    std::erase_if(expected, [&](const std::string& leaf) { return !leaf.starts_with(path); });
    ReadersCluster cluster(GetParam().steps);
    EXPECT_EQ(cluster.scan(ReadersCluster::path(absl::StrSplit(path, '/')), 1000), expected)
        << path;
  }
}

TEST_P(Readers, Scan) {
  for (const std::uint32_t items : {1U, 2U, 3U, 1000U})
    EXPECT_EQ(ReadersCluster(GetParam().steps).scan(ReadersCluster::all(), items),
              GetParam().visible)
        << items;
}

TEST_P(Readers, Export) {
  ReadersCluster cluster(GetParam().steps);
  cluster.take_snapshot();
  for (const std::uint32_t items : {1U, 2U, 3U, 1000U})
    EXPECT_EQ(cluster.scan(ReadersCluster::all(), items), GetParam().visible) << items;
}

TEST_P(Readers, Count) {
  const int keys = GetParam().visible.empty() ? 2 : 3;
  ReadersCluster cluster(GetParam().steps);
  cluster.scan(ReadersCluster::all(), 2);
  EXPECT_EQ(static_cast<int>(cluster.scanned_keys()), keys);
  std::int64_t dbsize = 0;
  std::string cursor;
  do {
    const RedisReply part = cluster.command({redis::kCountKeys, cursor, "0"});
    cursor = part.items.at(0).text;
    dbsize += part.items.at(1).number;
  } while (!cursor.empty());
  EXPECT_EQ(dbsize, keys);
}

TEST_P(Readers, Watch) {
  EXPECT_EQ(ReadersCluster(GetParam().steps).watched_leaves(), GetParam().watched);
}

INSTANTIATE_TEST_SUITE_P(States, Readers, ::testing::ValuesIn(readers_table()),
                         ::testing::PrintToStringParamName());

TEST(VisibleScans, AQuorumBackupHasAKeyWhoseRenewalOneReplicaMissed) {
  ReadersCluster cluster({"HSET k f 1", "EXPIRE k 20", "cut", "EXPIRE k 900", "wait"});
  cluster.never_exchange();
  EXPECT_EQ(cluster.scan(ReadersCluster::all(), 1, Level::kOne), SeenLeaves{});
  cluster.take_snapshot();
  EXPECT_EQ(cluster.scan(ReadersCluster::all(), 1), (SeenLeaves{"e", "h/f=1"}));
}

TEST(VisibleScans, AFieldThatExpiresBetweenTwoPagesKeepsItsExpiry) {
  ReadersCluster cluster({"HSET k f 1", "HEXPIRE k 20 FIELDS 1 f"});
  storage::KeyRange range = ReadersCluster::path({});
  const ClientReadReply first = cluster.chunk(range, 1);
  ASSERT_EQ(first.items.size(), 1U);
  cluster.take("wait");
  range.from = storage::next_key(first.last);
  EXPECT_EQ(cluster.scan(range, 1), SeenLeaves{"h/f/t"});
}

TEST(VisibleScans, TheLongNameOfAnExpiredFieldIsHidden) {
  const std::string name(2000, 'n');
  ReadersCluster cluster({"HSET k f 1 " + name + " 2", "HEXPIRE k 20 FIELDS 1 " + name});
  EXPECT_EQ(cluster.scan(ReadersCluster::all(), 1).size(), 4U);
  cluster.take("wait");
  EXPECT_EQ(cluster.scan(ReadersCluster::all(), 1), SeenLeaves{"h/f=1"});
}

TEST(VisibleScans, DeletesStillFindExpiredKeys) {
  EXPECT_EQ(ReadersCluster({"HSET k f 1", "EXPIRE k 20", "wait"}).leaves_to_delete(), 2U);
}

TEST(VisibleScans, SmallKeysCostNoFurtherRequests) {
  ReadersCluster cluster({"HSET k f 1 g 2 h 3"});
  EXPECT_EQ(cluster.chunk(ReadersCluster::all(), 3).items.size(), 1U) << "it ends before the hash";
  EXPECT_EQ(cluster.chunk(ReadersCluster::all(), 9).items.size(), 5U);
  EXPECT_EQ(cluster.requests(), 2U);
}

TEST(VisibleScans, AChunkInsideALargeHashCostsTwoLookupsAndWithoutASnapshotAReread) {
  std::string hash = "HSET k";
  for (int i = 100; i < 200; ++i) absl::StrAppend(&hash, " ", i, " v");
  ReadersCluster cluster({hash});
  const storage::KeyRange rest{ReadersCluster::path({"h", "150"}).from, ReadersCluster::all().end};
  EXPECT_EQ(cluster.chunk(rest, 10).items.size(), 9U) << "the last field may have an expiry";
  EXPECT_EQ(cluster.requests(), 4U);
  cluster.take_snapshot();
  const std::size_t before = cluster.requests();
  EXPECT_EQ(cluster.chunk(rest, 10).items.size(), 9U);
  EXPECT_EQ(cluster.requests() - before, 3U);
}

TEST(VisibleScans, ADeleteBeforeALookupRevealsNothingThatWasHidden) {
  const std::string hash = "HSET k f 1 g 2";
  const std::vector<std::vector<std::string>> states = {{hash, "EXPIRE k 20", "wait"},
                                                        {hash, "HEXPIRE k 20 FIELDS 2 f g", "wait"},
                                                        {"cut", hash, "2:SET k 1"}};
  for (const std::vector<std::string>& steps : states)
    for (const std::uint32_t items : {1U, 2U, 1000U}) {
      ReadersCluster cluster(steps);
      cluster.between_requests([&] { cluster.command({redis::kFlush, ""}); });
      EXPECT_EQ(cluster.scan(ReadersCluster::path({"h"}), items), SeenLeaves{})
          << steps[1] << ", " << items;
    }
}

TEST(VisibleScans, AKeyThatIsReusedBeforeALookupShowsOnlyItsNewElements) {
  ReadersCluster cluster({"HSET k f 1 g 2", "EXPIRE k 20", "wait"});
  cluster.between_requests([&] { cluster.command({"HSET", "k", "g", "3"}); });
  EXPECT_EQ(cluster.scan(ReadersCluster::path({"h"}), 9), SeenLeaves{"h/g=3"});
}

TEST(VisibleScans, AKeyThatIsWrittenBetweenAllRequestsLosesNoElement) {
  for (const std::uint32_t items : {1U, 2U, 3U, 4U, 1000U}) {
    ReadersCluster cluster({"HSET k f 1 g 2 h 3", "HEXPIRE k 20 FIELDS 1 g", "wait"});
    cluster.between_requests([&] { cluster.command({"HSET", "k", "a", "0", "f", "1", "h", "3"}); });
    SeenLeaves seen =
        cluster.scan({ReadersCluster::path({"h"}).from, ReadersCluster::all().end}, items);
    seen.erase("h/a=0");  // A scan may miss what is added meanwhile.
    EXPECT_EQ(seen, (SeenLeaves{"h/f=1", "h/h=3"})) << items;
    EXPECT_EQ(cluster.scanned_keys(), 2U) << items;
  }
}

TEST(VisibleScans, ReplicasThatCannotCatchUpFailOnlyTheRangesInWhichTheyDiffer) {
  ReadersCluster cluster({"HSET k f 1", "cut", "2:SET b 1"});
  cluster.never_exchange();
  EXPECT_EQ(cluster.scan(ReadersCluster::path({}), 9), SeenLeaves{"h/f=1"});
  EXPECT_EQ(cluster.scan(ReadersCluster::path({"h"}), 9), SeenLeaves{"h/f=1"}) << "with lookups";
  EXPECT_EQ(cluster.chunk(ReadersCluster::all(), 9).code, absl::StatusCode::kDeadlineExceeded);
}

TEST(VisibleScans, AReplicaOutsideTheQuorumAnswersIfOnlyItHasAllWrites) {
  for (const std::size_t complete : {0U, 1U}) {
    ReadersCluster cluster({"cut", "HSET k f 1", "2:HSET k g 2"});
    cluster.never_exchange();
    cluster.replicate_only_to(complete);
    EXPECT_EQ(cluster.scan(ReadersCluster::all(), 9), (SeenLeaves{"h/f=1", "h/g=2"})) << complete;
  }
}

TEST(VisibleScans, FractionalIncrementsAreAPartOfTheAssignedValue) {
  ReadersCluster cluster({"HSET k a 1 b 2 d 4", "HINCRBYFLOAT k b 0.5", "HINCRBYFLOAT k c 0.25",
                          "HINCRBYFLOAT k d -0.5"},
                         kMergeFormat);
  for (std::uint32_t items = 2; items < 9; ++items)
    EXPECT_EQ(cluster.scan(ReadersCluster::all(), items),
              (SeenLeaves{"h/a=1", "h/b=2.5", "h/c=0.25", "h/d=3.5"}))
        << items;
}

TEST(VisibleScans, GiveTheBestOfConcurrentScores) {
  ReadersCluster cluster({"cut", "ZADD k GT 900 m", "2:ZADD k GT 20 m"}, kMergeFormat);
  EXPECT_EQ(cluster.scan(ReadersCluster::all(), 9), SeenLeaves{"z/m=900"});
}

TEST(VisibleScans, TheSearchThroughDeadLeavesIsBounded) {
  const storage::KeyRange range = ReadersCluster::path({"z"});
  VisibleScan scan({0, Partition{0}, range.from, range.end, 1, 1, Level::kOne, {}}, WallMs{1});
  ClientReadReply reply;
  reply.items.push_back({ReadersCluster::path({"z", "m"}).from + "r", {{Dot{}, Hlc{}, "1"}}, {}});
  std::optional<ClientReadReply> chunk = scan.on_reply(reply);
  for (int i = 0; i < 20 && !chunk.has_value(); ++i) {
    ClientReadReply dead;
    dead.more = true;
    dead.last = scan.request().from;
    chunk = scan.on_reply(scan.request().from == range.from ? reply : dead);
  }
  EXPECT_EQ(chunk.value().items.size(), 1U);
}

}  // namespace
}  // namespace kv::sim::readers_test
