// import reads what export writes, whatever the bytes, and says which lines it refused.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "kv/codec.h"
#include "proto/shared/policies.h"

namespace kv::e2e::import_export_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

// Text, markup, and bytes that no text has.
Records awkward_records() {
  std::string every_byte;
  for (int i = 0; i < 256; ++i) every_byte.push_back(static_cast<char>(i));
  return {{"plain", "value"},
          {"tab\tand\nnewline", "a\tb\nc\r\n"},
          {"quote\"back\\slash", "{\"json\": [1, 2]}"},
          {"unicode \xc3\xa9\xe2\x82\xac\xf0\x9f\x90\xa6", "\xe6\x97\xa5\xe6\x9c\xac"},
          {"empty", ""},
          {std::string("nul\0key", 7), std::string("\0\0", 2)},
          {"every byte", every_byte},
          {every_byte, "key of every byte"},
          {"long", std::string(100'000, 'x')}};
}

std::string to_json_lines(const Records& records) {
  std::string text;
  for (const auto& [key, value] : records) {
    const Json line = {{"key_base64", client::encode_base64(key)},
                       {"value_base64", client::encode_base64(value)}};
    text += line.dump() + "\n";
  }
  return text;
}

class ImportExport : public testing::TestWithParam<std::vector<std::string>> {};

TEST_P(ImportExport, RoundTripKeepsEveryByte) {
  Records records = awkward_records();
  records.merge(make_records("many-", 300));
  const DirectCluster from({.nodes = 1, .name = "from"});
  const DirectCluster to({.nodes = 1, .name = "to"});
  const Result first = from.kv()({"import", "-"}, to_json_lines(records));
  ASSERT_EQ(first.code, 0) << first;
  Arguments exporting = {"export"};
  exporting.insert(exporting.end(), GetParam().begin(), GetParam().end());
  const Result exported = from.kv()(exporting);
  ASSERT_EQ(exported.code, 0) << exported;
  EXPECT_THAT(exported.err, HasSubstr("exported 309 records"));

  Arguments importing = {"import", "-"};
  if (GetParam().back() == "--base64" && GetParam().front() == "--format")
    importing.push_back("--base64");
  const Result imported = to.kv()(importing, exported.out);
  EXPECT_EQ(imported.code, 0) << imported;
  EXPECT_EQ(difference(records, to.held_by("n1")), "");
  EXPECT_TRUE(to.kv()(exporting).out == exported.out) << "the second export is not the first";
}

INSTANTIATE_TEST_SUITE_P(Formats, ImportExport,
                         testing::Values(std::vector<std::string>{"--base64"},
                                         std::vector<std::string>{"--format", "json"},
                                         std::vector<std::string>{"--format", "tsv"},
                                         std::vector<std::string>{"--format", "tsv", "--base64"}));

// Without the floors of fences, which rise with each write.
std::string in_order(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream in(text);
  for (std::string line; std::getline(in, line);)
    if (line.find("\"fence_floor\"") == std::string::npos) lines.push_back(line);
  std::sort(lines.begin(), lines.end());
  std::string out;
  for (const std::string& line : lines) out += line + "\n";
  return out;
}

Arguments words_of(const std::string& line) {
  Arguments words;
  std::istringstream in(line);
  for (std::string word; in >> word;) words.push_back(word);
  return words;
}

// A command of a Redis client, and what it prints.
std::string redis(const Cluster& cluster, const std::string& line, const std::string& id = "n1") {
  const std::string& address = cluster.node(id).redis;
  Command command{.argv = {"redis-cli", "-p", address.substr(address.rfind(':') + 1)}};
  for (std::string& word : words_of(line)) command.argv.push_back(std::move(word));
  const Result result = run(command);
  EXPECT_EQ(result.code, 0) << line << ": " << result;
  return result.out;
}

// For each policy what fills a bucket of it: commands of kv, or of redis-cli. A value that may expire has a time to live.
const std::map<PolicyKind, std::vector<std::string>>& fillings() {
  static const std::map<PolicyKind, std::vector<std::string>> all = {
      {PolicyKind::kLww, {"put stays v", "put ends v --ttl 30m", "put gone v", "del gone"}},
      {PolicyKind::kSiblings, {"put k one", "put k two --ttl 2h"}},
      {PolicyKind::kFww, {"put seat Ada", "put next Bo --ttl 30m"}},
      {PolicyKind::kMax, {"put best 41"}},
      {PolicyKind::kMin, {"put price 3.50"}},
      {PolicyKind::kCounter, {"incr home 41", "incr home"}},
      {PolicyKind::kRegister, {"put r v", "put ends v --ttl 30m"}},
      {PolicyKind::kFlag, {"put on true", "put ends true --ttl 30m"}},
      {PolicyKind::kSet, {"set add tags red green", "set add tags blue --ttl 30m"}},
      {PolicyKind::kMap,
       {"map put ada city London --in address --ttl 30m", "map put ada logins 7 --type counter",
        "map put ada admin true --type flag", "map put ada tags new --type set"}},
      {PolicyKind::kCustom, {"put b {\"pears\":1}", "put ends {\"figs\":1} --ttl 30m"}},
      {PolicyKind::kStrict, {"incr order 41", "put job me --ttl 30m", "put gone v", "del gone"}},
      {PolicyKind::kRedis,
       {"SET text Ada", "SET ends Bo EX 1800", "INCR count", "SET number 10", "INCRBY number 32",
        "HSET hash name Cy visits 1", "HINCRBY hash visits 6", "EXPIRE hash 1800",
        "RPUSH list a b c", "LPUSH list z", "SADD set x y " + std::string(5000, 'm'),
        "HSET hash " + std::string(2000, 'f') + " 1",
        "ZADD scores 1.5 a 2 b 3 " + std::string(2000, 'm'), "ZINCRBY scores 2 a",
        "EXPIRE scores 1800"}},
  };
  return all;
}

// Whatever the policy. The second backup is the first, to the millisecond in which a value ends.
TEST(Backup, EveryPolicyComesBackWithItsTimesToLive) {
  const DirectCluster from({.nodes = 3, .name = "from", .with_redis = true});
  const auto fill = [&](const std::string& bucket, const std::string& line) {
    Arguments arguments = {"--bucket", bucket};
    for (std::string& word : words_of(line)) arguments.push_back(std::move(word));
    const Result result = from.kv()(arguments);
    EXPECT_EQ(result.code, 0) << line << ": " << result;
  };
  for (const PolicyEntry& policy : kPolicies) {
    const std::string name(policy.name);
    const auto lines = fillings().find(policy.kind);
    ASSERT_TRUE(lines != fillings().end()) << "say above what fills a bucket of policy " << name;
    Arguments create = {"bucket", "create", name, "--policy", name};
    if (policy.kind == PolicyKind::kCustom)
      create.insert(create.end(),
                    {"--merge", from_environment("KV_SOURCE_DIR") + "/client/examples/cart.lua"});
    if (policy.kind != PolicyKind::kRedis) {
      const Result made = from.kv()(create);
      ASSERT_EQ(made.code, 0) << made;
    }
    for (const std::string& line : lines->second)
      policy.kind == PolicyKind::kRedis ? void(redis(from, line)) : fill(name, line);
  }
  const Result created =
      from.kv()({"bucket", "create", "sessions", "--policy", "lww", "--ttl", "1h"});
  ASSERT_EQ(created.code, 0) << created;
  fill("sessions", "put s1 Ada");
  const Result backup = from.kv()({"export", "--all"});
  ASSERT_EQ(backup.code, 0) << backup;
  for (const PolicyEntry& policy : kPolicies)
    if (policy.values_expire || policy.kind == PolicyKind::kRedis) {
      const std::string bucket =
          policy.kind == PolicyKind::kRedis ? "redis0" : std::string(policy.name);
      std::istringstream lines(backup.out);
      bool has_end = false;
      for (std::string line; std::getline(lines, line);)
        has_end |= Json::parse(line).value("bucket", "") == bucket &&
                   Json::parse(line).contains("expires_ms");
      EXPECT_TRUE(has_end) << "no value expires in bucket " << bucket;
    }

  const DirectCluster to({.nodes = 1, .name = "to", .with_redis = true});
  const Result imported = to.kv()({"import", "-"}, backup.out);
  EXPECT_EQ(imported.code, 0) << imported;
  EXPECT_THAT(imported.err, HasSubstr(" 0 rejected"));
  EXPECT_EQ(in_order(to.kv()({"export", "--all"}).out), in_order(backup.out));
  EXPECT_EQ(to.kv()({"--bucket", "strict", "incr", "order"}).out, "42\n");
  EXPECT_EQ(to.kv()({"--bucket", "counter", "get", "home"}).out, "42");
  for (const char* line :
       {"GET text", "PEXPIRETIME ends", "GET count", "GET number", "HGETALL hash",
        "PEXPIRETIME hash", "LRANGE list 0 -1", "SMEMBERS set", "ZRANGE scores 0 -1 WITHSCORES",
        "PEXPIRETIME scores", "TTL list", "DBSIZE"})
    EXPECT_EQ(redis(to, line), redis(from, line)) << line;
}

TEST(Backup, AStringInSegmentsComesBackWithItsTimeToLive) {
  const DirectCluster from({.nodes = 3, .name = "from", .with_redis = true});
  redis(from, "SET large " + std::string(5000, 'a') + " EX 1800");
  ASSERT_EQ(redis(from, "SETRANGE large 1023 bc"), "5000\n");
  ASSERT_EQ(redis(from, "SETBIT large 159999 1"), "0\n");
  const Result backup = from.kv()({"export", "--all"});
  ASSERT_EQ(backup.code, 0) << backup;

  const DirectCluster to({.nodes = 1, .name = "to", .with_redis = true});
  const Result imported = to.kv()({"import", "-"}, backup.out);
  ASSERT_EQ(imported.code, 0) << imported;
  EXPECT_EQ(redis(to, "STRLEN large"), "20000\n");
  EXPECT_EQ(redis(to, "GETRANGE large 1022 1025"), "abca\n");
  EXPECT_EQ(redis(to, "GETBIT large 159999"), "1\n");
  EXPECT_GT(std::stoi(redis(to, "TTL large")), 1000);
  EXPECT_EQ(redis(to, "PEXPIRETIME large"), redis(from, "PEXPIRETIME large"));
}

// A key has what the backup has, whatever it was before; members and fields that were added since stay.
TEST(Backup, RedisKeysThatAreThereGetWhatTheBackupHas) {
  const DirectCluster cluster({.nodes = 1, .with_redis = true});
  const auto all = [&] {
    std::string text;
    for (const char* line : {"GET count", "GET ends", "TTL text", "HGETALL hash",
                             "LRANGE list 0 -1", "ZRANGE scores 0 -1 WITHSCORES", "SMEMBERS set"})
      text += redis(cluster, line);
    return text;
  };
  for (const char* line : {"INCRBY count 5", "SET text Ada", "SET ends Bo EX 1800", "HSET hash a 1",
                           "RPUSH list a b c", "ZADD scores 1 a", "SADD set x"})
    redis(cluster, line);
  const std::string before = all();
  const Result backup = cluster.kv()({"export", "--all"});
  ASSERT_EQ(backup.code, 0) << backup;
  const auto import = [&] {
    const Result imported = cluster.kv()({"import", "-"}, backup.out);
    EXPECT_EQ(imported.code, 0) << imported;
  };
  import();
  EXPECT_EQ(all(), before) << "a second time changes nothing";
  const Kv& kv = cluster.kv();
  EXPECT_EQ(kv({"--bucket", "redis0", "ttl", "text"}).out, "never\n");
  EXPECT_GT(std::stod(kv({"--bucket", "redis0", "ttl", "ends"}).out), 1000);
  for (const char* line :
       {"INCR count", "EXPIRE text 100", "PERSIST ends", "DEL hash", "SET hash text", "LPOP list",
        "ZINCRBY scores 3 a", "DEL set", "RPUSH set an element"})
    redis(cluster, line);
  import();
  EXPECT_EQ(all(), before);
  redis(cluster, "HSET hash b 2");
  redis(cluster, "PEXPIRE count 1");  // what has expired may still lie on the disk
  EXPECT_TRUE(eventually([&] { return redis(cluster, "EXISTS count") == "0\n"; }));
  import();
  EXPECT_EQ(redis(cluster, "HLEN hash"), "2\n");
  EXPECT_EQ(redis(cluster, "GET count"), "5\n");
}

// As kv wrote them before Redis keys came back: one line for each thing that is stored.
TEST(Backup, OlderBackupsOfRedisKeysComeBack) {
  const DirectCluster cluster({.nodes = 1, .with_redis = true});
  const Result imported = cluster.kv()({"import", "-"}, R"({"backup":"begin","version":1}
{"name":"redis0","policy":"redis","ttl_ms":0}
{"bucket":"redis0","key":"hash","path":["e"],"policy":"register","value":"4102444800000"}
{"bucket":"redis0","key":"hash","path":["h","visits"],"policy":"counter","value":"6"}
{"bucket":"redis0","key":"hash","path":["h","visits"],"policy":"register","value":"1"}
{"bucket":"redis0","key":"set","path":["s"],"policy":"set","element":"x"}
{"backup":"end","records":4}
)");
  EXPECT_EQ(imported.code, 0) << imported;
  EXPECT_EQ(redis(cluster, "HGET hash visits"), "7\n");
  EXPECT_EQ(redis(cluster, "PEXPIRETIME hash"), "4102444800000\n");
  EXPECT_EQ(redis(cluster, "SMEMBERS set"), "x\n");
}

TEST(Backup, AHyperLogLogKeepsBothSidesOfAPartition) {
  DirectCluster from({.nodes = 3, .name = "from", .with_redis = true});
  ASSERT_EQ(from.kv()({"bucket", "create", "redis0", "--policy", "redis"}).code, 0);
  redis(from, "SET first 1");
  from.await_nothing_owed();
  const auto add = [&](const std::string& elements, const std::string& id) {
    EXPECT_TRUE(eventually([&] {
      redis(from, "PFADD seen " + elements, id);
      return redis(from, "PFCOUNT seen", id) == "3\n";
    }));
  };
  from.stop("n3");
  add("a b c", "n1");
  for (const char* id : {"n1", "n2"}) from.stop(id);
  from.start("n3");
  add("x y z", "n3");
  for (const char* id : {"n1", "n2"}) from.start(id);
  from.await_nothing_owed();
  ASSERT_EQ(redis(from, "PFCOUNT seen"), "6\n");
  const DirectCluster to({.nodes = 1, .name = "to", .with_redis = true});
  ASSERT_EQ(to.kv()({"import", "-"}, from.kv()({"export", "--all"}).out).code, 0);
  EXPECT_EQ(redis(to, "PFCOUNT seen"), "6\n");
}

// An export that stands still between the lists `active` and `waiting`, since nobody reads its output, until finish().
class HeldExport {
 public:
  HeldExport(const Cluster& cluster, const std::string& id, const std::string& timeout)
      : go_(cluster.dir() / "go") {
    Records pages = make_records("page-", 200, 200'000);
    EXPECT_EQ(cluster.kv()({"--bucket", "redis0", "import", "-"}, to_tsv(pages)).code, 0);
    Command command =
        cluster.at(id).command({"--bucket", "redis0", "export", "--timeout", timeout});
    command.argv.insert(command.argv.begin(),
                        {"/bin/bash", "-o", "pipefail", "-c",
                         "\"$@\" | { read -r line; echo \"$line\"; "
                         "until [ -e \"$0\" ]; do sleep 0.05; done; sed /page-/d; }",
                         go_});
    process_.emplace(command);
    EXPECT_TRUE(eventually([&] { return !process_->out().empty(); })) << process_->err();
  }

  Result finish() {
    write_file(go_, "");
    return process_->wait().value();
  }

 private:
  const std::string go_;
  std::optional<Process> process_;
};

TEST(Backup, AJobThatMovesDuringTheExportIsInOneList) {
  const DirectCluster cluster({.nodes = 3, .settings = kPatient, .with_redis = true});
  redis(cluster, "RPUSH active job1");
  redis(cluster, "RPUSH waiting job2 job3");
  HeldExport held(cluster, "n2", "20s");
  ASSERT_EQ(redis(cluster, "LMOVE waiting active LEFT RIGHT", "n3"), "job2\n");
  cluster.await_nothing_owed();
  const Result backup = held.finish();
  EXPECT_EQ(backup.code, 0) << backup;
  EXPECT_THAT(backup.out, AllOf(HasSubstr("job1"), HasSubstr("job2"), HasSubstr("job3")));
}

TEST(Backup, AnExportFailsWhenItsSnapshotIsLost) {
  DirectCluster cluster({.nodes = 1, .with_redis = true});
  redis(cluster, "RPUSH waiting job1");
  HeldExport held(cluster, "n1", "3s");
  cluster.kill("n1");
  cluster.start("n1");
  const Result backup = held.finish();
  EXPECT_EQ(backup.code, 5) << backup.err;
  EXPECT_THAT(backup.err, HasSubstr("has lost the snapshot"));
}

TEST(Backup, FencesGrowAfterARestoreIntoAClusterWhoseClocksAreBehind) {
  const auto fence = [](const Cluster& cluster, const Arguments& command) {
    Arguments arguments = {"--bucket", "locks"};
    arguments.insert(arguments.end(), command.begin(), command.end());
    const Json said = cluster.kv().json(arguments).at("fence");
    return said.is_string() ? std::stoull(said.get<std::string>()) : said.get<unsigned long long>();
  };
  DirectCluster from({.nodes = 1, .name = "from", .own_clocks = true});
  from.stop("n1");
  from.set_clock("n1", 3600);
  from.start("n1");
  from.await_votes();
  ASSERT_EQ(from.kv()({"bucket", "create", "locks", "--policy", "strict"}).code, 0);
  fence(from, {"put", "held", "v"});
  fence(from, {"put", "deleted", "v"});
  fence(from, {"del", "deleted"});
  const auto latest = fence(from, {"put", "expired", "v", "--ttl", "1ms"});
  const DirectCluster to({.nodes = 3, .name = "to"});
  const Result imported = to.kv()({"import", "-"}, from.kv()({"export", "--all"}).out);
  ASSERT_EQ(imported.code, 0) << imported;
  EXPECT_GT(fence(to, {"get", "held"}), latest);
  for (const char* key : {"held", "deleted", "expired", "new"})
    EXPECT_GT(fence(to, {"put", key, "v"}), latest) << key;
  EXPECT_EQ(to.kv()({"--bucket", "locks", "count"}).out, "4\n");
}

// Two of three machines are lost. The third has every key.
TEST(Backup, TheLastNodeSavesEverythingAtLevelOne) {
  DirectCluster cluster({.nodes = 3, .with_redis = true});
  ASSERT_EQ(cluster.kv()({"bucket", "create", "best", "--policy", "max"}).code, 0);
  ASSERT_EQ(cluster.kv()({"--level", "all", "--bucket", "best", "put", "k", "41"}).code, 0);
  redis(cluster, "SET text Ada");
  cluster.await_nothing_owed();
  cluster.kill("n2");
  cluster.kill("n3");
  EXPECT_TRUE(eventually([&] {
    return cluster.at("n1")({"get", "k"}).code == 5;  // it has noticed
  }));
  EXPECT_EQ(cluster.at("n1")({"export", "--all"}).code, 5) << "others may have more";
  const Result backup = cluster.at("n1")({"--level", "one", "export", "--all"});
  EXPECT_EQ(backup.code, 0) << backup;
  EXPECT_THAT(backup.out, AllOf(HasSubstr(R"("value":"41")"), HasSubstr(R"("value":"Ada")"),
                                HasSubstr(R"({"backup":"end","records":2})")));
}

// Nothing is stored when one of the buckets is there with another policy.
TEST(Backup, ABucketThatCannotBeMadeStopsAll) {
  const DirectCluster cluster({.nodes = 1});
  ASSERT_EQ(cluster.kv()({"bucket", "create", "carts", "--policy", "max"}).code, 0);
  const Result refused = cluster.kv()({"import", "-"},
                                      R"({"backup":"begin","version":1}
{"name":"new","policy":"lww","ttl_ms":0}
{"name":"carts","policy":"siblings","ttl_ms":0}
{"key":"k","value":"v"}
{"backup":"end","records":1}
)");
  EXPECT_NE(refused.code, 0);
  EXPECT_THAT(refused.err, HasSubstr("carts"));
  EXPECT_EQ(cluster.kv()({"get", "k"}).code, 1);
  EXPECT_EQ(cluster.kv()({"bucket", "show", "new"}).code, 1);
}

class Import : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<DirectCluster>(ClusterOptions{.nodes = 1});
  }
  static void TearDownTestSuite() { cluster_.reset(); }
  static Kv kv() { return cluster_->kv(); }
  static const TempDir& dir() { return cluster_->dir(); }

 private:
  static std::unique_ptr<DirectCluster> cluster_;
};

std::unique_ptr<DirectCluster> Import::cluster_;

TEST_F(Import, RefusedLinesOfTsvAreNamedAndTheOthersStored) {
  const std::string lines =
      "a1\tfine\nno tab here\na3\tfine\n\tno key\n" + std::string(4097, 'k') + "\tlong\na6\tfine\n";
  const Result result = kv()({"import", "-", "--format", "tsv", "--no-header"}, lines);
  EXPECT_EQ(result.code, 2) << result;
  EXPECT_THAT(result.err, AllOf(HasSubstr("line 2: rejected"), HasSubstr("line 4: rejected"),
                                HasSubstr("line 5: rejected"), HasSubstr("4097"),
                                HasSubstr("imported 3 records"), HasSubstr("3 rejected"),
                                Not(HasSubstr("line 1:")), Not(HasSubstr("line 6:"))));
  for (const std::string key : {"a1", "a3", "a6"}) EXPECT_EQ(kv().get(key), "fine");
}

TEST_F(Import, RefusedLinesOfJsonAreNamedAndTheOthersStored) {
  const std::string lines =
      "{\"key\":\"b1\",\"value\":\"fine\"}\n{\"key\":\"b2\"}\nnonsense\n{\"key\":\"\",\"value\":"
      "\"x\"}\n"
      "{\"key\":\"b5\",\"value\":{\"an\": \"object\"}}\n";
  const Result result = kv()({"import", "-", "-o", "json"}, lines);
  EXPECT_EQ(result.code, 2) << result;
  std::vector<std::uint64_t> refused;
  std::istringstream stream(result.err);
  Json last;
  for (std::string line; std::getline(stream, line);) {
    last = Json::parse(line);
    if (last.contains("line")) refused.push_back(last.at("line").get<std::uint64_t>());
  }
  std::sort(refused.begin(), refused.end());
  EXPECT_THAT(refused, testing::ElementsAre(2, 3, 4));
  EXPECT_EQ(last.at("records"), 2);
  EXPECT_EQ(last.at("refused"), 3);
  EXPECT_EQ(kv().get("b1"), "fine");
  EXPECT_EQ(kv().get("b5"), "{\"an\":\"object\"}");
  EXPECT_EQ(kv().get("b2"), "<absent>");
}

TEST_F(Import, AFileAndStandardInputAreTheSame) {
  const Records records = make_records("file-", 50);
  const std::string file = dir() / "records.tsv";
  write_file(file, to_tsv(records));
  const Result result = kv()({"import", file});
  EXPECT_EQ(result.code, 0) << result;
  EXPECT_EQ(parse_json_lines(kv()({"scan", "--prefix", "file-", "-o", "json"}).out), records);
  EXPECT_EQ(kv()({"import", "-"}, "").code, 0);
}

TEST_F(Import, ALineForTheSameKeyLaterInTheFileWins) {
  std::string lines;
  for (int i = 0; i <= 500; ++i) lines += "same\tvalue " + std::to_string(i) + "\n";
  const Result result = kv()({"import", "-", "--batch", "7"}, lines);
  EXPECT_EQ(result.code, 0) << result;
  EXPECT_EQ(kv().get("same"), "value 500");
}

// A terminal with a shell, in which a command runs.
class Terminal {
 public:
  Terminal() : screen_(::posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC)) {
    EXPECT_EQ(::grantpt(screen_), 0);
    EXPECT_EQ(::unlockpt(screen_), 0);
  }
  ~Terminal() { close(); }
  Terminal(const Terminal&) = delete;
  Terminal& operator=(const Terminal&) = delete;

  Command command(Command command) const {
    const std::string shell =
        "exec 0<>" + std::string(::ptsname(screen_)) +
        " 1>&0 2>&0; exec setsid --ctty --wait bash -c '\"$@\"; true' bash \"$@\"";
    command.argv.insert(command.argv.begin(), {"/bin/bash", "-c", shell, "bash"});
    return command;
  }

  void close() {
    if (screen_ >= 0) ::close(screen_);
    screen_ = -1;
  }

 private:
  int screen_;
};

// A counter shows each line that is stored twice, or not at all.
class CountedImport : public Import {
 protected:
  static constexpr int kLines = 20'000;

  CountedImport() : file_(dir() / "clicks.jsonl") {
    EXPECT_EQ(kv()({"bucket", "create", "clicks", "--policy", "counter"}).code, 0);
    std::string lines;
    for (int i = 0; i < kLines; ++i) lines += "{\"key\":\"" + key_ + "\",\"value\":1}\n";
    write_file(file_, lines);
  }

  Arguments importing(const Arguments& more) const {
    Arguments arguments = {"--bucket", "clicks", "import", file_};
    arguments.insert(arguments.end(), more.begin(), more.end());
    return arguments;
  }
  int count() const {
    const Result result = kv()({"--bucket", "clicks", "get", key_});
    return result.code == 0 ? std::stoi(result.out) : 0;
  }
  static std::string skip_in(const std::string& text) {
    const std::size_t at = text.find("--skip ");
    return at == std::string::npos ? "" : std::to_string(std::atoi(text.c_str() + at + 7));
  }

  const std::string key_ = testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string file_;
  const Arguments slowly_ = {"--batch", "1", "--in-flight", "1"};
};

TEST_F(CountedImport, AHangupIsAnsweredLikeCtrlC) {
  Process process(kv().command(importing(slowly_)));
  EXPECT_TRUE(eventually([&] { return count() > 0; }));
  process.signal(SIGHUP);
  const std::optional<Result> ended = process.wait();
  ASSERT_TRUE(ended.has_value());
  const std::string skip = skip_in(ended->err);
  ASSERT_NE(skip, "") << *ended;
  EXPECT_EQ(kv()(importing({"--skip", skip})).code, 0);
  EXPECT_EQ(count(), kLines);
}

TEST_F(CountedImport, AfterItsTerminalWasClosedAnImportGoesOnWhereItWas) {
  Terminal terminal;
  Process process(terminal.command(kv().command(importing(slowly_))));
  EXPECT_TRUE(eventually([&] { return count() > 0; }));
  terminal.close();
  EXPECT_TRUE(eventually([&] { return std::filesystem::exists(file_ + ".unfinished.clicks"); }));
  const int before = count();
  const Result again = kv()(importing({}));
  EXPECT_EQ(again.code, 2) << again;
  EXPECT_EQ(count(), before) << "nothing is stored twice";
  const std::string skip = skip_in(again.err);
  ASSERT_NE(skip, "") << again;
  const Result rest = kv()(importing({"--skip", skip}));
  EXPECT_EQ(rest.code, 0) << rest;
  EXPECT_EQ(count(), kLines);
  EXPECT_FALSE(std::filesystem::exists(file_ + ".unfinished.clicks"));
}

}  // namespace
}  // namespace kv::e2e::import_export_test
