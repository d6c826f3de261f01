#include "node/api/resp/event_loops.h"

#include <deque>

#include "node/api/resp/testing/redis_clients.h"

namespace kv::event_loops_test {
namespace {

TEST(ActiveLoops, DoubleWhenOneIsNearlySaturated) {
  EXPECT_EQ(active_loops_for(std::vector{0.7, 0.0, 0.0}, 1), 1U);
  EXPECT_EQ(active_loops_for(std::vector{0.8, 0.0, 0.0}, 1), 2U);
  EXPECT_EQ(active_loops_for(std::vector{0.1, 0.8, 0.0}, 2), 3U);
  EXPECT_EQ(active_loops_for(std::vector{0.1, 0.9, 0.9}, 1), 1U) << "the others serve subscribers";
}

TEST(ActiveLoops, HalveWhenTheLoadFitsWithRoomToSpare) {
  EXPECT_EQ(active_loops_for(std::vector{0.4, 0.4, 0.0}, 2), 2U);
  EXPECT_EQ(active_loops_for(std::vector{0.3, 0.3, 0.3}, 3), 2U);
  EXPECT_EQ(active_loops_for(std::vector{0.2, 0.2, 0.0}, 2), 1U);
  EXPECT_EQ(active_loops_for(std::vector{0.0, 0.0, 0.0}, 1), 1U);
}

// Three of the four connections begin on a loop that is not active.
TEST_F(RedisServerTest, AConnectionThatMovesToAnotherLoopKeepsWorking) {
  start({.threads = 4});
  std::deque<SocketClient> clients;
  for (int i = 0; i < 4; ++i) clients.emplace_back(server_.port());
  int count = 0;
  for (int round = 0; round < 100; ++round)
    for (SocketClient& client : clients)
      ASSERT_EQ(client.ask("INCR n"), absl::StrCat(":", ++count, "|"));

  for (SocketClient& client : clients) {
    client.send("SUBSCRIBE news\r\n");
    client.hear(":1");
  }
  SocketClient other = connect();
  EXPECT_EQ(other.ask("PUBLISH news hello"), ":4|");
  for (SocketClient& client : clients)
    EXPECT_THAT(client.hear("hello"), testing::EndsWith("hello|"));
  clients.pop_front();
  await_clients(other, 4);
  server_.stop();
  for (SocketClient& client : clients) EXPECT_EQ(client.read_to_end(), "");
}

}  // namespace
}  // namespace kv::event_loops_test
