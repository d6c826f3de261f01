#include "node/api/resp/input_poller.h"

#include <gtest/gtest.h>

#include <array>
#include <boost/asio/io_context.hpp>

namespace kv::input_poller_test {
namespace {

using boost::asio::ip::tcp;

struct Link final : InputPoller::Reader {
  explicit Link(boost::asio::io_context& io) : client(io), server(io) {
    tcp::acceptor acceptor(io, {boost::asio::ip::address_v4::loopback(), 0});
    client.connect(acceptor.local_endpoint());
    acceptor.accept(server);
  }

  void send() {
    client.send(boost::asio::buffer("x", 1));
    server.wait(tcp::socket::wait_read);
  }
  void on_readable(const boost::system::error_code& error) override { ++(error ? errors : inputs); }

  tcp::socket client;
  tcp::socket server;
  int inputs = 0;
  int errors = 0;
};

class InputPollerTest : public testing::Test {
 protected:
  InputPollerTest() {
    for (auto& link : links_) {
      link = std::make_shared<Link>(io_);
      poller_.wait(link->server, link);
    }
  }

  boost::asio::io_context io_;
  InputPoller poller_;
  std::array<std::shared_ptr<Link>, 8> links_;
};

TEST_F(InputPollerTest, EachReaderIsCalledOnceWhetherItsInputComesEarlyOrLate) {
  links_[0]->send();
  poller_.check();
  EXPECT_EQ(links_[0]->inputs, 1);
  EXPECT_EQ(links_[1]->inputs, 0);
  poller_.check();
  ASSERT_FALSE(poller_.has_waits()) << "a loop with silent clients must be able to block";
  for (const auto& link : links_) link->send();
  io_.run();
  for (const auto& link : links_) EXPECT_EQ(link->inputs, 1);
}

TEST_F(InputPollerTest, ClosedSocketsEndTheirWaitsBesideABusyOne) {
  links_[0]->send();
  for (std::size_t i = 1; i < links_.size(); ++i) links_[i]->server.close();
  for (int turn = 0; turn < 10; ++turn) {
    poller_.check();
    poller_.wait(links_[0]->server, links_[0]);
  }
  io_.run();
  for (std::size_t i = 1; i < links_.size(); ++i) EXPECT_EQ(links_[i]->errors, 1);
}

}  // namespace
}  // namespace kv::input_poller_test
