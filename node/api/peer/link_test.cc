#include "node/api/peer/link.h"

#include <dlfcn.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netdb.h>

#include <boost/asio/ip/tcp.hpp>
#include <cstring>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/notification.h"

namespace {

absl::Notification& answered() {
  static absl::Notification& all = *new absl::Notification();
  return all;
}

}  // namespace

// In place of the C library's: for one name no server answers until a test says so.
extern "C" int getaddrinfo(const char* node, const char* service, const addrinfo* hints,
                           addrinfo** found) {
  const bool is_asked = hints == nullptr || (hints->ai_flags & AI_NUMERICHOST) == 0;
  if (is_asked && node != nullptr && std::strcmp(node, "silent.invalid") == 0) {
    answered().WaitForNotification();
    return EAI_AGAIN;
  }
  static const auto real =
      reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  return real(node, service, hints, found);
}

namespace kv::peer_link_test {
namespace {

using boost::asio::ip::tcp;

TEST(TcpLink, APeerWhoseNameNobodyAnswersForKeepsNoOtherAway) {
  boost::asio::io_context io;
  tcp::acceptor acceptor(io, {boost::asio::ip::address_v4::loopback(), 0});
  std::string silent_because;
  PeerLink::Handlers of_silent;
  of_silent.on_closed = [&](const std::string& reason) { silent_because = reason; };
  const auto silent = open_over_tcp(io)("silent.invalid:1", "n2", {}, 0, std::move(of_silent));
  std::shared_ptr<PeerLink> other;
  const std::function<void()> connect = [&] {  // again, where the machine is slow
    PeerLink::Handlers of_other;
    of_other.on_closed = [&](const std::string&) {
      if (!answered().HasBeenNotified()) connect();
    };
    other = open_over_tcp(io)(absl::StrCat("localhost:", acceptor.local_endpoint().port()), "n3",
                              {}, 0, std::move(of_other));
  };
  connect();
  acceptor.async_accept([&](const boost::system::error_code& error, const tcp::socket&) {
    EXPECT_FALSE(error) << error.message();
    answered().Notify();
    other->close();
  });
  io.run();
  EXPECT_THAT(silent_because, testing::HasSubstr("silent.invalid cannot be resolved"));
}

}  // namespace
}  // namespace kv::peer_link_test
