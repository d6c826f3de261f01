// How connections end: what began before is finished, nothing begins after it, and the node can stop.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <atomic>
#include <thread>

#include "absl/strings/str_cat.h"
#include "node/api/resp/testing/redis_clients.h"

namespace kv::ends_test {
namespace {

using testing::StartsWith;

// ---- Whose client has gone ------------------------------------------------------------------------------------------

TEST_F(RedisServerTest, AJobIsNotGivenToAClientThatHasGoneWithSomethingUnread) {
  start();
  SocketClient other = connect();
  {
    SocketClient gone = connect();
    begin(gone, "BLPOP jobs 0\r\n");
    gone.send("QUIT\r\n");
    gone.close();
  }
  other.ask("RPUSH jobs job");
  await_clients(other, 1);
  EXPECT_EQ(other.ask("LRANGE jobs 0 -1"), "*1|$3|job|");
}

TEST_F(RedisServerTest, AJobIsNotGivenToAClientWhoseConnectionWasReset) {
  start();
  SocketClient other = connect();
  {
    SocketClient gone = connect();
    begin(gone, "BLPOP jobs 0\r\n");
    gone.end_by_reset();
  }
  other.ask("RPUSH jobs job");
  await_clients(other, 1);
  EXPECT_EQ(other.ask("LRANGE jobs 0 -1"), "*1|$3|job|");
}

TEST_F(RedisServerTest, WhatIsTakenWhileTheClientGoesIsPutBackWhereItWas) {
  start();
  SocketClient other = connect();
  other.ask("RPUSH jobs 1 2 3|ZADD ranks 1 a 2 b");
  for (const char* command : {"BLPOP jobs 0", "BRPOP jobs 0", "BLMPOP 0 1 jobs LEFT COUNT 2",
                              "BLMPOP 0 1 jobs RIGHT COUNT 2", "BZPOPMIN ranks 0",
                              "BZPOPMAX ranks 0", "BZMPOP 0 1 ranks MIN COUNT 2"}) {
    SocketClient gone = connect();
    node_.engine().commits().hold();
    gone.send(absl::StrCat(command, "\r\n"));
    node_.engine().commits().await_waiting();
    gone.close();
    node_.engine().commits().open();
    await_clients(other, 1);
    EXPECT_EQ(other.ask("LRANGE jobs 0 -1|ZRANGE ranks 0 -1 WITHSCORES"),
              "*3|$1|1|$1|2|$1|3|*4|$1|a|$1|1|$1|b|$1|2|")
        << command;
  }
}

// What lay in the socket meanwhile may be old: its client may have gone to another node with it.
TEST_F(RedisServerTest, AfterAProcessPauseNothingBeginsForWhoHasGone) {
  std::atomic<bool> was_paused = false;
  start({.was_paused = [&] { return was_paused.load(); }});
  for (const char* key : {"served", "old"}) {
    SocketClient gone = connect();
    node_.engine().commits().hold();
    gone.send("SET first 1\r\n");
    node_.engine().commits().await_waiting();
    gone.send(absl::StrCat("SET ", key, " 1\r\n"));
    gone.end_sending();
    was_paused = std::string_view(key) == "old";
    node_.engine().commits().open();
    gone.read_to_end();
  }
  EXPECT_EQ(connect().ask("EXISTS served|EXISTS old"), ":1|:0|");
}

TEST_F(RedisServerTest, ASilentClientIsAskedWhetherItIsThereAsRedisDoesIt) {
  start();
  SocketClient client = connect();
  client.ask("PING");
  int found = 0;
  for (int fd = 0; fd < 1024; ++fd) {  // the server's end is in this process
    sockaddr_in peer{};
    socklen_t size = sizeof peer;
    if (getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0 ||
        ntohs(peer.sin_port) != client.local_port())
      continue;
    const auto option = [&](int level, int name) {
      int value = 0;
      socklen_t bytes = sizeof value;
      EXPECT_EQ(getsockopt(fd, level, name, &value, &bytes), 0);
      return value;
    };
    EXPECT_EQ(option(SOL_SOCKET, SO_KEEPALIVE), 1);
    EXPECT_EQ(option(IPPROTO_TCP, TCP_KEEPIDLE), 300);
    EXPECT_EQ(option(IPPROTO_TCP, TCP_KEEPINTVL), 100);
    EXPECT_EQ(option(IPPROTO_TCP, TCP_KEEPCNT), 3);
    ++found;
  }
  EXPECT_EQ(found, 1);
}

// ---- Who is no Redis client ------------------------------------------------------------------------------------------

TEST_F(RedisServerTest, WhatAWebPageSendsIsNotExecuted) {
  start();
  SocketClient other = connect();
  SocketClient post = connect();
  post.send("POST / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\nSET k v\r\n");
  EXPECT_EQ(post.read_to_end(), "");
  SocketClient put = connect();
  put.send("PUT / HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9\r\n\r\nSET k v\r\n");
  EXPECT_THAT(put.read_to_end(), StartsWith("-ERR unknown command 'PUT'"));
  SocketClient as_list = connect();
  as_list.send("*1\r\n$4\r\npost\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n");
  EXPECT_EQ(as_list.read_to_end(), "");
  EXPECT_EQ(other.ask("EXISTS k"), ":0|");
}

// ---- The end ----------------------------------------------------------------------------------------------------------

TEST_F(RedisServerTest, AfterTheEndOfAConnectionNothingBegins) {
  start();
  SocketClient other = connect();
  SocketClient client = connect();
  begin(client, "BLPOP none 0\r\nSUBSCRIBE news\r\nSET k v\r\n");
  server_.stop();
  EXPECT_EQ(pubsub_.deliver("news", "hello"), 0U);
  RedisServer next(node_.shards(), node_.ring(), node_.operations().buckets(), pubsub_);
  ASSERT_TRUE(next.start({.address = "127.0.0.1:0"}).ok());
  EXPECT_EQ(SocketClient(next.port()).ask("EXISTS k"), ":0|");
}

// However many keys there are, only those whose turn it is are still deleted.
TEST_F(RedisServerTest, WhatHasManyPartsDoesNotKeepTheServerFromStopping) {
  start({.threads = 2});
  make_spread();
  const int port = server_.port();
  SocketClient client = connect();
  for (int i = 0; i < 60; ++i) {
    std::string some = "MSET";
    for (int k = 0; k < 50; ++k) absl::StrAppend(&some, " k", i, ":", k, " v");
    EXPECT_EQ(client.ask(some), "+OK|");
  }
  node_.engine().commits().hold();
  client.send("FLUSHDB\r\n");
  node_.engine().commits().await_waiting();
  std::thread stopping([&] { server_.stop(); });
  try {
    while (true) SocketClient late(port);
  } catch (const boost::system::system_error&) {  // nobody listens any more
  }
  node_.engine().commits().open();
  stopping.join();
  RedisServer next(node_.shards(), node_.ring(), node_.operations().buckets(), pubsub_);
  ASSERT_TRUE(next.start({.address = "127.0.0.1:0"}).ok());
  EXPECT_NE(SocketClient(next.port()).ask("DBSIZE"), ":0|");
}

TEST_F(RedisServerTest, StopsWhileClientsConnect) {
  // Or a server asks the shards at its start, and may be gone when they answer.
  pubsub_.note_nobody_listened();
  for (int i = 0; i < 200; ++i) {
    RedisServer server(node_.shards(), node_.ring(), node_.operations().buckets(), pubsub_);
    ASSERT_TRUE(server.start({.address = "127.0.0.1:0", .threads = 2}).ok());
    const int port = server.port();
    std::atomic<bool> is_over{false};
    std::thread clients([&] {
      std::vector<std::unique_ptr<SocketClient>> connected;
      while (!is_over && connected.size() < 100) {
        try {
          connected.push_back(std::make_unique<SocketClient>(port));
        } catch (const boost::system::system_error&) {
          break;  // nobody listens any more
        }
      }
      while (!is_over) std::this_thread::yield();
    });
    std::this_thread::yield();
    server.stop();
    is_over = true;
    clients.join();
  }
}

}  // namespace
}  // namespace kv::ends_test
