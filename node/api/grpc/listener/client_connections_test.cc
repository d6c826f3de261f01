#include "node/api/grpc/listener/client_connections.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <list>

#include "absl/strings/str_cat.h"
#include "kv/v1/kv.grpc.pb.h"
#include "node/api/grpc/key_value_service.h"
#include "node/api/grpc/listener/listener.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv::client_connections_test {
namespace {

// A client of HTTP/2 that does what no library does: it stops in the midst of a call.
class HaltingClient {
 public:
  explicit HaltingClient(int port) : socket_(io_) {
    socket_.connect({boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(port)});
    write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    send(kSettings, 0, 0, "");
  }

  // All but the last byte.
  void begin_put(std::uint32_t bytes) {
    call("kv.v1.KeyValue/Put",
         absl::StrCat(std::string(1, '\0'), number(bytes), std::string(bytes - 1, 'x')), 0);
  }
  // It never widens its windows, so the response waits at the node.
  void get(const std::string& key) {
    v1::GetRequest request;
    request.set_key(key);
    const std::string body = request.SerializeAsString();
    call("kv.v1.KeyValue/Get",
         absl::StrCat(std::string(1, '\0'), number(static_cast<std::uint32_t>(body.size())), body),
         kEnd);
  }
  void cancel_last() { send(kReset, 0, stream_, number(8)); }
  // Returns when it is answered.
  void check_health() {
    call("grpc.health.v1.Health/Check", std::string(5, '\0'), kEnd);
    while (!error_ && answered_ != stream_) receive();
  }
  void await_end() {
    while (!error_) receive();
  }

 private:
  enum Type : char { kData = 0, kHeaders = 1, kReset = 3, kSettings = 4, kPing = 6, kWindow = 8 };
  static constexpr char kEnd = 1;  // of a stream; in settings and pings, an acknowledgement
  static constexpr char kEndOfHeaders = 4;
  static constexpr std::int64_t kFirstWindow = 65'535;

  static std::string number(std::uint32_t n) {
    return {static_cast<char>(n >> 24), static_cast<char>(n >> 16), static_cast<char>(n >> 8),
            static_cast<char>(n)};
  }
  static std::uint32_t number_in(std::string_view bytes) {
    std::uint32_t n = 0;
    for (const char byte : bytes) n = n << 8 | static_cast<unsigned char>(byte);
    return n;
  }

