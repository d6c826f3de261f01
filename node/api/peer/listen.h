// Takes a port to listen on, or says why not to the person who wrote the address into the configuration.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace kv {

// `address`: "host:port". UNAVAILABLE when it cannot be taken: the text says which and why.
absl::Status listen_at(const std::string& address, boost::asio::ip::tcp::acceptor& acceptor);
// The same in another network namespace, unless that is "".
absl::Status listen_at(const std::string& address, const std::string& netns,
                       boost::asio::ip::tcp::acceptor& acceptor);

// Takes the port on every address that the name has, and for IPv6 too where the address is "0.0.0.0".
absl::StatusOr<std::vector<boost::asio::ip::tcp::acceptor>> listen_at_all(
    const std::string& address, const std::string& netns, boost::asio::io_context& io);

// Gives the socket a number from `lowest` on, so that lower ones are left for other files. False: none is free.
bool move_up(boost::asio::ip::tcp::socket& socket, int lowest);
// What the log then says of clients.
std::string refused_without_files(int lowest);

// Gives a socket without pending operations to another event loop. It keeps its descriptor. Returns false
// if that fails, and the socket then stays where it was.
bool move_to_loop(boost::asio::ip::tcp::socket& socket, boost::asio::io_context& io);

// `host`: as configured. `error`: of binding to it.
std::string listen_failure(const std::string& host, const boost::system::error_code& error);

}  // namespace kv
