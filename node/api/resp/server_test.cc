// Redis clients against one node with real shards: each test speaks the protocol over a socket.
#include "node/api/resp/server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "node/api/resp/testing/redis_clients.h"

namespace kv::server_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

TEST_F(RedisServerTest, CommandsThatComeTogetherAreAnsweredInTheirOrder) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("SET k 1|INCR k|GET k|APPEND k x|GET k|INCR k|nonsense a b|GET k"),
            "+OK|:2|$1|2|:2|$2|2x|-ERR value is not an integer or out of range|"
            "-ERR unknown command 'nonsense', with args beginning with: 'a' 'b' |$2|2x|");
  std::string many;
  std::string answers;
  for (int i = 1; i <= 3000; ++i) {
    many += "INCR n|";
    answers += absl::StrCat(":", i, "|");
  }
  EXPECT_EQ(client.ask(many.substr(0, many.size() - 1)), answers);
}

TEST_F(RedisServerTest, ADatabaseIsABucketOfItsOwn) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("SET k zero|SELECT 1|GET k|SET k one|SELECT 0|GET k|SELECT 16"),
            "+OK|+OK|$-1|+OK|+OK|$4|zero|-ERR DB index is out of range|");
  EXPECT_EQ(client.ask("FLUSHDB|DBSIZE|SELECT 1|DBSIZE|FLUSHALL|DBSIZE"), "+OK|:0|+OK|:1|+OK|:0|");
}

TEST_F(RedisServerTest, ANameSaysTheLevel) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(
      client.ask("CLIENT SETNAME app@host|CLIENT LEVEL|CLIENT SETNAME app@quorum|CLIENT LEVEL|"
                 "CLIENT GETNAME"),
      "+OK|$3|ONE|+OK|$6|QUORUM|$10|app@quorum|");
  SocketClient other = connect();
  EXPECT_THAT(other.ask("HELLO 3 SETNAME app@ALL|CLIENT LEVEL"), testing::EndsWith("|$3|ALL|"));
}

TEST_F(RedisServerTest, HelloWithoutANameKeepsTheChosenLevel) {
  start();
  SocketClient client = connect();
  EXPECT_THAT(
      client.ask("CLIENT SETNAME app@one|CLIENT LEVEL QUORUM|HELLO 3|CLIENT LEVEL|CLIENT GETNAME"),
      testing::EndsWith("|$6|QUORUM|$7|app@one|"));
}

TEST_F(RedisServerTest, WhoReadsAStreamWaitsForNews) {
  start();
  SocketClient reader = connect();
  SocketClient consumer = connect();
  SocketClient writer = connect();
  EXPECT_EQ(writer.ask("XGROUP CREATE s g $ MKSTREAM"), "+OK|");
  begin(reader, "XREAD BLOCK 0 STREAMS s 0\r\n");
  begin(consumer, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n");
  writer.ask("XADD s 1 f v");
  const std::string entry = "*1|*2|$1|s|*1|*2|$3|1-0|*2|$1|f|$1|v|";
  EXPECT_EQ(reader.ask(""), entry);
  EXPECT_EQ(consumer.ask(""), entry);
  begin(consumer, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n");
  writer.ask("XGROUP DESTROY s g");
  EXPECT_THAT(consumer.ask(""), testing::StartsWith("-NOGROUP "));
}

TEST_F(RedisServerTest, ConsumersOfAGroupAreServedInTheOrderInWhichTheyCame) {
  start();
  SocketClient writer = connect();
  EXPECT_EQ(writer.ask("XGROUP CREATE s g $ MKSTREAM"), "+OK|");
  SocketClient first = connect();
  SocketClient second = connect();
  SocketClient third = connect();
  begin(first, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n");
  begin(second, "XREADGROUP GROUP g c BLOCK 60 STREAMS s >\r\n");
  begin(third, "XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n");
  EXPECT_EQ(second.ask(""), "*-1|");  // its time is over before its turn
  writer.ask("XADD s 1 f v");
  EXPECT_THAT(first.ask(""), testing::HasSubstr("|$3|1-0|"));
  writer.ask("XADD s 2 f v");
  EXPECT_THAT(third.ask(""), testing::HasSubstr("|$3|2-0|"));
}

TEST_F(RedisServerTest, SaysWhereTheKeysOfACommandAre) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("COMMAND INFO XADD XREAD XINFO"),
            "*3|*7|$4|xadd|:-5|*1|+write|:1|:1|:1|*0|"
            "*7|$5|xread|:-4|*2|+readonly|+movablekeys|:0|:0|:0|*0|"
            "*7|$5|xinfo|:-2|*1|+readonly|:2|:2|:1|*0|");
  for (const std::string name : {"FLUSHDB", "FLUSHALL", "EVAL", "MOVE"})
    EXPECT_THAT(client.ask("COMMAND INFO " + name), testing::HasSubstr("|+write|")) << name;
}

TEST_F(RedisServerTest, MultiKeyCommands) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("MSET a 1 b 2|SADD s x y|MGET a s b c|EXISTS a a c|DEL a b c"),
            "+OK|:2|*4|$1|1|$-1|$1|2|$-1|:2|:2|");
  EXPECT_EQ(client.ask("SADD t y z|SINTER s t|SUNION s t|SDIFF s t|SUNIONSTORE u s t|SCARD u|"
                       "SINTERCARD 2 s t|SMOVE s t x|SMEMBERS t"),
            ":2|*1|$1|y|*3|$1|x|$1|y|$1|z|*1|$1|x|:3|:3|:1|:1|*3|$1|x|$1|y|$1|z|");
}

