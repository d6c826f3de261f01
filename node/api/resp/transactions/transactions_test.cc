// Transactions that contain more than plain commands about keys.
#include <atomic>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_split.h"
#include "node/api/resp/testing/redis_clients.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/tls/sha1.h"

namespace kv::transactions_test {
namespace {

class Transactions : public RedisServerTest {
 protected:
  Transactions() : RedisServerTest(1, with_lua()) {}

  static Shard::Options with_lua() {
    Shard::Options options;
    options.core.run_script = scripts::run_redis_script;
    return options;
  }

  // Returns the reply to EXEC.
  static std::string exec(SocketClient& client, const std::string& commands) {
    const std::string all = client.ask("MULTI|" + commands + "|EXEC");
    const std::string queued = "+QUEUED|";
    return all.substr(all.rfind(queued) + queued.size());
  }

  static std::vector<std::string> lines_in(const std::string& reply) {
    return absl::StrSplit(reply, '|', absl::SkipEmpty());
  }

  static void add_keys(SocketClient& client, int count) {
    for (int i = 0; i < count;) {
      std::string command = "MSET";
      do absl::StrAppend(&command, " k", i, " v");
      while (++i < count && i % 500 != 0);
      ASSERT_EQ(client.ask(command), "+OK|");
    }
  }
};

TEST_F(Transactions, WatchLosesNoIncrementWhateverElseIsQueued) {
  constexpr int kClients = 4;
  constexpr int kAttempts = 25;
  start();
  for (const std::string other :
       {"DBSIZE", "SELECT 0", "SELECT 1|SELECT 0", "SELECT 99", "KEYS *", "SCAN 0", "SCAN x",
        "RANDOMKEY", "FLUSHDB", "FLUSHDB x", "WAIT 0 0", "WAITAOF 0 0 0", "OBJECT ENCODING n",
        "OBJECT HELP", "MEMORY USAGE n", "COPY n m DB 0 REPLACE", "MOVE n 0",
        "FUNCTION LIST|FCALL none 0"}) {
    ASSERT_EQ(connect().ask("SET n 0"), "+OK|");
    std::atomic<int> successes = 0;
    const auto increment = [&] {
      SocketClient client = connect();
      for (int i = 0; i < kAttempts; ++i) {
        const std::vector<std::string> read = lines_in(client.ask("WATCH n|GET n"));
        ASSERT_EQ(read.size(), 3U) << other;
        if (exec(client, absl::StrCat(other, "|SET n ", std::stoi(read[2]) + 1)) != "*-1|")
          ++successes;
      }
    };
    std::vector<std::thread> threads(kClients);
    for (std::thread& thread : threads) thread = std::thread(increment);
    for (std::thread& thread : threads) thread.join();
    EXPECT_GE(successes, kAttempts) << other;
    EXPECT_EQ(connect().ask("INCRBY n 0"), absl::StrCat(":", successes.load(), "|")) << other;
  }
}

TEST_F(Transactions, EachCommandSeesExactlyTheWritesBeforeIt) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(exec(client,
                 "DBSIZE|SET a 1|DBSIZE|ECHO x|KEYS *|SCAN 0|RANDOMKEY|OBJECT ENCODING a|"
                 "COPY a b DB 0|DBSIZE|FLUSHDB|MEMORY USAGE a|SET c 1|DBSIZE"),
            "*14|:0|+OK|:1|$1|x|*1|$1|a|*2|$1|0|*1|$1|a|$1|a|$3|int|:1|:2|+OK|$-1|+OK|:1|");
  EXPECT_EQ(exec(client, "FLUSHDB x|SCAN x|COPY c d DB 99|DBSIZE"),
            "*4|-ERR syntax error|-ERR invalid cursor|-ERR DB index is out of range|:1|");
}

TEST_F(Transactions, SelectTakesEffectOnlyIfTheTransactionDoes) {
  start();
  SocketClient client = connect();
  ASSERT_EQ(client.ask("WATCH k|SET k zero"), "+OK|+OK|");
  EXPECT_EQ(exec(client, "SELECT 1|SET k lost"), "*-1|");
  EXPECT_EQ(client.ask("GET k"), "$4|zero|");
  EXPECT_EQ(exec(client, "SELECT 1|SETNX k one|SELECT 2"), "*3|+OK|:1|+OK|");
  EXPECT_EQ(client.ask("GET k|SELECT 1|GET k"), "$-1|+OK|$3|one|");
}

TEST_F(Transactions, AScriptThatIsLoadedInsideRunsInItsPlace) {
  start();
  SocketClient client = connect();
  const std::string source = "return redis.call('INCR', 'n')";
  EXPECT_THAT(exec(client, absl::StrCat("SCRIPT LOAD \"", source, "\"|INCR n|EVALSHA ",
                                        sha1_of(source), " 0|INCR n")),
              testing::EndsWith("|:1|:2|:3|"));
}

TEST_F(Transactions, DbsizeCountsMoreKeysThanOneTurnReads) {
  start();
  SocketClient client = connect();
  add_keys(client, 3500);
  EXPECT_EQ(exec(client, "INCR n|DBSIZE|DEL k1 k2|DBSIZE"), "*4|:1|:3501|:2|:3499|");
}

TEST_F(Transactions, AScanContinuesInsideAndOutside) {
  start();
  SocketClient client = connect();
  add_keys(client, 50);
  std::multiset<std::string> found;
  std::string cursor = "0";
  for (int page = 0; page == 0 || cursor != "0"; ++page) {
    ASSERT_LT(page, 20);
    const std::string scan = "SCAN " + cursor + " COUNT 7";
    const std::vector<std::string> lines =
        lines_in(page % 2 == 0 ? exec(client, scan) : "*1|" + client.ask(scan));
    cursor = lines.at(3);
    for (std::size_t i = 6; i < lines.size(); i += 2) found.insert(lines[i]);
  }
  for (int i = 0; i < 50; ++i) EXPECT_EQ(found.count(absl::StrCat("k", i)), 1U) << i;
}

}  // namespace
}  // namespace kv::transactions_test
