// Redis clients that people have, unmodified, against real nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>

#include "jepsen-style-tests/process/harness/cluster.h"

namespace kv::e2e::redis_test {
namespace {

using testing::HasSubstr;
using testing::Not;

constexpr Duration kInstallLimit = std::chrono::minutes(2);  // npm fetches packages

// One cluster for all: each test puts it right again and has keys of its own.
class RedisClients : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<ScriptCluster>(ClusterOptions{.with_redis = true});
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  static ScriptCluster& cluster() { return *cluster_; }

  static std::string port(const std::string& id) {
    const std::string& address = cluster().node(id).redis;
    return address.substr(address.rfind(':') + 1);
  }
  static Result cli(const std::string& id, const Arguments& arguments) {
    Command command{.argv = {"redis-cli", "-p", port(id)}};
    command.argv.insert(command.argv.end(), arguments.begin(), arguments.end());
    return run(command);
  }
  static std::string endpoints() {
    std::string all;
    for (const Node& node : cluster().nodes()) all += " " + node.redis;
    return all;
  }

  static const Node* named_primary() {
    const Result address = cli("n1", {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any"});
    for (const Node& node : cluster().nodes())
      if (address.out.find("\n" + port(node.id) + "\n") != std::string::npos) return &node;
    return nullptr;
  }

  // The one that n1 names, once it is the only node that says so of itself. Null: there is none.
  static const Node* await_primary() {
    const Node* named = nullptr;
    const bool all_agree = eventually([&] {
      named = named_primary();
      return named != nullptr && std::ranges::all_of(cluster().nodes(), [&](const Node& node) {
               return cluster().status_of(node.id)["redis_homes"] == (&node == named ? 1 : 0);
             });
    });
    return all_agree ? named : nullptr;
  }

  // The program on each node's address.
  static Command python(const TempDir& dir, const std::string& program) {
    write_file(dir.path() / "program.py", program);
    return {
        .argv = {"/bin/bash", "-c",
                 "exec /usr/bin/python3 " + (dir.path() / "program.py").string() + endpoints()}};
  }

 private:
  static std::unique_ptr<ScriptCluster> cluster_;
};

std::unique_ptr<ScriptCluster> RedisClients::cluster_;

TEST_F(RedisClients, RedisCliWritesAtOneNodeAndReadsAtAnother) {
  EXPECT_EQ(cli("n1", {"SET", "user:1", "Ada"}).out, "OK\n");
  EXPECT_TRUE(eventually([] { return cli("n3", {"GET", "user:1"}).out == "Ada\n"; }));
  EXPECT_EQ(cli("n2", {"-3", "HSET", "user:2", "name", "Bo"}).out, "1\n");
  EXPECT_EQ(cli("n2", {"-3", "--json", "HGETALL", "user:2"}).out, "{\"name\":\"Bo\"}\n");
}

TEST(RedisCache, ItsLimitHoldsAtAllNodesAfterRestartsAndInABackup) {
  DirectCluster cluster({.with_metrics = true, .with_redis = true});
  const auto ask = [&](const std::string& id, const std::string& lines) {
    const std::string& address = cluster.node(id).redis;
    return run({.argv = {"redis-cli", "-p", address.substr(address.rfind(':') + 1)},
                .input = lines})
        .out;
  };
  const auto shown = [&] { return cluster.kv()({"bucket", "show", "redis0", "-o", "json"}).out; };
  const auto evicts = [&](const std::string& id) {
    std::string sets;
    for (int i = 0; i < 200; ++i)
      sets += "SET " + id + ":" + std::to_string(i) + " " + std::string(1000, 'v') + "\n";
    EXPECT_THAT(ask(id, sets), Not(HasSubstr("OOM")));
    return eventually([&] { return std::stoi(ask(id, "DBSIZE\n")) <= 50; });
  };
  ASSERT_EQ(ask("n1", "CONFIG SET maxmemory-policy allkeys-lru\n"), "OK\n");
  EXPECT_EQ(cluster.at("n2")({"bucket", "limit", "redis0", "--max-size", "50k"}).out,
            "redis0\tredis\t-\t50000\tallkeys-lru\n");
  EXPECT_EQ(cluster.kv()({"bucket", "limit", "default", "--max-size", "50k"}).code, 2);
  EXPECT_EQ(cluster.kv()({"bucket", "limit", "redis0", "--max-size", "much"}).code, 2);
  EXPECT_TRUE(
      eventually([&] { return ask("n3", "CONFIG GET maxmemory\n") == "maxmemory\n50000\n"; }));
  EXPECT_TRUE(evicts("n3"));
  for (const Node& node : cluster.nodes())
    EXPECT_THAT(ask(node.id, "INFO stats\n"), HasSubstr("evicted_keys:15")) << node.id;

  for (const char* id : {"n1", "n2", "n3"}) cluster.stop(id);
  for (const char* id : {"n1", "n2", "n3"}) cluster.start(id);
  cluster.await_connected();
  EXPECT_TRUE(evicts("n1"));
  const std::string fetch =
      "import urllib.request as r; print(r.build_opener(r.ProxyHandler({})).open('http://" +
      cluster.node("n2").metrics + "/metrics').read().decode())";
  EXPECT_THAT(run({.argv = {"/usr/bin/python3", "-c", fetch}}).out,
              HasSubstr("dunlin_database_max_bytes{database=\"redis0\"} 50000\n"));

  const std::string with_limit = shown();
  EXPECT_THAT(with_limit, HasSubstr(R"("max_bytes":50000,"eviction":"allkeys-lru")"));
  const std::string keys = ask("n1", "DBSIZE\n");
  const std::string backup = cluster.kv()({"export", "--all"}).out;
  ASSERT_EQ(cluster.kv()({"bucket", "drop", "redis0"}).code, 0);
  EXPECT_TRUE(eventually([&] { return ask("n2", "CONFIG GET maxmemory\n") == "maxmemory\n0\n"; }));
  ASSERT_EQ(cluster.kv()({"import", "-"}, backup).code, 0);
  EXPECT_EQ(shown(), with_limit);
  EXPECT_EQ(ask("n1", "DBSIZE\n"), keys);
}

// It ends at the first error.
TEST_F(RedisClients, RedisBenchmarkRunsItsWholeList) {
  const Result result = run(
      {.argv = {"redis-benchmark", "-p", port("n1"), "-n", "1000", "-c", "10", "-r", "100", "-q"}});
  EXPECT_EQ(result.code, 0) << result;
  EXPECT_THAT(result.out, HasSubstr("MSET (10 keys)"));
  EXPECT_THAT(result.out + result.err, Not(HasSubstr("rror")));
}

TEST_F(RedisClients, TheRecipesOfThePageDoWhatTheySay) {
  const std::string source = from_environment("KV_SOURCE_DIR");
  const Result result = run({.argv = {"/bin/bash", "-c",
                                      "exec /usr/bin/python3 " + source +
                                          "/client/examples/redis/recipes.py" + endpoints()}});
  EXPECT_EQ(result.code, 0) << result;
  EXPECT_EQ(result.out,
            "session: {'theme': 'light', 'user': 'Ada'}\n"
            "requests allowed: 10 of 15\n"
            "lock: first True - second False\n"
            "lock, after it was released: second True\n");
}

TEST_F(RedisClients, AnOrderSystemTakesOrdersAtANodeThatIsCutOffAndServesThemOnce) {
  const auto orders = [](const std::string& id, const std::string& command) {
    return run({.argv = {"/bin/bash", "-c",
                         "exec /usr/bin/python3 " + from_environment("KV_SOURCE_DIR") +
                             "/client/examples/redis/orders.py " + cluster().node(id).redis + " " +
                             command}});
  };
  const auto expect = [&](const std::string& id, const std::string& command,
                          const std::string& out) {
    const Result result = orders(id, command);
    EXPECT_EQ(result.code, 0) << result;
    EXPECT_EQ(result.out, out) << result;
  };
  expect("n1", "stock apples 10", "");
  expect("n1", "place a1 ada apples 2", "");
  expect("n2", "work",
         "stock: a1 gets 2 apples\npayment: ada pays a1\nmail: to ada: a1 is on its way\n");
  cluster().while_apart(
      "n3",
      [&] {
        cluster().await_unheard("n1", "n3");
        expect("n1", "place b1 bo apples 9", "");
        expect("n1", "work", "stock: b1 is refused, 8 apples left\nmail: to bo: b1 is sold out\n");
      },
      [&] {
        cluster().await_unheard("n3", "n1");
        cluster().await_unheard("n3", "n2");
        expect("n3", "place c1 cy apples 3", "");
        const Result refused = orders("n3", "work");
        EXPECT_EQ(refused.code, 1) << refused;
        EXPECT_THAT(refused.err, HasSubstr("NOREPLICAS"));
      });
  cluster().await_connected();
  cluster().await_nothing_owed();
  expect("n2", "work",
         "stock: c1 gets 3 apples\npayment: cy pays c1\nmail: to cy: c1 is on its way\n");
  expect("n3", "work", "");
  for (const Node& node : cluster().nodes()) {
    EXPECT_EQ(cli(node.id, {"HGET", "stock", "apples"}).out, "5\n");
    expect(node.id, "show c1", "placed reserved paid\n");
  }
}

// Additions, members and jobs go to whichever node takes them, while one node is killed and another cut off. Nothing that was
// acknowledged is missing in the end, and all nodes say the same.
TEST_F(RedisClients, RedisPyLosesNothingThroughAKilledNodeAndASplitNetwork) {
  const TempDir dir;
  Command command = python(dir, R"(
import itertools, select, sys, redis

clients = [redis.Redis(*address.rsplit(":", 1), socket_timeout=3, decode_responses=True)
           for address in sys.argv[1:]]
added = sent = 0
members = []
for i in itertools.count():
    client = clients[i % len(clients)]
    try:
        sent += 1
        client.incr("visits")
        added += 1
        client.sadd("members", f"m{i}")
        members.append(f"m{i}")
        client.rpush("jobs", f"m{i}")
    except redis.RedisError:
        pass
    if i == 20:
        print("working", flush=True)
    if select.select([sys.stdin], [], [], 0)[0]:
        break
print(added, sent, len(members), flush=True)
sys.stdin.readline()
sys.stdin.readline()
for client in clients:
    shown = client.smembers("members")
    jobs = client.lrange("jobs", 0, -1)
    print(added <= int(client.get("visits")) <= sent, set(members) <= shown, len(jobs) == len(set(jobs)),
          client.lrange("jobs", 0, -1) == clients[0].lrange("jobs", 0, -1))
)");
  command.feeds_input = true;
  Process program(command);
  ASSERT_TRUE(eventually([&] { return program.out() == "working\n"; })) << program.err();
  cluster().kill("n2");
  cluster().start("n2");
  cluster().while_apart(
      "n3",
      [] {
        cluster().await_unheard("n1", "n3");
        EXPECT_EQ(cli("n1", {"INCR", "apart"}).out, "1\n");
      },
      [] {
        cluster().await_unheard("n3", "n1");
        cluster().await_unheard("n3", "n2");
        EXPECT_EQ(cli("n3", {"INCR", "apart"}).out, "1\n");
      });
  ASSERT_TRUE(program.feed("stop\n"));
  ASSERT_TRUE(eventually([&] { return program.out().size() > std::string("working\n").size(); }));
  cluster().await_connected();
  cluster().await_nothing_owed();
  ASSERT_TRUE(program.feed("read\n"));
  const auto result = program.wait();
  ASSERT_TRUE(result.has_value());
  EXPECT_EQ(result->code, 0) << *result;
  EXPECT_THAT(result->out,
              HasSubstr("True True True True\nTrue True True True\nTrue True True True\n"));
  for (const Node& node : cluster().nodes()) EXPECT_EQ(cli(node.id, {"GET", "apart"}).out, "2\n");
}

TEST_F(RedisClients, ALockHasTwoHoldersInASplitNetworkUnlessItIsTakenAtQuorum) {
  const auto take = [](const std::string& id, const std::string& level) {
    const std::string commands =
        "CLIENT LEVEL " + level + "\\nSET lock:" + level + " " + id + " NX EX 600\\n";
    return run({.argv = {"/bin/bash", "-c",
                         "printf '" + commands + "' | exec redis-cli -p " + port(id)}})
        .out;
  };
  for (const Node& node : cluster().nodes()) cli(node.id, {"DEL", "-"});  // it knows the database
  cluster().while_apart(
      "n3",
      [&] {
        cluster().await_unheard("n1", "n3");
        EXPECT_EQ(take("n1", "ONE"), "OK\nOK\n");
        EXPECT_EQ(take("n1", "QUORUM"), "OK\nOK\n");
      },
      [&] {
        cluster().await_unheard("n3", "n1");
        cluster().await_unheard("n3", "n2");
        EXPECT_EQ(take("n3", "ONE"), "OK\nOK\n");
        EXPECT_THAT(take("n3", "QUORUM"), HasSubstr("NOREPLICAS QUORUM needs 2"));
        // Nor is a database emptied without a quorum, or said to be.
        const std::string flush = "CLIENT LEVEL QUORUM\\nFLUSHDB\\nFLUSHALL\\n";
        EXPECT_THAT(run({.argv = {"/bin/bash", "-c",
                                  "printf '" + flush + "' | exec redis-cli -p " + port("n3")}})
                        .out,
                    testing::AllOf(HasSubstr("NOREPLICAS QUORUM needs 2"),
                                   Not(HasSubstr("OK\n\nOK")), Not(HasSubstr("PARTIAL"))));
      });
  cluster().await_connected();
  cluster().await_nothing_owed();
  const std::string holder = cli("n1", {"GET", "lock:ONE"}).out;
  EXPECT_THAT(holder, testing::AnyOf("n1\n", "n3\n"));
  for (const Node& node : cluster().nodes()) {
    EXPECT_EQ(cli(node.id, {"GET", "lock:ONE"}).out, holder);
    EXPECT_EQ(cli(node.id, {"GET", "lock:QUORUM"}).out, "n1\n");
  }
}

// Workers that wait for jobs at each node. They go on as they would with Redis: a connection may end, and no command has an error.
TEST_F(RedisClients, WhoWaitsForAJobOutlivesTheHomeOfItsDatabase) {
  const TempDir dir;
  Command command = python(dir, R"(
import sys, threading, redis

def work(address):
    client = redis.from_url(f"redis://{address}/0?client_name=worker@quorum", decode_responses=True)
    while True:
        try:
            job = client.brpop("work", timeout=60)
            print("took", job[1], flush=True)
            if job[1] == "end":
                return
        except redis.ConnectionError:
            pass

threads = [threading.Thread(target=work, args=(address,)) for address in sys.argv[1:]]
for thread in threads:
    thread.start()
print("waiting", flush=True)
for thread in threads:
    thread.join()
)");
  Process workers(command);
  ASSERT_TRUE(eventually([&] { return workers.out() == "waiting\n"; })) << workers.err();
  for (int job = 0; job < 3; ++job) {
    const Node* const of_home = await_primary();
    ASSERT_NE(of_home, nullptr);
    cluster().kill(of_home->id);
    const std::string other = of_home->id == "n1" ? "n2" : "n1";
    const std::string name = "job" + std::to_string(job);
    EXPECT_TRUE(eventually([&] { return cli(other, {"LPUSH", "work", name}).out == "1\n"; }));
    EXPECT_TRUE(eventually([&] { return workers.out().find(name) != std::string::npos; }))
        << workers.out() << workers.err();
    cluster().start(of_home->id);
    cluster().await_connected();
  }
  for (std::size_t i = 0; i < cluster().nodes().size(); ++i) cli("n1", {"LPUSH", "work", "end"});
  const auto result = workers.wait();
  ASSERT_TRUE(result.has_value());
  EXPECT_EQ(result->code, 0) << *result;
  EXPECT_EQ(result->err, "");
}

// As with Redis, when another server takes over. What came before the command is answered, and nothing after it.
TEST_F(RedisClients, AConnectionEndsWhenNobodyKnowsWhatHasBecomeOfItsCommand) {
  const Node* const of_home = named_primary();
  ASSERT_NE(of_home, nullptr);
  const std::string other = of_home->id == "n1" ? "n2" : "n1";
  cluster().pause(of_home->id);
  const Result result =
      run({.argv = {"/usr/bin/python3", "-c",
                    "import socket, sys\n"
                    "client = socket.create_connection(('127.0.0.1', int(sys.argv[1])))\n"
                    "client.sendall(b'ECHO a\\r\\nINCR lost\\r\\nECHO b\\r\\nGET lost\\r\\n')\n"
                    "print(client.makefile().read().split())",
                    port(other)}});
  cluster().resume(of_home->id);
  cluster().await_connected();
  EXPECT_EQ(result.out, "['$1', 'a']\n") << result;
}

// Whichever node decides: two of the three hand the script on.
TEST_F(RedisClients, WhoListensAtOneNodeHearsWhatChangesAtAnother) {
  const TempDir dir;
  const Result result = run(python(dir, R"(
import redis, sys, time
nodes = [redis.Redis(*address.split(":")) for address in sys.argv[1:]]
listener = nodes[2].pubsub(ignore_subscribe_messages=True)
listener.psubscribe("__keyevent@0__:*")
heard = []
def hear(key):
    end = time.time() + 30
    while time.time() < end:
        message = listener.get_message(timeout=0.05)
        if message: heard.append((message["channel"].split(b":")[1].decode(), message["data"].decode()))
        if message and heard[-1][1] == key: return True
        if not message: return False
while not hear("known"): nodes[0].set("known", 1)    # the other nodes know that somebody listens
nodes[0].set("session:1", "Ada", px=300)
nodes[1].rpush("jobs", "mail")
end = time.time() + 30
while ("expired", "session:1") not in heard and time.time() < end: hear("")
print([event for event in heard if event[1] != "known"])
)"));
  EXPECT_EQ(result.out,
            "[('set', 'session:1'), ('expire', 'session:1'), ('rpush', 'jobs'), "
            "('expired', 'session:1')]\n")
      << result.err;
}

TEST_F(RedisClients, AScriptRunsOnceEvenIfItsErrorAsksToTryAgain) {
  const std::string script =
      "redis.call('INCR', KEYS[1]) return redis.error_reply('TRYAGAIN later')";
  for (const Node& node : cluster().nodes())
    EXPECT_THAT(cli(node.id, {"EVAL", script, "1", "tries"}).out, HasSubstr("TRYAGAIN later"));
  EXPECT_EQ(cli("n1", {"INCR", "tries"}).out, "4\n");
}

// As Sidekiq keeps those that are to be tried again.
TEST_F(RedisClients, AWholeJobIsAMemberOfASortedSet) {
  const std::string job = "{\"args\": \"" + std::string(20'000, 'x') + "\"}";
  EXPECT_EQ(cli("n1", {"ZADD", "retry", "1", job}).out, "1\n");
  cluster().await_nothing_owed();
  for (const Node& node : cluster().nodes())
    EXPECT_EQ(cli(node.id, {"ZRANGE", "retry", "0", "-1"}).out, job + "\n");
  EXPECT_EQ(cli("n2", {"ZREM", "retry", job}).out, "1\n");
}

TEST_F(RedisClients, GrpcClientsSeeTheSameKeys) {
  EXPECT_EQ(cli("n1", {"SET", "shared", "by redis"}).out, "OK\n");
  cluster().await_nothing_owed();
  EXPECT_EQ(cluster().at("n2")({"--bucket", "redis0", "get", "shared"}).out, "by redis");
  EXPECT_EQ(cluster().at("n2")({"--bucket", "redis0", "put", "shared", "by grpc"}).code, 0);
  cluster().await_nothing_owed();
  EXPECT_EQ(cli("n3", {"GET", "shared"}).out, "by grpc\n");
}

// Whether Node.js is here. scripts/test says in the environment that it is not, and reports that itself.
bool has_node() {
  if (run({.argv = {"/bin/bash", "-c", "command -v node && command -v npm"}}).code == 0)
    return true;
  EXPECT_NE(std::getenv("KV_NO_NODEJS"), nullptr)
      << "node and npm are not here: install Node.js 18 or later, or set KV_NO_NODEJS=1 to leave "
         "this out";
  return false;
}

// Both connect as they always do, and hear of messages through another node.
TEST_F(RedisClients, IoredisAndNodeRedisWork) {
  if (!has_node()) return;
  const TempDir dir;
  write_file(dir.path() / "package.json", R"({"private": true, "type": "module"})");
  const auto in_dir = [&](const std::string& command) {
    return Command{.argv = {"/bin/bash", "-c", "cd \"$0\" && exec " + command, dir.path()}};
  };
  const Result installed =
      run(in_dir("npm install --no-audit --no-fund ioredis@6 redis@6"), kInstallLimit);
  ASSERT_EQ(installed.code, 0) << installed;
  write_file(dir.path() / "program.js", R"js(
import assert from "node:assert/strict";
import { Redis } from "ioredis";
import { createClient } from "redis";

const [first, second] = process.argv.slice(2);
const [host, port] = first.split(":");

const io = new Redis(Number(port), host);
assert.equal(await io.set("io", "1"), "OK");
assert.equal(await io.incr("io"), 2);
const answers = await io.multi().hset("io:h", { a: "1", b: "2" }).hgetall("io:h").exec();
assert.deepEqual(answers, [[null, 2], [null, { a: "1", b: "2" }]]);
assert.equal(await io.eval("return redis.call('GET', KEYS[1])", 1, "io"), "2");

// Asked as sentinels are, a node names the one that orders the writes.
const sentinels = [first, second].map((address) => ({ host: address.split(":")[0], port: Number(address.split(":")[1]) }));
const found = new Redis({ sentinels, name: "dunlin" });
assert.equal(await found.incr("io"), 3);
found.disconnect();

const client = createClient({ url: `redis://${second}` });
await client.connect();
assert.equal(await client.set("node", "1", { expiration: { type: "EX", value: 100 } }), "OK");
assert.equal(await client.ttl("node"), 100);
await client.zAdd("node:z", [{ score: 2, value: "b" }, { score: 1, value: "a" }]);
assert.deepEqual(await client.zRange("node:z", 0, -1), ["a", "b"]);
assert.deepEqual(await client.multi().incr("node").get("node").exec(), [2, "2"]);

const subscriber = client.duplicate();
await subscriber.connect();
const heard = new Promise((resolve) => subscriber.subscribe("news", resolve));
const again = setInterval(() => io.publish("news", "hello"), 50);
assert.equal(await heard, "hello");
clearInterval(again);
assert.deepEqual(await io.pubsub("NUMSUB", "news"), ["news", 1]); // at the other node

await subscriber.close();
await client.close();
io.disconnect();
console.log("done");
)js");
  const Result result = run(in_dir("node program.js" + endpoints()));
  EXPECT_EQ(result.code, 0) << result;
  EXPECT_EQ(result.out, "done\n");
}

// Keys that are deleted one by one would send events.
TEST(RedisFlush, AfterTheUpgradeLargeDatabasesGoAtOnceForEveryReader) {
  DirectCluster cluster({.settings = kPatient, .with_redis = true});
  cluster.await_votes();
  const Kv kv = cluster.kv();
  ASSERT_EQ(kv({"cluster", "upgrade"}).code, 0);
  cluster.await_votes();
  ASSERT_EQ(kv({"bucket", "create", "redis1", "--policy", "redis", "--sharded"}).code, 0);
  const std::string program = cluster.dir() / "program.py";
  write_file(program, R"py(
import sys, redis
def connect(node, db):
    host, port = sys.argv[node].split(":")
    client = redis.Redis(host, int(port), db, single_connection_client=True)
    client.execute_command("CLIENT", "LEVEL", "QUORUM")
    return client
for db in (0, 1):
    connect(1, db).mset({f"{{tag}}{i}": "old" for i in range(1000)})
writer = connect(2, 0)
events = writer.pubsub()
events.psubscribe("__keyevent@*__:del")
events.get_message(timeout=30)
writer.flushall(asynchronous=True)
writer.mset({"{tag}7": "new", "last": "new"})
for node in (1, 2, 3):
    assert connect(node, 1).dbsize() == 0
    assert sorted(connect(node, 0).keys()) == [b"last", b"{tag}7"]
writer.delete("last")
print(events.get_message(timeout=30)["data"].decode())
)py");
  Command command{.argv = {"/usr/bin/python3", program}};
  for (const Node& node : cluster.nodes()) command.argv.push_back(node.redis);
  const Result result = run(command);
  EXPECT_EQ(result.out, "last\n") << result;
  const Result backup = kv({"export", "--all"});
  EXPECT_THAT(backup.out, testing::AllOf(HasSubstr("{tag}7"), Not(HasSubstr("\"old\"")))) << backup;
  EXPECT_EQ(kv({"bucket", "drop", "redis1", "--yes"}).code, 0);
}

}  // namespace
}  // namespace kv::e2e::redis_test