TEST_F(RedisServerTest, AScanNamesEveryKeyOnce) {
  start();
  SocketClient client = connect();
  for (int i = 0; i < 100; ++i) client.ask(absl::StrCat("SET key:", i, " v"));
  client.ask("SADD other m");
  std::set<std::string> found;
  std::string cursor = "0";
  do {
    const std::vector<std::string> lines =
        absl::StrSplit(client.ask(absl::StrCat("SCAN ", cursor, " MATCH key:* COUNT 7")), '|');
    cursor = lines.at(2);
    for (std::size_t i = 5; i < lines.size(); i += 2) EXPECT_TRUE(found.insert(lines[i]).second);
  } while (cursor != "0");
  EXPECT_EQ(found.size(), 100U);
  // A page goes on in the next partition, and has no more than was asked for.
  EXPECT_THAT(client.ask("SCAN 0 COUNT 40"), HasSubstr("|*40|"));
  EXPECT_EQ(client.ask("DBSIZE|KEYS other|SCAN 0 TYPE set COUNT 1000|SCAN x"),
            ":101|*1|$5|other|*2|$1|0|*1|$5|other|-ERR invalid cursor|");
}

TEST_F(RedisServerTest, ThePrimaryIsTheMasterThatSentinelsAreAskedFor) {
  RedisServer::Options options;
  options.failover.address_of = [](const std::string& node) {
    return node.empty() ? "[::1]:1" : "10.0.0.7:6379";
  };
  start(std::move(options));
  SocketClient client = connect();
  EXPECT_EQ(client.ask("SENTINEL GET-MASTER-ADDR-BY-NAME any|SENTINEL SENTINELS any"),
            "*2|$8|10.0.0.7|$4|6379|*0|");
  const std::string masters = client.ask("SENTINEL MASTERS");
  EXPECT_TRUE(masters.starts_with("*1|*16|$4|name|$8|mymaster|$2|ip|$8|10.0.0.7|")) << masters;
  EXPECT_TRUE(client.ask("SENTINEL FAILOVER any").starts_with("-ERR unknown subcommand"));
}

TEST_F(RedisServerTest, RoleAndInfoAgreeWithTheSentinel) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("ROLE"), "*3|$6|master|:0|*0|");
  EXPECT_THAT(client.ask("INFO replication"), testing::HasSubstr("|role:master|"));
}

TEST_F(RedisServerTest, AConnectionChoosesTheLevelLocal) {
  start();
  EXPECT_EQ(connect().ask("CLIENT LEVEL local|CLIENT LEVEL|INCR n|GET n"), "+OK|$5|LOCAL|:1|$1|1|");
  EXPECT_EQ(connect().ask("CLIENT SETNAME shop@local|CLIENT LEVEL"), "+OK|$5|LOCAL|");
}

