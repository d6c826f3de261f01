// How much memory a node takes, whatever its clients send: docs/operating.md has the budget.
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <sstream>

#include "jepsen-style-tests/process/harness/cluster.h"
#include "jepsen-style-tests/process/harness/idle_clients.h"

namespace kv::e2e::memory_test {
namespace {

constexpr std::uint64_t kMib = 1 << 20;

std::uint64_t mib_in_status(Process& process, const std::string& name) {
  std::istringstream status(read_file("/proc/" + std::to_string(process.pid()) + "/status"));
  for (std::string line; std::getline(status, line);)
    if (line.starts_with(name + ":"))
      return std::stoull(line.substr(name.size() + 1)) * 1024 / kMib;
  return UINT64_MAX;
}

// The most that the process has had at once.
std::uint64_t peak_mib(Process& process) { return mib_in_status(process, "VmHWM"); }

constexpr int kClients = 48;

// Each stores 4 MiB at n1, all at the same moment.
void send_from_many(const DirectCluster& cluster) {
  const std::string file = cluster.dir() / "value";
  write_file(file, std::string(4 * kMib, 'x'));
  std::vector<std::unique_ptr<Process>> clients;
  clients.reserve(kClients);
  for (int i = 0; i < kClients; ++i)
    clients.push_back(std::make_unique<Process>(
        cluster.at("n1").command({"--timeout", "20s", "put", std::to_string(i), "--file", file})));
  // On a slow machine not all are stored in time. They have been sent all the same.
  for (const auto& client : clients) ASSERT_TRUE(client->wait().has_value());
  EXPECT_GT(peak_mib(cluster.process("n1")), 100U) << "the values were there";
}

TEST(Memory, ManyClientsThatWriteLargeValuesAtOnceStayNearTheBudget) {
  const DirectCluster cluster(
      {.settings = std::string(kPatient) + "[limits]\nmemory_bytes = \"512MiB\"\n"});
  send_from_many(cluster);
  EXPECT_EQ(cluster.status_of("n1").at("memory_budget_bytes"), 512 * kMib);
  // The manual asks for a container of 4/3 of it. Without the limits it was a gigabyte.
  for (const Node& node : cluster.nodes())
    EXPECT_LT(peak_mib(cluster.process(node.id)), 512U * 4 / 3) << node.id;
}

// With an eighth of the usual limits. Without that for what is being sent it was 590 MiB.
TEST(Memory, WhatClientsSendAtOnceIsBounded) {
  const DirectCluster cluster(
      {.settings = std::string(kPatient) + "[limits]\nmax_pending_bytes = \"8MiB\"\n"});
  send_from_many(cluster);
  for (const Node& node : cluster.nodes())
    EXPECT_LT(peak_mib(cluster.process(node.id)), 400U) << node.id;
}

// One connection to the port for Redis clients.
class RawClient {
 public:
  explicit RawClient(const Node& node) : socket_(node.redis, 1) {
    const timeval patience{.tv_sec = 60, .tv_usec = 0};
    ::setsockopt(socket_.last(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  }
  bool send(const std::string& bytes) const {
    return ::send(socket_.last(), bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes);
  }
  // Reads until `text` has come, or the connection has ended.
  bool hears(const std::string& text) const {
    std::string all;
    for (char byte = 0; !all.ends_with(text); all += byte)
      if (const ssize_t got = ::recv(socket_.last(), &byte, 1, 0); got != 1) {
        EXPECT_EQ(got, 0) << "it has not ended either";
        return false;
      }
    return true;
  }

 private:
  const IdleClients socket_;
};

TEST(Memory, AnEndlessTransactionIsEndedAndItsMemoryReturnsToTheKernel) {
  const DirectCluster cluster(
      {.nodes = 1, .settings = "[limits]\nmemory_bytes = \"1GiB\"\n", .with_redis = true});
  Process& node = cluster.process("n1");
  const std::uint64_t before = mib_in_status(node, "RssAnon");
  const RawClient client(cluster.node("n1"));
  client.send("CLIENT SETNAME hog\r\nMULTI\r\n");
  const std::string echo = "*2\r\n$4\r\nECHO\r\n$500000\r\n" + std::string(500'000, 'x') + "\r\n";
  for (int sent = 0; client.send(echo);) ASSERT_LT(++sent, 2000);
  EXPECT_GT(peak_mib(node), 300U);
  EXPECT_NE(cluster.log("n1").find("name hog), which holds"), std::string::npos);
  EXPECT_TRUE(eventually([&] { return mib_in_status(node, "RssAnon") < before + 40; }));
}

TEST(Subscribers, OneThatHasMissedAMessageOfAnotherNodeIsDisconnected) {
  DirectCluster cluster({.with_redis = true});
  cluster.await_connected();
  const RawClient publisher(cluster.node("n1"));
  const RawClient subscriber(cluster.node("n2"));
  subscriber.send("SUBSCRIBE news\r\n");
  ASSERT_TRUE(subscriber.hears(":1\r\n"));
  const auto pause_while = [&](const std::string& commands) {
    cluster.pause("n2");
    cluster.await_unheard("n1", "n2");
    publisher.send(commands + "PING\r\n");
    EXPECT_TRUE(publisher.hears("+PONG\r\n"));
    cluster.resume("n2");
    cluster.await_connected();
  };
  pause_while("");
  publisher.send("PUBLISH news first\r\n");
  EXPECT_TRUE(subscriber.hears("first\r\n")) << "it has missed nothing";
  pause_while("PUBLISH news lost\r\n");
  EXPECT_FALSE(subscriber.hears("lost\r\n"));
}

}  // namespace
}  // namespace kv::e2e::memory_test
