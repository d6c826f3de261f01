// Commands that are executed in parts, for each key by itself: what they answer is true of all
// parts.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/api/resp/testing/redis_clients.h"
#include "node/runtime/lua51/redis_script.h"

namespace kv::parts_test {
namespace {

using testing::MatchesRegex;
using testing::StartsWith;

// "a:1 a:2 ...", each with a value if there is one.
std::string keys(int count, const std::string& value = "") {
  std::string all;
  for (int i = 1; i <= count; ++i) absl::StrAppend(&all, " a:", i, value.empty() ? "" : " ", value);
  return all;
}

// As clients send a command that is too long for a line.
std::string command(const std::string& words) {
  std::string bytes;
  int count = 0;
  for (const auto word : absl::StrSplit(words, ' ')) {
    absl::StrAppend(&bytes, "$", word.size(), "\r\n", word, "\r\n");
    ++count;
  }
  return absl::StrCat("*", count, "\r\n", bytes);
}

std::string ask(SocketClient& client, const std::string& words) {
  client.send(command(words));
  return client.ask("");
}

// The queue of the only shard holds so many requests.
class Queue : public RedisServerTest {
 protected:
  explicit Queue(std::size_t requests) : RedisServerTest(1, options(requests)) {}

 private:
  static Shard::Options options(std::size_t requests) {
    Shard::Options options;
    options.max_queued_requests = requests;
    return options;
  }
};
struct QueueOfOnePart : Queue {
  QueueOfOnePart() : Queue(1200) {}
};
struct SmallQueue : Queue {
  SmallQueue() : Queue(10) {}
};

class WithScripts : public RedisServerTest {
 protected:
  WithScripts() : RedisServerTest(1, options(this)) {}

