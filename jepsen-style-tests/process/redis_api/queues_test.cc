// Queues of jobs that people have, unmodified, all at work at once: the node that decides for them dies, and every job is done.
// Then programs in two regions at once.
#include <gtest/gtest.h>

#include <cstdlib>
#include <iostream>
#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::queues_test {
namespace {

constexpr Duration kInstallLimit = std::chrono::minutes(2);  // npm fetches packages
constexpr Duration kWorkLimit = std::chrono::minutes(1);

// Each prints "half" when half of the jobs have been added, waits for a line, and prints in the end how many were done, and how often the one
// that was done most often.
struct Program {
  std::string name;
  std::string command;  // in the folder of the programs
  bool needs_npm = true;
};

const std::vector<Program>& programs() {
  static const std::vector<Program> all = {
      {"BullMQ", "node jobs.js bullmq"},
      {"Bull", "node jobs.js bull"},
      {"bee-queue", "node jobs.js bee-queue"},
      {"Socket.IO", "node socket_io.js"},
      {"Celery", "/usr/bin/python3 with_workers.py celery", false},
      {"rq", "/usr/bin/python3 with_workers.py rq", false},
      {"Sidekiq", "/usr/bin/python3 with_workers.py sidekiq", false},
  };
  return all;
}

std::string port_of(const std::string& address) { return address.substr(address.rfind(':') + 1); }

// False: there is no Node.js.
bool install(const TempDir& dir, const std::string& packages) {
  if (run({.argv = {"/bin/bash", "-c", "command -v node && command -v npm"}}).code != 0) {
    EXPECT_NE(std::getenv("KV_NO_NODEJS"), nullptr)
        << "node and npm are not here: install Node.js 18 or later, or set KV_NO_NODEJS=1 to leave "
           "their programs out";
    return false;
  }
  write_file(dir.path() / "package.json", R"({"private": true})");
  const Result installed =
      run({.argv = {"/bin/bash", "-c",
                    "cd '" + dir.path().string() + "' && exec npm install --no-audit --no-fund " +
                        packages}},
          kInstallLimit);
  EXPECT_EQ(installed.code, 0) << installed;
  return installed.code == 0;
}

class Queues : public testing::Test {
 protected:
  // Whose address comes last.
  std::string home() const {
    const Result address = run({.argv = {"redis-cli", "-p", port_of(cluster_.node("n1").redis),
                                         "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any"}});
    for (const Node& node : cluster_.nodes())
      if (address.out.find("\n" + port_of(node.redis) + "\n") != std::string::npos) return node.id;
    ADD_FAILURE() << address;
    return "n1";
  }

  // In a folder of its own.
  Command command(const Program& program, const std::string& home) const {
    const std::filesystem::path source = from_environment("KV_SOURCE_DIR");
    const std::filesystem::path folder = dir_.path() / program.name;
    std::filesystem::copy(source / "jepsen-style-tests/process/redis_api/queues", folder);
    std::string line = "cd '" + folder.string() + "' && PYTHONPATH=. exec " + program.command;
    for (const Node& node : cluster_.nodes())
      if (node.id != home) line += " " + node.redis;
    return {.argv = {"/bin/bash", "-c", line + " " + cluster_.node(home).redis},
            .feeds_input = true};
  }

  TempDir dir_;  // Node.js finds the packages in the folder above that of a program
  ScriptCluster cluster_{ClusterOptions{.with_redis = true}};
};

TEST_F(Queues, DoEveryJobAlthoughANodeDies) {
  const bool has_npm = install(dir_,
                               "bullmq@6 bull@4 bee-queue@2 ioredis@6 socket.io@4 "
                               "socket.io-client@4 @socket.io/redis-adapter@8");
  const std::string home = this->home();
  std::vector<std::pair<std::string, std::unique_ptr<Process>>> started;
  for (const Program& program : programs())
    if (has_npm || !program.needs_npm)
      started.emplace_back(program.name, std::make_unique<Process>(command(program, home)));
  for (const auto& [name, process] : started)
    EXPECT_TRUE(eventually([&, p = process.get()] { return p->out() == "half\n"; }, kWorkLimit))
        << name << ": " << process->out() << process->err();
  for (const auto& [name, process] : started) EXPECT_TRUE(process->feed("go on\n")) << name;
  cluster_.kill(home);
  for (const auto& [name, process] : started) {
    SCOPED_TRACE(name);
    const auto result = process->wait(kWorkLimit);
    if (!result.has_value()) {
      ADD_FAILURE() << "it has not ended\n" << process->out() << process->err();
      continue;
    }
    EXPECT_EQ(result->code, 0) << *result;
    std::istringstream words(result->out);
    std::string half;
    int done = 0;
    int most = 0;
    words >> half >> done >> most;
    EXPECT_EQ(done, 100) << *result;
    EXPECT_LE(most, 2) << *result;
  }
}

TEST(ProgramsInRegions, MergeInARegionalDatabaseAndDoEachJobOnceInAPinnedOne) {
  const TempDir dir;
  std::filesystem::copy(
      from_environment("KV_SOURCE_DIR") + "/jepsen-style-tests/process/redis_api/queues",
      dir.path());
  const bool has_npm = install(dir, "bullmq@6 ioredis@6");
  const ScriptCluster cluster({.nodes = 4,
                               .regions = {"eu", "eu", "us", "us"},
                               .default_level = "local",
                               .root = "replicas = 4\n",
                               .with_redis = true});
  const Result slowed = cluster.script({"up", "--delay", "150ms"});
  ASSERT_EQ(slowed.code, 0) << slowed;
  std::cout << slowed.err;  // without root, that there is no delay
  cluster.await_connected();
  for (const Arguments& step :
       std::vector<Arguments>{{"bucket", "create", "redis1", "--policy", "redis"},
                              {"cluster", "pin", "redis1", "eu"}}) {
    const Result result = cluster.kv()(step);
    ASSERT_EQ(result.code, 0) << result;
  }
  cluster.await_votes();

  const auto in_both = [&](const std::string& interpreter, const std::string& file) {
    return Command{
        .argv = {interpreter, dir / file, cluster.node("n2").redis, cluster.node("n4").redis}};
  };
  Process shop(in_both("/usr/bin/python3", "shop_in_regions.py"));
  if (has_npm) {
    const Result jobs = run(in_both("node", "jobs_in_regions.js"), kWorkLimit);
    EXPECT_EQ(jobs.out, "40 1 2\n") << jobs;
  }
  const auto result = shop.wait(kWorkLimit);
  ASSERT_TRUE(result.has_value()) << shop.err();
  EXPECT_EQ(result->out, "right\n") << *result;
}

}  // namespace
}  // namespace kv::e2e::queues_test