// A primary that has joined is in no file of the older nodes.
TEST_F(RedisServerTest, ANodeThatKnowsNoAddressOfThePrimaryIsTheMasterItself) {
  RedisServer::Options options;
  options.failover.address_of = [](const std::string& node) {
    return node.empty() ? "10.0.0.1:6379" : "";
  };
  start(std::move(options));
  EXPECT_EQ(connect().ask("SENTINEL GET-MASTER-ADDR-BY-NAME any"), "*2|$8|10.0.0.1|$4|6379|");
}

TEST_F(RedisServerTest, ATransactionIsAnsweredAsAWhole) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("MULTI|SET k 5|INCR k|GET k|EXEC|GET k"),
            "+OK|+QUEUED|+QUEUED|+QUEUED|*3|+OK|:6|$1|6|$1|6|");
  EXPECT_EQ(client.ask("MULTI|SET k|EXEC|EXEC|MULTI|SET k 7|DISCARD|GET k"),
            "+OK|-ERR wrong number of arguments for 'set' command|"
            "-EXECABORT Transaction discarded because of previous errors.|-ERR EXEC without MULTI|"
            "+OK|+QUEUED|+OK|$1|6|");
}

TEST_F(RedisServerTest, ATransactionEndsWithoutEffectIfAWatchedKeyHasChanged) {
  start();
  SocketClient client = connect();
  SocketClient other = connect();
  EXPECT_EQ(client.ask("SET k 1|WATCH k|MULTI|SET k 2|EXEC"), "+OK|+OK|+OK|+QUEUED|*1|+OK|");
  client.ask("WATCH k");
  other.ask("SET k 2");  // to the same value
  EXPECT_EQ(client.ask("MULTI|SET k 3|EXEC|GET k"), "+OK|+QUEUED|*-1|$1|2|");
  client.ask("WATCH k|UNWATCH");
  other.ask("SET k 5");
  EXPECT_EQ(client.ask("MULTI|INCR k|EXEC"), "+OK|+QUEUED|*1|:6|");
  // Of several partitions.
  client.ask("WATCH a b c d e f g h");
  other.ask("SET h 1");
  EXPECT_EQ(client.ask("MULTI|SET a 1|SET b 1|SET c 1|SET d 1|SET e 1|EXEC|EXISTS a b c d e"),
            "+OK|+QUEUED|+QUEUED|+QUEUED|+QUEUED|+QUEUED|*-1|:0|");
}

TEST_F(RedisServerTest, ElementsMoveFromKeyToKey) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(
      client.ask("RPUSH a 1 2 3|RPOPLPUSH a b|LMOVE a b LEFT RIGHT|LRANGE a 0 -1|LRANGE b 0 -1"),
      ":3|$1|3|$1|1|*1|$1|2|*2|$1|3|$1|1|");
  EXPECT_EQ(
      client.ask("RPOPLPUSH none b|SET s x|RPOPLPUSH a s|LRANGE a 0 -1|RPOPLPUSH b b"),
      "$-1|+OK|-WRONGTYPE Operation against a key holding the wrong kind of value|*1|$1|2|$1|1|");
  EXPECT_EQ(
      client.ask("RENAME b c|LRANGE c 0 -1|EXISTS b|RENAMENX c a|COPY c d|COPY c d|RENAME x y"),
      "+OK|*2|$1|1|$1|3|:0|:0|:1|:0|-ERR no such key|");
  EXPECT_EQ(client.ask("COPY c c|COPY c c DB 1|COPY c c DB 1|COPY c c DB 1 REPLACE|COPY c c DB 16|"
                       "COPY c c DB 0|MULTI|COPY c e DB 1|EXEC|SELECT 1|LRANGE e 0 -1|SELECT 0"),
            "-ERR source and destination objects are the same|:1|:0|:1|"
            "-ERR DB index is out of range|-ERR source and destination objects are the same|"
            "+OK|+QUEUED|*1|:1|+OK|*2|$1|1|$1|3|+OK|");
  EXPECT_EQ(client.ask("LMPOP 2 none c LEFT COUNT 5|ZADD z 1 m|ZMPOP 1 z MAX"),
            "*2|$1|c|*2|$1|1|$1|3|:1|*2|$1|z|*1|*2|$1|m|$1|1|");
}

