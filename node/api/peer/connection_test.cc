// What a connection's owner is told, and that it is told nothing after the end.
#include "node/api/peer/connection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "node/runtime/tls/handshake.h"
#include "node/runtime/tls/setup.h"

namespace kv::connection_test {
namespace {

using boost::asio::ip::tcp;
using testing::ElementsAre;

class ConnectionTest : public testing::Test {
 protected:
  ConnectionTest() {
    tcp::acceptor acceptor(io_, {boost::asio::ip::address_v4::loopback(), 0});
    other_side_.connect(acceptor.local_endpoint());
    connection_ = std::make_shared<Connection>(acceptor.accept(), 0);
  }

  // As the other side sends them, while `io_` runs. Returns when the connection has ended.
  void receive(const std::string& frames, const Connection::Handlers& handlers) {
    std::thread sending([&] {
      boost::system::error_code ignored;  // the connection may end before it has read everything
      boost::asio::write(other_side_, boost::asio::buffer(frames), ignored);
      other_side_.shutdown(tcp::socket::shutdown_send, ignored);
    });
    connection_->start(handlers);
    io_.run();
    sending.join();
  }

  boost::asio::io_context io_;
  tcp::socket other_side_{io_};
  std::shared_ptr<Connection> connection_;
};

// More than one read brings, so that the next one is complete when the connection ends.
TEST_F(ConnectionTest, AfterItWasClosedItsOwnerHearsOfNoFrame) {
  std::string frames;
  for (int i = 0; i < 4000; ++i) append_frame(frames, std::string(1000, 'x'));
  std::vector<std::string> heard;
  receive(frames, {[&](const std::vector<Frame>&) {
                     heard.emplace_back("frames");
                     connection_->close("enough");
                   },
                   [&](const std::string& reason) { heard.push_back(reason); }});
  EXPECT_THAT(heard, ElementsAre("frames", "enough"));
}

// Nor of what is no frame, and comes in the same read.
TEST_F(ConnectionTest, AfterItWasClosedItsOwnerHearsOfNothingForeign) {
  std::string bytes;
  append_frame(bytes, "a frame");
  bytes += "\xff\xff\xff\x7f";
  std::vector<std::string> heard;
  receive(bytes, {[&](const std::vector<Frame>&) {
                    heard.emplace_back("frames");
                    connection_->close("enough");
                  },
                  [&](const std::string& reason) { heard.push_back(reason); },
                  [&](std::string_view) { heard.emplace_back("foreign"); }});
  EXPECT_THAT(heard, ElementsAre("frames", "enough"));
}

// As a heartbeat has to when the line is slow, or the other side reads slowly.
TEST_F(ConnectionTest, WhatIsSentFirstOvertakesWhatWaits) {
  constexpr int kMessages = 32;
  connection_->start({[](const std::vector<Frame>&) {}, [](const std::string&) {}});
  std::string message;
  append_frame(message, std::string(1'000'000, 'x'));
  for (int i = 0; i < kMessages; ++i) connection_->send(message);
  std::string urgent;
  append_frame(urgent, "urgent");
  connection_->send_first(urgent);
  std::thread running([this] { io_.run(); });
  std::string all(kMessages * message.size() + urgent.size(), ' ');
  boost::asio::read(other_side_, boost::asio::buffer(all));
  std::vector<std::string> order;
  std::string_view left(all);
  while (const std::optional<Frame> frame = take_frame(left))
    order.push_back(frame->bytes == "urgent" ? "urgent" : "message");
  EXPECT_EQ(order.size(), kMessages + 1U) << "frames are whole";
  EXPECT_LT(std::find(order.begin(), order.end(), "urgent") - order.begin(), kMessages / 2);
  connection_->close("enough");
  running.join();
}

// A heartbeat can be the first frame that the kernel does not take as a whole.
TEST_F(ConnectionTest, WhatIsSentFirstMayItselfBeginTheQueue) {
  connection_->start({[](const std::vector<Frame>&) {}, [](const std::string&) {}});
  const std::string first(std::size_t{16} << 20, 'x');
  connection_->send_first(first);
  connection_->send_first("next");
  std::thread running([this] { io_.run(); });
  std::string all(first.size() + 4, ' ');
  boost::asio::read(other_side_, boost::asio::buffer(all));
  EXPECT_EQ(all.find("next"), first.size());
  connection_->close("enough");
  running.join();
}

// Neither peer reads.
TEST(SendQueues, AllPeersShareOneLimitAndTheLongestQueueIsCut) {
  constexpr std::size_t kLimit = 16 << 20;
  const auto queues = std::make_shared<SendQueues>(kLimit);
  boost::asio::io_context io;
  tcp::acceptor acceptor(io, {boost::asio::ip::address_v4::loopback(), 0});
  std::vector<tcp::socket> peers;
  std::vector<std::shared_ptr<Connection>> connections;
  std::vector<std::string> reasons(2);
  for (std::string& reason : reasons) {
    peers.emplace_back(io).connect(acceptor.local_endpoint());
    connections.push_back(std::make_shared<Connection>(acceptor.accept(), 0, nullptr, queues));
    connections.back()->start(
        {[](const std::vector<Frame>&) {}, [&reason](const std::string& why) { reason = why; }});
  }
  const std::string some(64 << 10, 'x');
  while (queues->bytes() < kLimit * 3 / 4) connections[0]->send(some);
  for (std::size_t sent = 0; sent < kLimit * 7 / 8; sent += some.size()) {
    connections[1]->send(some);
    ASSERT_LE(queues->bytes(), kLimit + some.size());
  }
  connections[1]->close("enough");
  io.run();
  EXPECT_THAT(reasons, ElementsAre(testing::HasSubstr("takes too little"), "enough"));
  EXPECT_EQ(queues->bytes(), 0U);
}

TEST(SendQueues, OneMessageMayBeLargerThanTheLimit) {
  SendQueues queues(1000);
  bool is_cut = false;
  const auto queue = queues.open([&](const std::string&) { is_cut = true; });
  queue->add(50'000);
  queue->add(1000);
  queues.enforce();
  EXPECT_FALSE(is_cut);
  queue->add(1);
  queues.enforce();
  EXPECT_TRUE(is_cut);
}

absl::Status start_with_new_certificates(tls::Setup& setup) {
  std::string dir = testing::TempDir() + "certificates-XXXXXX";
  if (::mkdtemp(dir.data()) == nullptr) return absl::InternalError("no folder");
  const std::string make = "\"$KV_SOURCE_DIR/scripts/dunlin-certificates\" >/dev/null --dir " + dir;
  EXPECT_EQ(std::system((make + " authority && " + make + " node n1 localhost").c_str()), 0);
  absl::Status started = setup.start({dir + "/n1.crt", dir + "/n1.key", dir + "/ca.crt"});
  std::filesystem::remove_all(dir);
  return started;
}

// The kernel stops taking in the middle of a message that is sealed as a whole.
TEST(ConnectionWithTls, WhatIsSentFirstOvertakesOnlyWhatIsNotSealed) {
  constexpr std::size_t kMessages = 400;
  tls::Setup setup;
  ASSERT_EQ(start_with_new_certificates(setup), absl::OkStatus());
  boost::asio::io_context io;
  tcp::acceptor acceptor(io, {boost::asio::ip::address_v4::loopback(), 0});
  tcp::socket calling(io);
  calling.connect(acceptor.local_endpoint());
  tcp::socket called = acceptor.accept();
  std::vector<std::shared_ptr<Connection>> ends;
  const auto keep = [&](tcp::socket& socket) {
    return [&](absl::StatusOr<tls::Begun> begun) {
      if (begun.ok())
        ends.push_back(
            std::make_shared<Connection>(std::move(socket), 0, std::move(begun->tls_stream)));
    };
  };
  tls::call(calling, setup, keep(calling));
  tls::answer(called, &setup, tls::Port::kPeer, "", keep(called));
  io.run();
  ASSERT_EQ(ends.size(), 2U);

  const std::string message(50'000, 'x');
  std::string order;
  ends[0]->start({[](const std::vector<Frame>&) {}, [](const std::string&) {}});
  ends[1]->start({[&](const std::vector<Frame>& frames) {
                    for (const Frame& frame : frames)
                      order += frame.bytes == message ? "m" : frame.bytes;
                    if (order.size() > kMessages) ends[1]->close("enough");
                  },
                  [](const std::string&) {}});
  for (std::size_t i = 0; i <= kMessages; ++i) {
    std::string frame;
    append_frame(frame, i < kMessages ? message : "!");
    i < kMessages ? ends[0]->send(frame) : ends[0]->send_first(frame);
  }
  io.restart();
  io.run();
  EXPECT_EQ(order.size(), kMessages + 1);
  EXPECT_LT(order.find('!'), kMessages / 2);
}

}  // namespace
}  // namespace kv::connection_test