 private:
  static Shard::Options options(WithScripts* test) {
    Shard::Options options;
    options.core.run_script = scripts::run_redis_script;
    options.core.wants_key_events = [test] { return test->pubsub_.wants_key_events(); };
    options.on_published = [test](const std::string& channel, const std::string& payload) {
      test->pubsub_.deliver(channel, payload);
    };
    return options;
  }
};

TEST_F(QueueOfOnePart, ACommandTakesMoreKeysThanTheQueueOfAShard) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(ask(client, "MSET" + keys(2500, "v")), "+OK|");
  EXPECT_EQ(ask(client, "EXISTS" + keys(2500)), ":2500|");
  EXPECT_EQ(ask(client, "DEL" + keys(1500)), ":1500|");
  EXPECT_EQ(client.ask("DBSIZE"), ":1000|");
}

TEST_F(QueueOfOnePart, AFlushLeavesNothing) {
  start();
  SocketClient client = connect();
  for (int i = 0; i < 3; ++i) {
    std::string some;
    for (int k = 0; k < 1000; ++k) absl::StrAppend(&some, " k", i, ":", k, " v");
    ask(client, "MSET" + some);
  }
  EXPECT_EQ(client.ask("DBSIZE|FLUSHALL|DBSIZE"), ":3000|+OK|:0|");
}

// Of what a client hears up to that key: events and keys.
std::string events(SocketClient& client, const std::string& last_key) {
  std::string all;
  const std::vector<std::string> lines = absl::StrSplit(client.hear(last_key), '|');
  for (const std::string& line : lines) {
    constexpr std::string_view kChannel = "__keyevent@0__:";
    const bool is_event = line.starts_with(kChannel) && !line.ends_with('*');
    const bool is_frame = line.empty() || line[0] == '$' || line[0] == '>' || line == "pmessage";
    if (is_event)
      absl::StrAppend(&all, all.empty() ? "" : ", ", line.substr(kChannel.size()));
    else if (!is_frame && !line.ends_with('*'))
      absl::StrAppend(&all, " ", line);
  }
  return all;
}

TEST_F(WithScripts, WhoListensHearsWhatHappensToKeys) {
  start();
  SocketClient reader = connect();
  SocketClient writer = connect();
  reader.ask("HELLO 3|PSUBSCRIBE __keyevent@0__:*");
  writer.ask("SET k v EX 100|INCR n|SADD s m|SADD s m|RENAME s t|LPUSH l x|LMOVE l m LEFT LEFT");
  ask(writer, "EVAL redis.call('HSET',KEYS[1],'f','v') 1 h");
  writer.ask(
      "MULTI|ZADD z 1 m|DEL z none|EXEC|GET k|"
      "SET end! v");
  EXPECT_EQ(
      events(reader, "end!"),
      "set k, expire k, incrby n, sadd s, rename_to t, rename_from s, lpush l, lpush m, lpop l, "
      "del l, hset h, zadd z, del z, set end!");
  writer.ask("SET gone! v PX 30");
  EXPECT_EQ(events(reader, "expired\r\n$5\r\ngone!"), "set gone!, expire gone!, expired gone!");
  EXPECT_EQ(writer.ask("CONFIG SET notify-keyspace-events Eq").substr(0, 4), "-ERR");
  EXPECT_EQ(writer.ask("CONFIG SET notify-keyspace-events El|CONFIG GET notify-keyspace-events|"
                       "SET k w|DEL end!|LPUSH end! x"),
            "+OK|*2|$22|notify-keyspace-events|$2|lE|+OK|:1|:1|");
  EXPECT_EQ(events(reader, "end!"), "lpush end!");
}

TEST_F(WithScripts, WhoListensHearsOfEvictedKeys) {
  start();
  SocketClient reader = connect();
  SocketClient writer = connect();
  reader.ask("HELLO 3|PSUBSCRIBE __keyevent@0__:*");
  writer.ask("CONFIG SET maxmemory 10 maxmemory-policy allkeys-lru|SET gone! v");
  EXPECT_EQ(events(reader, "evicted\r\n$5\r\ngone!"), "set gone!, evicted gone!");
}

TEST_F(WithScripts, WhatOnlyReadsMayNotWrite) {
  start();
  SocketClient client = connect();
  client.ask("SET k v");
  EXPECT_EQ(ask(client, "EVAL_RO return(redis.call('GET',KEYS[1])) 1 k"), "$1|v|");
  EXPECT_THAT(ask(client, "EVAL_RO redis.call('DEL',KEYS[1]) 1 k"),
              testing::HasSubstr("Write commands are not allowed"));
  EXPECT_EQ(client.ask("GET k"), "$1|v|");
}

TEST_F(WithScripts, AMultiKeyCommandIsExecutedAsAWhole) {
  start();
  SocketClient client = connect();
  // Names that a script makes up, commands about several keys in it, and what they have written so far.
  EXPECT_EQ(ask(client,
                "EVAL redis.call('MSET',KEYS[1]..':a',1,KEYS[1]..':b',2);return{redis.call("
                "'RENAME',KEYS[1]..':a',ARGV[1]),redis.call('MGET',ARGV[1],KEYS[1]..':b'),"
                "redis.call('DEL',ARGV[1],KEYS[1]..':b','none')} 1 k other"),
            "*3|+OK|*2|$1|1|$1|2|:2|");
  EXPECT_EQ(client.ask("MULTI|MSET a 1 b 2|PING|MSETNX c 3 a 4|EVAL return{KEYS[1]} 1 c|"
                       "SUNIONSTORE s t u|BLPOP l m 0|ECHO x|EXEC|EXISTS a b c"),
            "+OK|+QUEUED|+QUEUED|+QUEUED|+QUEUED|+QUEUED|+QUEUED|+QUEUED|"
            "*7|+OK|+PONG|:0|*1|$1|c|:0|*-1|$1|x|:2|");
  EXPECT_EQ(client.ask("MULTI|EVALSHA 0 0|SET a 5|SET b|EXEC|GET a"),
            "+OK|+QUEUED|+QUEUED|-ERR wrong number of arguments for 'set' command|"
            "-EXECABORT Transaction discarded because of previous errors.|$1|1|");
  EXPECT_EQ(client.ask("MULTI|EVALSHA 0 0|SET a 5|EXEC|GET a"),
            "+OK|+QUEUED|+QUEUED|*2|-NOSCRIPT No matching script. Please use EVAL.|+OK|$1|5|");
}

TEST_F(WithScripts, AScriptSendsWhatClientsMaySend) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(ask(client,
                "EVAL redis.call('MSET','a',1,'ab',2,'c',3);return{redis.call('DBSIZE'),"
                "redis.call('KEYS','a*'),redis.call('SCAN',0,'MATCH','c'),"
                "redis.call('PING'),redis.call('PUBLISH','x','y')} 0"),
            "*5|:3|*2|$1|a|$2|ab|*2|$1|0|*1|$1|c|+PONG|:0|");
  EXPECT_EQ(ask(client, "EVAL return{redis.call('FLUSHDB'),redis.call('RANDOMKEY')} 0"),
            "*2|+OK|$-1|");
  EXPECT_EQ(ask(client, "EVAL_RO return(redis.call('XREAD','STREAMS','s',0)) 0"), "$-1|");
  for (const auto& [call, why] :
       {std::pair("'BLPOP','q',0", "This Redis command is not allowed from script"),
        std::pair("'MULTI'", "This Redis command is not allowed from script"),
        std::pair("'WAIT',0,0", "This Redis command is not allowed from script"),
        std::pair("'NONE'", "Unknown Redis command called from script"),
        std::pair("'GET'", "Wrong number of args calling Redis command from script"),
        std::pair("'DEL'", "Wrong number of args calling Redis command from script")})
    EXPECT_EQ(ask(client, absl::StrCat("EVAL return{redis.pcall(", call, ")} 0")),
              absl::StrCat("*1|-ERR ", why, "|"));
}

