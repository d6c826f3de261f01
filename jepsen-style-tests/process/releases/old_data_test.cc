// Data directories that earlier releases left open with today's node, and everything is there.
//
// old_data/VERSION.tar.gz holds two of node n1 of a cluster of one, both with tables, logs and an archive: "killed", and
// "stopped", of the same node after one more start, one more write and an orderly stop. From 0.3.0 on it also holds "unfinished",
// of a node that was killed right after it had deleted large keys and flushed a database. From 0.4.0 on it holds "backup", which
// the release made of "stopped", and "merged-backup", in which a key has 120 siblings. old_data/make writes the archives.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <set>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::old_data_test {
namespace {

using testing::HasSubstr;
using testing::UnorderedElementsAre;

struct Directory {
  std::string version;
  std::string folder;
  std::time_t written_at;  // some of what it holds is kept only for days
};

auto directories_of(const std::string& version, std::time_t written_at) {
  return testing::Values(Directory{version, "killed", written_at},
                         Directory{version, "stopped", written_at});
}
std::string name_of(const testing::TestParamInfo<Directory>& each) { return each.param.folder; }

const auto kOf010 = directories_of("0.1.0", 1'797'560'100);
const auto kOf020 = directories_of("0.2.0", 1'798'283'395);  // commit 5a5086d
constexpr std::time_t kTimeOf030 = 1'798'561'267;            // commit 71b360c
const auto kOf030 = directories_of("0.3.0", kTimeOf030);
constexpr std::time_t kTimeOf040 = 1'798'671'112;  // commit 3ebd383
const auto kOf040 = directories_of("0.4.0", kTimeOf040);

// Unpacks one folder of a release's archive into `into`, and returns its path.
std::string unpack(const std::string& version, const std::string& folder, const std::string& into) {
  const std::string archive = from_environment("KV_SOURCE_DIR") +
                              "/jepsen-style-tests/process/releases/old_data/" + version +
                              ".tar.gz";
  const Result unpacked = run({.argv = {"tar", "-xzf", archive, "-C", into, folder}});
  EXPECT_EQ(unpacked.code, 0) << unpacked;
  return into + "/" + folder;
}

class OldData : public testing::TestWithParam<Directory> {
 protected:
  OldData() {
    cluster_.wipe("n1");
    const std::string folder = cluster_.folder("n1");
    std::filesystem::rename(unpack(GetParam().version, GetParam().folder, folder),
                            folder + "/data");
  }

  static int released_format() {
    if (GetParam().version == "0.4.0") return 3;
    return GetParam().version == "0.3.0" ? 2 : 1;
  }

  void set_clock_days_later(int days) {
    cluster_.set_clock(
        "n1", static_cast<int>(GetParam().written_at - std::time(nullptr)) + days * 24 * 3600);
  }

  void start_days_later(int days) {
    set_clock_days_later(days);
    cluster_.start("n1");
  }

  void upgrade_format() {
    cluster_.await_votes("n1");
    EXPECT_EQ(cluster_.kv().json({"cluster", "upgrade"})["voted_format"], latest_format_);
  }

  std::string in(const std::string& bucket, const std::string& key) {
    return cluster_.kv()({"--bucket", bucket, "get", key}).out;
  }

  // The replies, with a space after each line.
  std::string redis(int database, const std::string& commands) {
    const std::string& address = cluster_.node("n1").redis;
    const std::string port = address.substr(address.rfind(':') + 1);
    std::string replies = run({.argv = {"redis-cli", "-p", port, "-n", std::to_string(database)},
                               .input = commands + "\n"})
                              .out;
    std::replace(replies.begin(), replies.end(), '\n', ' ');
    return replies;
  }

  DirectCluster cluster_{{.nodes = 1, .with_redis = true, .own_clocks = true}};
  // Of the new cluster, before its directory is replaced.
  const int latest_format_ = cluster_.status_of("n1").at("disk_format").get<int>();
};

// With Redis databases, strict keys and users.
class OldDataSince020 : public OldData {};
// In disk format 2.
class OldDataSince030 : public OldData {};
// In disk format 3.
class OldDataSince040 : public OldData {
 protected:
  void expect_forms_of_format_3() {
    EXPECT_EQ(redis(4, "CLIENT LAYOUT\nMGET {user}a {user}b"), "slots 1 2 ");
    EXPECT_EQ(redis(5, "HGET timed field\nEXPIRETIME timed\nGET persisted\nTTL persisted"),
              "1 4000000000 text -1 ");
    EXPECT_EQ(redis(5, "GET fraction\nZSCORE best ada\nLRANGE list 0 -1"), "1.75 5 a b c ");
    EXPECT_EQ(redis(5, "ZCARD ranked\nZRANK ranked m4000"), "5000 3999 ");
  }

  // The oldest ids of the strict key are no longer in the key itself, but in its archive.
  void expect_retries_count_once() {
    const Kv kv = cluster_.kv();
    EXPECT_EQ(kv({"--bucket", "counter", "incr", "retried", "5", "--request-id", "once"}).code, 0);
    EXPECT_EQ(in("counter", "retried"), "5");
    EXPECT_EQ(kv({"--bucket", "strict", "incr", "retried", "--request-id", "id-1"}).out, "1\n");
    EXPECT_EQ(in("strict", "retried"), "40");
  }
};
class OldBackup : public OldDataSince040 {
 protected:
  // The lines of an export, without the floor of fencing tokens, which a restore raises.
  std::multiset<std::string> exported() const {
    std::istringstream text(cluster_.kv()({"export", "--all"}).out);
    std::multiset<std::string> lines;
    for (std::string line; std::getline(text, line);)
      if (line.find("fence_floor") == std::string::npos) lines.insert(line);
    return lines;
  }

  void restore_into_new_cluster(const std::string& backup) {
    cluster_.wipe("n1");
    cluster_.start("n1");
    cluster_.await_votes("n1");
    const TempDir folder;
    const Result restored =
        cluster_.kv()({"restore", unpack(GetParam().version, backup, folder.path())});
    EXPECT_EQ(restored.code, 0) << restored;
  }
};

// Database 0 has three lazily deleted keys, and database 1 a flush. Each hides 1,000 subkeys.
class UnfinishedOldData : public OldData {
 protected:
  // Includes hidden subkeys, and the records that hide them.
  int stored_subkeys() const { return cluster_.status_of("n1").at("keys").get<int>(); }

  void expect_deleted_data_hidden() {
    EXPECT_EQ(redis(0, "DBSIZE\nGET kept\nEXISTS deleted\nHEXISTS deleted 1"), "3 text 0 0 ");
    EXPECT_EQ(redis(0, "SCARD reused\nSMISMEMBER reused 1 7 new"), "2 0 1 1 ");
    EXPECT_EQ(redis(0, "LRANGE expired 0 -1\nTTL expired"), "new -1 ");
    EXPECT_EQ(redis(1, "DBSIZE\nGET 1\nEXISTS 3 999\nHGETALL reused"), "2 new 0 new 1 ");
    EXPECT_EQ(cluster_.kv()({"--bucket", "redis0", "scan", "--keys"}).out,
              "expired\nkept\nreused\n");
    EXPECT_EQ(cluster_.kv()({"--bucket", "redis1", "scan", "--keys"}).out, "1\nreused\n");
    EXPECT_EQ(cluster_.kv()({"--bucket", "redis1", "get", "3"}).code, 1);
  }

  void expect_hidden_data_to_be_deleted() {
    constexpr int kVisibleSubkeys = 6;
    int days = 0;
    EXPECT_TRUE(eventually([&] {
      set_clock_days_later(++days);
      return stored_subkeys() == kVisibleSubkeys;
    })) << stored_subkeys();
    expect_deleted_data_hidden();
  }
};

INSTANTIATE_TEST_SUITE_P(Of010, OldData, kOf010, name_of);
INSTANTIATE_TEST_SUITE_P(Of020, OldData, kOf020, name_of);
INSTANTIATE_TEST_SUITE_P(Of020, OldDataSince020, kOf020, name_of);
INSTANTIATE_TEST_SUITE_P(Of030, OldData, kOf030, name_of);
INSTANTIATE_TEST_SUITE_P(Of030, OldDataSince020, kOf030, name_of);
INSTANTIATE_TEST_SUITE_P(Of030, OldDataSince030, kOf030, name_of);
INSTANTIATE_TEST_SUITE_P(Of030, UnfinishedOldData,
                         testing::Values(Directory{"0.3.0", "unfinished", kTimeOf030}), name_of);
INSTANTIATE_TEST_SUITE_P(Of040, OldData, kOf040, name_of);
INSTANTIATE_TEST_SUITE_P(Of040, OldDataSince020, kOf040, name_of);
INSTANTIATE_TEST_SUITE_P(Of040, OldDataSince030, kOf040, name_of);
INSTANTIATE_TEST_SUITE_P(Of040, OldDataSince040, kOf040, name_of);
INSTANTIATE_TEST_SUITE_P(Of040, UnfinishedOldData,
                         testing::Values(Directory{"0.4.0", "unfinished", kTimeOf040}), name_of);
INSTANTIATE_TEST_SUITE_P(Of040, OldBackup,
                         testing::Values(Directory{"0.4.0", "stopped", kTimeOf040}), name_of);

TEST_P(OldData, IsAllThere) {
  start_days_later(0);
  Records records;
  for (int i = 0; i < 200; ++i) {
    const std::string number = std::to_string(1000 + i).substr(1);
    records["key-" + number] = "value " + number;
  }
  for (const char* deleted : {"key-007", "key-008", "key-102"}) records.erase(deleted);
  records["key-100"] = "winner";
  records["key-101"] = "as it was last";
  records["stays"] = "long";  // for a hundred years; another one has expired
  if (GetParam().folder == "stopped") records["key-150"] = "after the restart";
  EXPECT_EQ(difference(records, cluster_.held_by("n1")), "");

  const Json siblings = cluster_.kv().json({"--bucket", "siblings", "get", "cart"});
  EXPECT_THAT(siblings.at("values").get<Arguments>(), UnorderedElementsAre("apples", "pears"));
  EXPECT_EQ(in("fww", "first"), "1");
  EXPECT_EQ(in("max", "best"), "7");
  EXPECT_EQ(in("min", "least"), "3");
  EXPECT_EQ(in("counter", "visits"), "6");
  EXPECT_EQ(in("basket", "ada"), R"({"apples":2,"pears":1})");
  EXPECT_EQ(cluster_.kv()({"--bucket", "set", "set", "ls", "tags"}).out, "blue\nred\n");
  EXPECT_EQ(cluster_.kv()({"--bucket", "map", "map", "get", "ada"}).out,
            "address\tcity\tLondon\nname\tAda\n");
  EXPECT_THAT(cluster_.kv()({"conflicts", "list"}).out, HasSubstr("\tkey-100\t"));
}

TEST_P(OldData, ForgetsItsConflictsAfterAWeek) {
  start_days_later(8);
  EXPECT_TRUE(eventually([&] {
    const Result listed = cluster_.kv()({"conflicts", "list"});
    return listed.code == 0 && listed.out.empty();
  }));
  EXPECT_EQ(cluster_.kv().get("key-100"), "winner");
}

TEST_P(OldData, IsWrittenTo) {
  // With the right clock, or the second start would take the directory for a copy.
  cluster_.start("n1");
  EXPECT_EQ(cluster_.kv()({"put", "key-100", "new"}).code, 0);
  EXPECT_EQ(cluster_.kv()({"--bucket", "counter", "incr", "visits", "4"}).code, 0);
  EXPECT_EQ(cluster_.kv()({"--bucket", "set", "set", "rm", "tags", "red"}).code, 0);
  cluster_.stop("n1");
  cluster_.start("n1");
  EXPECT_EQ(cluster_.kv().get("key-100"), "new");
  EXPECT_EQ(in("counter", "visits"), "10");
  EXPECT_EQ(cluster_.kv()({"--bucket", "set", "set", "ls", "tags"}).out, "blue\n");
}

TEST_P(OldDataSince020, HasRedisKeysOfEveryType) {
  start_days_later(0);
  const std::vector<std::pair<std::string, std::string>> replies = {
      {"DBSIZE", "12 "},
      {"GET string", "text "},
      {"INCR number", "43 "},
      {"PERSIST lasts", "1 "},
      {"EXISTS expired deleted", "0 "},
      {"HSET hash d 4\nHGETALL hash", "1 a 1 c 3 d 4 "},
      {"RPUSH list d\nLRANGE list 0 -1", "3 b c d "},
      {"LLEN long-list\nLINDEX long-list 299", "300 300 "},
      {"SADD set a d\nSMISMEMBER set a b c d", "1 1 0 1 1 "},
      {"ZADD sorted 1.75 d\nZRANGE sorted 0 -1 WITHSCORES", "1 a 1.5 d 1.75 b 2 "},
      {"XRANGE stream - +", "1-1 f one 2-1 f two "},
      {"XPENDING stream group", "1 1-1 1-1 ada 1 "},
      {"XREADGROUP GROUP group bo STREAMS stream >", "stream 2-1 f two "},
      {"PFADD hll a d\nPFCOUNT hll", "1 4 "},
      {"BITPOS bits 1", "100 "},
      {"GEODIST geo Palermo Catania km", "166.2742 "}};
  for (const int database : {0, 1})  // the second is sharded
    for (const auto& [commands, expected] : replies)
      EXPECT_EQ(redis(database, commands), expected) << commands << " in database " << database;
}

TEST_P(OldData, KeepsItsFormatUntilTheOperatorUpgradesIt) {
  cluster_.start("n1");
  cluster_.await_votes("n1");
  EXPECT_EQ(cluster_.status_of("n1")["disk_format"], released_format());
  const Records before = cluster_.held_by("n1");
  upgrade_format();
  cluster_.stop("n1");
  cluster_.start("n1");
  EXPECT_EQ(cluster_.status_of("n1")["disk_format"], latest_format_);
  EXPECT_EQ(difference(before, cluster_.held_by("n1")), "");
  EXPECT_EQ(cluster_.kv()({"--bucket", "counter", "incr", "visits", "4"}).code, 0);
  EXPECT_EQ(in("counter", "visits"), "10");
}

TEST_P(OldDataSince020, RedisKeysCanBeChangedAfterTheFormatUpgrade) {
  cluster_.start("n1");
  upgrade_format();
  for (const int database : {0, 1})  // the second is sharded
    EXPECT_EQ(redis(database,
                    "INCR number\nLMOVE list other LEFT LEFT\nHDEL hash a\nDEL long-list\n"
                    "APPEND string s\nXACK stream group 1-1"),
              "43 b 1 1 5 1 ");
  cluster_.stop("n1");
  cluster_.start("n1");
  for (const int database : {0, 1})
    EXPECT_EQ(redis(database,
                    "INCR number\nLRANGE list 0 -1\nLRANGE other 0 -1\nHGETALL hash\n"
                    "EXISTS long-list\nGET string\nXACK stream group 1-1"),
              "44 c b c 3 0 texts 0 ");
}

TEST_P(OldDataSince020, HasStrictKeys) {
  start_days_later(0);
  const Kv kv = cluster_.kv();
  cluster_.await_votes("n1");
  EXPECT_EQ(kv({"--bucket", "strict", "put", "seat", "Bo", "--if-absent"}).code, 8);
  EXPECT_EQ(in("strict", "seat"), "Ada");
  EXPECT_EQ(kv({"--bucket", "strict", "put", "freed", "Cy", "--if-absent"}).code, 0);
  EXPECT_EQ(kv({"--bucket", "strict", "incr", "order"}).out, "102\n");
  EXPECT_EQ(redis(2, "SETNX lock bo\nGET lock\nINCR invoice"), "0 ada 8 ");
}

TEST_P(OldDataSince020, HasUsersWithTheirPasswordsAndPermissions) {
  start_days_later(0);
  const auto as = [&](const std::string& user, const Arguments& command) {
    return cluster_.kv()(command, "",
                         {{"KV_USER", user}, {"KV_PASSWORD", "the secret of " + user}});
  };
  const Result listed = as("root", {"user", "ls"});
  EXPECT_THAT(listed.out, testing::AllOf(HasSubstr("ada"), testing::Not(HasSubstr("bo"))))
      << listed;
  EXPECT_EQ(as("ada", {"--bucket", "counter", "incr", "visits"}).code, 0);
  EXPECT_EQ(as("ada", {"get", "key-000"}).code, 4);
  EXPECT_THAT(redis(0, "AUTH ada wrong"), testing::StartsWith("WRONGPASS"));
  EXPECT_THAT(redis(0, "AUTH ada 'the secret of ada'\nGET string\nDEL string"),
              testing::StartsWith("OK text NOPERM"));
}

TEST_P(OldDataSince030, HasTheFormsOfDiskFormat2) {
  start_days_later(0);
  EXPECT_EQ(cluster_.status_of("n1")["disk_format"], released_format());
  EXPECT_EQ(redis(3, "DBSIZE\nEXISTS flushed"), "3 0 ");
  EXPECT_EQ(redis(3, "GET timed\nEXPIRETIME timed"), "text 4000000000 ");
  EXPECT_EQ(redis(3, "HEXPIRETIME fields FIELDS 4 lasting timed expired flushed"),
            "-1 4000000001 -2 -2 ");
  EXPECT_EQ(redis(3, "SETBIT large 2000000 1\nBITCOUNT large\nSTRLEN large"), "0 3 500001 ");
}

TEST_P(OldDataSince040, HasTheFormsOfDiskFormat3BeforeAndAfterTheFormatUpgrade) {
  start_days_later(0);
  cluster_.await_votes("n1");
  expect_forms_of_format_3();
  expect_retries_count_once();
  upgrade_format();
  expect_forms_of_format_3();
  expect_retries_count_once();
  EXPECT_EQ(redis(5, "INCRBYFLOAT fraction 0.5\nZADD ranked 0 first\nZRANK ranked m4000"),
            "2.25 1 4000 ");
}

TEST_P(OldBackup, RestoresWhatTheDataDirectoryHolds) {
  start_days_later(0);
  cluster_.await_votes("n1");
  const std::multiset<std::string> expected = exported();
  ASSERT_GT(expected.size(), 5000U);
  restore_into_new_cluster("backup");
  std::vector<std::string> different;
  std::ranges::set_symmetric_difference(exported(), expected, std::back_inserter(different));
  EXPECT_THAT(different, testing::IsEmpty());
  expect_forms_of_format_3();
}

TEST_P(OldBackup, RestoresMoreSiblingsThanPutsCanMake) {
  restore_into_new_cluster("merged-backup");
  EXPECT_EQ(cluster_.kv().json({"--bucket", "carts", "get", "ada"}).at("values").size(), 120U);
}

// An unpacked directory is a copy, so the node writes as a new actor. It leaves the deletes of the old
// actor alone until they have stalled for a while, by its wall clock.
TEST_P(UnfinishedOldData, StaysHiddenAndIsDeletedInTheEnd) {
  start_days_later(0);
  EXPECT_GT(stored_subkeys(), 4000);
  EXPECT_EQ(cluster_.status_of("n1")["disk_format"], released_format());
  expect_deleted_data_hidden();
  expect_hidden_data_to_be_deleted();
}

TEST_P(UnfinishedOldData, IsAlsoDeletedAfterTheFormatUpgrade) {
  start_days_later(0);
  upgrade_format();
  EXPECT_GT(stored_subkeys(), 4000);
  expect_deleted_data_hidden();
  expect_hidden_data_to_be_deleted();
}

}  // namespace
}  // namespace kv::e2e::old_data_test
