#include <deque>
#include <latch>
#include <set>

#include "absl/strings/str_join.h"
#include "node/api/resp/testing/redis_clients.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/service/auth/testing/users.h"

namespace kv::auth_rights_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

// Every command about keys. "<" is a key that it reads, ">" one that it may change; the letter is the key's type (kKeysOfEachType).
constexpr char kAboutKeys[] = R"(
DELEX >s IFNE x; DELIFEQ >s 1; DIGEST <s
APPEND >s x; DECR >s; DECRBY >s 1; FENCE <s 1; GET <s; GETDEL >s; GETEX >s EX 9999; GETRANGE <s 0 1; GETSET >s 2; INCR >s; INCRBY >s 1
INCRBYFLOAT >s 1; LCS <s <s; MGET <s <s; MSET >s 2 >n 2; MSETNX >n 1 >m 1; PSETEX >s 999999 2; SET >s 2; SETEX >s 9999 2; SETNX >n 1
SETRANGE >s 0 2; STRLEN <s; SUBSTR <s 0 1; BITCOUNT <s; BITFIELD >s SET u8 0 1; BITFIELD_RO <s GET u8 0; BITOP OR >n <s <s; BITPOS <s 1
GETBIT <s 0; SETBIT >s 0 1; PFADD >p b; PFCOUNT <p; PFCOUNT <p <p; PFMERGE >n <p <p
COPY <s >n; DEL >s; DEL >s >l; DUMP <s; EXISTS <s; EXISTS <s <l; EXPIRE >s 0; EXPIREAT >s 1; EXPIRETIME <s; MEMORY USAGE <s; MOVE >s 1
OBJECT ENCODING <s; PERSIST >s; PEXPIRE >s 0; PEXPIREAT >s 1; PEXPIRETIME <s; PTTL <s; RENAME >s >n; RENAMENX >s >n; RESTORE >n 0 x
SORT <l; SORT <l BY <s* GET <s* STORE >n; SORT_RO <l BY <h*->f GET <s*; TOUCH <s <l; TTL <s; TYPE <s; UNLINK >s >l
HDEL >h f; HEXISTS <h f; HGET <h f; HGETALL <h; HINCRBY >h f 1; HINCRBYFLOAT >h f 1; HKEYS <h; HLEN <h; HMGET <h f; HMSET >h f 2
HRANDFIELD <h; HSCAN <h 0; HSET >h f 2; HSETNX >h g 1; HSTRLEN <h f; HVALS <h
HEXPIRE >h 0 FIELDS 1 f; HPEXPIRE >h 0 FIELDS 1 f; HEXPIREAT >h 1 FIELDS 1 f; HPEXPIREAT >h 1 FIELDS 1 f; HPERSIST >h FIELDS 1 f
HTTL <h FIELDS 1 f; HPTTL <h FIELDS 1 f; HEXPIRETIME <h FIELDS 1 f; HPEXPIRETIME <h FIELDS 1 f
HGETDEL >h FIELDS 1 f; HGETEX >h EX 0 FIELDS 1 f; HSETEX >h FIELDS 1 f 2
BLMOVE >l >n LEFT LEFT 1; BLMPOP 1 2 >l >n LEFT; BLPOP >l >n 1; BRPOP >l >n 1; BRPOPLPUSH >l >n 1; LINDEX <l 0; LINSERT >l BEFORE 1 0
LLEN <l; LMOVE >l >n LEFT LEFT; LMPOP 2 >l >n LEFT; LPOP >l; LPOS <l 1; LPUSH >l 1; LPUSHX >l 1; LRANGE <l 0 1; LREM >l 0 1; LSET >l 0 2
LTRIM >l 1 0; RPOP >l; RPOPLPUSH >l >n; RPUSH >l 1; RPUSHX >l 1
SADD >e b; SCARD <e; SDIFF <e <e; SDIFFSTORE >n <e <m; SINTER <e <e; SINTERCARD 2 <e <e; SINTERSTORE >n <e <e; SISMEMBER <e a
SMEMBERS <e; SMISMEMBER <e a; SMOVE >e >n a; SPOP >e; SRANDMEMBER <e; SREM >e a; SSCAN <e 0; SUNION <e <e; SUNIONSTORE >n <e <e
BZMPOP 1 2 >z >n MIN; BZPOPMAX >z >n 1; BZPOPMIN >z >n 1; ZADD >z 1 b; ZCARD <z; ZCOUNT <z 0 1; ZDIFF 2 <z <z; ZDIFFSTORE >n 2 <z <m
ZINCRBY >z 1 a; ZINTER 2 <z <z; ZINTERCARD 2 <z <z; ZINTERSTORE >n 2 <z <z; ZLEXCOUNT <z - +; ZMPOP 2 >z >n MIN; ZMSCORE <z a; ZPOPMAX >z
ZPOPMIN >z; ZRANDMEMBER <z; ZRANGE <z 0 1; ZRANGEBYLEX <z - +; ZRANGEBYSCORE <z 0 1; ZRANGESTORE >n <z 0 1; ZRANK <z a; ZREM >z a
ZREMRANGEBYLEX >z - +; ZREMRANGEBYRANK >z 0 1; ZREMRANGEBYSCORE >z 0 inf; ZREVRANGE <z 0 1; ZREVRANGEBYLEX <z + -
ZREVRANGEBYSCORE <z 1 0; ZREVRANK <z a; ZSCAN <z 0; ZSCORE <z a; ZUNION 2 <z <z; ZUNIONSTORE >n 2 <z <z
GEOADD >z 2 2 b; GEODIST <z a a; GEOHASH <z a; GEOPOS <z a; GEORADIUS <z 1 1 9 km; GEORADIUS <z 1 1 9 km STORE >n
GEORADIUSBYMEMBER <z a 9 km STOREDIST >n; GEORADIUSBYMEMBER_RO <z a 9 km; GEORADIUS_RO <z 1 1 9 km
GEOSEARCH <z FROMMEMBER a BYRADIUS 9 km; GEOSEARCHSTORE >n <z FROMMEMBER a BYRADIUS 9 km
XACK >x g 1-1; XADD >x * f 1; XAUTOCLAIM >x g c 0 0; XCLAIM >x g c 0 1-1; XDEL >x 1-1; XGROUP CREATE >x other 0; XINFO STREAM <x; XLEN <x
XPENDING <x g; XRANGE <x - +; XREAD BLOCK 9 STREAMS <x <n 0 $; XREADGROUP GROUP g c STREAMS >x 0; XREVRANGE <x + -; XSETID >x 9-9
XTRIM >x MAXLEN 0; WATCH <s <l
EVAL return(redis.call(ARGV[1],ARGV[2])) 1 >s DEL >s; EVAL_RO return(redis.call(ARGV[1],ARGV[2])) 1 <s GET <s
FCALL f 2 >s >l; FCALL_RO f 2 <s <l
EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 2 >s >l; EVALSHA_RO e0e1f9fabfc9d4800c877a703b823ac0578ff8db 2 <s <l)";

