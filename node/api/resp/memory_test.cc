// What Redis clients make a node hold, and what happens when that is too much.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <list>
#include <thread>

#include "node/api/resp/testing/redis_clients.h"

namespace kv::memory_test {
namespace {

// A base, so that the budget outlives the server.
struct WithBudget {
  std::optional<MemoryBudget> budget_;
};

class RedisMemory : public WithBudget, public RedisServerTest {
 protected:
  static constexpr std::size_t kMegabyte = 1'000'000;
  static constexpr std::chrono::hours kEndless{1};

  void start_with(std::size_t bytes, std::chrono::milliseconds patience = kEndless,
                  RedisServer::Options options = {}) {
    budget_.emplace(MemoryBudget::Options{.client_bytes = bytes, .patience = patience});
    budget_->start();
    options.memory = &*budget_;
    const bool is_open = options.password.empty();
    start(std::move(options));
    // The slow log is charged too, and outlasts the clients.
    if (is_open) {
      ASSERT_EQ(connect().ask("CONFIG SET slowlog-log-slower-than -1"), "+OK|");
    }
  }

  static std::string encoded(const std::vector<std::string>& words) {
    std::string bytes = absl::StrCat("*", words.size(), "\r\n");
    for (const std::string& word : words)
      absl::StrAppend(&bytes, "$", word.size(), "\r\n", word, "\r\n");
    return bytes;
  }
  static std::string ask_with(SocketClient& client, const std::vector<std::string>& words) {
    client.send(encoded(words));
    return client.ask("");
  }
  template <typename Holds>
  static bool comes_true(const Holds& holds) {
    const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!holds() && std::chrono::steady_clock::now() < limit) std::this_thread::yield();
    return holds();
  }
  // Sends what `next` makes, until the node ends the connection.
  template <typename Next>
  static bool is_disconnected_by(SocketClient& client, const Next& next) {
    try {
      for (int i = 0; i < 30'000; ++i) client.send(next(i));
    } catch (const boost::system::system_error&) {
      return true;
    }
    return false;
  }
  SocketClient& subscriber(const std::string& command) {
    SocketClient& client = clients_.emplace_back(server_.port());
    client.send(command + "\r\n");
    client.hear(":1");
    return client;
  }

  std::list<SocketClient> clients_;
};

TEST_F(RedisMemory, SubscribersShareAMessageAndGetItWholeAndBeforeALaterAnswer) {
  start_with(1000 * kMegabyte);
  for (int i = 0; i < 5; ++i) subscriber("SUBSCRIBE news");
  SocketClient publisher = connect();
  std::string expected;
  for (int i = 0; i < 30; ++i) {
    const std::string text(kMegabyte, static_cast<char>('A' + i));
    ASSERT_EQ(ask_with(publisher, {"PUBLISH", "news", text}), ":5|");
    expected += encoded({"message", "news", text});
  }
  EXPECT_GT(budget_->used(MemoryKind::kMessages), 10 * kMegabyte) << "beside the kernel's buffers";
  EXPECT_LT(budget_->used(), 35 * kMegabyte);
  EXPECT_THAT(publisher.ask("INFO memory"), testing::ContainsRegex("charged_messages:[0-9]{8}\\|"));
  for (SocketClient& client : clients_) {
    client.send("QUIT\r\n");
    EXPECT_TRUE(client.read_to_end() == expected + "+OK\r\n");
  }
  EXPECT_TRUE(comes_true([&] { return budget_->used() == 0; }));
}

TEST_F(RedisMemory, SubscribersThatDoNotReadAreDisconnectedAndOthersStay) {
  start_with(8 * kMegabyte);
  SocketClient& other = subscriber("SUBSCRIBE other");
  for (int i = 0; i < 5; ++i) subscriber(i % 2 == 0 ? "SUBSCRIBE news" : "PSUBSCRIBE n*");
  SocketClient publisher = connect();
  const std::string text(100'000, 'x');
  int published = 0;
  while (ask_with(publisher, {"PUBLISH", "news", text}) != ":0|") ASSERT_LT(++published, 5000);
  EXPECT_EQ(budget_->disconnected(), 5U);
  EXPECT_EQ(publisher.ask("PUBLISH other still"), ":1|");
  EXPECT_EQ(other.hear("still"), "*3|$7|message|$5|other|$5|still|");
}

TEST_F(RedisMemory, ASubscriberThatMayHaveMissedAMessageIsDisconnected) {
  start();
  SocketClient& of_news = subscriber("SUBSCRIBE news");
  SocketClient& of_events = subscriber("SUBSCRIBE __keyevent@0__:expired");
  SocketClient publisher = connect();
  pubsub_.note_missed(PublicationKind::kKeyEvent);
  EXPECT_EQ(of_events.read_to_end(), "");
  EXPECT_EQ(publisher.ask("PUBLISH news still"), ":1|");
  of_news.hear("still");
  pubsub_.note_missed(PublicationKind::kMessage);
  EXPECT_EQ(of_news.read_to_end(), "");
  EXPECT_EQ(publisher.ask("ECHO a"), "$1|a|");
}

TEST_F(RedisMemory, NoListOfAClientGrowsBeyondTheBudget) {
  start_with(4 * kMegabyte);
  SocketClient other = connect();
  EXPECT_EQ(other.ask("SET k 1"), "+OK|");
  other.send("MULTI\r\nINCR k\r\n");
  std::uint64_t ended = 0;
  for (const std::string command : {"GET", "WATCH", "SUBSCRIBE"}) {
    SocketClient client = connect();
    client.send(command == "GET" ? "MULTI\r\n" : "");
    EXPECT_TRUE(is_disconnected_by(client, [&](int i) {
      return encoded({command, absl::StrCat(i, std::string(4000, 'x'))});
    })) << command;
    EXPECT_EQ(budget_->disconnected(), ++ended);
    EXPECT_TRUE(comes_true([&] { return budget_->used() == 0; }));
  }
  EXPECT_EQ(other.ask("EXEC"), "+OK|+QUEUED|*1|:2|");
}

TEST_F(RedisMemory, WhatAClientGivesUpIsNoLongerCharged) {
  start_with(100 * kMegabyte);
  SocketClient client = connect();
  const std::string large(100'000, 'x');
  for (const char* end : {"EXEC", "DISCARD", "RESET"}) {
    client.send("MULTI\r\n" + encoded({"SET", "k", large}));
    client.hear("+QUEUED");
    EXPECT_GT(budget_->used(MemoryKind::kTransactions), 0U);
    client.ask(end);
    EXPECT_EQ(budget_->used(MemoryKind::kTransactions), 0U) << end;
  }
  client.ask("HELLO 3");
  ask_with(client, {"SUBSCRIBE", "small", large});
  EXPECT_GT(budget_->used(MemoryKind::kSubscriptions), 0U);
  ask_with(client, {"UNSUBSCRIBE", large});
  EXPECT_EQ(budget_->used(MemoryKind::kSubscriptions), 0U);
}

TEST_F(RedisMemory, OldScriptsMakeRoom) {
  start_with(8 * kMegabyte);
  SocketClient client = connect();
  const std::string exists = "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
  client.ask("EVAL \"return 1\" 0");
  EXPECT_EQ(client.ask(exists), "*1|:1|");
  for (int i = 0; i < 20; ++i)
    ask_with(client, {"EVAL", absl::StrCat("--", i, std::string(100'000, 'x')), "0"});
  EXPECT_EQ(client.ask(exists), "*1|:0|");
  EXPECT_TRUE(comes_true([&] { return budget_->used(MemoryKind::kScripts) > kMegabyte / 2; }));
  EXPECT_LE(budget_->used(MemoryKind::kScripts), kMegabyte + 101'000);
}

// Each client would have the node hold more than it may for all of them.
TEST_F(RedisMemory, ClientsWithLargeCommandsTakeTurns) {
  start_with(kMegabyte);
  std::string value;
  value.resize(40 * kMegabyte, 'x');  // more than the buffers of a connection
  const std::string set = encoded({"SET", "k", value});
  SocketClient first = connect();
  SocketClient second = connect();
  first.send(set.substr(0, 25 * kMegabyte));  // has been read, but for what the buffers hold
  std::atomic<bool> is_sent = false;
  std::thread sending([&] {
    second.send(set);
    is_sent = true;
  });
  EXPECT_TRUE(comes_true([&] { return budget_->slowed() > 0; }));
  EXPECT_EQ(connect().ask("SET small v|GET small"), "+OK|$1|v|") << "others are served meanwhile";
  EXPECT_FALSE(is_sent);
  first.send(set.substr(25 * kMegabyte));
  EXPECT_THAT(first.ask(""), testing::StartsWith("-ERR")) << "too long, which only the end shows";
  sending.join();
  EXPECT_THAT(second.ask(""), testing::StartsWith("-ERR"));
  EXPECT_EQ(budget_->disconnected(), 0U);
}

TEST_F(RedisMemory, AClientThatNeverReadsIsDisconnected) {
  start_with(4 * kMegabyte, std::chrono::milliseconds(100));
  SocketClient client = connect();
  const std::string echo = encoded({"ECHO", std::string(200'000, 'x')});
  EXPECT_TRUE(is_disconnected_by(client, [&](int) -> const std::string& { return echo; }));
  EXPECT_EQ(connect().ask("ECHO a"), "$1|a|");
}

TEST_F(RedisMemory, CommandsThatAreNeverFinishedKeepNoLargeWriteOut) {
  start_with(2 * kMegabyte, std::chrono::milliseconds(500));
  const std::string set = encoded({"SET", "k", std::string(300'000, 'x')});
  for (int i = 0; i < 20; ++i) clients_.emplace_back(server_.port()).send(set.substr(0, 100'000));
  EXPECT_TRUE(comes_true([&] { return budget_->is_short(); }));
  SocketClient client = connect();
  client.send(set);
  EXPECT_EQ(client.ask(""), "+OK|");
}

TEST_F(RedisMemory, ClientsWithoutALoginHaveNoShare) {
  start_with(8 * kMegabyte, kEndless, {.password = "secret", .login_time = kEndless});
  const std::string word = "$16000\r\n" + std::string(16'000, 'x') + "\r\n";
  for (int i = 0; i < 100; ++i) {
    SocketClient& stranger = clients_.emplace_back(server_.port());
    try {
      stranger.send(absl::StrCat("*10\r\n", word, word, word, word, word, word, word, word, word));
    } catch (const boost::system::system_error&) {  // it has been disconnected already
    }
  }
  EXPECT_TRUE(comes_true([&] { return budget_->disconnected() >= 30; }));
  EXPECT_EQ(budget_->used(), 0U);
  SocketClient client = connect();
  client.send("AUTH secret\r\n");
  EXPECT_EQ(ask_with(client, {"SET", "k", std::string(kMegabyte, 'x')}), "+OK|+OK|");
  EXPECT_EQ(budget_->slowed(), 0U);
}

TEST_F(RedisMemory, AClientThatDoesNotLogInIsDisconnected) {
  start({.password = "secret", .login_time = std::chrono::seconds(2)});
  SocketClient user = connect();
  SocketClient leaving = connect();
  user.send("AUTH secret\r\n");
  leaving.send("AUTH secret\r\nRESET\r\n");
  SocketClient silent = connect();
  SocketClient wrong = connect();
  wrong.send("AUTH guess\r\n");
  EXPECT_EQ(silent.read_to_end(), "");
  EXPECT_THAT(wrong.read_to_end(), testing::StartsWith("-WRONGPASS"));
  EXPECT_EQ(leaving.read_to_end(), "+OK\r\n+RESET\r\n");
  EXPECT_EQ(user.ask("ECHO a"), "+OK|$1|a|");
}

}  // namespace
}  // namespace kv::memory_test
