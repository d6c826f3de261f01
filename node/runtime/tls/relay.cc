#include "node/runtime/tls/relay.h"

#include <sys/socket.h>

#include <array>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/write.hpp>
#include <string>
#include <utility>

namespace kv::tls {
namespace {

class Relay : public std::enable_shared_from_this<Relay> {
 public:
  using Socket = boost::asio::generic::stream_protocol::socket;

  Relay(Socket sealed, Socket plain, std::unique_ptr<Stream> tls_stream)
      : sealed_{std::move(sealed)}, plain_{std::move(plain)}, tls_stream_(std::move(tls_stream)) {}

  void start() {
    read(sealed_, plain_);
    read(plain_, sealed_);
  }

 private:
  struct End {
    Socket socket;
    std::array<char, 16 * 1024> incoming{};
    std::string outgoing{};
  };

  void read(End& from, End& to) {
    from.socket.async_read_some(
        boost::asio::buffer(from.incoming),
        [me = shared_from_this(), &from, &to](const boost::system::error_code& error,
                                              std::size_t bytes) {
          error ? me->close() : me->pass({from.incoming.data(), bytes}, from, to);
        });
  }

  void pass(std::string_view bytes, End& from, End& to) {
    to.outgoing.clear();
    if (&to == &sealed_)
      to.outgoing = tls_stream_->seal(bytes);
    else
      tls_stream_->open(bytes, to.outgoing);
    boost::asio::async_write(
        to.socket, boost::asio::buffer(to.outgoing),
        [me = shared_from_this(), &from, &to](const boost::system::error_code& error, std::size_t) {
          error || me->tls_stream_->is_over() ? me->close() : me->read(from, to);
        });
  }

  void close() {
    boost::system::error_code ignored;
    sealed_.socket.close(ignored);
    plain_.socket.close(ignored);
  }

  End sealed_;
  End plain_;
  const std::unique_ptr<Stream> tls_stream_;
};

}  // namespace

int relay(boost::asio::ip::tcp::socket socket, std::unique_ptr<Stream> tls_stream) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return -1;
  boost::system::error_code ignored;
  socket.set_option(boost::asio::socket_base::keep_alive(true), ignored);
  Relay::Socket plain(socket.get_executor(), {AF_UNIX, 0}, ends[0]);
  std::make_shared<Relay>(Relay::Socket(std::move(socket)), std::move(plain), std::move(tls_stream))
      ->start();
  return ends[1];
}

}  // namespace kv::tls
