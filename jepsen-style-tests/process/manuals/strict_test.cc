// docs/strict.md, and what it promises of kv, the library and Redis clients.
#include <gtest/gtest.h>
#include <signal.h>

#include <set>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "jepsen-style-tests/process/manuals/reader.h"
#include "kv/async.h"
#include "kv/cache.h"
#include "kv/lock.h"

namespace kv::e2e::strict_test {
namespace {

// kv lock around a command that is hard to end: it outlives SIGTERM, and so does an orphan of it in a session of its own.
class Stubborn {
 public:
  Stubborn(const Kv& kv, const std::string& name)
      : process_(kv.command({"lock", name, "--ttl", "4s", "--", "sh", "-c", kScript})) {
    EXPECT_TRUE(eventually([&] { return process_.out().ends_with("\n"); })) << process_.err();
    std::istringstream(process_.out()) >> command_ >> orphan_;
  }

  Process& kv() { return process_; }
  bool is_gone() const { return ::kill(command_, 0) != 0 && ::kill(orphan_, 0) != 0; }

 private:
  static constexpr const char* kScript = R"(
      orphan=$(trap '' TERM; setsid sleep 200 >/dev/null & echo $!)
      trap 'echo warned' TERM
      echo $$ $orphan
      sleep 200; sleep 200)";