TEST_F(RedisServerTest, AClientWaitsForAnElement) {
  start();
  SocketClient waiting = connect();
  SocketClient other = connect();
  waiting.start("BLPOP a b 30");
  other.ask("RPUSH b x");
  EXPECT_EQ(waiting.answer(), "*2|$1|b|$1|x|");
  waiting.start("BZPOPMIN z 30");
  other.ask("ZADD z 5 m");
  EXPECT_EQ(waiting.answer(), "*3|$1|z|$1|m|$1|5|");
  waiting.start("BLMOVE a b LEFT LEFT 30");
  other.ask("LPUSH a y");
  EXPECT_EQ(waiting.answer(), "$1|y|");
  EXPECT_EQ(waiting.ask("BLPOP a 0.01|BLPOP a -1|MULTI|BLPOP a 0|EXEC"),
            "*-1|-ERR timeout is negative|+OK|+QUEUED|*1|*-1|");
}

TEST_F(RedisServerTest, MessagesReachThoseWhoHaveSubscribed) {
  start();
  SocketClient reader = connect();
  SocketClient writer = connect();
  EXPECT_EQ(reader.ask("HELLO 3|SUBSCRIBE news|PSUBSCRIBE n*").substr(0, 2), "%7");
  EXPECT_EQ(writer.ask("PUBLISH news hello|PUBLISH other x|PUBSUB NUMSUB news|PUBSUB NUMPAT"),
            ":2|:0|*2|$4|news|:1|:1|");
  EXPECT_EQ(reader.ask("UNSUBSCRIBE|PUNSUBSCRIBE"),
            ">3|$7|message|$4|news|$5|hello|>4|$8|pmessage|$2|n*|$4|news|$5|hello|"
            ">3|$11|unsubscribe|$4|news|:1|>3|$12|punsubscribe|$2|n*|:0|");
  EXPECT_EQ(writer.ask("PUBLISH news hello"), ":0|");
}

TEST_F(RedisServerTest, NoMessageOvertakesTheConfirmationOfItsSubscription) {
  start();
  SocketClient client = connect();
  client.ask("HELLO 3");
  // The message may follow the last answer, and ask() would then wait for ever.
  client.send("ECHO first\r\nSUBSCRIBE a\r\nPUBLISH a m\r\nSUBSCRIBE b\r\nQUIT\r\n");
  const std::string heard = absl::StrReplaceAll(client.read_to_end(), {{"\r\n", "|"}});
  EXPECT_THAT(heard, testing::StartsWith("$5|first|>3|$9|subscribe|$1|a|:1|"));
}

TEST_F(RedisServerTest, SortedSetsPutTogether) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("ZADD a 1 x 2 y|ZADD b 10 y 20 z|ZUNIONSTORE u 2 a b WEIGHTS 2 1|"
                       "ZRANGE u 0 -1 WITHSCORES|ZINTER 2 a b WITHSCORES|ZDIFF 2 a b|"
                       "ZINTERCARD 2 a b LIMIT 1|ZRANGESTORE r a 1 1|ZRANGE r 0 -1"),
            ":2|:2|:3|*6|$1|x|$1|2|$1|y|$2|14|$1|z|$2|20|*2|$1|y|$2|12|*1|$1|x|:1|:1|*1|$1|y|");
}

TEST_F(RedisServerTest, ScriptsAreKnownByTheirDigest) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(
      client.ask("EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0|SCRIPT LOAD \"return 1\"|"
                 "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db x"),
      "-NOSCRIPT No matching script. Please use EVAL.|$40|"
      "e0e1f9fabfc9d4800c877a703b823ac0578ff8db|*2|:1|:0|");
  EXPECT_EQ(client.ask("EVAL \"return 1\" 0"), "-ERR this node runs no scripts|");
}

TEST_F(RedisServerTest, WhatClientsSendOnConnecting) {
  start();
  SocketClient client = connect();
  EXPECT_THAT(client.ask("HELLO 3|CLIENT SETINFO LIB-NAME x|CLIENT MAINT_NOTIFICATIONS ON"),
              testing::AllOf(StartsWith("%7|$6|server|$5|redis|$7|version|$5|7.0.0|$5|proto|:3|"),
                             HasSubstr("|+OK|-ERR unknown subcommand")));
  EXPECT_EQ(client.ask("GET none|HELLO 4"), "_|-NOPROTO unsupported protocol version|");
  client.ask("HELLO 2");
  EXPECT_EQ(client.ask("GET none"), "$-1|");
  EXPECT_THAT(client.ask("INFO"), HasSubstr("|dunlin_version:1.2.3|"));
  EXPECT_EQ(client.ask("CONFIG GET save"), "*2|$4|save|$0||");
}

