// A database that does not exist yet, and is created while a client uses it.
#include "node/api/resp/testing/redis_clients.h"

namespace kv::new_database_test {
namespace {

using testing::HasSubstr;

class NewDatabase : public RedisServerTest {
 protected:
  void create(int number, const std::string& kind) {
    ASSERT_EQ(try_create(number, kind), absl::StatusCode::kOk) << kind;
  }
  absl::StatusCode try_create(int number, const std::string& kind) {
    v1::Bucket bucket;
    bucket.set_name(redis_database(number));
    bucket.set_policy(kind == "strict" ? "strict" : "redis");
    bucket.set_spread(kind == "spread");
    std::promise<int> made;
    node_.operations().buckets().create(
        bucket, after_ms(monotonic_now(), 30'000),
        [&](const storage::Bucket&, const v1::Failure& why) { made.set_value(why.code()); });
    return static_cast<absl::StatusCode>(made.get_future().get());
  }
};

TEST_F(NewDatabase, IsNoticedByReadersAndWatchers) {
  start();
  int number = 0;
  for (const char* kind : {"whole", "spread", "strict"}) {
    SCOPED_TRACE(kind);
    const std::string select = absl::StrCat("SELECT ", ++number, "|");
    SocketClient reader = connect();
    SocketClient watcher = connect();
    SocketClient elsewhere = connect();
    EXPECT_EQ(reader.ask(select + "GET k"), "+OK|$-1|");
    EXPECT_EQ(watcher.ask(select + "WATCH k"), "+OK|+OK|");
    EXPECT_EQ(elsewhere.ask(select + "WATCH k|SELECT 0"), "+OK|+OK|+OK|");
    create(number, kind);
    EXPECT_EQ(connect().ask(select + "SET k v"), "+OK|+OK|");
    EXPECT_EQ(watcher.ask("MULTI|SET k mine|EXEC"), "+OK|+QUEUED|*-1|");
    EXPECT_EQ(elsewhere.ask("MULTI|SET k mine|EXEC"), "+OK|+QUEUED|*-1|");
    EXPECT_EQ(reader.ask("GET k"), "$1|v|");
  }
}

TEST_F(NewDatabase, IsNoticedByBlockedClients) {
  start();
  int number = 0;
  for (const std::string kind : {"whole", "spread", "strict"}) {
    SCOPED_TRACE(kind);
    const std::string select = absl::StrCat("SELECT ", ++number, "|");
    SocketClient popper = connect();
    SocketClient reader = connect();
    SocketClient writer = connect();
    popper.start(select + "BLPOP jobs 20");
    reader.start(select + "XREAD BLOCK 20000 STREAMS events 0");
    while (writer.ask("INFO").find("blocked_clients:2|") == std::string::npos)
      std::this_thread::yield();
    create(number, kind);
    writer.ask(select + "RPUSH jobs first|XADD events 1-1 f v");
    EXPECT_THAT(popper.answer(), HasSubstr(kind == "strict" ? "-CROSSSLOT" : "first"));
    EXPECT_THAT(reader.answer(), HasSubstr(kind == "strict" ? "-CROSSSLOT" : "1-1"));
  }
}

TEST_F(NewDatabase, DoesNotChangeTheKindOfTheOneThatIsSelectedAfterIt) {
  start();
  create(1, "spread");
  EXPECT_EQ(connect().ask("SELECT 1|SET k v|SELECT 2|GET k|SELECT 1|GET k"),
            "+OK|+OK|+OK|$-1|+OK|$1|v|");
}

TEST_F(NewDatabase, CanStillBeMadeStrictAfterCommandsThatStoredNothing) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("DEL lock|EXPIRE lock 5|LPOP jobs"), ":0|:0|$-1|");
  create(0, "strict");
  EXPECT_EQ(client.ask("SET lock mine NX"), "+OK|");
  EXPECT_THAT(client.ask("RPUSH list x"), HasSubstr("a strict database holds only strings"));
}

TEST_F(NewDatabase, IsFlushedByAClientThatHadFoundItMissing) {
  start();
  SocketClient client = connect();
  EXPECT_EQ(client.ask("SELECT 1|DEL k|SELECT 0"), "+OK|:0|+OK|");
  EXPECT_EQ(connect().ask("SELECT 1|SET k v"), "+OK|+OK|");
  EXPECT_EQ(client.ask("FLUSHALL|SELECT 1|GET k"), "+OK|+OK|$-1|");
}

TEST_F(NewDatabase, ThatIsDeclaredBecomesNoOtherKindAndIsNotDropped) {
  create(2, "spread");
  const Buckets& buckets = node_.operations().buckets();
  buckets.declare({"redis1", "redis2"});
  start();
  std::promise<bool> is_sharded;
  buckets.find("redis2", after_ms(monotonic_now(), 60'000),
               [&](const storage::Bucket& found, const v1::Failure& failure) {
                 is_sharded.set_value(failure.code() == 0 && !found.is_single_partition());
               });
  EXPECT_TRUE(is_sharded.get_future().get()) << "what exists stays as it is";
  EXPECT_EQ(try_create(1, "strict"), absl::StatusCode::kAlreadyExists);
  EXPECT_EQ(try_create(1, "spread"), absl::StatusCode::kAlreadyExists);
  std::promise<int> dropped;
  buckets.drop("redis1", after_ms(monotonic_now(), 30'000),
               [&](const auto&, const v1::Failure& why) { dropped.set_value(why.code()); });
  EXPECT_EQ(dropped.get_future().get(), static_cast<int>(absl::StatusCode::kFailedPrecondition));

  create(1, "whole");
  const Operations undeclared(node_.shards(), node_.ring());
  std::promise<bool> found;
  undeclared.buckets().find("redis1", after_ms(monotonic_now(), 30'000),
                            [&](const storage::Bucket& bucket, const v1::Failure&) {
                              found.set_value(bucket.is_single_partition());
                            });
  EXPECT_TRUE(found.get_future().get()) << "it is in the catalog now";
}

class NewDatabaseWithoutMajority : public RedisServerTest {
 protected:
  NewDatabaseWithoutMajority() : RedisServerTest(3) {}
};

TEST_F(NewDatabaseWithoutMajority, IsUsedOnlyIfItIsDeclared) {
  node_.operations().buckets().declare({"redis1"});
  node_.set_all_peers_up();
  for (const auto& shard : node_.shards().all())
    for (const NodeIndex peer : {NodeIndex{1}, NodeIndex{2}}) shard->post(PeerDown{peer});
  start();
  EXPECT_EQ(connect().ask("SELECT 1|MSET a 1 b 2|INCR b"), "+OK|+OK|:3|");
  EXPECT_THAT(connect().ask("SET a 1"), HasSubstr("-TRYAGAIN"));
}

TEST_F(NewDatabase, IsStrictIfTheConfigurationSaysSo) {
  RedisServer::Options options;
  options.strict_databases.set(1).set(2).set(4);
  start(options);
  SocketClient client = connect();
  EXPECT_EQ(client.ask("SELECT 1|GET lock|SET lock mine NX"), "+OK|$-1|+OK|");
  EXPECT_THAT(client.ask("RPUSH list x"), HasSubstr("a strict database holds only strings"));
  create(2, "whole");
  EXPECT_THAT(client.ask("SELECT 2|SET lock mine NX"), HasSubstr("strict_databases"));
  EXPECT_EQ(client.ask("SELECT 3|RPUSH list x"), "+OK|:1|");
  EXPECT_EQ(client.ask("SELECT 4|WATCH k|MULTI|SET k v|EXEC"), "+OK|+OK|+OK|+QUEUED|*1|+OK|");
}

}  // namespace
}  // namespace kv::new_database_test
