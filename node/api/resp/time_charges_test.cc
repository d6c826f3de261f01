// What a user with a rate limit pays for the time of its commands.
#include <latch>
#include <list>

#include "absl/strings/str_join.h"
#include "node/api/resp/testing/redis_clients.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/tls/sha1.h"
#include "node/service/auth/testing/users.h"

namespace kv::time_charges_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

// The shard's CPU clock goes on by `us_per_reading` whenever it is read, and by a second when a
// script is "slow".
class TimeCharges : public RedisServerTest {
 protected:
  struct FakeCpu {
    std::atomic<std::int64_t> us{0};
    std::atomic<std::int64_t> us_per_reading{0};
    std::atomic<int> slow_scripts{0};
  };

  explicit TimeCharges(std::shared_ptr<FakeCpu> cpu = std::make_shared<FakeCpu>())
      : RedisServerTest(1, options(cpu)), cpu_(std::move(cpu)) {}
  ~TimeCharges() override { server_.stop(); }

  void SetUp() override {
    RedisServer::Options guarded;
    guarded.authorizer = &authorizer_;
    start(guarded);
  }
  // A user that has spent nothing yet.
  SocketClient& new_user(int rate) {
    name_ += "a";
    EXPECT_EQ(as_admin(authorizer_, auth::set_user,
                       auth::user_with(name_, absl::StrCat("w=* rate=", rate))),
              absl::StatusCode::kOk);
    return same_user();
  }
  SocketClient& same_user() {
    SocketClient& client = clients_.emplace_back(server_.port());
    EXPECT_EQ(client.ask("AUTH " + name_ + " secret"), "+OK|");
    return client;
  }
  v1::StatusResponse::Access counters() const {
    v1::StatusResponse status;
    authorizer_.fill(&status);
    return status.access();
  }
  void expect_slow_script_is_paid_for() {
    SocketClient& ada = new_user(100);
    const std::uint64_t before = counters().charged_for_time();
    EXPECT_EQ(ada.ask("EVAL_RO slow 1 k"), "+OK|");
    EXPECT_EQ(counters().charged_for_time() - before, 6000) << "a minute's worth";
    EXPECT_THAT(ada.ask("GET k"), HasSubstr("since a long command counts as many; try again in"));
    EXPECT_THAT(new_user(100).ask("EVAL_RO return(1) 1 k"), StartsWith(":1"));
  }

  const std::shared_ptr<FakeCpu> cpu_;
  auth::Authorizer authorizer_{node_.shards(), node_.ring(), NodeIndex{0}, {.has_tls = true}};

 private:
  static Shard::Options options(const std::shared_ptr<FakeCpu>& cpu) {
    Shard::Options options;
    options.core.cpu_clock = [cpu] { return cpu->us += cpu->us_per_reading; };
    options.core.run_script = [cpu](const std::string& source, const auto&... rest) {
      if (!source.ends_with("slow")) return scripts::run_redis_script(source, rest...);
      cpu->us += 1'000'000;
      ++cpu->slow_scripts;
      return RedisReply::ok();
    };
    return options;
  }

  std::string name_;
  std::list<SocketClient> clients_;
};

TEST_F(TimeCharges, ALongScriptIsPaidForWhetherOrNotItsDatabaseExists) {
  expect_slow_script_is_paid_for();
  // It is tried first, and then run in the database that it has created.
  cpu_->us_per_reading = 100'000;
  EXPECT_EQ(new_user(100).ask("EVAL return(redis.call(unpack(ARGV))) 0 SET k v"), "+OK|");
  cpu_->us_per_reading = 0;
  expect_slow_script_is_paid_for();
}