TEST_F(RedisServerTest, ClientsSeeEachOther) {
  start();
  SocketClient client = connect();
  SocketClient other = connect();
  other.ask("HELLO 3");
  EXPECT_EQ(other.ask("SELECT 3|CLIENT SETNAME worker|CLIENT SETINFO LIB-NAME lib|SUBSCRIBE news"),
            "+OK|+OK|+OK|>3|$9|subscribe|$4|news|:1|");
  const std::string list = client.ask("CLIENT LIST TYPE pubsub");
  EXPECT_THAT(list, testing::AllOf(HasSubstr(absl::StrCat(" addr=127.0.0.1:", other.local_port())),
                                   HasSubstr(" name=worker "), HasSubstr(" flags=P db=3 sub=1 "),
                                   HasSubstr(" cmd=ping "), HasSubstr(" lib-name=lib ")));
  EXPECT_THAT(client.ask("CLIENT INFO"), HasSubstr(" cmd=client "));
  EXPECT_EQ(client.ask("CLIENT KILL 1:1|CLIENT KILL TYPE pubsub|CLIENT KILL ID 0|CLIENT KILL a b|"
                       "CLIENT SETNAME \"a b\"|CLIENT LIST x|CLIENT GETNAME x|CLIENT x"),
            "-ERR No such client|:1|-ERR client-id should be greater than 0|-ERR syntax error|"
            "-ERR Client names cannot contain spaces, newlines or special characters.|"
            "-ERR syntax error|-ERR wrong number of arguments for 'client|getname' command|"
            "-ERR unknown subcommand 'x'. Try CLIENT HELP.|");
  EXPECT_EQ(other.read_to_end(), "");
  client.send(absl::StrCat("CLIENT KILL 127.0.0.1:", client.local_port(), "\r\n"));
  EXPECT_EQ(client.read_to_end(), "+OK\r\n") << "who ends itself gets its answer";
}