TEST_F(WithScripts, WhatAScriptPublishesIsSent) {
  start();
  SocketClient client = connect();
  SocketClient other = connect();
  EXPECT_EQ(other.ask("HELLO 3|SUBSCRIBE news").find("-ERR"), std::string::npos);
  const std::string script = "EVAL redis.call('PUBLISH','news',KEYS[1]) 1 first";
  EXPECT_EQ(ask(client, script), "$-1|");
  EXPECT_EQ(other.hear("first"), ">3|$7|message|$4|news|$5|first|");
}

// The other server is that of another node: it has not seen the script.
TEST_F(WithScripts, AScriptThatWasLoadedAtOneNodeIsKnownAtAll) {
  start();
  RedisServer other{node_.shards(), node_.ring(), node_.operations().buckets(), pubsub_};
  ASSERT_TRUE(other.start({.address = "127.0.0.1:0"}).ok());
  SocketClient here = connect();
  SocketClient there(other.port());
  constexpr char kSha1[] = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
  const std::string call = absl::StrCat("EVALSHA ", kSha1, " 0");
  const std::string exists = absl::StrCat("SCRIPT EXISTS ", kSha1, " x");
  EXPECT_EQ(there.ask(exists + "|" + call),
            "*2|:0|:0|-NOSCRIPT No matching script. Please use EVAL.|");
  EXPECT_EQ(here.ask("SCRIPT LOAD \"return 1\""), absl::StrCat("$40|", kSha1, "|"));
  EXPECT_EQ(there.ask(exists + "|MULTI|" + call + "|EXEC|" + call),
            "*2|:1|:0|+OK|+QUEUED|*1|:1|:1|");
  EXPECT_EQ(there.ask("SCRIPT FLUSH|" + exists + "|" + call + "|DBSIZE"),
            "+OK|*2|:0|:0|-NOSCRIPT No matching script. Please use EVAL.|:0|");
  const std::string too_long(5 * 1024 * 1024, 'x');
  EXPECT_THAT(ask(here, "SCRIPT LOAD --" + too_long), StartsWith("-ERR value of "));
  EXPECT_EQ(here.ask("SCRIPT LOAD \"return (\""),
            "-ERR Error compiling script (new function): user_script:1: unexpected symbol near "
            "'<eof>'|");
}

