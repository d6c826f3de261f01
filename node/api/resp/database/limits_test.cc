// Size limits, as a Redis client sets and meets them.
#include <future>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/api/resp/testing/redis_clients.h"
#include "node/runtime/lua51/redis_script.h"

namespace kv::limits_test {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

class MaxMemory : public RedisServerTest {
 protected:
  MaxMemory() : RedisServerTest(1, options()) {}

  static std::string oom() { return absl::StrCat("-", redis::kOutOfMemory, "|"); }
  static std::string sets(int count) {
    std::string all = "PING x";
    for (int i = 0; i < count; ++i) absl::StrAppend(&all, "|SET k", i, " ", std::string(1000, 'v'));
    return all;
  }
  static std::int64_t figure(SocketClient& client, const std::string& name) {
    const std::string info = client.ask("INFO");
    const std::size_t at = info.find("|" + name + ":");
    return at == std::string::npos ? -1 : std::stoll(info.substr(at + name.size() + 2));
  }

  bool exists(const std::string& database) {
    std::promise<bool> is_found;
    node_.operations().buckets().find(database, after_ms(monotonic_now(), 30'000),
                                      [&](const storage::Bucket&, const v1::Failure& why) {
                                        is_found.set_value(why.code() == 0);
                                      });
    return is_found.get_future().get();
  }

 private:
  static Shard::Options options() {
    Shard::Options options;
    options.core.run_script = scripts::run_redis_script;
    return options;
  }
};

TEST_F(MaxMemory, EachDatabaseHasItsOwn) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(
      client.ask("CONFIG SET maxmemory 100MB maxmemory-policy Volatile-TTL|"
                 "CONFIG GET maxmemory*|SELECT 1|CONFIG SET maxmemory 2k|CONFIG GET maxmemory*"),
      "+OK|*4|$9|maxmemory|$9|104857600|$16|maxmemory-policy|$12|volatile-ttl|+OK|"
      "+OK|*4|$9|maxmemory|$4|2000|$16|maxmemory-policy|$10|noeviction|");
  EXPECT_THAT(client.ask("SELECT 0|INFO memory"),
              HasSubstr("|used_memory_dataset:0|maxmemory:104857600|maxmemory_human:100.00M|"
                        "maxmemory_policy:volatile-ttl|"));
  for (const char* size : {"-1", "1tb", "1.5gb", "mb", "99999999999gb"})
    EXPECT_THAT(client.ask(absl::StrCat("CONFIG SET maxmemory ", size)),
                HasSubstr("must be a memory value"));
  EXPECT_THAT(client.ask("CONFIG SET maxmemory 1 maxmemory-policy allkeys-lfu"),
              HasSubstr("must be one of the following: noeviction, allkeys-lru"));
  EXPECT_EQ(figure(client, "maxmemory"), 104857600);
}

TEST_F(MaxMemory, AFullDatabaseRejectsWhatRedisRejects) {
  start();
  SocketClient client = connect();
  client.ask(sets(6) + "|SADD s a b|XADD x 1 f v|XGROUP CREATE x g 0|CONFIG SET maxmemory 1000");
  for (const char* command : {"SET a 1", "MSET a 1 b 2", "INCR n", "COPY k0 c", "SUNIONSTORE t s",
                              "XGROUP CREATE x h 0", "SORT s ALPHA STORE l"})
    EXPECT_EQ(client.ask(command), oom()) << command;
  EXPECT_THAT(client.ask("RENAME k0 r|SMOVE s t a|SORT s ALPHA|XREADGROUP GROUP g c STREAMS x >|"
                         "XACK x g 1|XGROUP DESTROY x g|GETDEL k1|DEL k2 none"),
              Not(HasSubstr("OOM")));
  EXPECT_EQ(client.ask("MULTI|DEL k3|SET a 1|EXEC|EXISTS k3"),
            "+OK|+QUEUED|+QUEUED|-EXECABORT Transaction discarded because of: " + oom().substr(1) +
                ":1|");
  EXPECT_EQ(client.ask("MULTI|DEL k3|EXEC"), "+OK|+QUEUED|*1|:1|");
  EXPECT_THAT(client.ask("EVAL \"return redis.call('SET','a','1')\" 0"), StartsWith("-OOM "));
  EXPECT_EQ(client.ask("EVAL \"redis.call('DEL','k4') return redis.call('SET','a','1')\" 0"),
            "+OK|")
      << "a script that has written goes on";
  EXPECT_EQ(client.ask("SET b 1|CONFIG SET maxmemory 0|SET b 1|CONFIG SET maxmemory 1000|SET b 1|"
                       "FLUSHDB|SET b 1"),
            oom() + "+OK|+OK|+OK|" + oom() + "+OK|+OK|");
}

TEST_F(MaxMemory, AShardedDatabaseEvictsAndSaysSo) {
  make_spread();
  start();
  SocketClient client = connect();
  client.ask("CONFIG SET maxmemory 40000|CONFIG SET maxmemory-policy allkeys-lru");
  EXPECT_THAT(client.ask(sets(200)), Not(HasSubstr("-")));
  while (figure(client, "used_memory_dataset") > 40'000) std::this_thread::yield();
  const std::int64_t evicted = figure(client, "evicted_keys");
  EXPECT_THAT(evicted, testing::AllOf(testing::Ge(160), testing::Le(170)));
  EXPECT_EQ(client.ask("DBSIZE"), absl::StrCat(":", 200 - evicted, "|"));
}

TEST_F(MaxMemory, AValueAboveTheLimitIsRejectedAndEvictsNothing) {
  start();
  SocketClient client = connect();
  client.ask("CONFIG SET maxmemory 10000 maxmemory-policy allkeys-lru|" + sets(3));
  const std::string large(10'001, 'v');
  EXPECT_EQ(client.ask("SET large " + large), oom());
  EXPECT_THAT(client.ask("MULTI|SET a 1|RPUSH l " + large + "|EXEC"), HasSubstr(oom().substr(1)));
  EXPECT_THAT(client.ask("EVAL \"return redis.call('SET','a',ARGV[1])\" 0 " + large),
              StartsWith("-OOM "));
  EXPECT_EQ(client.ask("MULTI|EVAL \"return redis.call('SET','a',1) --" + large + "\" 0|EXEC"),
            "+OK|+QUEUED|*1|+OK|")
      << "a script's source is no value";
  EXPECT_EQ(client.ask("SREM s " + large + "|DBSIZE"), ":0|:4|");
}

// A change is two writes, and each half may be all that happens.
TEST_F(MaxMemory, HalfAChangeLeavesTheLargerSize) {
  start();
  SocketClient client = connect();
  const auto first_half_of = [&](const std::string& settings) {
    const auto changes = node_.engine().changes(node_.engine().position()).value();
    EXPECT_EQ(client.ask("CONFIG SET " + settings), "+OK|");
    for (storage::CommittedChange change; changes->next(change).value();)
      for (const storage::ChangedObject& object : change.objects)
        if (const auto at = object.key.find("redis0/"); at != std::string::npos)
          return object.key.substr(at + 7);
    return std::string();
  };
  EXPECT_EQ(first_half_of("maxmemory 1mb maxmemory-policy volatile-ttl"), "eviction");
  EXPECT_EQ(first_half_of("maxmemory 2mb maxmemory-policy allkeys-lru"), "bytes");
  EXPECT_EQ(first_half_of("maxmemory 1kb maxmemory-policy noeviction"), "eviction");
  EXPECT_EQ(first_half_of("maxmemory 0 maxmemory-policy allkeys-lru"), "bytes");
}

TEST_F(MaxMemory, AStrictDatabaseNeverEvicts) {
  RedisServer::Options options;
  options.strict_databases.set(0);
  start(std::move(options));
  SocketClient client = connect();
  EXPECT_THAT(client.ask("CONFIG SET maxmemory-policy allkeys-lru"),
              HasSubstr("redis0 is strict, and evicting a key could free a lock"));
  EXPECT_FALSE(exists("redis0")) << "a rejected command creates nothing";
  EXPECT_EQ(client.ask("CONFIG SET maxmemory 2000|SET lock " + std::string(1000, 'v')), "+OK|+OK|");
  EXPECT_TRUE(exists("redis0"));
  EXPECT_GT(figure(client, "used_memory_dataset"), 1000);
  EXPECT_EQ(client.ask("SET lock v|STRLEN lock|DEL lock|SET lock v"), oom() + ":1000|:1|+OK|");
}

TEST_F(MaxMemory, ItGoesWithItsDatabase) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("CONFIG SET maxmemory 1 maxmemory-policy volatile-lru"), "+OK|");
  std::promise<int> dropped;
  node_.operations().buckets().drop("redis0", after_ms(monotonic_now(), 30'000),
                                    [&](const v1::DropBucketResponse&, const v1::Failure& why) {
                                      dropped.set_value(why.code());
                                    });
  ASSERT_EQ(dropped.get_future().get(), 0);
  EXPECT_EQ(client.ask("SET a 1|SET b 1|CONFIG SET maxmemory 1gb|CONFIG GET maxmemory-policy"),
            "+OK|+OK|+OK|*2|$16|maxmemory-policy|$10|noeviction|");
}

TEST_F(MaxMemory, NoneIsSetBesideAnOlderNode) {
  make_spread();
  const Operations beside_older(node_.shards(), node_.ring(), [](Buckets::Novelty what) {
    return std::string(what == Buckets::Novelty::kLimits ? "n2" : "");
  });
  const auto set = [&](const std::string& name, std::uint64_t max_bytes) {
    v1::SetBucketLimitRequest request;
    request.set_name(name);
    request.set_max_bytes(max_bytes);
    std::promise<std::string> why;
    beside_older.buckets()
        .set_limit(request, after_ms(monotonic_now(), 30'000))
        .start([&](const ValueOrFailure<v1::Bucket>& result) {
          why.set_value(result.failure.message());
        });
    return why.get_future().get();
  };
  EXPECT_THAT(set("redis0", 1000), HasSubstr("n2 runs an older version"));
  EXPECT_EQ(set("redis0", 0), "");
  EXPECT_THAT(set("default", 1000), HasSubstr("only the Redis databases"));
}

}  // namespace
}  // namespace kv::limits_test
