// A connection with TLS, for code that wants a plain socket. It costs a copy each way: for what is rare.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <memory>

#include "node/runtime/tls/stream.h"

namespace kv::tls {

// Returns the plain end, which does not block and which the caller closes; -1: no descriptor is free. Runs on the executor of `socket`,
// until either end is closed.
int relay(boost::asio::ip::tcp::socket socket, std::unique_ptr<Stream> tls_stream);

}  // namespace kv::tls