  void call(const std::string& method, std::string_view body, char last_flags) {
    stream_ += stream_ == 0 ? 1 : 2;
    stream_window_ = 0;
    std::string headers;
    const auto add = [&](const std::string& name, const std::string& value) {
      headers += std::string(1, '\0') + static_cast<char>(name.size()) + name +
                 static_cast<char>(value.size()) + value;
    };
    add(":method", "POST");
    add(":scheme", "http");
    add(":path", "/" + method);
    add(":authority", "n1");
    add("content-type", "application/grpc");
    add("te", "trailers");
    // Large gets take turns, on a busy machine for longer than the default timeout.
    if (method.ends_with("/Get")) add("grpc-timeout", "50S");
    send(kHeaders, kEndOfHeaders, stream_, headers);
    while (!body.empty() && !error_) {
      const std::int64_t most =
          std::min({window_, initial_window_ + stream_window_, std::int64_t{16'384}});
      if (most <= 0) {
        receive();
        continue;
      }
      const std::string_view part = body.substr(0, static_cast<std::size_t>(most));
      body.remove_prefix(part.size());
      window_ -= std::ssize(part);
      stream_window_ -= std::ssize(part);
      send(kData, body.empty() ? last_flags : '\0', stream_, part);
    }
  }

  void write(const std::string& bytes) {
    if (!error_) boost::asio::write(socket_, boost::asio::buffer(bytes), error_);
  }
  void send(char type, char flags, std::uint32_t stream, std::string_view payload) {
    write(number(static_cast<std::uint32_t>(payload.size())).substr(1) + type + flags +
          number(stream) + std::string(payload));
  }
  std::string read(std::size_t bytes) {
    std::string got(bytes, '\0');
    if (!error_) boost::asio::read(socket_, boost::asio::buffer(got), error_);
    return got;
  }
  void receive() {
    const std::string head = read(9);
    const std::string payload = read(number_in(head.substr(0, 3)));
    const std::uint32_t stream = number_in(head.substr(5));
    if (head[3] == kData) answered_ = stream;
    if (head[3] == kWindow && stream == 0) window_ += number_in(payload);
    if (head[3] == kWindow && stream != 0 && stream == stream_)
      stream_window_ += number_in(payload);
    if (head[4] == kEnd) return;
    if (head[3] == kPing) send(kPing, kEnd, 0, payload);
    if (head[3] != kSettings) return;
    for (std::size_t at = 0; at < payload.size(); at += 6)
      if (number_in(payload.substr(at, 2)) == 4)
        initial_window_ = number_in(payload.substr(at + 2, 4));
    send(kSettings, kEnd, 0, "");
  }

  boost::asio::io_context io_;
  boost::asio::ip::tcp::socket socket_;
  boost::system::error_code error_;
  std::uint32_t stream_ = 0;
  std::uint32_t answered_ = 0;  // that stream
  std::int64_t window_ = kFirstWindow;
  std::int64_t initial_window_ = kFirstWindow;
  std::int64_t stream_window_ = 0;  // beside the initial one
};

class GrpcMemory : public testing::Test {
 protected:
  static constexpr std::uint32_t kLarge = 4'000'000;

  ~GrpcMemory() override { shards_.watch_hub().stop(); }

  void start(ClientConnections::Options clients = {}) {
    budget_.start();
    clients.memory = &budget_;
    ASSERT_TRUE(listener_
                    .start({.address = "127.0.0.1:0",
                            .netns = "",
                            .max_message_bytes = 16 << 20,
                            .clients = clients},
                           {&service_})
                    .ok());
  }
  // With a connection of its own.
  std::unique_ptr<v1::KeyValue::Stub> connect() const {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    return v1::KeyValue::NewStub(
        grpc::CreateCustomChannel(absl::StrCat("127.0.0.1:", listener_.port()),
                                  grpc::InsecureChannelCredentials(), arguments));
  }
  static bool put(v1::KeyValue::Stub& stub, const std::string& key, std::size_t bytes) {
    v1::PutRequest request;
    request.set_key(key);
    request.set_value(std::string(bytes, 'x'));
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(50));
    v1::WriteResponse response;
    return stub.Put(&context, request, &response).ok();
  }
  template <typename Holds>
  static bool comes_true(const Holds& holds) {
    const auto limit = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!holds() && std::chrono::steady_clock::now() < limit) std::this_thread::yield();
    return holds();
  }

  struct IdleWatcher {
    explicit IdleWatcher(std::unique_ptr<v1::KeyValue::Stub> own) : stub(std::move(own)) {
      v1::WatchRequest request;
      request.set_key("watched");
      reader = stub->Watch(&context, request);
      EXPECT_TRUE(reader->Read(&message));
    }
    bool sees_a_change() {
      while (reader->Read(&message))
        if (message.events_size() > 0) return true;
      return false;
    }

    std::unique_ptr<v1::KeyValue::Stub> stub;
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientReader<v1::WatchResponse>> reader;
    v1::WatchResponse message;
  };

  MemoryBudget budget_{{.client_bytes = 32 << 20}};
  ShardsInMemory shards_{1, {}, {}};
  RequestMeter meter_;
  const Admission admission_{meter_};
  KeyValueService service_{admission_, shards_.operations(), shards_.watching()};
  Listener listener_;
};

TEST_F(GrpcMemory, UnfinishedPutsCostTheirSendersTheConnectionAndNoWatcherItsWatch) {
  start();
  std::list<IdleWatcher> watchers;
  for (int i = 0; i < 20; ++i) watchers.emplace_back(connect());
  std::list<HaltingClient> senders;
  for (int i = 0; i < 12; ++i) senders.emplace_back(listener_.port()).begin_put(kLarge);
  EXPECT_TRUE(comes_true([&] { return budget_.disconnected() >= 3; }));
  HaltingClient one_for_all(listener_.port());
  for (int i = 0; i < 12; ++i) one_for_all.begin_put(kLarge);
  one_for_all.await_end();
  ASSERT_TRUE(put(*connect(), "watched", 1));
  for (IdleWatcher& watcher : watchers) EXPECT_TRUE(watcher.sees_a_change());
  senders.clear();
  EXPECT_TRUE(comes_true([&] { return budget_.used() == 0; }));
}

TEST_F(GrpcMemory, FinishedRequestsAreNotCharged) {
  start();
  const auto stub = connect();
  for (int i = 0; i < 15; ++i) ASSERT_TRUE(put(*stub, "k", kLarge));
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(put(*stub, "k", 1000));
  EXPECT_TRUE(comes_true([&] { return budget_.used() == 0; }));
  EXPECT_EQ(budget_.disconnected(), 0U);
}

TEST_F(GrpcMemory, ACancelledPutIsNoLongerChargedAndHidesNoOther) {
  start();
  HaltingClient client(listener_.port());
  for (const std::uint32_t bytes : {kLarge, kLarge / 10}) {
    client.begin_put(bytes);
    EXPECT_TRUE(comes_true([&] { return budget_.used() > bytes / 2; }));
    client.cancel_last();
    EXPECT_TRUE(comes_true([&] { return budget_.used() == 0; }));
  }
  client.check_health();
  EXPECT_EQ(budget_.disconnected(), 0U);
  for (int i = 0; i < 12; ++i) {
    client.begin_put(kLarge);
    client.begin_put(10);
    client.cancel_last();
  }
  EXPECT_TRUE(comes_true([&] { return budget_.disconnected() == 1; }));
}

TEST_F(GrpcMemory, HealthChecksAreAnsweredWhileTheOnlyThreadHangsOnTheDisk) {
  start();
  const auto stub = connect();
  ASSERT_TRUE(put(*stub, "k", 1));
  shards_.engine().commits().hold();
  const std::jthread writer([&] { EXPECT_TRUE(put(*stub, "k", 1)); });
  shards_.engine().commits().await_waiting();
  HaltingClient(listener_.port()).check_health();
  shards_.engine().commits().open();
}

TEST_F(GrpcMemory, AHealthCheckGivesNoShare) {
  start({.requires_login = [] { return true; }});
  HaltingClient balancer(listener_.port());
  balancer.check_health();
  balancer.begin_put(kLarge);
  EXPECT_TRUE(comes_true([&] { return budget_.used(MemoryKind::kWithoutLogin) > kLarge / 2; }));
  EXPECT_EQ(budget_.used(), 0U);
}

TEST_F(GrpcMemory, AClientThatReadsNoResponsesIsDisconnected) {
  start();
  ASSERT_TRUE(put(*connect(), "k", kLarge));
  HaltingClient client(listener_.port());
  client.get("k");
  EXPECT_TRUE(comes_true([&] { return budget_.used(MemoryKind::kGrpcResponses) > kLarge / 2; }));
  for (int i = 0; i < 12; ++i) client.get("k");
  client.await_end();
  EXPECT_TRUE(comes_true([&] { return budget_.used() == 0; }));
}

TEST_F(GrpcMemory, AConnectionWithoutALoginHasNoShareAndADeadline) {
  std::atomic<bool> requires_login = false;
  start({.requires_login = [&] { return requires_login.load(); },
         .login_time = std::chrono::seconds(2)});
  IdleWatcher watcher(connect());
  requires_login = true;
  HaltingClient stranger(listener_.port());
  stranger.begin_put(kLarge);
  stranger.await_end();
  EXPECT_EQ(budget_.used(MemoryKind::kGrpcRequests), 0U);
  requires_login = false;
  ASSERT_TRUE(put(*connect(), "watched", 1));
  EXPECT_TRUE(watcher.sees_a_change());
  listener_.stop(0);  // it refers to requires_login
}

}  // namespace
}  // namespace kv::client_connections_test