// Of the others: by the first of these users who may use them.
constexpr std::array<std::array<const char*, 2>, 5> kAboutNoKey = {{
    {"w=redis0/mine",
     "ACL WHOAMI; AUTH default x; CLIENT LIST; CLIENT SETNAME x; COMMAND COUNT; CONFIG GET save; "
     "DISCARD; ECHO x; EXEC; FUNCTION LIST; HELLO; INFO; MULTI; PING; PUNSUBSCRIBE; QUIT; RESET; "
     "SCRIPT LOAD return; SELECT 1; SENTINEL MASTERS; TIME; UNSUBSCRIBE; UNWATCH; WAIT 0 1; "
     "WAITAOF 0 0 1; ROLE; READONLY; READWRITE; KEYS mine*; SCAN 0 MATCH mine*; "
     "ASKING; CLUSTER SLOTS; MODULE LIST; SUNSUBSCRIBE; SUBSCRIBE +switch-master; CLIENT TRACKING "
     "ON"},
    {"r=redis0",
     "DBSIZE; INFO keyspace; KEYS min*; PSUBSCRIBE x*; PUBSUB CHANNELS; RANDOMKEY; SCAN 0; "
     "SUBSCRIBE x; SSUBSCRIBE x; EVAL return(redis.call(ARGV[1])) 0 DBSIZE"},
    {"w=redis0",
     "FLUSHDB; PUBLISH x y; EVAL return(redis.call(unpack(ARGV))) 0 PUBLISH x y; "
     "SPUBLISH x y; EVAL return(redis.call(unpack(ARGV))) 0 SPUBLISH x y; "
     "EVAL return(redis.call(ARGV[1])) 0 FLUSHDB"},
    {"w=*", "FLUSHALL; SUBSCRIBE __keyevent@1__:del; MOVE mine 1; COPY mine mine DB 1"},
    {"admin",
     "LATENCY LATEST; MONITOR; SLOWLOG GET; "
     "ACL GETUSER ada; ACL LIST; ACL USERS; CLIENT KILL ID 99999; CLIENT PAUSE 0; CLIENT UNPAUSE; "
     "CONFIG RESETSTAT; CONFIG SET maxmemory 0; "
     "CONFIG SET timeout 0; FUNCTION FLUSH; SCRIPT FLUSH; PUBLISH __keyevent@0__:del x; "
     "FUNCTION LOAD x; FUNCTION RESTORE x; FUNCTION DELETE x; "
     "EVAL return(redis.call(unpack(ARGV))) 0 PUBLISH __keyspace@1__:x del"},
}};

constexpr char kInScript[] = "EVAL return(redis.call(unpack(ARGV))) 0 ";

// "n" and "m" have no value.
constexpr char kKeysOfEachType[] =
    "DEL @s @p @h @l @e @z @x @n @m|SET @s 1|PFADD @p a|HSET @h f 1|RPUSH @l 1|SADD @e a|"
    "GEOADD @z 1 1 a|XADD @x 1-1 f 1|XGROUP CREATE @x g 0";

std::vector<std::string> entries_in(const char* table) {
  std::vector<std::string> entries =
      absl::StrSplit(table, absl::ByAnyChar(";\n"), absl::SkipEmpty());
  for (std::string& entry : entries) absl::StripAsciiWhitespace(&entry);
  return entries;
}

// With the least right that each key needs; the one at `lacking` has less.
std::string with_keys(std::string entry, std::size_t lacking = std::string::npos) {
  if (lacking < entry.size()) entry.replace(lacking, 1, entry[lacking] == '>' ? "<" : "hidden{t}");
  return absl::StrReplaceAll(entry, {{"->", "->"}, {"<", "shown{t}"}, {">", "mine{t}"}});
}

class RedisRights : public RedisServerTest {
 protected:
  RedisRights() : RedisServerTest(1, options(this)) {}
  ~RedisRights() override { server_.stop(); }

