#include "node/runtime/tls/handshake.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/messages/frames.h"
#include "node/runtime/tls/refusals.h"
#include "node/runtime/tls/setup.h"

namespace kv::tls {
namespace {

using boost::asio::ip::tcp;

Origin origin_at(const tcp::socket& socket) {
  boost::system::error_code ignored;
  const std::string address = address_of(socket.remote_endpoint(ignored));
  return {.address = address, .is_loopback = is_loopback(address)};
}

// The plain greeting of a node begins with its length, so with any byte. But it has a bit set that TLS has not.
bool begins_tls(std::string_view first, Port port) {
  if (port == Port::kPeer && first.size() == kFrameHead && (frame_head(first) & kControlFrame) != 0)
    return false;
  return first.starts_with(kFirstByte);
}

// Nothing answers the last message of the handshake. A client without TCP_NODELAY holds its first request back until that is
// acknowledged, for 40 ms.
void acknowledge_now(int socket) {
  const int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

class Handshake : public std::enable_shared_from_this<Handshake> {
 public:
  Handshake(tcp::socket& socket, Setup& setup, Port port, std::string to_plain, OnBegun done)
      : socket_(socket),
        setup_(setup),
        port_(port),
        to_plain_(std::move(to_plain)),
        done_(std::move(done)),
        timer_(socket.get_executor()),
        begun_{origin_at(socket)} {}

  void start(bool is_calling) {
    is_calling_ = is_calling;
    boost::asio::post(socket_.get_executor(), [me = shared_from_this()] {
      me->limit_time();
      me->is_calling_ ? me->begin(Stream::Role::kCallsNode) : me->look();
    });
  }

 private:
  void limit_time() {
    timer_.expires_after(kHandshakeTime);
    timer_.async_wait([me = shared_from_this()](const boost::system::error_code& error) {
      if (!error && me->done_ != nullptr) me->on_time_over();
    });
  }

  void on_time_over() {
    if (begun_.tls_stream != nullptr) return refuse("it has not completed the handshake in time");
    // Pools of Redis clients connect long before their first command.
    if (port_ == Port::kRedis && setup_.connections().accepts_plain(port_)) return limit_time();
    finish(absl::DeadlineExceededError("it says nothing"));
  }

  void wait(tcp::socket::wait_type what, void (Handshake::*next)()) {
    socket_.async_wait(what, [me = shared_from_this(), next](const boost::system::error_code&) {
      if (me->done_ != nullptr) ((*me).*next)();
    });
  }

  void look() {
    std::array<char, kFrameHead> first{};
    const ssize_t seen =
        ::recv(socket_.native_handle(), first.data(), first.size(), MSG_PEEK | MSG_DONTWAIT);
    if (seen < 0 && errno == EAGAIN) return wait(tcp::socket::wait_read, &Handshake::look);
    if (seen <= 0) return finish(absl::CancelledError("closed"));
    begun_.origin.is_tls = begins_tls({first.data(), static_cast<std::size_t>(seen)}, port_);
    if (!begun_.origin.is_tls || port_ == Port::kClient) return admit();
    begin(port_ == Port::kPeer ? Stream::Role::kServesNode : Stream::Role::kServesClient);
  }

  void begin(Stream::Role role) {
    boost::system::error_code ignored;
    socket_.set_option(tcp::no_delay(true), ignored);
    begun_.origin.is_tls = true;
    begun_.tls_stream = std::make_unique<Stream>(*setup_.certificates(), role);
    limit_time();
    shake();
  }

  void shake() {
    if (!socket_.is_open()) return finish(absl::CancelledError("closed"));
    switch (begun_.tls_stream->shake_hands(socket_.native_handle())) {
      case Stream::Step::kWantsToRead:
        return wait(tcp::socket::wait_read, &Handshake::shake);
      case Stream::Step::kWantsToWrite:
        return wait(tcp::socket::wait_write, &Handshake::shake);
      case Stream::Step::kDone:
        acknowledge_now(socket_.native_handle());
        begun_.origin.common_name = begun_.tls_stream->common_name();
        return admit();
      case Stream::Step::kFailed:
        if (begun_.tls_stream->has_heard_tls()) return refuse(begun_.tls_stream->why_over());
        return finish(absl::UnimplementedError("it does not answer with TLS"));
    }
  }

  void admit() {
    if (setup_.connections().admit(socket_.native_handle(), port_, begun_.origin.is_tls))
      return finish(std::move(begun_));
    ::send(socket_.native_handle(), to_plain_.data(), to_plain_.size(),
           MSG_NOSIGNAL | MSG_DONTWAIT);
    refuse("it is plaintext, and TLS is required");
  }

  void refuse(const std::string& why) {
    // A socket that is closed with something unread is reset, and the other side may never read the reason.
    std::array<char, 16 * 1024> unread{};
    ::recv(socket_.native_handle(), unread.data(), unread.size(), MSG_DONTWAIT);
    if (!is_calling_) log_refusal(port_, begun_.origin.address, why);
    finish(absl::UnavailableError(why));
  }

  void finish(absl::StatusOr<Begun> result) {
    timer_.cancel();
    std::exchange(done_, nullptr)(std::move(result));
  }

  tcp::socket& socket_;  // while there is done_
  Setup& setup_;
  const Port port_;
  const std::string to_plain_;
  OnBegun done_;
  boost::asio::steady_timer timer_;
  Begun begun_;
  bool is_calling_ = false;
};

}  // namespace

void answer(tcp::socket& socket, Setup* setup, Port port, std::string to_plain, OnBegun done) {
  if (setup != nullptr && setup->has_certificates())
    return std::make_shared<Handshake>(socket, *setup, port, std::move(to_plain), std::move(done))
        ->start(false);
  if (setup != nullptr) setup->connections().admit(socket.native_handle(), port, false);
  done(Begun{origin_at(socket)});
}

void call(tcp::socket& socket, Setup& setup, OnBegun done) {
  std::make_shared<Handshake>(socket, setup, Port::kPeer, "", std::move(done))->start(true);
}

std::string address_of(const tcp::endpoint& endpoint) {
  const std::string host = endpoint.address().to_string();
  return absl::StrCat(endpoint.address().is_v6() ? "[" + host + "]" : host, ":", endpoint.port());
}

}  // namespace kv::tls