TEST_F(RedisServerTest, ClientsWaitWhileTheyArePaused) {
  start();
  SocketClient client = connect();
  SocketClient other = connect();
  const Instant start = monotonic_now();
  EXPECT_EQ(other.ask("SET k 1|CLIENT PAUSE 100 WRITE|GET k"), "+OK|+OK|$1|1|");
  EXPECT_EQ(client.ask("INCR k|GET k"), ":2|$1|2|");
  EXPECT_GE(elapsed_us(start, monotonic_now()), 100'000);
  other.send("CLIENT PAUSE 100000\r\nCLIENT UNPAUSE\r\n");
  EXPECT_EQ(other.ask("GET k"), "+OK|+OK|$1|2|");
  EXPECT_EQ(other.ask("CLIENT PAUSE -1|CLIENT PAUSE x|CLIENT PAUSE 1 x"),
            "-ERR timeout is negative|-ERR timeout is not an integer or out of range|"
            "-ERR CLIENT PAUSE mode must be WRITE or ALL|");
}

TEST_F(RedisServerTest, APauseOfWritesHoldsMoveButNotXread) {
  start();
  SocketClient client = connect();
  SocketClient other = connect();
  EXPECT_EQ(other.ask("SET k 1|CLIENT PAUSE 3600000 WRITE|XREAD STREAMS s 0"), "+OK|+OK|*-1|");
  client.send("MOVE k 1\r\n");
  for (int i = 0; i < 200; ++i) ASSERT_EQ(other.ask("EXISTS k"), ":1|");
  EXPECT_EQ(other.ask("CLIENT UNPAUSE"), "+OK|");
  EXPECT_EQ(client.ask("EXISTS k"), ":1|:0|");
}

TEST_F(RedisServerTest, HowKeysAreKept) {
  start();
  SocketClient client = connect();
  client.ask("SET n 12|SET s word|RPUSH l a|SADD i 1 2|SADD m a|HSET h f value|ZADD z 1 a");
  EXPECT_EQ(client.ask("OBJECT ENCODING n|OBJECT ENCODING s|OBJECT ENCODING l|OBJECT ENCODING i|"
                       "OBJECT ENCODING m|OBJECT ENCODING h|OBJECT ENCODING z|OBJECT ENCODING x"),
            "$3|int|$6|embstr|$9|quicklist|$6|intset|$9|hashtable|$8|listpack|$8|listpack|$-1|");
  EXPECT_EQ(client.ask("OBJECT REFCOUNT n|OBJECT IDLETIME n|OBJECT IDLETIME x|OBJECT x n|"
                       "MEMORY USAGE h|MEMORY USAGE s SAMPLES 5|MEMORY USAGE x|MEMORY x"),
            ":1|:0|$-1|-ERR unknown subcommand 'x'. Try OBJECT HELP.|:7|:5|$-1|"
            "-ERR unknown subcommand 'x'. Try MEMORY HELP.|");
}

TEST_F(RedisServerTest, WhatProgramsReadAboutTheServer) {
  start();
  SocketClient client = connect();
  EXPECT_THAT(
      client.ask("INFO"),
      testing::AllOf(HasSubstr("|arch_bits:64|"), HasSubstr("|role:master|"),
                     HasSubstr("|maxmemory_policy:noeviction|"), HasSubstr("|connected_clients:1|"),
                     HasSubstr("|used_memory:"), HasSubstr("# Keyspace")));
  client.ask("SET a 1|SELECT 2|SET b 1|SET c 1");
  EXPECT_EQ(client.ask("INFO keyspace"),
            "$76|# Keyspace|db0:keys=1,expires=0,avg_ttl=0|db2:keys=2,expires=0,avg_ttl=0||");
  EXPECT_EQ(client.ask("HELLO 3|INFO replication").substr(0, 2), "%7");
  EXPECT_EQ(client.ask("INFO replication"),
            "=52|txt:# Replication|role:master|connected_slaves:0||");
  EXPECT_EQ(client.ask("CONFIG SET save \"\" maxmemory 0|CONFIG SET databases 5|CONFIG SET x y|"
                       "CONFIG SET save|CONFIG x|COMMAND DOCS"),
            "+OK|-ERR CONFIG SET failed (possibly related to argument 'databases') - can't set "
            "immutable config|-ERR Unknown option or number of arguments for CONFIG SET - 'x'|"
            "-ERR wrong number of arguments for 'config|set' command|"
            "-ERR unknown subcommand 'x'. Try CONFIG HELP.|"
            "-ERR unknown subcommand 'DOCS'. Try COMMAND HELP.|");
}

TEST_F(RedisServerTest, CommandsAreDescribed) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("COMMAND INFO mset sort none"),
            "*3|*7|$4|mset|:-3|*1|+write|:1|:-1|:2|*0|"
            "*7|$4|sort|:-2|*2|+write|+movablekeys|:1|:1|:1|*0|"
            "$-1|");
  EXPECT_EQ(client.ask("COMMAND GETKEYS sort a STORE b|COMMAND GETKEYS none a|COMMAND GETKEYS get|"
                       "COMMAND GETKEYS ping"),
            "*2|$1|a|$1|b|-ERR Invalid command specified|"
            "-ERR Invalid number of arguments specified for command|"
            "-ERR The command has no key arguments|");
  EXPECT_THAT(client.ask("COMMAND HELP"), StartsWith("*7|$64|COMMAND <subcommand> "));
  EXPECT_EQ(client.ask("FUNCTION FLUSH|FUNCTION LIST"), "+OK|*0|");
}

TEST_F(RedisServerTest, AnswersCanBeLeftOut) {
  start();
  SocketClient client = connect();
  client.send(
      "CLIENT REPLY SKIP\r\nSET k 1\r\nGET k\r\nCLIENT REPLY OFF\r\nINCR k\r\nnonsense\r\n");
  EXPECT_EQ(client.ask("CLIENT REPLY ON|GET k"), "$1|1|+OK|$1|2|");
}

TEST_F(RedisServerTest, CommandsAreCounted) {
  start();
  SocketClient client = connect();
  client.ask("LPUSH l a|GET l|get k|GET|nonsense");
  EXPECT_THAT(client.ask("INFO commandstats"),
              testing::AllOf(
                  testing::ContainsRegex("\\|cmdstat_get:calls=2,usec=[0-9]+,usec_per_call=[0-9.]+,"
                                         "rejected_calls=1,failed_calls=1\\|"),
                  HasSubstr("|cmdstat_lpush:calls=1,"), testing::Not(HasSubstr("nonsense"))));
  EXPECT_THAT(client.ask("INFO"), testing::Not(HasSubstr("cmdstat_")));
}