  Process process_;
  pid_t command_ = 0;
  pid_t orphan_ = 0;
};

class Strict : public testing::Test {
 protected:
  static constexpr Duration kTime{20'000};

  static void SetUpTestSuite() {
    cluster_ = std::make_unique<DirectCluster>(ClusterOptions{.with_redis = true});
    std::map<std::string, std::string> ports;
    for (const Node& node : cluster_->nodes()) {
      ports["710" + node.id.substr(1)] = node.client.substr(node.client.rfind(':') + 1);
      ports["730" + node.id.substr(1)] = node.redis.substr(node.redis.rfind(':') + 1);
    }
    reader_ = std::make_unique<Reader>(ports);
    reader_->follow("docs/strict.md", "Compare-and-set", "With other features");
  }
  static void TearDownTestSuite() {
    reader_.reset();
    cluster_.reset();
  }

  static Kv kv() { return cluster_->kv(); }
  static Result type(const std::string& line) { return reader_->type(line); }
  static const std::string& address() { return cluster_->node("n1").client; }
  static std::uint64_t fence_of(Arguments arguments) {
    arguments.insert(arguments.begin(), {"--bucket", "tickets"});
    return std::stoull(kv().json(arguments).at("fence").get<std::string>());
  }

  static inline std::unique_ptr<DirectCluster> cluster_;
  static inline std::unique_ptr<Reader> reader_;
};

TEST_F(Strict, FencesGrowOverDeletesAndExpiry) {
  const std::uint64_t first = fence_of({"put", "1a", "Ada"});
  EXPECT_EQ(fence_of({"get", "1a"}), first);
  EXPECT_THAT(type("kv --bucket tickets del 1a"), Ends(0, " fence="));
  const std::uint64_t second = fence_of({"put", "1a", "Bo", "--if-absent", "--ttl", "50ms"});
  EXPECT_GT(second, first);
  EXPECT_TRUE(eventually([&] { return type("kv --bucket tickets ttl 1a").code == 1; }));
  EXPECT_GT(fence_of({"put", "1a", "Cy", "--if-absent", "--ttl", "1h"}), second);
  EXPECT_GT(std::stod(type("kv --bucket tickets ttl 1a").out), 3000);
  EXPECT_FALSE(kv().json({"put", "plain", "v"}).contains("fence"));
}

TEST_F(Strict, NoNumberIsGivenTwiceAlsoNotAfterAnImport) {
  EXPECT_THAT(
      type("diff <(seq 12) <(for port in 7101 7102 7103; do for i in 1 2 3 4; do\n"
           "kv --endpoints 127.0.0.1:$port --bucket serials incr n & done; done | sort -n)"),
      Ends(0, ""));
  ASSERT_THAT(type("kv --bucket serials export > serials.jsonl"), Ends(0, ""));
  const auto store = client::Client::connect(address(), {.timeout = kTime, .hedges = 1}).value();
  client::Async async(*store);
  std::vector<std::future<client::Result<client::WriteResult>>> additions(50);
  for (auto& each : additions) each = async.add("n", 1, {.bucket = "serials", .timeout = kTime});
  std::set<std::int64_t> numbers;
  for (auto& each : additions) {
    const auto added = each.get();
    ASSERT_TRUE(added.ok()) << added.failure().message;
    numbers.insert(added->sum.value());
    EXPECT_GE(store->get("n", {.bucket = "serials", .timeout = kTime})->fence, added->fence);
  }
  EXPECT_EQ(numbers.size(), 50U);
  EXPECT_THAT(type("kv --bucket serials import serials.jsonl"), Ends(8, ""));
  EXPECT_EQ(type("kv --bucket serials incr n --request-id new --first-attempt").out, "63\n");
}

TEST_F(Strict, OtherFeaturesWorkOnThem) {
  const auto store = client::Client::connect(address(), {.timeout = kTime}).value();
  const auto cache =
      client::Cache::make(*store,
                          {.bucket = "tickets", .timeout = kTime, .ttl = std::chrono::hours(1)})
          .value();
  ASSERT_TRUE(cache->put("2a", "Ada").ok());
  EXPECT_THAT(type("export KV_BUCKET=tickets KV_LEVEL=one; kv put 2a Bo --session s &&\n"
                   "kv --endpoints 127.0.0.1:7103 get 2a --session s"),
              Ends(0, "Bo"));
  EXPECT_TRUE(eventually([&] { return cache->get("2a")->value == "Bo"; }));
  EXPECT_THAT(type("kv --bucket tickets explain 2a"),
              testing::AllOf(Ends(0, "Bo"), Ends(0, "majority")));
  EXPECT_THAT(type("kv --bucket tickets del --prefix 2 && kv --bucket tickets get 2a"),
              Ends(1, ""));
  EXPECT_THAT(
      type("kv bench f --policy strict --records 20 --callers 3 --seconds 0.3 --warmup 0 &&\n"
           "kv bucket show kv_bench_strict -o json"),
      Ends(0, R"("policy":"strict")"));
  EXPECT_THAT(type("kv bucket drop kv_bench_strict"), Ends(0, ""));
}

TEST_F(Strict, RedisProgramsNeedNoChange) {
  const std::string source = from_environment("KV_SOURCE_DIR");
  Command python{.argv = {"/usr/bin/python3", "-B",
                          source + "/jepsen-style-tests/process/manuals/strict_redis.py"},
                 .env = {{"PYTHONPATH", source + "/client/examples/redis"}}};
  for (const Node& node : cluster_->nodes()) python.argv.push_back(node.redis);
  EXPECT_THAT(run(python), Ends(0, ""));
  const DirectCluster restored({.nodes = 1, .with_redis = true});
  EXPECT_THAT(restored.kv()({"import", "-"}, kv()({"export", "--all"}).out), Ends(0, ""));
  EXPECT_EQ(run({.argv = {"redis-cli", "-u", "redis://" + restored.node("n1").redis + "/5", "INCR",
                          "incr"}})
                .out,
            "13\n");
}

TEST_F(Strict, CommandsRunOneAtATimeWithGrowingFences) {
  EXPECT_THAT(type(R"(for port in 7101 7102 7103 7101 7102 7103; do
      kv --endpoints 127.0.0.1:$port lock turn -- sh -c 'mkdir inside && echo $KV_FENCE >> fences && kv whoami && rmdir inside' &
    done >/dev/null; wait; sort -cnu fences && echo holders: $(wc -l < fences))"),
              Ends(0, "holders: 6"));
}

TEST_F(Strict, LockPassesOnArgumentsInputAndExitCodes) {
  EXPECT_EQ(type("kv lock a -- printf '<%s>' '' -o -- - '[a,b]' ++ '{}' %% get --help").out,
            "<><-o><--><-><[a,b]><++><{}><%%><get><--help>");
  EXPECT_THAT(type("echo in | kv lock a --wait 0s -- sh -c 'cat; exit 42'"), Ends(42, "in"));
  EXPECT_THAT(type("kv lock a --wait 0s -- sh -c 'kill -USR1 $$'"), Ends(128 + SIGUSR1, ""));
  EXPECT_THAT(type("kv lock a --wait 0s -- ./none"), Ends(127, "cannot run ./none"));
  EXPECT_THAT(type("kv lock a --wait 0s -- ./build"), Ends(126, ""));
  EXPECT_THAT(type("kv lock a --wait 0s -- kv lock a --wait 50ms -- true"), Ends(9, "is held by"));
  EXPECT_THAT(type("kv lock a -- kv --bucket locks del a"), Ends(10, "was deleted"));
  EXPECT_THAT(type("kill -0 $(kv lock a --linger 0s -- sh -c 'sleep 200 >/dev/null & echo $!')"),
              Ends(1, "No such process"));
  ASSERT_THAT(type("kv bucket create loose --policy fww"), Ends(0, ""));
  for (const std::string bad : {"a", "a true", "-- true true", "a --ttl 0s -- true",
                                "a --bucket loose -- true", "a --bucket none -- true"})
    EXPECT_THAT(type("kv lock " + bad), Ends(2, "")) << bad;
}

TEST_F(Strict, LockPassesOnSignalsAndTheTerminal) {
  Process holder(kv().command(
      {"lock", "b", "--", "sh", "-c", "sleep 200 & trap 'exit 7' TERM; echo ready; wait"}));
  ASSERT_TRUE(eventually([&] { return holder.out() == "ready\n"; })) << holder.err();
  Process waiter(kv().command({"lock", "b", "--", "true"}));
  ASSERT_TRUE(eventually([&] { return !waiter.err().empty(); }));
  waiter.signal(SIGINT);
  EXPECT_THAT(waiter.wait().value(), Ends(128 + SIGINT, "waiting for the lock"));
  holder.signal(SIGTERM);
  EXPECT_THAT(holder.wait().value(), Ends(7, ""));
  EXPECT_THAT(on_terminal("exec $kv lock b --wait 0s -- sed s/typed/seen/ /dev/tty",
                          {{"KV_ENDPOINTS", address()}}, {{"", "typed\n"}, {"seen", "\x03"}}),
              Ends(128 + SIGINT, ""));
  EXPECT_THAT(type("kv --bucket locks get b"), Ends(1, ""));
}

// As under cron or systemd. If the command were the group's last tie to its session, its end would bring SIGHUP to all.
TEST_F(Strict, LockSparesAServiceWithAStoppedProcess) {
  EXPECT_THAT(type(R"(setsid --wait sh -c 'sleep 200 & kill -STOP $!
                      kv lock service -- kv whoami; code=$?; kill -KILL $! && echo goes on after $code')"),
              Ends(0, "goes on after 0"));
}

// All at the same time, since each takes a time to live.
TEST_F(Strict, NothingOfACommandOutlivesItsLock) {
  Stubborn renewed(kv(), "renewed");
  Stubborn killed(kv(), "killed");
  Stubborn stopped(kv(), "stopped");
  Stubborn robbed(kv(), "robbed");
  killed.kv().signal(SIGKILL);
  stopped.kv().signal(SIGSTOP);
  ASSERT_THAT(type("kv --bucket locks put robbed thief"), Ends(0, ""));

  EXPECT_THAT(robbed.kv().wait().value(),
              testing::AllOf(Ends(10, "another has it"), Ends(10, "warned")));
  EXPECT_TRUE(robbed.is_gone());
  EXPECT_THAT(type("kv --bucket locks get robbed"), Ends(0, "thief"));
  EXPECT_TRUE(eventually([&] { return killed.is_gone() && stopped.is_gone(); }));
  EXPECT_THAT(type("kv lock killed -- kv lock stopped -- true"), Ends(0, ""));
  stopped.kv().signal(SIGCONT);
  EXPECT_THAT(stopped.kv().wait().value(), Ends(10, "not renewed in time"));
  EXPECT_THAT(type("kv lock renewed --wait 0s -- true"), Ends(8, ""))
      << "it is older than those that expired";
  EXPECT_FALSE(renewed.is_gone());
}

TEST_F(Strict, AFileRefusesTheHolderThatWasHeldUp) {
  const std::string file = reader_->path("report");
  const Arguments example = {from_environment("KV_BIN_DIR") + "/example_fenced", address(), file,
                             "2"};
  Process late({.argv = example, .feeds_input = true});
  ASSERT_TRUE(eventually([&] { return late.out().ends_with("\n"); })) << late.err();
  late.signal(SIGSTOP);
  EXPECT_THAT(run({.argv = example, .input = "new\nnewer\n"}), Ends(0, "fence"));
  late.signal(SIGCONT);
  EXPECT_TRUE(eventually([&] { return late.err().find("is lost") != std::string::npos; }));
  late.feed("old\n");
  late.end_input();
  EXPECT_THAT(late.wait().value(), Ends(1, "refused"));
  EXPECT_THAT(read_file(file), testing::EndsWith(" newer\n"));
}

TEST_F(Strict, OneNodeMayFailAndWithoutAMajorityAllIsRefused) {
  cluster_->await_nothing_owed();
  Process holder(kv().command({"lock", "c", "--ttl", "1h", "--", "sh", "-c",
                               "sleep 200 & trap 'exit 0' TERM; echo ready; wait"}));
  ASSERT_TRUE(eventually([&] { return holder.out() == "ready\n"; })) << holder.err();
  cluster_->kill("n1");
  for (const char* id : {"n2", "n3"}) cluster_->await_unheard(id, "n1");
  EXPECT_THAT(type("kv lock c --wait 0s -- true"), Ends(8, ""));
  holder.signal(SIGTERM);
  EXPECT_THAT(holder.wait().value(), Ends(0, ""));
  Stubborn cut_off(kv(), "c");

  cluster_->kill("n2");
  cluster_->await_unheard("n3", "n2");
  for (const std::string line :
       {"get 12a", "put 12a Di --level one", "del 12a", "incr n", "lock d -- true"})
    EXPECT_THAT(type("kv --bucket tickets " + line), Ends(5, "majority")) << line;
  for (const std::string line : {"SET free a NX EX 60", "INCR invoice", "GET invoice"})
    EXPECT_THAT(type("redis-cli -p 7303 -n 5 " + line), Ends(0, "NOREPLICAS")) << line;
  EXPECT_THAT(type("kv --bucket tickets get 12a --level one"), Ends(0, "Cy"));
  EXPECT_THAT(type("kv put plain v --level one"), Ends(0, ""));
  EXPECT_THAT(cut_off.kv().wait().value(), Ends(10, "not renewed in time"));
  EXPECT_TRUE(cut_off.is_gone());

  for (const char* id : {"n1", "n2"}) cluster_->start(id);
  cluster_->await_connected();
  EXPECT_THAT(type("kv --bucket tickets get 12a"), Ends(0, "Cy"));
}

}  // namespace
}  // namespace kv::e2e::strict_test