struct SmallSteps : RedisServerTest {
  static Shard::Options options() {
    Shard::Options options;
    options.core.orders.leaves_at_once = 10;
    return options;
  }
  SmallSteps() : RedisServerTest(1, options()) {}
};

TEST_F(SmallSteps, LargeKeysAreMovedAndPutTogetherPieceByPiece) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(ask(client, "SADD s" + keys(100)), ":100|");
  EXPECT_EQ(ask(client, "HSET h" + keys(100, "v")), ":100|");
  EXPECT_EQ(client.ask("RENAME h i|HLEN i|EXISTS h|COPY i j|HLEN j|SADD t a:1 b"),
            "+OK|:100|:0|:1|:100|:2|");
  EXPECT_EQ(client.ask("SUNIONSTORE u s t|SINTER s t|SCARD u|ZUNIONSTORE z 2 s t|ZCARD z"),
            ":101|*1|$3|a:1|:101|:101|:101|");
}

TEST_F(SmallQueue, PipelinesAreSlowedDownAndNotRejected) {
  start({.max_commands = 5});
  std::string pipeline;
  for (int i = 0; i < 500; ++i) pipeline += "INCR n|";
  SocketClient first = connect();
  SocketClient second = connect();
  first.start(pipeline + "GET other");
  second.start(pipeline + "GET other");
  EXPECT_EQ((first.answer() + second.answer()).find("TRYAGAIN"), std::string::npos);
  EXPECT_EQ(first.ask("GET n"), "$4|1000|");
}

TEST_F(RedisServerTest, APipelineMayBeSentWholeBeforeAnythingIsRead) {
  start();
  SocketClient client = connect();
  const std::string page(200'000, 'x');
  ASSERT_EQ(ask(client, "SET page " + page), "+OK|");
  std::string pipeline;
  for (int i = 0; i < 100; ++i) pipeline += command("GET page");
  for (int i = 0; i < 100; ++i) pipeline += command(absl::StrCat("SET page", i, " ", page));
  client.send(pipeline);
  client.end_sending();
  EXPECT_EQ(client.read_to_end().size(), 100 * (page.size() + 11) + 100 * 5);
}

TEST_F(RedisServerTest, AClientWaitsForTheDisk) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("SET k v|WAITAOF 1 0 0|WAITAOF 1 1 20"), "+OK|*2|:1|:0|*2|:1|:0|");
  EXPECT_THAT(client.ask("WAITAOF 2 0 0"), StartsWith("-ERR value is out of range"));
  node_.engine().syncs().hold();
  EXPECT_EQ(client.ask("SET k w|WAITAOF 1 0 20"), "+OK|*2|:0|:0|");
  node_.engine().syncs().open();
}

TEST_F(RedisServerTest, WithDurabilityDiskAWriteIsAnsweredAfterTheSync) {
  start({.durability = Durability::kDisk});
  SocketClient client = connect();
  SocketClient other = connect();
  EXPECT_EQ(client.ask("SET k v"), "+OK|");
  node_.engine().syncs().hold();
  client.start("SET k w");
  node_.engine().syncs().await_waiting();
  EXPECT_THAT(other.ask("INFO commandstats"), testing::HasSubstr("cmdstat_set:calls=1,"));
  node_.engine().syncs().open();
  EXPECT_EQ(client.answer(), "+OK|");
}

