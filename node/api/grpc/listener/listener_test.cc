#include "node/api/grpc/listener/listener.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/api/grpc/health/health_probe.h"
#include "node/api/peer/listener.h"
#include "node/api/peer/netns_socket.h"

namespace kv::listener_test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

// A port of 127.0.0.1 on which somebody else listens.
class TakenPort {
 public:
  TakenPort() : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(::bind(socket_, generic, size), 0);
    EXPECT_EQ(::listen(socket_, 1), 0);
    EXPECT_EQ(::getsockname(socket_, generic, &size), 0);
    address_ = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  ~TakenPort() { ::close(socket_); }
  TakenPort(const TakenPort&) = delete;
  TakenPort& operator=(const TakenPort&) = delete;

  const std::string& address() const { return address_; }

 private:
  int socket_;
  std::string address_;
};

TEST(Listener, APortThatIsTakenIsNamed) {
  const TakenPort taken;
  Listener listener;
  const absl::Status status = listener.start({taken.address(), "", 1 << 20, false}, {});
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(status.ToString(), AllOf(HasSubstr("cannot listen on " + taken.address()),
                                       HasSubstr("another process")));
  listener.stop(0);  // nothing to stop, no harm
}

// 192.0.2.1 is kept for examples (RFC 5737): no machine has it.
TEST(Listener, AnAddressThatTheMachineDoesNotHaveIsNoPortInUse) {
  const std::string elsewhere = "192.0.2.1:7101";
  Listener clients;
  const Ring ring = Ring::make({{"n1", ""}}, 1, 1).value();
  PeerGate gate({"c", "n1", 1, 2}, ring);
  PeerListener peers(gate, {[](NodeIndex, std::string_view) {}, [](int) {}});
  for (const absl::Status& status :
       {clients.start({elsewhere, "", 1 << 20, false}, {}), peers.start(elsewhere)}) {
    EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
    EXPECT_THAT(status.ToString(),
                AllOf(HasSubstr("cannot listen on " + elsewhere),
                      HasSubstr("this machine has no address 192.0.2.1"),
                      HasSubstr("listen_client"), Not(HasSubstr("another process"))));
  }
}

TEST(Listener, StartsAndStopsOnAFreePort) {
  Listener listener;
  EXPECT_TRUE(listener.start({"127.0.0.1:0", "", 1 << 20, true}, {}).ok());
  listener.stop(0);
  listener.stop(0);
}

// A load balancer may watch for as long as it lives; the server would wait for that.
TEST(Listener, WhoeverWatchesItsHealthIsToldOfTheStopAndLetGo) {
  using grpc::health::v1::HealthCheckResponse;
  Listener listener;
  ASSERT_TRUE(listener.start({"127.0.0.1:0", "", 1 << 20, false}, {}).ok());
  const std::string address = "127.0.0.1:" + std::to_string(listener.port());
  const auto stub = grpc::health::v1::Health::NewStub(
      grpc::CreateChannel(address, grpc::InsecureChannelCredentials()));
  grpc::ClientContext context;
  const auto watch = stub->Watch(&context, {});
  HealthCheckResponse response;
  ASSERT_TRUE(watch->Read(&response));
  EXPECT_EQ(response.status(), HealthCheckResponse::SERVING);
  grpc::ClientContext of_another;
  grpc::health::v1::HealthCheckRequest unknown;
  unknown.set_service("nowhere");
  EXPECT_EQ(stub->Check(&of_another, unknown, &response).error_code(), grpc::StatusCode::NOT_FOUND);

  // It leaves the cluster, and comes back.
  listener.set_serving(false);
  ASSERT_TRUE(watch->Read(&response));
  EXPECT_EQ(response.status(), HealthCheckResponse::NOT_SERVING);
  grpc::ClientContext of_a_third;
  ASSERT_TRUE(stub->Check(&of_a_third, {}, &response).ok());
  EXPECT_EQ(response.status(), HealthCheckResponse::NOT_SERVING);
  listener.set_serving(true);
  ASSERT_TRUE(watch->Read(&response));
  EXPECT_EQ(response.status(), HealthCheckResponse::SERVING);

  listener.stop(3'600'000);  // waits for all calls, for so long
  ASSERT_TRUE(watch->Read(&response));
  EXPECT_EQ(response.status(), HealthCheckResponse::NOT_SERVING);
  EXPECT_FALSE(watch->Read(&response));
  EXPECT_EQ(watch->Finish().error_code(), grpc::StatusCode::UNAVAILABLE);
}

TEST(Listener, AProbeSaysWhetherItServes) {
  Listener listener;
  ASSERT_TRUE(listener.start({"127.0.0.1:0", "", 1 << 20, false}, {}).ok());
  const std::string address = "127.0.0.1:" + std::to_string(listener.port());
  EXPECT_TRUE(probe_health(address).ok());
  listener.set_serving(false);
  EXPECT_THAT(probe_health(address).ToString(), HasSubstr("serves no clients"));
  listener.stop(0);
  EXPECT_THAT(probe_health(address).ToString(), HasSubstr("no node answers at " + address));
}

TEST(Listener, ANetworkNamespaceThatIsNotThereIsNamed) {
  const std::string absent = "/nowhere/netns";
  Listener listener;
  const absl::Status status = listener.start({"127.0.0.1:0", absent, 1 << 20, false}, {});
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(status.ToString(), AllOf(HasSubstr("network namespace " + absent),
                                       HasSubstr("No such file or directory")));
}

TEST(Listener, AnAddressInAnotherNamespaceIsFourNumbersAndAPort) {
  for (const std::string address : {"localhost:7101", "127.0.0.1", "[::1]:7101", "127.0.0.1:x"}) {
    const auto socket = listen_in_netns("/proc/self/ns/net", address);
    EXPECT_EQ(socket.status().code(), absl::StatusCode::kInvalidArgument) << address;
    EXPECT_THAT(socket.status().ToString(),
                HasSubstr(address + ": expected an IPv4 address and a port"));
  }
}

}  // namespace
}  // namespace kv::listener_test
