#include "node/api/peer/listen.h"

#include <fcntl.h>
#include <unistd.h>

#include <boost/asio/ip/v6_only.hpp>
#include <set>

#include "absl/strings/str_cat.h"
#include "node/api/peer/address.h"
#include "node/api/peer/netns_socket.h"

namespace kv {

using boost::asio::ip::tcp;

namespace {

struct Found {
  std::string host;
  std::vector<tcp::endpoint> endpoints;  // at least one
};

absl::Status failure(const std::string& address, const std::string& why) {
  return absl::UnavailableError(absl::StrCat("cannot listen on ", address, ": ", why));
}

absl::StatusOr<Found> resolve(const std::string& address, tcp::resolver resolver) {
  const auto parts = split_address(address);
  if (!parts.has_value()) return failure(address, "expected host:port");
  boost::system::error_code error;
  const auto found = resolver.resolve(parts->host, parts->port, tcp::resolver::passive, error);
  if (error || found.empty())
    return failure(
        address, absl::StrCat("the name ", parts->host, " cannot be resolved: ", error.message()));
  return Found{parts->host, {found.begin(), found.end()}};
}

boost::system::error_code listen_on(const tcp::endpoint& endpoint, tcp::acceptor& acceptor) {
  boost::system::error_code error;
  acceptor.open(endpoint.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && endpoint.protocol() == tcp::v6())
    acceptor.set_option(boost::asio::ip::v6_only(!endpoint.address().is_unspecified()), error);
  if (!error) acceptor.bind(endpoint, error);
  if (!error) acceptor.listen(boost::asio::socket_base::max_listen_connections, error);
  return error;
}

// "0.0.0.0" stands for every address, also those of IPv6 where the machine has it.
boost::system::error_code listen_widely(const tcp::endpoint& endpoint, tcp::acceptor& acceptor) {
  if (endpoint.address().is_unspecified()) {
    const auto error = listen_on({tcp::v6(), endpoint.port()}, acceptor);
    if (!error || error == boost::asio::error::address_in_use) return error;
    boost::system::error_code ignored;
    acceptor.close(ignored);
  }
  return listen_on(endpoint, acceptor);
}

}  // namespace

absl::Status listen_at(const std::string& address, tcp::acceptor& acceptor) {
  const auto found = resolve(address, tcp::resolver(acceptor.get_executor()));
  if (!found.ok()) return found.status();
  const auto error = listen_on(found->endpoints.front(), acceptor);
  return error ? failure(address, listen_failure(found->host, error)) : absl::OkStatus();
}

absl::StatusOr<std::vector<tcp::acceptor>> listen_at_all(const std::string& address,
                                                         const std::string& netns,
                                                         boost::asio::io_context& io) {
  std::vector<tcp::acceptor> all;
  if (!netns.empty()) {
    const absl::Status listening = listen_at(address, netns, all.emplace_back(io));
    if (!listening.ok()) return listening;
    return all;
  }
  const auto found = resolve(address, tcp::resolver(io));
  if (!found.ok()) return found.status();
  boost::system::error_code error;
  const std::set<tcp::endpoint> endpoints(found->endpoints.begin(), found->endpoints.end());
  for (const tcp::endpoint& endpoint : endpoints) {
    error = listen_widely(endpoint, all.emplace_back(io));
    if (error) all.pop_back();
    if (error == boost::asio::error::address_in_use) break;
  }
  // A machine without IPv6 may have a name for its IPv6 address all the same.
  if (all.empty() || error == boost::asio::error::address_in_use)
    return failure(address, listen_failure(found->host, error));
  return all;
}

absl::Status listen_at(const std::string& address, const std::string& netns,
                       tcp::acceptor& acceptor) {
  if (netns.empty()) return listen_at(address, acceptor);
  const absl::StatusOr<int> socket = listen_in_netns(netns, address);
  if (!socket.ok()) return socket.status();
  acceptor.assign(tcp::v4(), *socket);
  return absl::OkStatus();
}

bool move_up(tcp::socket& socket, int lowest) {
  if (socket.native_handle() >= lowest) return true;
  boost::system::error_code error;
  const tcp protocol = socket.local_endpoint(error).protocol();
  const int low = socket.release(error);
  if (error) return false;
  const int high = ::fcntl(low, F_DUPFD_CLOEXEC, lowest);
  if (high >= 0) ::close(low);
  const int kept = high >= 0 ? high : low;
  socket.assign(protocol, kept, error);
  if (error) ::close(kept);
  return high >= 0 && !error;
}

std::string listen_failure(const std::string& host, const boost::system::error_code& error) {
  if (error == boost::asio::error::address_in_use) return "another process is using the port";
  if (error == boost::system::errc::address_not_available)
    return absl::StrCat("this machine has no address ", host,
                        "; if others reach it there all the same (containers, clouds), say in its "
                        "[[node]] section where it listens: listen_client, listen_peer, metrics");
  if (error == boost::asio::error::access_denied)
    return "this user may not; ports below 1024 usually need root";
  return error.message();
}

bool move_to_loop(boost::asio::ip::tcp::socket& socket, boost::asio::io_context& io) {
  boost::system::error_code error;
  const auto protocol = socket.local_endpoint(error).protocol();
  boost::asio::ip::tcp::socket moved(io);
  if (!error) moved.assign(protocol, socket.native_handle(), error);
  if (error) return false;
  if (socket.non_blocking()) moved.non_blocking(true, error);
  socket.release(error);
  socket = std::move(moved);
  return true;
}

std::string refused_without_files(int lowest) {
  return absl::StrCat(
      "new clients are rejected, because the process may open no more files, except ", lowest,
      " that it keeps for its storage and other nodes: raise the limit of open files "
      "(`ulimit -n`, LimitNOFILE), or close connections");
}

}  // namespace kv