  void start_guarded(const std::string& password = "") {
    RedisServer::Options guarded{.password = password};
    guarded.authorizer = &authorizer_;
    start(guarded);
  }
  void set(const std::string& name, const std::string& rights) {
    ASSERT_EQ(as_admin(authorizer_, auth::set_user, auth::user_with(name, rights)),
              absl::StatusCode::kOk);
  }
  // On a connection of their own.
  std::string once(const std::string& lines) {
    SocketClient client = connect();
    client.send(absl::StrReplaceAll(lines + "|QUIT|", {{"|", "\r\n"}}));
    const std::string all = absl::StrReplaceAll(client.read_to_end(), {{"\r\n", "|"}});
    return all.substr(0, all.size() - 4);
  }
  std::string as_ada(const std::string& lines) {
    return once("AUTH ada secret|" + lines).substr(4);
  }
  void fill(const std::string& prefix) {
    ASSERT_THAT(once(absl::StrReplaceAll(kKeysOfEachType, {{"@", prefix + "{t}"}})),
                Not(HasSubstr("ERR")));
  }
  std::string contents() {
    std::string lines = "DBSIZE";
    for (const char type : std::string("sphlezx"))
      for (const char* prefix : {"mine", "shown"})
        absl::StrAppend(&lines, "|DUMP ", prefix, "{t}", std::string(1, type));
    return once(lines);
  }

  void try_each_key_outside() {
    start_guarded();
    set("ada", "w=redis0/mine r=redis0/shown w=redis1");
    once("SCRIPT LOAD \"return 1\"");
    once(R"(FUNCTION LOAD "#!lua name=l\nredis.register_function{function_name='f', )"
         R"(callback=function() return 1 end, flags={'no-writes'}}")");
    for (const char* prefix : {"mine", "shown", "hidden"}) fill(prefix);
    const std::string before = contents();
    for (const std::string& entry : entries_in(kAboutKeys))
      for (std::size_t at = 1; at < entry.size(); ++at)
        if (entry[at - 1] == ' ' && (entry[at] == '<' || entry[at] == '>'))
          expect_refused(with_keys(entry, at));
    EXPECT_EQ(contents(), before);
    for (const std::string& entry : entries_in(kAboutKeys)) {
      const std::string answer = as_ada(with_keys(entry));
      EXPECT_TRUE(answer[0] != '-' || answer.starts_with("-ERR DUMP payload") ||
                  answer.starts_with("-ERR FENCE needs a strict"))
          << entry << answer;
      if (entry.find('>') != std::string::npos) fill("mine");
    }
  }

  // `command` has one channel or pattern, and is the client's first subscription.
  static void subscribe(SocketClient& client, const std::string& user, const std::string& command) {
    client.send(absl::StrCat("AUTH ", user, " secret\r\n", command, "\r\n"));
    client.hear(":1");
  }

