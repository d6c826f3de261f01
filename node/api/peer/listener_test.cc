// How the peer port answers, to a peer that a test plays.
#include "node/api/peer/listener.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <future>
#include <limits>

#include "node/api/peer/compression.h"
#include "node/api/peer/control.h"
#include "node/messages/frames.h"

namespace kv::peer_listener_test {
namespace {

using boost::asio::ip::tcp;

TEST(PeerListener, ANodeWithAHungShardAnswersNoHeartbeatAndLetsNoPeerIn) {
  const Ring ring = Ring::make({{"n1", ""}, {"n2", ""}}, 4, 2).value();
  PeerGate gate({.cluster = "c", .node = "n1", .ring_digest = ring.digest()}, ring);
  std::atomic<bool> is_hung = false;
  PeerListener::Handlers handlers{
      [&](NodeIndex, std::string_view what) { is_hung = what == "hang"; }, [](int) {}};
  handlers.is_hung = [&] { return is_hung.load(); };
  PeerListener listener(gate, handlers);
  ASSERT_TRUE(listener.start("127.0.0.1:0").ok());
  // To a hello and these frames: the first answer that `is_last`, and all bytes until then.
  const auto answers_to = [&](const std::string& frames, const auto& is_last) {
    boost::asio::io_context io;
    tcp::socket peer(io);
    peer.connect(
        {boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(listener.port())});
    boost::asio::write(
        peer,
        boost::asio::buffer(
            hello_frame({.cluster = "c", .node = "n2", .ring_digest = ring.digest()}) + frames));
    std::string heard;
    for (std::array<char, 4096> some{};;) {
      heard.append(some.data(), peer.read_some(boost::asio::buffer(some)));
      std::string_view left(heard);
      while (const std::optional<Frame> frame = take_frame(left))
        if (const auto control = decode_control(frame->bytes).value(); is_last(control))
          return std::pair(control, heard);
    }
  };
  std::string frames;
  append_frame(frames, "hang");
  frames += heartbeat_frame(1);
  append_frame(frames, "go on");
  frames += heartbeat_frame(2);
  const auto is_heartbeat = [](const auto& control) { return control.heartbeat.has_value(); };
  EXPECT_EQ(answers_to(frames, is_heartbeat).first.heartbeat->sent_us, 2U);
  is_hung = true;
  EXPECT_THAT(answers_to("", [](const auto&) { return true; }).second,
              testing::HasSubstr("a shard of n1 has made no progress for 10 s"));
}

// A plan may put a peer into another region, or into this one, while it is connected.
TEST(PeerListener, TakesPlainAndCompressedMessagesInTheirOrder) {
  const Ring ring = Ring::make({{"n1", ""}, {"n2", ""}}, 4, 2).value();
  PeerGate gate({.cluster = "c", .node = "n1", .ring_digest = ring.digest()}, ring);
  std::vector<std::string> heard;
  std::size_t counted = 0;
  PeerListener::Handlers handlers{
      [&](NodeIndex, std::string_view what) { heard.emplace_back(what); }, [](int) {}};
  handlers.on_compressed = [&](NodeIndex, std::size_t bytes) { counted += bytes; };
  PeerListener listener(gate, handlers);
  ASSERT_TRUE(listener.start("127.0.0.1:0").ok());
  boost::asio::io_context io;
  tcp::socket peer(io);
  peer.connect(
      {boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(listener.port())});
  std::string bytes = hello_frame({.cluster = "c", .node = "n2", .ring_digest = ring.digest()});
  Compressor compressor;
  std::size_t compressed = 0;
  for (const std::string word : {"near", "far", "near again", "far again"}) {
    std::string frame;
    append_frame(frame, word);
    if (word.starts_with("far")) compressed += (frame = compressor.compress(frame)).size();
    bytes += frame;
  }
  const std::string corrupt = compressed_frame("no block of LZ4");
  bytes += corrupt;
  append_frame(bytes, "too late");
  boost::asio::write(peer, boost::asio::buffer(bytes));
  boost::system::error_code closed;
  for (std::array<char, 4096> some{}; !closed;) peer.read_some(boost::asio::buffer(some), closed);
  listener.stop();
  EXPECT_THAT(heard, testing::ElementsAre("near", "far", "near again", "far again"));
  EXPECT_EQ(counted, compressed + corrupt.size());
}

TEST(PeerListener, SeveralThreadsReadPeersInParallelAndDropAReplacedConnection) {
  const Ring ring = Ring::make({{"n1", ""}, {"n2", ""}, {"n3", ""}}, 4, 2).value();
  PeerGate gate({.cluster = "c", .node = "n1", .ring_digest = ring.digest()}, ring);
  std::promise<void> blocked, released, finished;
  std::vector<std::string> from_n2;
  const auto receive = [&](NodeIndex, std::string_view what) {
    if (what == "release") return released.set_value();
    if (what == "block") {
      blocked.set_value();
      released.get_future().wait();
    }
    from_n2.emplace_back(what);
    if (what == "new") finished.set_value();
  };
  PeerListener listener(gate, {receive, [](int) {}}, nullptr, 3);
  ASSERT_TRUE(listener.start("127.0.0.1:0").ok());
  boost::asio::io_context io;
  // Returns once the node has been let in.
  const auto connect = [&](const std::string& node, const std::vector<std::string>& messages) {
    tcp::socket peer(io);
    peer.connect(
        {boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(listener.port())});
    std::string bytes = hello_frame({.cluster = "c", .node = node, .ring_digest = ring.digest()});
    for (const std::string& message : messages) append_frame(bytes, message);
    boost::asio::write(peer, boost::asio::buffer(bytes));
    peer.wait(tcp::socket::wait_read);
    return peer;
  };
  const tcp::socket replaced = connect("n2", {"block", "stale"});
  blocked.get_future().wait();
  const tcp::socket successor = connect("n2", {"new"});
  const tcp::socket other = connect("n3", {"release"});
  finished.get_future().wait();
  listener.stop();
  EXPECT_THAT(from_n2, testing::ElementsAre("block", "new"));
}

// A message of some MiB takes longer on a slow line than a peer may be silent.
TEST(PeerListener, AnswersHeartbeatsWhileALargeMessageIsStillComing) {
  const Ring ring = Ring::make({{"n1", ""}, {"n2", ""}}, 4, 2).value();
  PeerGate gate({.cluster = "c", .node = "n1", .ring_digest = ring.digest()}, ring);
  PeerListener listener(gate, {[](NodeIndex, std::string_view) {}, [](int) {}});
  ASSERT_TRUE(listener.start("127.0.0.1:0").ok());
  boost::asio::io_context io;
  tcp::socket peer(io);
  peer.connect(
      {boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(listener.port())});
  peer.set_option(tcp::no_delay(true));
  const auto send = [&](const std::string& bytes) {
    boost::asio::write(peer, boost::asio::buffer(bytes));
  };
  send(hello_frame({.cluster = "c", .node = "n2", .ring_digest = ring.digest()}));
  send(heartbeat_frame(7));

  std::string large;
  append_frame(large, std::string(4'000'000, 'x'));
  std::string heard;
  int answers = 0;
  for (std::size_t i = 0; i + 1 < large.size() && answers < 3; ++i) {
    send(large.substr(i, 1));
    if (const std::size_t come = peer.available(); come > 0) {
      std::string some(come, ' ');
      some.resize(peer.read_some(boost::asio::buffer(some)));
      heard += some;
    }
    std::string_view left(heard);
    while (const std::optional<Frame> frame = take_frame(left)) {
      const auto control = decode_control(frame->bytes);
      ASSERT_TRUE(control.has_value());
      if (!control->heartbeat.has_value()) continue;
      EXPECT_EQ(control->heartbeat->sent_us, 7U);
      ++answers;
    }
    heard.erase(0, heard.size() - left.size());
  }
  EXPECT_EQ(answers, 3) << "to one heartbeat, while the message was not whole";
}

TEST(PeerListener, WithoutFreeDescriptorsGrpcGetsConnectionsButKeepsFew) {
  const Ring ring = Ring::make({{"n1", ""}, {"n2", ""}}, 4, 2).value();
  PeerGate gate({.cluster = "c", .node = "n1", .ring_digest = ring.digest()}, ring);
  std::array<std::promise<int>, 20> promised;
  std::size_t next = 0;
  PeerListener listener(gate, {[](NodeIndex, std::string_view) {},
                               [&](int socket) { promised.at(next++).set_value(socket); }});
  ASSERT_TRUE(listener.start("127.0.0.1:0", std::numeric_limits<int>::max()).ok());
  boost::asio::io_context io;
  std::vector<tcp::socket> callers;
  std::vector<int> given;
  for (std::promise<int>& each : promised) {
    callers.emplace_back(io).connect(
        {boost::asio::ip::address_v4::loopback(), static_cast<std::uint16_t>(listener.port())});
    boost::asio::write(callers.back(), boost::asio::buffer("PRI ", 4));
    given.push_back(each.get_future().get());
  }
  listener.stop();
  const auto is_open = [](int socket) { return ::send(socket, "x", 1, MSG_NOSIGNAL) == 1; };
  EXPECT_TRUE(is_open(given.back()));
  EXPECT_LE(std::count_if(given.begin(), given.end(), is_open), 8);
  for (const int socket : given) ::close(socket);
}

}  // namespace
}  // namespace kv::peer_listener_test
