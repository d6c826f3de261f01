// Many clients that wait for the same keys: whom a change wakes, and that nothing is left behind.
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/resp/testing/redis_clients.h"

namespace kv::blocking_test {
namespace {

class Workers : public RedisServerTest {
 protected:
  void SetUp() override {
    start();
    ASSERT_EQ(connect().ask("SET database exists"), "+OK|");
  }

  // Returns once it waits.
  SocketClient& add(const std::string& command) {
    SocketClient& worker = workers_.emplace_back(server_.port());
    worker.ask("EXISTS database");
    const std::uint64_t before = server_.empty_tries();
    begin(worker, command + "\r\nPING\r\n");
    while (server_.empty_tries() == before) std::this_thread::yield();
    return worker;
  }

  std::deque<SocketClient> workers_;
};

TEST_F(Workers, AnElementWakesOneInTheOrderOfWaiting) {
  constexpr std::size_t kWorkers = 100;
  constexpr std::size_t kJobs = 30;
  SocketClient producer = connect();
  for (const auto& [wait, push] : {std::pair("BLPOP a 0", "RPUSH a "),
                                   {"BRPOP none b b 0", "LPUSH b "},
                                   {"BLMOVE c active LEFT LEFT 0", "RPUSH c "},
                                   {"BZPOPMIN d 0", "ZADD d 1 "},
                                   {"BLMPOP 0 1 e LEFT COUNT 5", "RPUSH e "}}) {
    SCOPED_TRACE(wait);
    workers_.clear();
    for (std::size_t i = 0; i < kWorkers; ++i) add(wait);
    const std::uint64_t before = server_.empty_tries();
    for (std::size_t i = 0; i < kJobs; ++i) {
      producer.ask(absl::StrCat(push, "job", i));
      ASSERT_THAT(workers_[i].answer(), testing::HasSubstr(absl::StrCat("|job", i, "|")));
    }
    // Waking all would take 2,500. A slow run adds one for each queue every two seconds.
    EXPECT_LE(server_.empty_tries() - before, 4 * kJobs);
  }
}

TEST_F(Workers, ManyElementsReachAsManyInOrder) {
  constexpr std::size_t kJobs = 20;
  for (std::size_t i = 0; i < 100; ++i) add("BLPOP jobs 0");
  std::string push = "RPUSH jobs";
  for (std::size_t i = 0; i < kJobs; ++i) absl::StrAppend(&push, " job", i);
  const std::uint64_t before = server_.empty_tries();
  SocketClient producer = connect();
  producer.ask(push);
  for (std::size_t i = 0; i < kJobs; ++i)
    ASSERT_THAT(workers_[i].answer(), testing::EndsWith(absl::StrCat("|job", i, "|")));
  EXPECT_LE(server_.empty_tries() - before, 2 * kJobs);
}

TEST_F(Workers, WhoGoesOrGivesUpPassesItsTurnOn) {
  add("BLPOP jobs 0").close();
  SocketClient& impatient = workers_.emplace_back(server_.port());
  begin(impatient, "BLPOP jobs 0.05\r\n");
  add("BLPOP jobs 0").end_by_reset();
  SocketClient& last = add("BLPOP jobs 0");
  EXPECT_EQ(impatient.ask(""), "*-1|");
  connect().ask("RPUSH jobs job");
  EXPECT_EQ(last.answer(), "*2|$4|jobs|$3|job|");
}

TEST_F(Workers, WhoTakesFromAnotherKeyOrFailsPassesItsTurnOn) {
  SocketClient& both = add("BLPOP a b 0");
  SocketClient& wrong = add("BLMOVE b database LEFT LEFT 0");
  SocketClient& last = add("BLPOP b 0");
  connect().ask("MULTI|RPUSH a 1|RPUSH b 2|EXEC");
  EXPECT_EQ(both.answer(), "*2|$1|a|$1|1|");
  EXPECT_THAT(wrong.answer(), testing::StartsWith("-WRONGTYPE"));
  EXPECT_EQ(last.answer(), "*2|$1|b|$1|2|");
}

TEST_F(Workers, AKeyOfAnotherTypeHoldsNobodyUp) {
  SocketClient& lists = add("BLPOP a b 0");
  SocketClient& ranks = add("BZPOPMIN a 0");
  SocketClient producer = connect();
  producer.ask("ZADD a 1 x 2 y");
  EXPECT_EQ(ranks.answer(), "*3|$1|a|$1|x|$1|1|");
  producer.ask("RPUSH b 1");
  EXPECT_EQ(lists.answer(), "*2|$1|b|$1|1|");
}

TEST_F(Workers, AnEntryWakesAllReadersOfAStream) {
  for (int i = 0; i < 20; ++i)
    begin(workers_.emplace_back(server_.port()), "XREAD BLOCK 0 STREAMS s 0\r\n");
  connect().ask("XADD s 1 f v");
  for (SocketClient& reader : workers_) EXPECT_THAT(reader.ask(""), testing::HasSubstr("|1-0|"));
}

}  // namespace
}  // namespace kv::blocking_test
