#include "node/api/resp/event_loops.h"

#include <deque>
#include <set>

#include "node/api/resp/testing/redis_clients.h"

namespace kv::event_loops_test {
namespace {

TEST(ActiveLoops, DoubleWhenOneIsNearlySaturated) {
  EXPECT_EQ(active_loops_for(std::vector{0.7, 0.0, 0.0}, 1), 1U);
  EXPECT_EQ(active_loops_for(std::vector{0.9, 0.0, 0.0}, 1), 2U);
  EXPECT_EQ(active_loops_for(std::vector{0.1, 0.9, 0.0}, 2), 3U);
  EXPECT_EQ(active_loops_for(std::vector{0.1, 0.9, 0.9}, 1), 1U) << "the others serve subscribers";
}

TEST(ActiveLoops, HalveWhenTheLoadFitsWithRoomToSpare) {
  EXPECT_EQ(active_loops_for(std::vector{0.4, 0.4, 0.0}, 2), 2U);
  EXPECT_EQ(active_loops_for(std::vector{0.5, 0.0, 0.5, 0.0}, 4), 4U);
  EXPECT_EQ(active_loops_for(std::vector{0.3, 0.3, 0.3}, 3), 2U);
  EXPECT_EQ(active_loops_for(std::vector{0.2, 0.2, 0.0}, 2), 1U);
  EXPECT_EQ(active_loops_for(std::vector{0.0, 0.0, 0.0}, 1), 1U);
}

TEST_F(RedisServerTest, ALightLoadGathersOnOneLoopAndSubscribersSpreadOutAgain) {
  // A connection calls this on its own thread, before it executes commands.
  const auto thread = std::make_shared<std::atomic<std::thread::id>>();
  RedisServer::Options options{.threads = 4};
  options.was_paused = [thread] {
    *thread = std::this_thread::get_id();
    return false;
  };
  start(options);
  std::deque<SocketClient> clients;
  for (int i = 0; i < 4; ++i) clients.emplace_back(server_.port());
  int count = 0;
  const auto threads_of_round = [&] {
    std::set<std::thread::id> threads;
    for (SocketClient& client : clients) {
      EXPECT_EQ(client.ask("INCR n"), absl::StrCat(":", ++count, "|"));
      threads.insert(*thread);
    }
    return threads.size();
  };
  EXPECT_EQ(threads_of_round(), 4U);
  while (threads_of_round() > 1) ASSERT_LT(count, 100'000);

  std::set<std::thread::id> of_subscribers;
  for (SocketClient& client : clients) {
    client.send("SUBSCRIBE news\r\n");
    client.hear(":1");
    client.send("SUBSCRIBE more\r\n");
    client.hear(":2");
    of_subscribers.insert(*thread);
  }
  EXPECT_EQ(of_subscribers.size(), 4U);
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
