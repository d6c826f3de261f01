// One address for all Redis clients: client/examples/redis/haproxy.cfg.
#include <gtest/gtest.h>

#include "absl/strings/str_replace.h"
#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::proxy_test {
namespace {

std::string port_of(const std::string& address) { return address.substr(address.rfind(':') + 1); }

TEST(Proxy, SendsClientsToNodesThatServe) {
  DirectCluster cluster({.with_metrics = true, .with_redis = true});
  const std::string proxy = "127.0.0.1:" + std::to_string(reserve_port());
  std::vector<std::pair<std::string, std::string>> real{{"0.0.0.0:6379", proxy}};
  for (const Node& node : cluster.nodes())
    real.emplace_back("10.0.0.1" + node.id.substr(1) + ":6379 port 7401",
                      node.redis + " port " + port_of(node.metrics));
  const std::string file = cluster.dir() / "haproxy.cfg";
  write_file(file, absl::StrReplaceAll(read_file(from_environment("KV_SOURCE_DIR") +
                                                 "/client/examples/redis/haproxy.cfg"),
                                       real));
  Process haproxy(Command{.argv = {"/usr/sbin/haproxy", "-db", "-f", file}});

  // The client connects again whenever its connection ends, and may lose what is under way then.
  write_file(cluster.dir() / "program.py", R"py(
import sys, time, redis
client = redis.Redis(port=int(sys.argv[1]), socket_timeout=20)
answers, errors, end = 0, 0, time.time() + 60
print("ready", flush=True)
for line in sys.stdin:
    wanted = answers + 100
    while answers < wanted and time.time() < end:
        try:
            client.incr("n")
            answers += 1
        except (redis.ConnectionError, redis.ResponseError):
            errors += 1
    print(answers, flush=True)
)py");
  Process client(Command{.argv = {"/usr/bin/python3", cluster.dir() / "program.py", port_of(proxy)},
                         .feeds_input = true});
  const auto work = [&](const std::string& answers) {
    ASSERT_TRUE(client.feed("go\n"));
    EXPECT_TRUE(eventually([&] { return client.out().ends_with("\n" + answers + "\n"); }))
        << client.out() << client.err() << haproxy.err();
  };
  work("100");
  cluster.stop("n1");
  work("200");
  cluster.start("n1");
  cluster.await_connected();
  cluster.kill("n2");
  work("300");
  cluster.start("n2");
  cluster.await_connected();
  // A node that hangs ends no connection: the proxy does. The client's node is one of these.
  int answers = 300;
  for (const Node& node : cluster.nodes()) {
    cluster.pause(node.id);
    work(std::to_string(answers += 100));
    cluster.resume(node.id);
    cluster.await_connected();
  }
}

}  // namespace
}  // namespace kv::e2e::proxy_test