TEST_F(TimeCharges, ALongScriptOrListingIsPaidForInAStrictDatabase) {
  v1::Bucket strict;
  strict.set_name(redis_database(0));
  strict.set_policy("strict");
  std::promise<int> made;
  node_.operations().buckets().create(
      strict, after_ms(monotonic_now(), 30'000),
      [&](const storage::Bucket&, const v1::Failure& why) { made.set_value(why.code()); });
  ASSERT_EQ(made.get_future().get(), 0);
  expect_slow_script_is_paid_for();

  SocketClient& ada = new_user(1000);
  const std::uint64_t before = counters().charged_for_time();
  cpu_->us_per_reading = 3000;
  EXPECT_EQ(ada.ask("KEYS *"), "*0|");
  EXPECT_GE(counters().charged_for_time() - before, 20);
}

TEST_F(TimeCharges, ACommandCountsByItsKeysOrByTheTimeOfAllItsParts) {
  make_spread();
  SocketClient& ada = new_user(1000);
  cpu_->us_per_reading = 1000;
  EXPECT_EQ(ada.ask("INCR n"), ":1|");
  cpu_->us_per_reading = 100;
  EXPECT_EQ(ada.ask("EXISTS " + absl::StrJoin(std::vector<std::string>(50, "n"), " ")), ":50|");
  EXPECT_EQ(counters().charged_for_time(), 0);

  cpu_->us_per_reading = 3000;
  EXPECT_EQ(ada.ask("INCR n"), ":2|");
  EXPECT_EQ(counters().charged_for_time(), 20);
  cpu_->us_per_reading = 1000;  // each page alone would be free
  EXPECT_EQ(ada.ask("KEYS *"), "*1|$1|n|");
  ASSERT_GT(node_.ring().partitions(), 1);
  EXPECT_EQ(counters().charged_for_time(), 20 + 10 * (node_.ring().partitions() - 1));
}

TEST_F(TimeCharges, ManyConnectionsOrATransactionRunNoMoreLongScriptsThanOne) {
  ASSERT_EQ(connect().ask("SET k v"), "+OK|");
  new_user(100);
  std::vector<SocketClient*> clients(10);
  for (SocketClient*& client : clients) client = &same_user();
  // The shards wait until all have been admitted.
  std::latch held(std::ssize(node_.shards().all()));
  const auto may_go_on = std::make_shared<std::latch>(1);
  for (const auto& shard : node_.shards().all())
    shard->look([&held, may_go_on](const Core&) {
      held.count_down();
      may_go_on->wait();
    });
  held.wait();
  for (SocketClient* client : clients) begin(*client, "EVAL slow 0\r\nQUIT\r\n");
  may_go_on->count_down();
  int throttled = 0;
  for (SocketClient* client : clients)
    throttled += client->read_to_end().starts_with("-THROTTLED") ? 1 : 0;
  EXPECT_EQ(throttled, 9);
  EXPECT_EQ(counters().limited(), 9);
  EXPECT_EQ(cpu_->slow_scripts, 1);

  const std::string transaction = "MULTI\r\nEVAL slow 0\r\nEVAL slow 0\r\nEXEC\r\nQUIT\r\n";
  SocketClient& limited = new_user(100);
  limited.send(transaction);
  EXPECT_THAT(limited.read_to_end(), HasSubstr("+OK\r\n-THROTTLED the script was not run"));
  EXPECT_EQ(cpu_->slow_scripts, 2);
  SocketClient unlimited = connect();
  unlimited.send(transaction);
  unlimited.read_to_end();
  EXPECT_EQ(cpu_->slow_scripts, 4);
}

TEST_F(TimeCharges, CompilingIsPaidFor) {
  const std::string load =
      "SCRIPT LOAD return(" + absl::StrJoin(std::vector<std::string>(9000, "(a)"), "and") + ")\r\n";
  SocketClient& ada = new_user(3);
  ada.send("MULTI\r\n" + load + load + "EXEC\r\nQUIT\r\n");
  EXPECT_THAT(ada.read_to_end(), testing::ContainsRegex("\\$40\r\n[0-9a-f]+\r\n-THROTTLED"));
}

TEST_F(TimeCharges, NoShardAndNoOtherConnectionWaitsForScriptsToBeLoaded) {
  SocketClient loading = connect();
  ASSERT_EQ(loading.ask("SET k 1"), "+OK|");
  const auto may_check = std::make_shared<std::latch>(1);
  scripts::on_checking_thread([may_check] { may_check->wait(); });
  loading.start("MULTI|INCR k|SCRIPT LOAD return(1)|SCRIPT LOAD return(2)|EXEC");
  SocketClient other = connect();
  while (other.ask("GET k") != "$1|2|") std::this_thread::yield();
  const std::string exists = "SCRIPT EXISTS " + sha1_of("return(1)");
  EXPECT_EQ(other.ask(exists), "*1|:0|");
  may_check->count_down();
  EXPECT_THAT(loading.answer(), HasSubstr("*3|:2|$40|" + sha1_of("return(1)") + "|$40|"));
  EXPECT_EQ(other.ask(exists), "*1|:1|");
}

}  // namespace
}  // namespace kv::time_charges_test