  void try_to_list_own_keys() {
    start_guarded();
    set("ada", "r=redis0/own: r=redis0/a*");
    ASSERT_EQ(once("SET own 1|SET own:1 1|SET own; 1|SET a*1 1|SET ab 1"), "+OK|+OK|+OK|+OK|+OK|");
    EXPECT_EQ(as_ada("KEYS own:*|KEYS a\\**"), "*1|$5|own:1|*1|$3|a*1|");
    EXPECT_EQ(as_ada("SCAN 0 MATCH * MATCH own:?"), "*2|$1|0|*1|$5|own:1|");
    for (const std::string more : {"KEYS *", "KEYS own*", "KEYS own[:;]*", "KEYS a*", "SCAN 0",
                                   "SCAN 0 MATCH own:* MATCH *", "SCAN 0 TYPE own:", "DBSIZE"}) {
      EXPECT_THAT(as_ada(more), StartsWith("-NOPERM")) << more;
      EXPECT_THAT(as_ada(kInScript + more), testing::ContainsRegex("^-(NOPERM|ERR.* from script)"))
          << more;
    }
  }
  void make_strict() {
    v1::Bucket strict;
    strict.set_name(redis_database(0));
    strict.set_policy("strict");
    std::promise<int> made;
    node_.operations().buckets().create(
        strict, after_ms(monotonic_now(), 30'000),
        [&](const storage::Bucket&, const v1::Failure& why) { made.set_value(why.code()); });
    ASSERT_EQ(made.get_future().get(), 0);
  }

  auth::Authorizer authorizer_{node_.shards(), node_.ring(), NodeIndex{0}, {.has_tls = true}};

 private:
  void expect_refused(const std::string& command) {
    SCOPED_TRACE(command);
    EXPECT_THAT(as_ada(command), StartsWith("-NOPERM"));
    if (command.starts_with("WATCH")) return;
    EXPECT_THAT(as_ada("MULTI|" + command + "|EXEC"), HasSubstr("-NOPERM"));
    // Or it is none for scripts.
    EXPECT_THAT(as_ada("EVAL return(redis.call(unpack(ARGV))) 1 mine{t} " + command),
                testing::ContainsRegex("^-(NOPERM|ERR.* from script)"));
  }

  static Shard::Options options(RedisRights* test) {
    Shard::Options options;
    options.core.run_script = scripts::run_redis_script;
    options.core.wants_key_events = [] { return redis::key_events::Wanted::kEverything; };
    options.on_published = [test](const std::string& channel, const std::string& payload) {
      test->pubsub_.deliver(channel, payload);
    };
    return options;
  }
};

TEST_F(RedisRights, EveryCommandHasAnEntryAndNeedsALogin) {
  start_guarded();
  ASSERT_EQ(require_login(authorizer_), absl::StatusCode::kOk);
  std::string all = kAboutKeys;
  for (const auto& [rights, commands] : kAboutNoKey) absl::StrAppend(&all, ";", commands);
  std::set<std::string> names;
  for (const std::string& entry : entries_in(all.c_str())) {
    const std::string name = *names.insert(entry.substr(0, entry.find(' '))).first;
    if (name == "QUIT" || name == "RESET") continue;
    EXPECT_THAT(once(with_keys(entry)), StartsWith(name == "AUTH" ? "-WRONGPASS" : "-NOAUTH"));
  }
  for (const std::string_view name : redis::command_names())
    EXPECT_TRUE(names.contains(std::string(name))) << name << " has no entry in this file";
}

TEST_F(RedisRights, EachKeyOfEachCommandIsCheckedInAWholeDatabase) { try_each_key_outside(); }

TEST_F(RedisRights, EachKeyOfEachCommandIsCheckedInASpreadDatabase) {
  make_spread();
  try_each_key_outside();
}

TEST_F(RedisRights, CommandsAboutNoKeyNeedWhatTheTableSays) {
  start_guarded();
  once("SET k v");  // INFO keyspace needs rights only to databases that exist
  for (std::size_t has = 0; has < kAboutNoKey.size(); ++has) {
    set("ada", kAboutNoKey[has][0]);
    for (std::size_t needs = 0; needs < kAboutNoKey.size(); ++needs)
      for (const std::string& command : entries_in(kAboutNoKey[needs][1]))
        EXPECT_EQ(as_ada(command).starts_with("-NOPERM"), has < needs)
            << command << " with " << kAboutNoKey[has][0];
  }
}

TEST_F(RedisRights, TrackingAndInfoLeaveOutWhatTheUserMayNotRead) {
  start_guarded();
  set("ada", "r=redis0/mine");
  once("SET k v");
  while (once("INFO").find("|db0:") == std::string::npos) continue;
  SocketClient ada = connect();
  ada.ask("AUTH ada secret");
  EXPECT_THAT(ada.ask("INFO"), Not(HasSubstr("|db0:")));
  ada.ask("HELLO 3|CLIENT TRACKING ON BCAST");
  for (const char* key : {"other", "mine"})
    pubsub_.tracking().note_event(0, {"redis0", "expired", key});
  EXPECT_EQ(ada.ask("ECHO x"), ">2|$10|invalidate|*1|$4|mine|$1|x|");
}

TEST_F(RedisRights, AMonitorEndsWithItsPermission) {
  start_guarded();
  set("ada", "admin");
  SocketClient ada = connect();
  ada.ask("AUTH ada secret");
  EXPECT_EQ(ada.ask("MONITOR"), "+OK|");
  set("ada", "r=redis0/mine");
  once("SET k v");
  EXPECT_EQ(ada.read_to_end(), "");
}

TEST_F(RedisRights, AScriptIsToldWhatItsUserMayDo) {
  start_guarded();
  const auto asked = [&](const std::string& command) {
    return as_ada("EVAL return({tostring(redis.acl_check_cmd(unpack(ARGV)))}) 0 " + command);
  };
  constexpr char kYes[] = "*1|$4|true|";
  constexpr char kNo[] = "*1|$5|false|";
  set("ada", "w=redis0/mine r=redis0/shown");
  for (const std::string& entry : entries_in(kAboutKeys)) {
    if (entry.starts_with("EVAL")) continue;  // what a script will use cannot be told
    EXPECT_EQ(asked(with_keys(entry)), entry.starts_with("MOVE") ? kNo : kYes) << entry;
    for (std::size_t at = 1; at < entry.size(); ++at) {
      if (entry[at - 1] != ' ' || (entry[at] != '<' && entry[at] != '>')) continue;
      EXPECT_EQ(asked(with_keys(entry, at)), kNo) << with_keys(entry, at);
    }
  }
  for (std::size_t has = 0; has < kAboutNoKey.size(); ++has) {
    if (kAboutNoKey[has][0] == std::string("w=*")) continue;  // it knows only its own database
    set("ada", kAboutNoKey[has][0]);
    for (std::size_t needs = 0; needs < kAboutNoKey.size(); ++needs)
      for (const std::string& command : entries_in(kAboutNoKey[needs][1])) {
        if (command.starts_with("EVAL") || command == "INFO keyspace") continue;
        EXPECT_EQ(asked(command), has < needs ? kNo : kYes)
            << command << " with " << kAboutNoKey[has][0];
      }
  }
  EXPECT_EQ(asked("get mine"), kYes);
  for (const std::string keys : {"w=redis0", "r=redis0/k"}) {
    set("ada", keys + " c=own:* c=__keyspace@0__:*");
    for (const char* command :
         {"SUBSCRIBE own:1", "SUBSCRIBE own:1 other", "PSUBSCRIBE own:1*", "PSUBSCRIBE own*",
          "PUBLISH own:1 x", "PUBLISH other x", "PUBSUB NUMPAT", "SUBSCRIBE __keyspace@0__:k",
          "SUBSCRIBE __keyspace@0__:other"})
      EXPECT_EQ(asked(command), as_ada(command).starts_with("-NOPERM") ? kNo : kYes) << command;
  }
  EXPECT_THAT(asked("nothing"), StartsWith("-ERR Invalid command passed to redis.acl_check_cmd()"));
  EXPECT_THAT(asked("GET"), StartsWith("-ERR Wrong number of args"));
  EXPECT_THAT(asked(""), StartsWith("-ERR Please specify at least one argument"));
}

TEST_F(RedisRights, AScriptThatWasRefusedIsNotKept) {
  start_guarded();
  set("ada", "w=redis1");
  const std::string exists = "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
  for (const char* lines : {"EVAL \"return 1\" 0", "MULTI|EVAL \"return 1\" 0|EXEC"}) {
    EXPECT_THAT(as_ada(lines), HasSubstr("-NOPERM"));
    EXPECT_EQ(once(exists), "*1|:0|") << lines;
  }
  EXPECT_EQ(as_ada("SELECT 1|MULTI|EVAL \"return 1\" 0|EXEC|" + exists),
            "+OK|+OK|+QUEUED|*1|:1|*1|:1|");
}

TEST_F(RedisRights, TheyHoldInAStrictDatabase) {
  make_strict();
  start_guarded();
  set("ada", "w=redis0/a r=redis0/b");
  ASSERT_EQ(once("SET b 1|SET - 2"), "+OK|+OK|");
  const std::string script = "EVAL return(redis.call(unpack(ARGV))) ";
  EXPECT_EQ(as_ada("INCR a|GET b|" + script + "1 a INCR a"), ":1|$1|1|:2|");
  for (const std::string& refused :
       std::vector<std::string>{"INCR b", "GET c", "DEL a b", "KEYS *", script + "1 b DEL b",
                                script + "0 GET -", script + "1 a PUBLISH x y"})
    EXPECT_THAT(as_ada(refused), StartsWith("-NOPERM")) << refused;
}

TEST_F(RedisRights, ATransactionWithOneRefusedCommandDoesNothing) {
  start_guarded();
  set("ada", "w=redis0/a w=redis1/b");
  EXPECT_THAT(as_ada("MULTI|SET a 1|SET b 1|EXEC|EXISTS a"),
              AllOf(HasSubstr("-EXECABORT"), testing::EndsWith(":0|")));
  EXPECT_THAT(as_ada("MULTI|SET a 1|SELECT 1|SET b 1|EXEC"), testing::EndsWith("*3|+OK|+OK|+OK|"));
  const std::uint64_t changes = authorizer_.catalog().changes();
  EXPECT_THAT(as_ada("SELECT 2|GET a"), HasSubstr("-NOPERM"));
  EXPECT_EQ(authorizer_.catalog().changes(), changes) << "no database is made";
}

TEST_F(RedisRights, WhatIsTakenAwayReachesOpenConnections) {
  start_guarded();
  set("ada", "w=redis0");
  SocketClient idle = connect();
  SocketClient queued = connect();
  SocketClient blocked = connect();
  SocketClient subscribed = connect();
  for (SocketClient* client : {&idle, &queued, &blocked, &subscribed})
    ASSERT_EQ(client->ask("AUTH ada secret|GET k"), "+OK|$-1|");
  queued.send("MULTI\r\nSET k 1\r\n");
  queued.hear("+QUEUED");
  begin(blocked, "BLPOP jobs 0\r\nPING\r\n");
  subscribed.send("SUBSCRIBE news\r\n");
  subscribed.hear(":1");

  set("ada", "w=redis0/other");
  EXPECT_THAT(idle.ask("GET k"), StartsWith("-NOPERM ada may not read the key \"k\""));
  EXPECT_THAT(queued.ask("EXEC"), HasSubstr("-NOPERM"));
  once("RPUSH jobs one|PUBLISH news private");
  EXPECT_THAT(blocked.answer(), StartsWith("-NOPERM"));
  EXPECT_EQ(subscribed.hear("private"), "");

  // Although who has never logged in may do everything here.
  v1::SetUserRequest changed = auth::user_with("ada", "w=redis0");
  changed.set_password("new");
  ASSERT_EQ(as_admin(authorizer_, auth::set_user, changed), absl::StatusCode::kOk);
  queued.send("GET k\r\nQUIT\r\n");
  EXPECT_EQ(queued.read_to_end(), "-NOAUTH Authentication required.\r\n") << "libraries reconnect";
  EXPECT_EQ(idle.ask("AUTH ada new|GET k"), "+OK|$-1|");
  ASSERT_EQ(remove_named(authorizer_, "ada"), absl::StatusCode::kOk);
  blocked.send("GET k\r\nQUIT\r\n");
  EXPECT_THAT(blocked.read_to_end(), testing::EndsWith("-NOAUTH Authentication required.\r\n"));
  EXPECT_EQ(idle.ask("RESET"), "+RESET|");
  ASSERT_EQ(require_login(authorizer_), absl::StatusCode::kOk);
  idle.send("GET k\r\nQUIT\r\n");
  EXPECT_THAT(idle.read_to_end(), StartsWith("-NOAUTH"));
}

TEST_F(RedisRights, NoReadCreatesADatabaseAndEachAnswersAsInAnEmptyOne) {
  start_guarded();
  once("SCRIPT LOAD \"return 1\"|SELECT 1|SET k v|DEL k");
  const std::uint64_t changes = authorizer_.catalog().changes();
  std::vector<std::string> reads = entries_in(
      "DBSIZE; KEYS *; SCAN 0; RANDOMKEY; WAIT 0 1; FLUSHDB; BLPOP l 0.01; BLMOVE l n LEFT LEFT "
      "0.01; BZPOPMIN z 0.01; XREADGROUP GROUP g c STREAMS x 0; WATCH k|MULTI|GET k|EXEC; "
      "MULTI|EXEC; "
      "MULTI|SELECT 1|DEL k|EXEC");
  for (const std::string& entry : entries_in(kAboutKeys))
    if (entry.find(" >") == std::string::npos) reads.push_back(with_keys(entry));
  for (const std::string& read : reads) {
    EXPECT_EQ("+OK|" + once(read), once("SELECT 1|" + read)) << read;
    ASSERT_EQ(authorizer_.catalog().changes(), changes) << read;
  }
  once("SENTINEL MASTERS|INFO keyspace|FLUSHALL");
  EXPECT_EQ(authorizer_.catalog().changes(), changes);
  EXPECT_EQ(once("MULTI|GET k|SET k v|EXEC"), "+OK|+QUEUED|+QUEUED|*2|$-1|+OK|");
  EXPECT_GT(authorizer_.catalog().changes(), changes);
}

TEST_F(RedisRights, OnlyACommandThatStoresSomethingCreatesADatabase) {
  start_guarded();
  once("SELECT 1|SET k v|DEL k");
  std::vector<std::string> commands = entries_in(
      "EVAL return(1) 0; EVAL return(redis.call(ARGV[1],KEYS[1])) 1 k GET; "
      "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 k DEL; "
      "EVAL return(redis.pcall(ARGV[1],KEYS[1])) 1 k INCR; "
      "MULTI|GET k|DEL k|EVAL return(1) 0|EXEC; MULTI|DBSIZE|DEL k|EXEC; MULTI|DBSIZE|INCR k|EXEC; "
      "WATCH k|MULTI|INCR k|EXEC; SET k v XX; SET k v EX 0; COPY k n DB 2");
  for (const std::string& entry : entries_in(kAboutKeys))
    if (!entry.starts_with("BL") && !entry.starts_with("BR") && !entry.starts_with("BZ") &&
        !entry.starts_with("MOVE") && entry.find('*') == std::string::npos)
      commands.push_back(with_keys(entry));
  commands.emplace_back("MOVE k 2");
  const auto drop = [&](int number) {  // whether it was there
    std::promise<bool> was_there;
    node_.operations().buckets().drop(redis_database(number), after_ms(monotonic_now(), 30'000),
                                      [&](const v1::DropBucketResponse&, const v1::Failure& why) {
                                        was_there.set_value(why.code() == 0);
                                      });
    return was_there.get_future().get();
  };
  for (const std::string& command : commands) {
    EXPECT_EQ("+OK|" + once(command), once("SELECT 1|" + command)) << command;
    const std::string keys = once("SELECT 1|DBSIZE");
    EXPECT_EQ("+OK|" + once("DBSIZE"), keys) << command;
    once("FLUSHALL");
    EXPECT_EQ(drop(0), keys != "+OK|:0|") << command;
  }
  EXPECT_FALSE(drop(2));
}

TEST_F(RedisRights, NoCommandOfAReaderCreatesADatabase) {
  start_guarded();
  set("ada", "r=redis0 w=redis1");
  const std::uint64_t changes = authorizer_.catalog().changes();
  for (const std::string& entry : entries_in(kAboutKeys)) {
    as_ada(with_keys(entry));
    ASSERT_EQ(authorizer_.catalog().changes(), changes) << entry;
  }
  EXPECT_EQ(as_ada("EVAL return(redis.call(ARGV[1])) 0 DBSIZE"), ":0|");
  EXPECT_THAT(as_ada("SET k v"), StartsWith("-NOPERM"));
  EXPECT_EQ(authorizer_.catalog().changes(), changes);
}

TEST_F(RedisRights, AUserOfAnotherDatabaseMayAskForTheMaster) {
  start_guarded();
  set("ada", "w=redis5");
  const std::uint64_t changes = authorizer_.catalog().changes();
  EXPECT_THAT(as_ada("SENTINEL MASTERS"), StartsWith("*"));
  EXPECT_EQ(authorizer_.catalog().changes(), changes) << "no database is made";
}

TEST_F(RedisRights, APatternBringsNoEventsOfOtherDatabases) {
  start_guarded();
  set("ada", "r=redis0");
  SocketClient client = connect();
  client.send("AUTH ada secret\r\nPSUBSCRIBE *\r\n");
  client.hear(":1");
  once("CONFIG SET notify-keyspace-events KEA|SELECT 1|SET hidden 1|SELECT 0|SET shown 1");
  EXPECT_THAT(client.hear("\nshown"), Not(HasSubstr("hidden")));
}

TEST_F(RedisRights, AUserWithAPrefixListsItsOwnKeys) {
  try_to_list_own_keys();
  EXPECT_EQ(as_ada(kInScript + std::string("KEYS own:*")), "*1|$5|own:1|");
  EXPECT_EQ(as_ada(kInScript + std::string("SCAN 0 MATCH own:*")), "*2|$1|0|*1|$5|own:1|");
  EXPECT_EQ(as_ada("MULTI|KEYS own:*|EXEC"), "+OK|+QUEUED|*1|*1|$5|own:1|");
}

TEST_F(RedisRights, AUserWithAPrefixListsItsOwnKeysInASpreadDatabase) {
  make_spread();
  try_to_list_own_keys();
}

TEST_F(RedisRights, AUserWithAPrefixListsItsOwnKeysInAStrictDatabase) {
  make_strict();
  try_to_list_own_keys();
}

TEST_F(RedisRights, AUserWithChannelsHasExactlyThoseWhicheverKeysItHas) {
  start_guarded();
  for (const std::string keys : {"w=*", "r=redis0", "w=redis0/k"}) {
    SCOPED_TRACE(keys);
    set("ada", keys + " c=own:* c=*:all");
    for (const std::string own :
         {"SUBSCRIBE own:1 x:all", "PSUBSCRIBE own:* own:[ab]* *:all x:all", "PUBLISH own:1 x"})
      EXPECT_THAT(as_ada(own), Not(HasSubstr("-"))) << own;
    for (const std::string other : {"SUBSCRIBE own:1 other", "SUBSCRIBE own", "PSUBSCRIBE *",
                                    "PSUBSCRIBE own*", "PSUBSCRIBE own?*", "PUBLISH other x"}) {
      EXPECT_THAT(as_ada(other), StartsWith("-NOPERM ada may not use")) << other;
      EXPECT_THAT(as_ada("MULTI|" + other + "|EXEC"), HasSubstr("-EXECABORT")) << other;
    }
  }
  EXPECT_THAT(as_ada(kInScript + std::string("GET own:1")), StartsWith("-NOPERM")) << "no prefix";
  set("ada", "w=* c=");
  for (const char* any : {"SUBSCRIBE x", "PSUBSCRIBE *", "PUBLISH x y"})
    EXPECT_THAT(as_ada(any), StartsWith("-NOPERM")) << any;
  set("ada", "w=* c=*");
  EXPECT_THAT(as_ada("PUBLISH __keyevent@0__:del k"), StartsWith("-NOPERM"));
  EXPECT_THAT(as_ada(kInScript + std::string("PUBLISH __keyevent@0__:del k")),
              StartsWith("-NOPERM"));
}

TEST_F(RedisRights, ScriptsAndTransactionsPublishOnlyToTheUsersChannels) {
  start_guarded();
  set("root", "admin");
  SocketClient all = connect();
  subscribe(all, "root", "PSUBSCRIBE o*");
  const std::string script = kInScript;
  for (const std::string keys : {"w=redis0", "w=redis0/k"}) {
    set("ada", keys + " c=own:*");
    for (const std::string& way :
         {std::string("@"), script + "@", std::string("MULTI|SET k 1|@|EXEC"),
          "MULTI|SET k 1|" + script + "@|EXEC"}) {
      EXPECT_THAT(as_ada(absl::StrReplaceAll(way, {{"@", "PUBLISH other x"}})),
                  HasSubstr("-NOPERM"));
      as_ada(absl::StrReplaceAll(way, {{"@", "PUBLISH own:1 hello"}}));
      EXPECT_EQ(all.hear("hello"), "*4|$8|pmessage|$2|o*|$5|own:1|$5|hello|") << way;
    }
  }
  set("ada", "w=redis0 c=");
  EXPECT_THAT(as_ada(script + "PUBLISH own:1 x"), StartsWith("-NOPERM"));
}

TEST_F(RedisRights, PubsubShowsNeitherChannelsNorKeysOfOthers) {
  start_guarded();
  SocketClient other = connect();
  other.send(
      "SUBSCRIBE other own:1 __keyspace@0__:hidden __keyspace@0__:k __keyspace@1__:k\r\n"
      "PSUBSCRIBE other* own:1*\r\n");
  other.hear(":7");
  set("ada", "r=redis0/k c=own:* c=__keyspace@*");
  EXPECT_EQ(as_ada("PUBSUB CHANNELS"), "*2|$16|__keyspace@0__:k|$5|own:1|");
  EXPECT_EQ(as_ada("PUBSUB NUMSUB own:1 other __keyspace@0__:hidden|PUBSUB NUMPAT"),
            "*6|$5|own:1|:1|$5|other|:0|$21|__keyspace@0__:hidden|:0|:1|");
  set("ada", "r=redis0");
  EXPECT_THAT(as_ada("PUBSUB CHANNELS"),
              AllOf(HasSubstr("|other|"), HasSubstr("hidden"), Not(HasSubstr("@1"))));
  EXPECT_THAT(as_ada("PUBSUB NUMSUB __keyspace@1__:k|PUBSUB NUMPAT"), testing::EndsWith(":0|:2|"));
}

TEST_F(RedisRights, EventsShowOnlyKeysThatTheUserMayRead) {
  start_guarded();
  set("ada", "r=redis0/shown c=*");
  EXPECT_THAT(as_ada("SUBSCRIBE __keyspace@0__:hidden"), StartsWith("-NOPERM"));
  SocketClient by_pattern = connect();
  SocketClient by_name = connect();
  subscribe(by_pattern, "ada", "PSUBSCRIBE *");
  subscribe(by_name, "ada", "SUBSCRIBE __keyevent@0__:set");
  once("SELECT 1|SET shown 1|SELECT 0|SET hidden 1|SET shown 1");
  EXPECT_EQ(by_pattern.hear("\nshown"),
            "*4|$8|pmessage|$1|*|$20|__keyspace@0__:shown|$3|set|"
            "*4|$8|pmessage|$1|*|$18|__keyevent@0__:set|$5|shown|");
  EXPECT_EQ(by_name.hear("\nshown"), "*3|$7|message|$18|__keyevent@0__:set|$5|shown|");
  set("ada", "r=redis0 c=own:*");
  EXPECT_THAT(as_ada("SUBSCRIBE __keyevent@0__:set"), StartsWith("-NOPERM"));
}

TEST_F(RedisRights, ASubscriberIsDisconnectedWhenItLosesItsChannel) {
  start_guarded();
  set("ada", "r=redis0");
  SocketClient stays = connect();
  SocketClient by_name = connect();
  SocketClient by_pattern = connect();
  subscribe(stays, "ada", "SUBSCRIBE own:1");
  subscribe(by_name, "ada", "SUBSCRIBE other");
  subscribe(by_pattern, "ada", "PSUBSCRIBE o*");
  set("ada", "c=own:*");
  EXPECT_EQ(by_name.read_to_end(), "") << "without a message";
  EXPECT_EQ(by_pattern.read_to_end(), "");
  once("PUBLISH own:1 hello");
  EXPECT_THAT(stays.hear("hello"), HasSubstr("own:1"));
  ASSERT_EQ(remove_named(authorizer_, "ada"), absl::StatusCode::kOk);
  EXPECT_EQ(stays.read_to_end(), "");
}

TEST_F(RedisRights, AclShowsChannels) {
  start_guarded();
  set("ada", "w=redis0 c=a:* c=b");
  set("bo", "w=redis0");
  EXPECT_THAT(once("ACL LIST"),
              AllOf(HasSubstr("|user ada on ~* resetchannels &a:* &b +@all -@admin|"),
                    HasSubstr("|user bo on ~* &* +@all -@admin|"),
                    HasSubstr("|user default on nopass ~* &* +@all|")));
  EXPECT_EQ(once("ACL GETUSER ada|ACL GETUSER nobody"),
            "*12|$5|flags|*1|$2|on|$9|passwords|*0|$8|commands|$13|+@all -@admin|$4|keys|$2|~*|"
            "$8|channels|$7|&a:* &b|$9|selectors|*0|$-1|");
}

TEST_F(RedisRights, TheSamePasswordAgainEndsNoConnection) {
  start_guarded();
  set("ada", "w=redis0");
  SocketClient client = connect();
  ASSERT_EQ(client.ask("AUTH ada secret"), "+OK|");
  v1::SetUserRequest same = auth::user_with("ada", "w=redis0");
  same.set_password("secret");
  ASSERT_EQ(as_admin(authorizer_, auth::set_user, same), absl::StatusCode::kOk);
  client.send("GET k\r\nQUIT\r\n");
  EXPECT_EQ(client.read_to_end(), "$-1\r\n+OK\r\n");
}

TEST_F(RedisRights, ManyUsersLogInAtOnce) {
  start_guarded();
  std::deque<SocketClient> clients;
  for (int i = 0; i < 30; ++i) set(absl::StrCat("app", i), "");
  ASSERT_EQ(once("PING"), "+PONG|");  // the users have been read
  std::latch may_begin(1);
  authorizer_.passwords().hash("holds the thread", "",
                               [&](const std::string&) { may_begin.wait(); });
  for (int i = 0; i < 30; ++i)
    begin(clients.emplace_back(server_.port()), absl::StrCat("AUTH app", i, " secret\r\nPING\r\n"));
  may_begin.count_down();
  for (SocketClient& client : clients) EXPECT_EQ(client.answer(), "+OK|");
}

TEST_F(RedisRights, GuessesOfThePasswordOfTheFileAreHeldBack) {
  start_guarded("of-file");
  ASSERT_EQ(once("AUTH of-file"), "+OK|");
  constexpr int kConnections = 100;
  std::deque<SocketClient> guessers;
  for (int i = 0; i < kConnections; ++i)
    begin(guessers.emplace_back(server_.port()),
          absl::StrCat("AUTH a", i, "\r\nHELLO 2 AUTH default b", i, "\r\nQUIT\r\n"));
  EXPECT_EQ(once("AUTH of-file"), "+OK|");
  authorizer_.passwords().stop();  // or they would be rejected only after their wait
  int checked = 0;
  for (SocketClient& guesser : guessers) {
    const std::string answers = guesser.read_to_end();
    EXPECT_THAT(answers, testing::MatchesRegex("(-(WRONGPASS|TRYAGAIN)[^\n]*\n){2}.OK.."));
    checked += answers.starts_with("-WRONGPASS") + (answers.find("\n-WRONGPASS") != answers.npos);
  }
  EXPECT_LE(checked, static_cast<int>(auth::PasswordChecks::kMostMistakes));
}

TEST_F(RedisRights, ThePasswordOfTheFileCountsUntilThereIsAUserDefault) {
  start_guarded("of-file");
  set("ada", "w=redis0/a* r=*/b w=carts");
  EXPECT_THAT(once("GET k"), StartsWith("-NOAUTH"));
  ASSERT_EQ(require_login(authorizer_), absl::StatusCode::kOk);
  EXPECT_THAT(once("HELLO 3 AUTH ada secret|ACL WHOAMI"), testing::EndsWith("$3|ada|"));
  SocketClient client = connect();
  EXPECT_THAT(client.ask("AUTH of-file|ACL LIST"),
              AllOf(HasSubstr("|user ada on ~a\\** %R~b* resetchannels +@all -@admin|"),
                    HasSubstr("|user default on ~* &* +@all|")));
  EXPECT_THAT(as_ada("CLIENT LIST"), AllOf(HasSubstr("user=ada"), Not(HasSubstr("user=default"))));
  set("default", "r=redis0");
  client.send("GET k\r\nQUIT\r\n");
  EXPECT_EQ(client.read_to_end(), "-NOAUTH Authentication required.\r\n");
  EXPECT_THAT(once("AUTH of-file|AUTH secret|SET k 1"),
              testing::MatchesRegex("-WRONGPASS.*OK.-NOPERM.*"));
  ASSERT_EQ(remove_named(authorizer_, "default"), absl::StatusCode::kOk);
  EXPECT_THAT(once("AUTH of-file"), StartsWith("-WRONGPASS"));
}

TEST_F(RedisRights, AnotherMachineNeedsALoginAlsoWhileThatIsOptional) {
  start_guarded();
  ASSERT_EQ(once("PING"), "+PONG|");
  const RedisPassword no_password{};
  EXPECT_TRUE(RedisLogin(&authorizer_, no_password, {.is_loopback = true}).is_known());
  EXPECT_FALSE(RedisLogin(&authorizer_, no_password, {.is_tls = true}).is_known());
}

TEST_F(RedisRights, OverItsRateAUserIsToldHowLongToWait) {
  start_guarded();
  set("ada", "w=* rate=1");
  const std::string many = absl::StrJoin(std::vector<std::string>(600, "INCR n"), "|");
  EXPECT_THAT(as_ada("MULTI|" + many + "|EXEC"), testing::EndsWith(":600|"));
  set("bo", "w=*");
  EXPECT_THAT(as_ada("SELECT 0|INCR n"),
              testing::MatchesRegex(".OK.-THROTTLED ada is over .* try again in [0-9]{6} ms."));
  EXPECT_THAT(as_ada("INFO|SENTINEL MASTERS"), Not(HasSubstr("-THROTTLED"))) << "it can connect";
  EXPECT_THAT(as_ada("MULTI|INCR n|EXEC|DISCARD"),
              AllOf(HasSubstr("QUEUED|-THROTTLED"), HasSubstr("DISCARD without MULTI")));
  EXPECT_EQ(once("AUTH bo secret|INCR n"), "+OK|:601|");
  set("bo", "w=* rate=1");
  const std::string keys = absl::StrJoin(std::vector<std::string>(600, "n"), " ");
  EXPECT_THAT(once("AUTH bo secret|EXISTS " + keys + "|WATCH n"),
              testing::MatchesRegex(".OK.:600.-THROTTLED.* [0-9]{6} ms."));
}

}  // namespace
}  // namespace kv::auth_rights_test
