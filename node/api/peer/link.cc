#include "node/api/peer/link.h"

#include <boost/asio/connect.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/peer/address.h"
#include "node/api/peer/compression.h"
#include "node/api/peer/connection.h"
#include "node/api/peer/control.h"
#include "node/api/peer/names.h"
#include "node/base/mutex.h"
#include "node/runtime/tls/handshake.h"
#include "node/runtime/tls/setup.h"

namespace kv {
namespace {

using boost::asio::ip::tcp;

constexpr const char* kLacksTls =
    "it does not answer with TLS, which this node requires: it has no [tls], or it is stopping or "
    "out of open files";

// How a server of HTTP/2 begins, before it has heard anything: with a frame of its settings (RFC 9113, 4.1 and 6.5).
bool is_http2(std::string_view bytes) { return bytes.size() >= 4 && bytes[3] == 4; }

class TcpLink final : public PeerLink, public std::enable_shared_from_this<TcpLink> {
 public:
  TcpLink(boost::asio::io_context& io, tls::Setup* setup, std::shared_ptr<SendQueues> queues,
          std::string peer_id, PeerIdentity self, std::int64_t silence_ms, Handlers handlers)
      : io_(io),
        setup_(setup),
        queues_(std::move(queues)),
        socket_(io),
        peer_id_(std::move(peer_id)),
        self_(std::move(self)),
        silence_ms_(silence_ms),
        handlers_(std::move(handlers)) {}

  void start(const std::string& address) {
    if (address.empty()) return finish_later("nobody has told its address yet");
    const auto parts = split_address(address);
    if (!parts.has_value()) return finish_later(absl::StrCat(address, " is not host:port"));
    Names::of_machine().find(io_, *parts, [me = shared_from_this()](const auto& found) {
      if (me->is_closing_) return me->finish("closed");
      if (!found.ok()) return me->finish(std::string(found.status().message()));
      me->endpoints_ = *found;
      me->connect(me->has_tls());
    });
  }

  void send(const std::string& frames) override {
    if (const auto connection = current()) connection->send(frames);
  }
  std::size_t send_compressed(const std::string& frames) override {
    const auto connection = current();
    if (connection == nullptr) return 0;
    const MutexLock lock(compressing_);  // blocks leave in the order in which they were made
    const std::string compressed = compressor_.compress(frames);
    connection->send(compressed);
    return compressed.size();
  }
  void send_heartbeat(std::uint64_t sent_us) override {
    if (const auto connection = current()) connection->send_first(heartbeat_frame(sent_us));
  }

  void close() override {
    boost::asio::post(io_, [me = shared_from_this()] {
      me->is_closing_ = true;
      if (const auto connection = me->current()) return connection->close("closed");
      boost::system::error_code ignored;
      me->socket_.close(ignored);
    });
  }

 private:
  std::shared_ptr<Connection> current() {
    const MutexLock lock(mutex_);
    return connection_;
  }

  bool has_tls() const { return setup_ != nullptr && setup_->has_certificates(); }

  void connect(bool with_tls) {
    is_plain_ = !with_tls;
    boost::asio::async_connect(
        socket_, endpoints_,
        [me = shared_from_this()](const boost::system::error_code& refused, const tcp::endpoint&) {
          if (refused) return me->finish(me->is_closing_ ? "closed" : refused.message());
          me->is_plain_ ? me->go_plain() : me->shake_hands();
        });
  }

  void shake_hands() {
    tls::call(socket_, *setup_, [me = shared_from_this()](absl::StatusOr<tls::Begun> begun) {
      if (me->is_closing_) return me->finish("closed");
      if (begun.ok()) return me->greet(std::move(begun->tls_stream));
      if (!absl::IsUnimplemented(begun.status()))
        return me->finish(std::string(begun.status().message()));
      if (!me->setup_->connections().accepts_plain(tls::Port::kPeer)) return me->finish(kLacksTls);
      me->connect(false);
    });
  }