TEST_F(RedisServerTest, ErrorsAreCounted) {
  start();
  SocketClient client = connect();
  client.ask("LPUSH l a|GET l|nonsense|GET");
  EXPECT_EQ(client.ask("INFO errorstats"),
            "$66|# Errorstats|errorstat_ERR:count=2|errorstat_WRONGTYPE:count=1||");
  EXPECT_EQ(client.ask("CONFIG RESETSTAT|INFO errorstats"), "+OK|$14|# Errorstats||");
}

TEST_F(RedisServerTest, ADatabaseGivesAKeyToAnother) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("SET k 1 EXAT 4000000000|MOVE k 1|EXISTS k|MOVE k 1|MOVE k 0|SELECT 1|"
                       "EXPIRETIME k|GET k"),
            "+OK|:1|:0|:0|-ERR source and destination objects are the same|+OK|:4000000000|$1|1|");
  EXPECT_EQ(client.ask("WAIT 0 0|WAIT 1 20"), ":0|:0|");
}

TEST_F(RedisServerTest, APasswordIsAskedFor) {
  start({.password = "secret"});
  SocketClient client = connect();
  EXPECT_EQ(client.ask("AUTH secret"), "+OK|");
  SocketClient other = connect();
  other.send("GET k\r\nAUTH wrong\r\nAUTH default secret\r\nGET k\r\nQUIT\r\n");
  EXPECT_EQ(other.read_to_end(),
            "-NOAUTH Authentication required.\r\n"
            "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
            "+OK\r\n$-1\r\n+OK\r\n");
}

TEST_F(RedisServerTest, AClientWithAPasswordMayConnectWhereNoneIsAskedFor) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("AUTH default any|AUTH other any"),
            "+OK|-WRONGPASS invalid username-password pair or user is disabled.|");
  EXPECT_THAT(client.ask("AUTH any"), StartsWith("-ERR AUTH <password> called without any"));
  EXPECT_THAT(client.ask("HELLO 3 AUTH default any"), StartsWith("%7|"));
}

TEST_F(RedisServerTest, ALongCommandIsTakenOnlyFromWhoHasGivenThePassword) {
  start({.password = "secret"});
  const std::string value(20'000, 'x');
  const std::string set = absl::StrCat("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$20000\r\n", value, "\r\n");
  SocketClient stranger = connect();
  stranger.send(set);
  EXPECT_EQ(stranger.read_to_end(), "-ERR Protocol error: unauthenticated bulk length\r\n");
  SocketClient client = connect();
  client.send("AUTH secret\r\n" + set + "STRLEN k\r\nQUIT\r\n");
  EXPECT_EQ(client.read_to_end(), "+OK\r\n+OK\r\n:20000\r\n+OK\r\n");
}

TEST_F(RedisServerTest, WithoutAPasswordOnlyThisMachineMayConnect) {
  const absl::Status refused = server_.start({.address = "0.0.0.0:0"});
  EXPECT_EQ(refused.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_THAT(std::string(refused.message()), HasSubstr("redis_password_file"));
}

TEST_F(RedisServerTest, WhatIsNoCommandEndsTheConnectionAfterTheAnswersBeforeIt) {
  start();
  SocketClient client = connect();
  client.send("SET k v\r\n*1\r\nGET\r\nGET k\r\n");
  EXPECT_EQ(client.read_to_end(), "+OK\r\n-ERR Protocol error: expected '$', got 'G'\r\n");
}

TEST_F(RedisServerTest, ANodeThatHasLeftTheClusterIsNotReady) {
  std::atomic<bool> is_member = true;
  start({.is_member = [&] { return is_member.load(); }});
  SocketClient client = connect();
  EXPECT_EQ(client.ask("PING"), "+PONG|");
  is_member = false;
  client.send("PING\r\nQUIT\r\n");
  EXPECT_THAT(client.read_to_end(),
              StartsWith("-LOADING this node is not a member of the cluster"));
}

TEST_F(RedisServerTest, ClientsBeyondTheLimitAreToldSo) {
  start({.max_clients = 1});
  SocketClient client = connect();
  client.ask("PING");
  EXPECT_EQ(connect().read_to_end(), "-ERR max number of clients reached\r\n");
}

}  // namespace
}  // namespace kv::server_test
