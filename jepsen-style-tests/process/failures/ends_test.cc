// What ends a node, and what does not.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <atomic>
#include <thread>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "kv/client.h"

namespace kv::e2e::ends_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

// Writes large values at every node, without pause.
class Load {
 public:
  explicit Load(const Cluster& cluster) {
    for (const Node& node : cluster.nodes()) {
      auto client = client::Client::connect(node.client);
      if (!eventually(
              [&] { return client.ok() || (client = client::Client::connect(node.client)).ok(); }))
        throw std::runtime_error(std::string(client.status().message()));
      clients_.push_back(*std::move(client));
      threads_.emplace_back([this, client = clients_.back().get()] { write(*client); });
    }
  }
  ~Load() {
    is_ending_ = true;
    for (std::thread& thread : threads_) thread.join();
  }
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  void await_more(int writes) const {
    const int before = written_;
    // Only progress is required, because a node under a sanitizer can be very slow.
    for (int seen = before; seen < before + writes; seen = written_)
      ASSERT_TRUE(eventually([&] { return written_ > seen; }));
  }

 private:
  void write(client::Client& client) {
    const std::string value(100'000, 'x');
    const client::WriteOptions options{.level = client::Level::kOne,
                                       .timeout = std::chrono::seconds(3)};
    for (int i = 0; !is_ending_; ++i)
      if (client.put("k" + std::to_string(i % 100), value, options).ok()) ++written_;
  }

  std::atomic<bool> is_ending_{false};
  std::atomic<int> written_{0};
  std::vector<std::unique_ptr<client::Client>> clients_;
  std::vector<std::thread> threads_;
};

// A virtual machine that moves, a debugger, a machine that swaps: when the node goes on, its peers have given up the connections on which
// it still has much to read, and have opened others.
TEST(Ends, ABusyNodeThatWasPausedForFourSecondsServesOn) {
  DirectCluster cluster;
  const Load load(cluster);
  for (const char* id : {"n1", "n2", "n3"}) {
    load.await_more(300);
    cluster.pause(id);
    EXPECT_FALSE(
        eventually([&] { return !cluster.process(id).is_running(); }, std::chrono::seconds(4)));
    cluster.resume(id);
    cluster.await_connected();
    EXPECT_TRUE(cluster.process(id).is_running()) << id;
    EXPECT_EQ(cluster.at(id)({"put", id, "after"}).code, 0);
  }
}

// Each level of gsub has a buffer of 8 KiB on the stack.
TEST(Ends, ScriptsAndMergeFunctionsHaveTheirStackWhateverTheUlimit) {
  DirectCluster cluster({.nodes = 1, .with_redis = true});
  cluster.stop("n1");
  Command command = cluster.command("n1");
  command.argv.insert(command.argv.begin(),
                      {"/bin/bash", "-c", "ulimit -s 256; exec \"$@\"", "bash"});
  Process node(command);
  ASSERT_TRUE(eventually([&] { return !cluster.status_of("n1").is_null(); }));
  const std::string deep = "local function deep() return (string.gsub('x', '.', deep)) end ";
  EXPECT_THAT(run({.argv = {"redis-cli", "-u", "redis://" + cluster.node("n1").redis, "EVAL",
                            deep + "return deep()", "0"}})
                  .out,
              HasSubstr("stack overflow"));
  const std::string merge = cluster.dir() / "deep.lua";
  write_file(merge,
             "local function deep() table.sort({1, 2}, deep) end "
             "function merge(a, b) return deep() end");
  EXPECT_THAT(cluster.kv()({"bucket", "create", "b", "--policy", "custom", "--merge", merge}).err,
              HasSubstr("stack overflow"));
  node.signal(SIGTERM);
  EXPECT_EQ(node.wait().value().code, 0);
}

TEST(Ends, KvLockWaitsForWhatItsCommandLeavesRunning) {
  const DirectCluster cluster({.nodes = 1});
  ASSERT_EQ(cluster.kv()({"bucket", "create", "locks", "--policy", "strict"}).code, 0);
  const std::string go = cluster.dir() / "go";
  // The child speaks once its parent is gone, and ends when the test lets it.
  Process job(cluster.kv().command(
      {"lock", "job", "--linger", "1h", "--", "sh", "-c",
       "(while kill -0 $$; do sleep 0.05; done; echo alone; "
       "until [ -e \"$0\" ]; do sleep 0.05; done; echo done) 2>/dev/null & exit 3",
       go}));
  ASSERT_TRUE(eventually([&] { return job.out() == "alone\n"; })) << job.err();
  EXPECT_EQ(cluster.kv()({"lock", "job", "--wait", "0s", "--", "true"}).code, 8) << "it is held";
  write_file(go, "");
  const Result whole = job.wait().value();
  EXPECT_EQ(whole.code, 3);
  EXPECT_EQ(whole.out, "alone\ndone\n");
  EXPECT_EQ(whole.err, "");
  const Result cut =
      cluster.kv()({"lock", "job", "--linger", "50ms", "--", "sh", "-c", "sleep 200 &"});
  EXPECT_EQ(cut.code, 0);
  EXPECT_THAT(cut.err, AllOf(HasSubstr("kv terminated them"), HasSubstr("--linger")));
}

TEST(Ends, KvLockWaitsForTheChildrenOfACommandThatSurvivesSighup) {
  const DirectCluster cluster({.nodes = 1});
  ASSERT_EQ(cluster.kv()({"bucket", "create", "locks", "--policy", "strict"}).code, 0);
  Process job(cluster.kv().command(
      {"lock", "job", "--linger", "1h", "--", "sh", "-c",
       "trap got=1 HUP; echo ready; until [ \"$got\" ]; do sleep 0.05; done; "
       "(while kill -0 $$; do sleep 0.05; done; sleep 0.3; echo done) 2>/dev/null & exit 0"}));
  ASSERT_TRUE(eventually([&] { return job.out() == "ready\n"; })) << job.err();
  job.signal(SIGHUP);
  const Result whole = job.wait().value();
  EXPECT_EQ(whole.code, 0);
  EXPECT_EQ(whole.out, "ready\ndone\n");
}

// Some clients wait, some listen, and half of them leave in that moment.
TEST(Ends, ANodeThatIsStoppedAmongBusyClientsEndsInOrder) {
  DirectCluster cluster({.with_redis = true});
  const Load load(cluster);
  const std::string& redis = cluster.node("n1").redis;
  const std::string script =
      "exec 3<>/dev/tcp/127.0.0.1/" + redis.substr(redis.rfind(':') + 1) +
      "; printf 'SET k v\\r\\nBLPOP l 0\\r\\nSUBSCRIBE c\\r\\n' >&3; cat <&3";
  for (int round = 0; round < 3; ++round) {
    std::vector<std::unique_ptr<Process>> clients;
    clients.reserve(20);
    for (int i = 0; i < 20; ++i)
      clients.push_back(std::make_unique<Process>(Command{.argv = {"bash", "-c", script}}));
    load.await_more(100);
    cluster.process("n1").signal(SIGTERM);
    clients.resize(10);
    const std::optional<Result> end = cluster.process("n1").wait();
    ASSERT_TRUE(end.has_value());
    EXPECT_EQ(end->code, 0) << *end;
    cluster.start("n1");
  }
}

TEST(Ends, ANodeThatCrashesSaysWhyInItsLog) {
  DirectCluster cluster({.nodes = 1});
  for (const auto& [number, name] :
       {std::pair(SIGSEGV, "SIGSEGV"), std::pair(SIGABRT, "SIGABRT")}) {
    Process& node = cluster.process("n1");
    node.signal(number);
    const std::optional<Result> end = node.wait();
    ASSERT_TRUE(end.has_value());
    EXPECT_EQ(end->code, 128 + number) << *end;
    EXPECT_THAT(cluster.log("n1"),
                AllOf(HasSubstr(std::string(" ERROR n1 *** ") + name), HasSubstr("  main")));
    cluster.start("n1");
  }
}

}  // namespace
}  // namespace kv::e2e::ends_test
