// Data directories that earlier releases left open with today's node, and everything is there.
//
// old_data/VERSION.tar.gz holds two of node n1 of a cluster of one, both with tables, logs and an archive: "killed", and
// "stopped", of the same node after one more start, one more write and an orderly stop.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e {
namespace {

using testing::HasSubstr;
using testing::UnorderedElementsAre;

// When the directories were written, in seconds since 1970. Some of what they hold is kept only for days.
constexpr std::time_t kWrittenAt = 1'797'560'100;

class OldData : public testing::TestWithParam<std::string> {
 protected:
  OldData() {
    cluster_.wipe("n1");
    const std::string folder = cluster_.folder("n1");
    const char* source = std::getenv("KV_SOURCE_DIR");
    const Result unpacked = run({.argv = {"tar", "-xzf",
                                          std::string(source == nullptr ? "." : source) +
                                              "/jepsen-style-tests/process/old_data/0.1.0.tar.gz",
                                          "-C", folder, GetParam()}});
    EXPECT_EQ(unpacked.code, 0) << unpacked;
    std::filesystem::rename(folder + "/" + GetParam(), folder + "/data");
  }

  void start_days_later(int days) {
    cluster_.set_clock("n1", static_cast<int>(kWrittenAt - std::time(nullptr)) + days * 24 * 3600);
    cluster_.start("n1");
  }

  std::string in(const std::string& bucket, const std::string& key) {
    return cluster_.kv()({"--bucket", bucket, "get", key}).out;
  }

  DirectCluster cluster_{{.nodes = 1, .own_clocks = true}};
};

INSTANTIATE_TEST_SUITE_P(Of010, OldData, testing::Values("killed", "stopped"),
                         [](const auto& each) { return each.param; });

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
  if (GetParam() == "stopped") records["key-150"] = "after the restart";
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

}  // namespace
}  // namespace kv::e2e
