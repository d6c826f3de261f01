// put, get, del, scan and status through the nodes of one healthy cluster. Every test has keys of
// its own.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <cctype>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "kv/codec.h"

namespace kv::e2e::commands_test {
namespace {

using testing::AllOf;
using testing::Each;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::MatchesRegex;
using testing::SizeIs;

constexpr std::size_t kMaxValueBytes = 4 << 20;
constexpr std::size_t kMaxKeyBytes = 4096;

class Commands : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<DirectCluster>(ClusterOptions{.settings = kPatient});
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  static DirectCluster& cluster() { return *cluster_; }
  static Kv kv() { return cluster_->kv(); }

  void expect_put(const std::string& key, const std::string& value) {
    const Result result = kv()({"put", key, value});
    EXPECT_EQ(result.code, 0) << result;
  }

 private:
  static std::unique_ptr<DirectCluster> cluster_;
};

std::unique_ptr<DirectCluster> Commands::cluster_;

TEST_F(Commands, EveryLevelThroughEveryNode) {
  const std::vector<std::pair<std::string, std::size_t>> levels = {
      {"one", 1}, {"quorum", 2}, {"all", 3}};
  for (const auto& [name, replicas] : levels) {
    const std::string& level = name;  // clang 14 lets no lambda capture a structured binding
    const std::string key = "level-" + level;
    const Json put = cluster().at("n1").json({"put", key, "v", "--level", level});
    EXPECT_GE(put.at("acks").get<std::size_t>(), replicas);
    // At ONE the others may learn of it later.
    for (const std::string id : {"n2", "n3"})
      EXPECT_TRUE(eventually([&] { return cluster().at(id).get(key, level) == "v"; }))
          << level << " at " << id;
    const Json get = cluster().at("n3").json({"get", key, "--level", level});
    EXPECT_GE(get.at("replicas").size(), replicas);

    EXPECT_EQ(cluster().at("n2")({"put", key, "w", "--level", level}).code, 0);
    EXPECT_TRUE(eventually([&] { return cluster().at("n1").get(key, level) == "w"; })) << level;
    EXPECT_EQ(cluster().at("n1")({"del", key, "--level", level}).code, 0);
    for (const std::string id : {"n1", "n2", "n3"})
      EXPECT_TRUE(eventually([&] { return cluster().at(id).get(key, level) == "<absent>"; }))
          << level << " at " << id;
  }
}

TEST_F(Commands, ValuesComeBackByteForByte) {
  std::string every_byte;
  for (int i = 0; i < 256; ++i) every_byte.push_back(static_cast<char>(i));
  const std::vector<std::pair<std::string, std::string>> values = {
      {"newlines", "one\ntwo\r\n\n"},
      {"nul", std::string("a\0b\0", 4)},
      {"empty", ""},
      {"bytes", every_byte}};
  for (const auto& [name, value] : values) {
    const Result put = cluster().at("n1")({"put", name, "-"}, value);
    EXPECT_EQ(put.code, 0) << name << put;
    const Result get = cluster().at("n2")({"get", name});
    EXPECT_EQ(get.code, 0) << name << get;
    EXPECT_EQ(get.out, value) << name;
    EXPECT_EQ(get.err, "") << name;
  }
  EXPECT_EQ(kv().json({"get", "bytes"}).at("values_base64"),
            Json::array({client::encode_base64(every_byte)}));
  EXPECT_EQ(kv()({"get", "--base64", client::encode_base64("bytes")}).out,
            client::encode_base64(every_byte));
}

TEST_F(Commands, FourMebibytesPassAndOneByteMoreIsRefused) {
  std::string value;
  for (std::size_t i = 0; value.size() < kMaxValueBytes; ++i)
    value += std::to_string(i * 7919) + "\n";
  value.resize(kMaxValueBytes);
  const std::string file = cluster().dir() / "large";
  write_file(file, value);
  const Result put = kv()({"put", "large", "--file", file, "--level", "all", "--timeout", "60s"});
  EXPECT_EQ(put.code, 0) << put;
  const Result get = cluster().at("n3")({"get", "large", "--level", "one"});
  EXPECT_EQ(get.code, 0);
  EXPECT_TRUE(get.out == value) << get.out.size() << " bytes came back";

  write_file(file, value + "x");
  const Result refused = kv()({"put", "large", "--file", file});
  EXPECT_EQ(refused.code, 2) << refused;
  EXPECT_THAT(refused.err, AllOf(HasSubstr("value"), HasSubstr("4194305"), HasSubstr("4194304")));
  // The rest of standard input is counted, not kept.
  const Result streamed = kv()({"put", "large", "-"}, value + "x");
  EXPECT_EQ(streamed.code, 2) << streamed;
  EXPECT_THAT(streamed.err, HasSubstr("value has 4194305 bytes; the limit is 4194304"));
  EXPECT_EQ(kv()({"put", "too-large", "-"}, value + "x").code, 2);
  EXPECT_EQ(kv().get("too-large"), "<absent>");
  EXPECT_TRUE(kv().get("large") == value) << "a refused write changed the value";
  EXPECT_EQ(kv()({"del", "large", "--level", "all"}).code, 0);
}

TEST_F(Commands, KeysHaveLimits) {
  const std::string longest(kMaxKeyBytes, 'k');
  EXPECT_EQ(kv()({"put", longest, "long"}).code, 0);
  EXPECT_EQ(kv().get(longest), "long");
  EXPECT_EQ(kv()({"put", "x", "short"}).code, 0);
  EXPECT_EQ(kv().get("x"), "short");
  const Result long_key = kv()({"put", longest + "k", "v"});
  EXPECT_EQ(long_key.code, 2) << long_key;
  EXPECT_THAT(long_key.err, AllOf(HasSubstr("key"), HasSubstr("4097"), HasSubstr("4096")));
  EXPECT_EQ(kv()({"get", longest + "k"}).code, 2);
  const Result empty_key = kv()({"put", "", "v"});
  EXPECT_EQ(empty_key.code, 2) << empty_key;
  EXPECT_THAT(empty_key.err, HasSubstr("key is empty"));
  const std::string binary = client::encode_base64(std::string("\0\n\xff", 3));
  EXPECT_EQ(kv()({"put", "--base64", binary, client::encode_base64("v")}).code, 0);
  EXPECT_EQ(kv()({"get", "--base64", binary}).out, client::encode_base64("v"));
}

TEST_F(Commands, AnUnknownBucketIsRefusedByName) {
  for (const Arguments& arguments : {Arguments{"put", "k", "v"}, Arguments{"get", "k"},
                                     Arguments{"del", "k"}, Arguments{"scan"}}) {
    Arguments all = {"--bucket", "nowhere"};
    all.insert(all.end(), arguments.begin(), arguments.end());
    const Result result = kv()(all);
    EXPECT_EQ(result.code, 2) << result;
    EXPECT_THAT(result.err, HasSubstr("no bucket \"nowhere\""));
  }
}

TEST_F(Commands, AWrongTokenIsRefusedAndChangesNothing) {
  expect_put("token-a", "a");
  expect_put("token-b", "b");
  const std::string token_a = kv()({"get", "token-a", "--token-only"}).out;
  const std::string token_b = kv()({"get", "token-b", "--token-only"}).out;
  std::string damaged = token_a;
  damaged[damaged.size() / 2] = damaged[damaged.size() / 2] == 'A' ? 'B' : 'A';
  const std::vector<std::pair<std::string, std::string>> wrong = {
      {"garbage!", "base64url"},
      {"Z2FyYmFnZQ", "token"},
      {damaged, "token"},
      {token_b, "another bucket or key"}};
  for (const auto& [token, text] : wrong) {
    for (const Arguments& arguments :
         {Arguments{"put", "token-a", "x"}, Arguments{"del", "token-a"}}) {
      Arguments all = arguments;
      all.insert(all.end(), {"--token", token});
      const Result result = kv()(all);
      EXPECT_EQ(result.code, 2) << token << ": " << result;
      EXPECT_THAT(result.err, HasSubstr(text)) << token;
    }
  }
  EXPECT_EQ(kv().get("token-a"), "a");
}

TEST_F(Commands, ATokenSupersedesWhatItsReadSaw) {
  expect_put("chain", "1");
  for (const std::string value : {"2", "3", "4"}) {
    const std::string reader = "n" + std::to_string(1 + (value[0] - '0') % 3);
    const std::string token = cluster().at(reader)({"get", "chain", "--token-only"}).out;
    const Json put = cluster().at("n1").json({"put", "chain", value, "--token", token});
    EXPECT_NE(put.at("token"), token);
    EXPECT_EQ(cluster().at(reader).get("chain"), value);
  }
  const std::string token = kv()({"get", "chain", "--token-only"}).out;
  EXPECT_EQ(cluster().at("n3")({"del", "chain", "--token", token, "--level", "all"}).code, 0);
  for (const std::string id : {"n1", "n2", "n3"})
    EXPECT_EQ(cluster().at(id).get("chain", "one"), "<absent>");
  EXPECT_TRUE(kv().json({"get", "chain"}).at("values").empty());
}

TEST_F(Commands, TheEnvironmentStandsInForFlags) {
  expect_put("env", "value");
  const Command with_flags = kv().command({});
  const std::string endpoints = with_flags.argv.at(2);
  const auto get = [](std::map<std::string, std::string> env, Arguments more = {}) {
    Command command{.argv = {kv_binary(), "get", "env"}, .env = std::move(env)};
    command.argv.insert(command.argv.end(), more.begin(), more.end());
    return run(command);
  };
  EXPECT_EQ(get({{"KV_ENDPOINTS", endpoints}}).out, "value");
  EXPECT_EQ(get({{"KV_ENDPOINTS", reserve_address()}}).code, 3);
  EXPECT_EQ(get({{"KV_ENDPOINTS", reserve_address()}}, {"--endpoints", endpoints}).out, "value");
  const Result bucket = get({{"KV_ENDPOINTS", endpoints}, {"KV_BUCKET", "nowhere"}});
  EXPECT_EQ(bucket.code, 2) << bucket;
  const Result level =
      get({{"KV_ENDPOINTS", endpoints}, {"KV_LEVEL", "all"}, {"KV_OUTPUT", "json"}});
  EXPECT_THAT(Json::parse(level.out).at("replicas"), SizeIs(3));
  EXPECT_EQ(get({{"KV_ENDPOINTS", endpoints}, {"KV_TIMEOUT", "2 parsecs"}}).code, 2);
  EXPECT_EQ(get({{"KV_ENDPOINTS", endpoints}, {"KV_LEVEL", "two"}}).code, 2);
}

std::vector<std::string> names_of(const Json& object) {
  std::vector<std::string> names;
  for (const auto& item : object.items()) names.push_back(item.key());
  return names;
}

TEST_F(Commands, JsonHasTheFieldsOfTheContract) {
  const Json put = kv().json({"put", "json", "value"});
  EXPECT_THAT(names_of(put),
              testing::UnorderedElementsAre("key", "dot", "token", "acks", "coordinator"));
  EXPECT_EQ(put.at("key"), "json");
  EXPECT_THAT(put.at("dot").get<std::string>(), MatchesRegex("[0-9a-f]+:[0-9]+"));
  EXPECT_THAT(put.at("token").get<std::string>(), MatchesRegex("[-_A-Za-z0-9]+"));
  EXPECT_THAT(put.at("coordinator").get<std::string>(), MatchesRegex("n[123]"));

  cluster().await_nothing_owed();
  const Json get = kv().json({"get", "json", "--level", "all"});
  EXPECT_THAT(names_of(get),
              testing::UnorderedElementsAre("key", "values", "token", "replicas", "agreed"));
  EXPECT_EQ(get.at("values"), Json::array({"value"}));
  EXPECT_EQ(get.at("agreed"), true);
  EXPECT_THAT(get.at("replicas").get<std::vector<std::string>>(),
              testing::UnorderedElementsAre("n1", "n2", "n3"));

  const Json del = kv().json({"del", "json"});
  EXPECT_EQ(names_of(del), names_of(put));
  EXPECT_NE(del.at("dot"), put.at("dot"));
}

TEST_F(Commands, StatusListsEveryNodeAndEachPeer) {
  // One endpoint is enough: the others are members that it names.
  const Json status = cluster().at("n2").json({"status"});
  ASSERT_THAT(status.at("nodes"), SizeIs(3));
  for (std::size_t i = 0; i < 3; ++i) {
    const Json& node = status.at("nodes").at(i);
    EXPECT_EQ(node.at("id"), cluster().nodes().at(i).id);
    EXPECT_EQ(node.at("address"), cluster().nodes().at(i).client);
    EXPECT_EQ(node.at("state"), "alive");
    EXPECT_TRUE(node.at("keys").is_number_unsigned());
    EXPECT_TRUE(node.at("clock_skew_ms").is_number_integer());
    ASSERT_THAT(node.at("peers"), SizeIs(2));
    for (const Json& peer : node.at("peers")) {
      EXPECT_NE(peer.at("id"), node.at("id"));
      EXPECT_TRUE(peer.at("debt_dots").is_number_unsigned());
      EXPECT_TRUE(peer.at("debt_age_ms").is_number_unsigned());
    }
  }
  const Result table = kv()({"status"});
  EXPECT_EQ(table.code, 0);
  for (const std::string text : {"NODE", "STATE", "PEERS", "n1", "n2", "n3", "64/64"})
    EXPECT_THAT(table.out, HasSubstr(text));
}

// Keys of one prefix lie in all 64 partitions; a scan puts them back in order.
TEST_F(Commands, ScanIsInOrderAcrossPartitions) {
  const Records records = make_records("scan/", 1200);
  ASSERT_EQ(kv()({"import", "-"}, to_tsv(records)).code, 0);
  const auto keys = [&](const Arguments& arguments) {
    Arguments all = {"scan"};
    all.insert(all.end(), arguments.begin(), arguments.end());
    const Result result = cluster().at("n2")(all);
    EXPECT_EQ(result.code, 0) << result;
    std::vector<std::string> found;
    std::istringstream stream(result.out);
    for (std::string line; std::getline(stream, line);)
      found.push_back(line.substr(0, line.find('\t')));
    return found;
  };
  std::vector<std::string> all;
  for (const auto& [key, value] : records) all.push_back(key);
  EXPECT_EQ(keys({"--prefix", "scan/"}), all);
  EXPECT_EQ(keys({"--prefix", "scan/0001"}),
            std::vector<std::string>(all.begin() + 10, all.begin() + 20));
  EXPECT_EQ(keys({"--start", "scan/00100", "--end", "scan/00103"}),
            std::vector<std::string>(all.begin() + 100, all.begin() + 103));
  EXPECT_EQ(keys({"--prefix", "scan/", "--limit", "7"}),
            std::vector<std::string>(all.begin(), all.begin() + 7));
  EXPECT_EQ(keys({"--prefix", "scan/", "--start", "scan/01198"}),
            (std::vector<std::string>{all[1198], all[1199]}));
  EXPECT_THAT(keys({"--prefix", "scan/none"}), SizeIs(0));
  EXPECT_THAT(keys({"--start", "scan/b", "--end", "scan/a"}), SizeIs(0));
  EXPECT_EQ(parse_json_lines(kv()({"scan", "--prefix", "scan/", "-o", "json"}).out), records);

  ASSERT_EQ(kv()({"del", "scan/00500", "--level", "all"}).code, 0);
  EXPECT_EQ(keys({"--start", "scan/00499", "--end", "scan/00502"}),
            (std::vector<std::string>{all[499], all[501]}));
}

TEST_F(Commands, DelTakesSeveralKeys) {
  const Records records = make_records("del/", 450);
  ASSERT_EQ(kv()({"import", "-"}, to_tsv(records)).code, 0);
  Arguments arguments = {"del", "--level", "all", "-o", "json"};
  for (const auto& [key, value] : records)
    if (key != "del/00007") arguments.push_back(key);
  const Result result = cluster().at("n2")(arguments);
  EXPECT_EQ(result.code, 0) << result.err;
  std::istringstream lines(result.out);
  std::size_t answered = 5;
  for (std::string line; std::getline(lines, line); ++answered)
    EXPECT_EQ(Json::parse(line).at("key"), arguments.at(answered));
  EXPECT_EQ(answered, arguments.size());
  for (const std::string id : {"n1", "n2", "n3"})
    EXPECT_EQ(cluster().at(id)({"scan", "--prefix", "del/", "--level", "one"}).out,
              "del/00007\t" + records.at("del/00007") + "\n");
}

TEST_F(Commands, SetsAndMapsAreKeysToListCountAndDelete) {
  const std::string odd = client::encode_base64(std::string("a\0b\xff", 4));
  for (const std::string bucket : {"set", "map"}) {
    ASSERT_EQ(kv()({"bucket", "create", bucket, "--policy", bucket}).code, 0);
    const auto in_bucket = [&](Arguments arguments, const std::string& input = "") {
      arguments.insert(arguments.begin(), {"--bucket", bucket});
      return kv()(arguments, input);
    };
    const auto add = [&](const std::string& key, const std::string& piece) {
      const Arguments arguments = bucket == "set"
                                      ? Arguments{"set", "add", key, piece, "--base64"}
                                      : Arguments{"map", "put", key, piece, piece, "--base64"};
      EXPECT_EQ(in_bucket(arguments).code, 0);
    };
    for (const std::string key : {"YWRh", "YWRhbQ==", "Ym8=", odd.c_str()})
      for (const std::string piece : {"cGVhcnM=", "cGx1bXM="}) add(key, piece);
    EXPECT_EQ(in_bucket({"scan", "--keys"}).out, "a\\x00b\\xff\nada\nadam\nbo\n");
    EXPECT_EQ(in_bucket({"scan", "--keys", "--prefix", "ada", "--limit", "1"}).out, "ada\n");
    EXPECT_EQ(in_bucket({"count"}).out, "4\n");
    const Result one = in_bucket({"del", "ada"});
    EXPECT_EQ(one.code, 0) << one;
    EXPECT_EQ(in_bucket({"scan", "--keys", "--prefix", "ad"}).out, "adam\n");
    EXPECT_EQ(in_bucket({"del", "--prefix", "a"}).err, "deleted 2 keys\n");
    EXPECT_EQ(in_bucket({"del", "-"}, in_bucket({"scan", "--keys"}).out).code, 0);
    EXPECT_EQ(in_bucket({"count"}).out, "0\n");
    add("YWRh", "cGVhcnM=");
    EXPECT_THAT(kv()({"bucket", "drop", bucket}).err, HasSubstr("and its 1 keys"));
    EXPECT_EQ(in_bucket({"scan"}).code, 2);
  }
}

TEST_F(Commands, TtlTellsHowLongAValueLasts) {
  EXPECT_EQ(kv()({"put", "brief", "v", "--ttl", "1h"}).code, 0);
  const Result left = cluster().at("n2")({"ttl", "brief"});
  EXPECT_THAT(left.out, MatchesRegex("3[0-9]+[.][0-9]+s\n")) << left;
  EXPECT_EQ(kv()({"put", "again", "v", "--ttl", left.out}).code, 0) << "as it was printed";
  const Json json = kv().json({"ttl", "brief"});
  EXPECT_GT(json.at("ttl_ms"), 3'000'000);
  EXPECT_LE(json.at("ttl_ms"), 3'600'000);
  EXPECT_EQ(kv()({"put", "brief", "v"}).code, 0);
  EXPECT_EQ(kv()({"ttl", "brief"}).out, "never\n");
  EXPECT_EQ(kv().json({"ttl", "brief"}).at("ttl_ms"), nullptr);
  EXPECT_EQ(kv()({"del", "brief"}).code, 0);
  EXPECT_EQ(kv()({"ttl", "brief"}).code, 1);
}

TEST_F(Commands, IncrPrintsTheNewNumber) {
  ASSERT_EQ(kv()({"bucket", "create", "visits", "--policy", "counter"}).code, 0);
  int number = 0;
  for (const std::string level : {"one", "quorum", "all"}) {
    const Result added =
        cluster().at("n1")({"--bucket", "visits", "--level", level, "incr", "home", "5"});
    EXPECT_EQ(added.out, std::to_string(number += 5) + "\n") << added;
  }
  EXPECT_EQ(kv().json({"--bucket", "visits", "incr", "home", "--", "-16"}).at("value"), -1);
}

TEST_F(Commands, DurabilityDiskIsAcknowledged) {
  const Json put = kv().json({"put", "durable", "v", "--durability", "disk", "--level", "all"});
  EXPECT_EQ(put.at("acks"), 3);
  EXPECT_EQ(kv().get("durable"), "v");
  EXPECT_EQ(kv()({"del", "durable", "--durability", "disk"}).code, 0);
}

// What the nodes hold in the bucket of `kv bench`, once they are equal.
void expect_no_bench_records(DirectCluster& cluster) {
  EXPECT_EQ(cluster.kv()({"converged", "--wait", "--timeout", "30s"}).code, 0);
  for (const std::string id : {"n1", "n2", "n3"})
    EXPECT_EQ(cluster.at(id)({"--bucket", "kv_bench", "--level", "one", "scan"}).out, "") << id;
}

// The count at a JSON pointer. On a busy machine a run may end before its first answer; then a longer one follows.
int count_of_bench(const Kv& kv, const Arguments& workload, const std::string& pointer) {
  for (const char* seconds : {"0.3", "2", "10"}) {
    Arguments arguments = {"bench", "--records", "300", "--seconds", seconds, "--warmup", "0.1"};
    arguments.insert(arguments.end(), workload.begin(), workload.end());
    const Json bench = kv.json(arguments);
    EXPECT_EQ(bench.at("errors"), 0) << bench;
    // Of d the newest records are read, which may still be on their way.
    if (workload.front() != "d") {
      EXPECT_EQ(bench.at("absent"), 0) << bench;
    }
    if (const int count = bench.value(Json::json_pointer(pointer), 0); count > 0) return count;
  }
  return 0;
}

TEST_F(Commands, BenchMeasuresEveryWorkloadAndLeavesNothing) {
  for (const std::string workload : {"put", "get", "mixed", "a", "b", "c", "d", "e", "f"})
    EXPECT_GT(count_of_bench(kv(), {workload}, "/operations"), 0) << workload;
  EXPECT_GT(
      count_of_bench(kv(), {"f", "--pipeline", "16"}, "/by_operation/read_modify_write/operations"),
      0);
  expect_no_bench_records(cluster());
}

TEST_F(Commands, BenchTidiesUpAfterCtrlC) {
  Process bench(kv().command({"bench", "put", "--records", "300", "--seconds", "1h"}));
  ASSERT_TRUE(eventually([&] {
    return kv()({"--bucket", "kv_bench", "scan", "--limit", "1"}).out != "";
  }));
  bench.signal(SIGINT);
  const std::optional<Result> result = bench.wait();
  ASSERT_TRUE(result.has_value());
  EXPECT_EQ(result->code, 128 + SIGINT) << *result;
  expect_no_bench_records(cluster());
}

// In lower case, with one space before and after each word.
std::string words_of(const std::string& text) {
  std::string all = " ";
  std::istringstream words(text);
  for (std::string word; words >> word;) all += word + " ";
  for (char& c : all) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return all;
}

// docs/design/glossary.md has the terms. Names of flags and JSON fields may have the other words.
TEST(Help, UsesTheStandardTerms) {
  std::vector<std::vector<std::string>> helps = {
      {kv_binary(), "--help"}, {kvnode_binary(), "--help"}, {kvnode_binary(), "--settings"}};
  const std::string list = run({.argv = helps.front()}).out;
  std::istringstream lines(list.substr(list.find("Subcommands:\n")));
  for (std::string line; std::getline(lines, line) && !line.empty();)
    if (line.starts_with("  "))
      helps.push_back({kv_binary(), "help", line.substr(2, line.find(' ', 2) - 2)});
  ASSERT_GT(helps.size(), 20U);
  for (const std::vector<std::string>& help : helps) {
    const Result result = run({.argv = help});
    ASSERT_EQ(result.code, 0) << result;
    const std::string words = words_of(result.out);
    for (const char* retired :
         {" refus",     " log in",           " logs in",        " logged in",
          " a login",   " damage",           " the authority",  " rights ",
          " folder",    " carried out",      " owe ",           " owes",
          " owed ",     " upkeep",           " began empty",    " time to live",
          "s a second", " network is split", " stops in order", " anew",
          " for good",  " in vain",          " whoever",        " likewise",
          " but for "})
      EXPECT_EQ(words.find(retired), std::string::npos) << help.back() << " says:" << retired;
  }
}

}  // namespace
}  // namespace kv::e2e::commands_test