  void go_plain() {
    if (setup_ != nullptr &&
        !setup_->connections().admit(socket_.native_handle(), tls::Port::kPeer, false))
      return finish(kLacksTls);
    greet(nullptr);
  }

  void greet(std::unique_ptr<tls::Stream> tls_stream) {
    const auto connection = std::make_shared<Connection>(std::move(socket_), silence_ms_,
                                                         std::move(tls_stream), queues_);
    connection->start({[me = shared_from_this()](const std::vector<Frame>& frames) {
                         for (const Frame& frame : frames) me->hear(frame);
                       },
                       [me = shared_from_this()](const std::string& reason) {
                         me->finish(me->why_.empty() ? reason : me->why_);
                       },
                       [me = shared_from_this()](std::string_view bytes) {
                         if (!me->is_accepted_ && is_http2(bytes)) me->handlers_.on_older();
                       }});
    connection->send(hello_frame(self_));
    {
      const MutexLock lock(mutex_);
      connection_ = connection;
    }
    if (is_closing_) connection->close("closed");
  }

  void hear(const Frame& frame) {
    if (!why_.empty()) return;
    const std::optional<PeerControl> control =
        frame.is_control ? decode_control(frame.bytes) : std::nullopt;
    if (!control.has_value()) return give_up("what answers there is not a node");
    if (control->hello.has_value()) handlers_.on_hello(*control->hello);
    if (!control->refused.empty()) return give_up(control->refused);
    if (control->hello.has_value()) {
      if (control->hello->node != peer_id_ && !peer_id_.empty())
        return give_up(
            absl::StrCat("node \"", control->hello->node, "\" answers there, not ", peer_id_));
      if (is_plain_ && has_tls() && control->hello->has_tls)
        return give_up("the attempt with TLS was broken off");  // and the next one is made
      if (!std::exchange(is_accepted_, true)) handlers_.on_accepted();
    }
    if (control->heartbeat.has_value() && is_accepted_)
      handlers_.on_heartbeat(control->heartbeat->sent_us, control->heartbeat->wall,
                             control->heartbeat->correction_ms);
  }

  void give_up(std::string why) {
    why_ = std::move(why);
    current()->close(why_);
  }

  void finish_later(const std::string& reason) {
    boost::asio::post(io_, [me = shared_from_this(), reason] { me->finish(reason); });
  }
  void finish(const std::string& reason) {
    {
      const MutexLock lock(mutex_);
      connection_.reset();
    }
    boost::system::error_code ignored;
    socket_.close(ignored);
    std::exchange(handlers_, {}).on_closed(reason);
  }

  // On the thread of the io_context.
  boost::asio::io_context& io_;
  tls::Setup* const setup_;
  const std::shared_ptr<SendQueues> queues_;
  Names::Endpoints endpoints_;
  tcp::socket socket_;  // until it is connected
  const std::string peer_id_;
  const PeerIdentity self_;
  const std::int64_t silence_ms_;
  Handlers handlers_;
  bool is_plain_ = true;
  bool is_closing_ = false;
  bool is_accepted_ = false;
  std::string why_;  // this side ends the link

  Mutex mutex_;
  std::shared_ptr<Connection> connection_ ABSL_GUARDED_BY(mutex_);  // while there is one
  Mutex compressing_;
  Compressor compressor_ ABSL_GUARDED_BY(compressing_);
};

}  // namespace

PeerLink::Open open_over_tcp(boost::asio::io_context& io, tls::Setup* setup,
                             std::shared_ptr<SendQueues> queues) {
  return [&io, setup, shared = std::move(queues)](
             const std::string& address, const std::string& peer_id, const PeerIdentity& self,
             std::int64_t silence_ms, PeerLink::Handlers handlers) {
    auto link = std::make_shared<TcpLink>(io, setup, shared, peer_id, self, silence_ms,
                                          std::move(handlers));
    link->start(address);
    return link;
  };
}

}  // namespace kv
