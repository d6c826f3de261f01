#include "node/api/peer/introduction.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <optional>

#include "absl/strings/str_cat.h"
#include "node/api/peer/link.h"

namespace kv {

absl::StatusOr<PeerIdentity> ask_who_is_there(const std::string& address, const PeerIdentity& self,
                                              std::int64_t timeout_ms, tls::Setup& setup) {
  boost::asio::io_context io;
  boost::asio::steady_timer timer(io, std::chrono::milliseconds(timeout_ms));
  std::optional<PeerIdentity> found;
  std::string why;
  bool is_older = false;
  std::shared_ptr<PeerLink> link;
  PeerLink::Handlers handlers;
  handlers.on_hello = [&](const PeerIdentity& peer) { found = peer; };
  handlers.on_accepted = [&] { link->close(); };
  handlers.on_heartbeat = [](std::uint64_t, WallMs, std::int64_t) {};
  handlers.on_older = [&] { is_older = true; };
  handlers.on_closed = [&](const std::string& reason) {
    why = reason;
    timer.cancel();
  };
  link = open_over_tcp(io, &setup)(address, "", self, timeout_ms, std::move(handlers));
  timer.async_wait([&](const boost::system::error_code& error) {
    if (!error) link->close();
  });
  io.run();
  if (found.has_value()) return *std::move(found);
  return absl::UnavailableError(
      absl::StrCat(address, ": ",
                   is_older ? "the node there runs a program that is too old to let others join"
                   : why == "closed" ? "no answer in time"
                                     : why));
}

}  // namespace kv