TEST_F(RedisServerTest, TheSettingsSayThatWritesAreLogged) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("CONFIG SET appendonly yes|CONFIG SET appendonly no|CONFIG GET append*"),
            "+OK|+OK|*4|$11|appendfsync|$8|everysec|$10|appendonly|$3|yes|");
  EXPECT_THAT(client.ask("CONFIG SET appendfsync always"), testing::StartsWith("-ERR"));
  EXPECT_THAT(client.ask("INFO persistence"), testing::HasSubstr("|aof_enabled:1|"));
}

TEST_F(RedisServerTest, TheSettingsSayThatEachWriteIsSynced) {
  start({.durability = Durability::kDisk});
  EXPECT_EQ(connect().ask("CONFIG GET appendfsync"), "*2|$11|appendfsync|$6|always|");
}

TEST_F(SmallSteps, LargeStreamsAreReadPieceByPiece) {
  start();
  SocketClient client = connect();
  for (int i = 1; i <= 40; ++i) client.ask(absl::StrCat("XADD s ", i, " f v"));
  EXPECT_THAT(client.ask("XREAD STREAMS s 5"), StartsWith("*1|*2|$1|s|*35|*2|$3|6-0|"));
  EXPECT_EQ(client.ask("XGROUP CREATE s g 0"), "+OK|");
  EXPECT_THAT(client.ask("XREADGROUP GROUP g c STREAMS s >"), StartsWith("*1|*2|$1|s|*40|"));
  EXPECT_THAT(client.ask("XREADGROUP GROUP g c COUNT 3 STREAMS s 0"), StartsWith("*1|*2|$1|s|*3|"));
  EXPECT_THAT(client.ask("XINFO STREAM s FULL COUNT 0"), StartsWith("*18|$6|length|:40|"));
  EXPECT_EQ(client.ask("XGROUP DELCONSUMER s g c|XGROUP DESTROY s g|XLEN s"), ":40|:1|:40|");
}

TEST_F(WithScripts, AScriptUsesOnePartitionOfASpreadDatabase) {
  start();
  make_spread();
  SocketClient client = connect();
  const std::string script = "EVAL for\ti=1,20\tdo\tredis.call('SET','k'..i,1)\tend 1 k";
  EXPECT_THAT(ask(client, script), StartsWith("-CROSSSLOT"));
  EXPECT_EQ(ask(client, "EVAL return(redis.call('MSET','{k}a',1,'{k}b',2)) 1 {k}"), "+OK|");
  EXPECT_THAT(ask(client, "EVAL redis.call('DEL',unpack(ARGV)) 1 {k} {k}a" + keys(20)),
              StartsWith("-CROSSSLOT"));
  EXPECT_EQ(client.ask("GET {k}a"), "$1|1|") << "keys are checked before the first write";
  EXPECT_THAT(ask(client, "EVAL redis.call('FLUSHDB') 1 {k}"), StartsWith("-CROSSSLOT"));
  EXPECT_THAT(ask(client, "SET {\1}k v"), StartsWith("-ERR a key of a sharded database"));
}

TEST_F(RedisServerTest, BadInputAmongManyKeysChangesNothing) {
  start();
  SocketClient client = connect();
  const std::string too_long(5 * 1024 * 1024, 'v');
  EXPECT_THAT(ask(client, "MSET a 1 b " + too_long), StartsWith("-ERR value of 5242880 bytes"));
  EXPECT_EQ(client.ask("EXISTS a b"), ":0|");
}

TEST_F(SmallQueue, WhatWasDoneForSomeOfTheKeysIsSaid) {
  start();
  make_spread();
  SocketClient client = connect();
  const std::string answer = ask(client, "MSET" + keys(100, "v"));
  ASSERT_THAT(answer, MatchesRegex("-PARTIAL .*"));
  const std::string exist = client.ask("DBSIZE");
  EXPECT_THAT(answer, StartsWith(absl::StrCat("-PARTIAL the command was executed for ",
                                              exist.substr(1, exist.size() - 2), " of 100 keys")));
}

}  // namespace
}  // namespace kv::parts_test
