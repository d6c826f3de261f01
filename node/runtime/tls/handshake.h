// How a connection begins: whether it has TLS, whether it may do without, and the handshake.
//
// `done` is called once, on the executor of the socket, and keeps the socket alive. Closing the socket there ends the wait. After an error
// the caller closes it.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "node/runtime/tls/connections.h"
#include "node/runtime/tls/origin.h"
#include "node/runtime/tls/stream.h"

namespace kv::tls {

class Setup;

constexpr std::chrono::milliseconds kHandshakeTime{10'000};

struct Begun {
  Origin origin{};
  // Null if the connection is plain, and at the client port, where gRPC shakes hands.
  std::unique_ptr<Stream> tls_stream{};
};
using OnBegun = std::function<void(absl::StatusOr<Begun>)>;

// Of a connection that was accepted. `to_plain`: what one is told that is refused for being plain. `setup`: null counts as one without
// certificates, with which `done` is called at once. At the peer port, four bytes have come.
void answer(boost::asio::ip::tcp::socket& socket, Setup* setup, Port port, std::string to_plain,
            OnBegun done);

// Of one to another node. UNIMPLEMENTED: what answers speaks no TLS.
void call(boost::asio::ip::tcp::socket& socket, Setup& setup, OnBegun done);

std::string address_of(const boost::asio::ip::tcp::endpoint& endpoint);  // "host:port"

}  // namespace kv::tls
