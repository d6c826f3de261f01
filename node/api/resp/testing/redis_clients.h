// A Redis server with real shards in this process, and clients that speak the protocol over a socket: for tests.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "node/api/resp/server.h"
#include "node/runtime/shard/clock.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv {

class SocketClient {
 public:
  explicit SocketClient(int port) : socket_(io_) {
    socket_.connect({boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(port)});
  }

  void send(const std::string& bytes) { boost::asio::write(socket_, boost::asio::buffer(bytes)); }

  // What comes until PONG has, with line ends as "|".
  std::string ask(const std::string& lines) {
    start(lines);
    return answer();
  }
  void start(const std::string& lines) {
    send(absl::StrReplaceAll(lines, {{"|", "\r\n"}}) + "\r\nPING\r\n");
  }
  std::string answer() {
    std::string all = read_until("+PONG\r\n");
    return absl::StrReplaceAll(all.substr(0, all.size() - 7), {{"\r\n", "|"}});
  }

  // What is sent without having been asked for, up to a line that ends so.
  std::string hear(const std::string& end) {
    return absl::StrReplaceAll(read_until(end + "\r\n"), {{"\r\n", "|"}});
  }

  // As a process that has ended does it, whatever is unread. With a reset: as one that was killed, or whose machine has restarted.
  void close() { socket_.close(); }
  void end_by_reset() {
    socket_.set_option(boost::asio::socket_base::linger(true, 0));
    close();
  }
  void end_sending() { socket_.shutdown(boost::asio::socket_base::shutdown_send); }
  int local_port() const { return socket_.local_endpoint().port(); }

  // Everything, up to the end of the connection.
  std::string read_to_end() { return read_until("nothing ends so"); }

 private:
  std::string read_until(std::string_view end) {
    std::string all;
    while (!std::string_view(all).ends_with(end)) {
      char some[4096];
      boost::system::error_code error;
      const std::size_t bytes = socket_.read_some(boost::asio::buffer(some), error);
      if (error) return all;
      all.append(some, bytes);
    }
    return all;
  }

  boost::asio::io_context io_;
  boost::asio::ip::tcp::socket socket_;
};

class RedisServerTest : public testing::Test {
 protected:
  explicit RedisServerTest(std::size_t nodes = 1, const Shard::Options& options = {})
      : node_(nodes, options) {}
  // As in a node, the shards stop before the server goes: their answers call into it.
  ~RedisServerTest() override {
    server_.stop();
    node_.stop();
  }

  void start(RedisServer::Options options = {}) {
    options.address = "127.0.0.1:0";
    options.version = "1.2.3";
    const absl::Status started = server_.start(std::move(options));
    ASSERT_TRUE(started.ok()) << started;
  }
  // Before its first client: over all partitions.
  void make_spread() {
    v1::Bucket spread;
    spread.set_name(redis_database(0));
    spread.set_policy("redis");
    spread.set_spread(true);
    std::promise<int> made;
    node_.operations().buckets().create(
        spread, after_ms(monotonic_now(), 30'000),
        [&](const storage::Bucket&, const v1::Failure& why) { made.set_value(why.code()); });
    ASSERT_EQ(made.get_future().get(), 0);
  }
  SocketClient connect() { return SocketClient(server_.port()); }

  // Returns once the server has begun with a command of these.
  void begin(SocketClient& client, const std::string& commands) {
    const std::uint64_t before = server_.commands();
    client.send(commands);
    while (server_.commands() == before) std::this_thread::yield();
  }

  // Returns once so many are connected, the one that asks included.
  static void await_clients(SocketClient& client, int count) {
    const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (client.ask("INFO").find(absl::StrCat("connected_clients:", count, "|")) ==
           std::string::npos) {
      ASSERT_LT(std::chrono::steady_clock::now(), limit) << "others stay connected";
      std::this_thread::yield();
    }
  }

  PubSub pubsub_;  // the shards may use it
  ShardsInMemory node_;
  RedisServer server_{node_.shards(), node_.ring(), node_.operations().buckets(), pubsub_};
};

}  // namespace kv
