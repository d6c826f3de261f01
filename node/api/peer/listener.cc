#include "node/api/peer/listener.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/peer/compression.h"
#include "node/api/peer/connection.h"
#include "node/api/peer/control.h"
#include "node/api/peer/limits.h"
#include "node/api/peer/listen.h"
#include "node/base/limits.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/foreground_load.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/shard/thread_name.h"
#include "node/runtime/tls/handshake.h"
#include "node/runtime/tls/relay.h"

namespace kv {

using boost::asio::ip::tcp;

namespace {

// How long a connection may take to say who it is, and one that was refused to read why.
constexpr std::chrono::seconds kHelloTimeout{10};

constexpr std::chrono::milliseconds kAcceptAgain{100};

// Connections that have not been let in. Beyond that the oldest ends, so that they can neither keep a node out nor use up the
// descriptors. Few, once there are none left but those of the storage.
constexpr std::size_t kMostStrangers = 1024;
constexpr std::size_t kFewStrangers = 8;

}  // namespace

struct PeerListener::Impl {
  Impl(PeerGate& g, Handlers h, tls::Setup* s, std::size_t threads)
      : gate(g),
        setup(s),
        handlers(std::move(h)),
        readers(threads > 1 ? threads : 0),
        acceptor(io),
        retry(io) {}

  struct Incoming;

  // A thread that serves established connections. If several threads shared a loop, Asio would wake a
  // second one for each message, to watch the sockets meanwhile.
  struct Reader {
    boost::asio::io_context io;
    boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{
        io.get_executor()};
    // Creating a timer opens the loop's descriptors, which could fail when a peer connects later.
    boost::asio::steady_timer unused{io};
    std::thread thread;
    std::size_t connections = 0;  // Only the listener's thread uses it.
  };

  void accept();
  void handle_accepted(tcp::socket socket);

  PeerGate& gate;
  tls::Setup* const setup;
  const Handlers handlers;
  std::vector<Reader> readers;  // Without any, `thread` serves the connections.
  // By peer. They keep a message of a replaced connection from following one of its successor.
  std::array<Mutex, kMaxNodes> delivering;
  boost::asio::io_context io;
  tcp::acceptor acceptor;
  boost::asio::steady_timer retry;
  std::thread thread;
  int lowest_socket = 0;
  std::set<std::shared_ptr<Connection>> open;                  // on the thread, with the rest
  std::map<std::uint64_t, std::weak_ptr<Incoming>> strangers;  // the oldest first
  std::uint64_t accepted = 0;
};

// One connection, from its first byte on. Kept by its own handlers. The methods from hear() on may
// run on a reader, so they leave the timer and the listener's lists to the listener's thread.
struct PeerListener::Impl::Incoming : std::enable_shared_from_this<Incoming> {
  Incoming(Impl& l, tcp::socket s, bool low)
      : listener(l), number(++l.accepted), is_low(low), socket(std::move(s)), timer(l.io) {}

  void start() {
    listener.strangers.emplace(number, weak_from_this());
    // Readable only once it has told by four bytes what it speaks.
    set_low_water(kFrameHead);
    timer.expires_after(kHelloTimeout);
    timer.async_wait([me = shared_from_this()](const boost::system::error_code& error) {
      if (!error) me->send_away();
    });
    socket.async_wait(tcp::socket::wait_read,
                      [me = shared_from_this()](const boost::system::error_code& error) {
                        // It may have been complete when the time was over, or when this node stopped.
                        if (!error && me->socket.is_open() && me->listener.acceptor.is_open())
                          me->recognise();
                      });
  }

  void send_away() {
    stop_waiting();
    if (is_admitted) return;
    boost::system::error_code ignored;
    socket.shutdown(tcp::socket::shutdown_both, ignored);  // for a copy, too
    socket.close(ignored);
    if (connection != nullptr) connection->close("it does not say who it is");
  }

  void stop_waiting() {
    timer.cancel();
    listener.strangers.erase(number);
  }

  void set_low_water(std::size_t bytes) {
    boost::system::error_code ignored;
    socket.set_option(boost::asio::socket_base::receive_low_watermark(static_cast<int>(bytes)),
                      ignored);
  }

  void recognise() {
    std::array<char, kFrameHead> first{};
    const ssize_t seen = recv(socket.native_handle(), first.data(), first.size(), MSG_PEEK);
    set_low_water(1);
    const bool is_http2 =
        seen == kFrameHead && std::string_view(first.data(), first.size()) == "PRI ";
    // A caller with TLS tries again without it once its handshake is broken off. Read as a frame, its
    // first bytes could pass for the length of a large message, and it would wait in vain.
    const bool is_tls = seen == kFrameHead && first[0] == '\x16' && first[1] == '\x03' &&
                        (frame_head({first.data(), first.size()}) & kControlFrame) == 0;
    if (is_tls && (listener.setup == nullptr || !listener.setup->has_certificates()))
      return send_away();
    tls::answer(
        socket, listener.setup, tls::Port::kPeer,
        is_http2 ? ""
                 : refusal_frame("the node there requires TLS: this one needs the section [tls]"),
        [me = shared_from_this(), is_http2](absl::StatusOr<tls::Begun> begun) {
          if (begun.ok() && me->socket.is_open() && me->listener.acceptor.is_open())
            return me->serve(std::move(begun->tls_stream), is_http2);
          me->stop_waiting();
        });
  }

  void serve(std::unique_ptr<tls::Stream> tls_stream, bool is_plain_http2) {
    if (tls_stream != nullptr && tls_stream->is_http2()) {
      stop_waiting();
      if (const int plain = tls::relay(std::move(socket), std::move(tls_stream)); plain >= 0)
        listener.handlers.accept_older(plain);
      return;
    }
    if (is_plain_http2) {
      boost::system::error_code ignored;
      socket.set_option(tcp::no_delay(true), ignored);
      socket.native_non_blocking(true, ignored);
      // gRPC would keep it for as long as the other end likes. So a low one stays a stranger, and gRPC gets a copy.
      if (!is_low) stop_waiting();
      const int given =
          is_low ? ::fcntl(socket.native_handle(), F_DUPFD_CLOEXEC, 0) : socket.release();
      return given >= 0 ? listener.handlers.accept_older(given) : send_away();
    }
    move_to_reader();
    connection = std::make_shared<Connection>(std::move(socket), 0, std::move(tls_stream));
    listener.open.insert(connection);
    connection->start(
        {[me = shared_from_this()](const std::vector<Frame>& frames) { me->hear(frames); },
         [me = shared_from_this()](const std::string&) { me->end(); }});
  }

  // Gives the socket to the reader with the fewest connections, if there is any.
  void move_to_reader() {
    const auto least = std::ranges::min_element(listener.readers, {}, &Reader::connections);
    if (least == listener.readers.end() || !move_to_loop(socket, least->io)) return;
    reader = &*least;
    ++reader->connections;
  }

  void hear(const std::vector<Frame>& frames) {
    const Shard::Turn turn(Shard::Turn::Length::kBrief);
    for (const Frame& frame : frames) {
      if (is_refused) return;  // it is to read why
      if (!peer.has_value())
        greet(frame);
      else if (!frame.is_control)
        deliver(frame.bytes);
      else if (const auto control = decode_control(frame.bytes); control.has_value())
        hear_control(*control, kFrameHead + frame.bytes.size());
    }
    // What is behind a large message, or on a slow line behind many, comes late. The peer is not to take that for silence.
    if (heartbeat_us.has_value() && after_ms(answered, kSignOfLifeMs) <= monotonic_now())
      answer_heartbeat(*heartbeat_us);
  }

  void deliver(std::string_view message) {
    const MutexLock lock(listener.delivering[peer->value % listener.delivering.size()]);
    if (!is_cut) listener.handlers.receive(*peer, message);
  }

  void hear_control(const PeerControl& control, std::size_t bytes) {
    if (control.heartbeat.has_value()) {
      answer_heartbeat(control.heartbeat->sent_us);
      if (control.heartbeat->is_busy) ForegroundLoad::of_process().note_busy_peer(monotonic_now());
    }
    if (control.compressed.empty()) return;
    listener.handlers.on_compressed(*peer, bytes);
    const absl::Status taken = decompressor.take(
        control.compressed, [this](std::string_view message) { deliver(message); });
    if (taken.ok()) return;
    const std::string why =
        absl::StrCat("closing the connection from ", name, ": ", taken.message());
    log::warn(why);
    is_refused = true;
    connection->close(why);
  }

  void answer_heartbeat(std::uint64_t sent_us) {
    heartbeat_us = sent_us;
    answered = monotonic_now();
    if (!listener.handlers.is_hung()) connection->send(heartbeat_frame(sent_us));
  }

  void greet(const Frame& frame) {
    const auto control = frame.is_control ? decode_control(frame.bytes) : std::nullopt;
    if (!control.has_value() || !control->hello.has_value())
      return refuse("", "the first thing that a node says is who it is");
    if (control->hello->cluster.empty()) {  // it only asks, to join
      is_refused = true;
      connection->send(
          refusal_frame("a node without a cluster is let in nowhere", listener.gate.self()));
      return;
    }
    listener.handlers.on_hello(*control->hello);
    const auto found = listener.gate.check(*control->hello);
    if (!found.ok()) return refuse(control->hello->node, found.status().message());
    if (listener.handlers.is_hung())
      return refuse(
          control->hello->node,
          absl::StrCat("a shard of ", listener.gate.self().node, " has made no progress for ",
                       Shard::kHungMs / 1000, " s: check that node's disk"));
    peer = *found;
    name = control->hello->node;
    is_admitted = true;
    boost::asio::dispatch(listener.io, [me = shared_from_this()] { me->stop_waiting(); });
    listener.gate.enter(*peer, this, [this] {
      is_cut = true;
      connection->close("a later one has taken its place");
    });
    connection->send(hello_frame(listener.gate.self(control->hello->version)));
  }

  void refuse(const std::string& node, absl::string_view reason) {
    listener.gate.log_refusal(node, {reason.data(), reason.size()});
    is_refused = true;
    connection->send(refusal_frame({reason.data(), reason.size()}, listener.gate.self()));
  }

  void end() {
    if (peer.has_value()) listener.gate.leave(*peer, this);
    boost::asio::dispatch(listener.io, [me = shared_from_this()] {
      me->stop_waiting();
      if (me->reader != nullptr) --me->reader->connections;
      me->listener.open.erase(me->connection);
      me->connection.reset();
    });
  }

  Impl& listener;
  const std::uint64_t number;
  const bool is_low;   // its descriptor is one of those that are kept for the storage
  tcp::socket socket;  // until it is known what it speaks
  boost::asio::steady_timer timer;
  std::shared_ptr<Connection> connection;
  Reader* reader = nullptr;  // Null if the listener's thread serves the connection.
  std::optional<NodeIndex> peer;
  std::string name;  // of that peer
  Decompressor decompressor;
  bool is_refused = false;
  std::atomic<bool> is_admitted = false;
  std::atomic<bool> is_cut = false;
  std::optional<std::uint64_t> heartbeat_us;  // the latest
  Instant answered{};
};

void PeerListener::Impl::handle_accepted(tcp::socket socket) {
  const bool is_low = !move_up(socket, lowest_socket);
  while (strangers.size() >= (is_low ? kFewStrangers : kMostStrangers))
    if (const auto oldest = strangers.extract(strangers.begin()).mapped().lock())
      oldest->send_away();
  std::make_shared<Incoming>(*this, std::move(socket), is_low)->start();
}

void PeerListener::Impl::accept() {
  acceptor.async_accept([this](const boost::system::error_code& error, tcp::socket socket) {
    if (!acceptor.is_open()) return;
    if (!error) {
      handle_accepted(std::move(socket));
      return accept();
    }
    retry.expires_after(kAcceptAgain);  // out of descriptors, most likely: some will be free again
    retry.async_wait([this](const boost::system::error_code& ended) {
      if (!ended) accept();
    });
  });
}

PeerListener::PeerListener(PeerGate& gate, Handlers handlers, tls::Setup* setup,
                           std::size_t threads)
    : impl_(std::make_unique<Impl>(gate, std::move(handlers), setup, threads)) {}

PeerListener::~PeerListener() { stop(); }

absl::Status PeerListener::start(const std::string& address, int lowest_socket) {
  impl_->lowest_socket = lowest_socket;
  const absl::Status listening = listen_at(address, impl_->acceptor);
  if (!listening.ok()) return listening;
  impl_->accept();
  impl_->thread = std::thread([impl = impl_.get()] {
    name_this_thread("peer-in");
    impl->io.run();
  });
  for (std::size_t i = 0; i < impl_->readers.size(); ++i)
    impl_->readers[i].thread = std::thread([impl = impl_.get(), i] {
      name_this_thread(absl::StrCat("peer-in-", i));
      impl->readers[i].io.run();
    });
  return absl::OkStatus();
}

void PeerListener::stop() {
  if (!impl_->thread.joinable()) return;
  boost::asio::post(impl_->io, [impl = impl_.get()] {
    boost::system::error_code ignored;
    impl->acceptor.close(ignored);
    impl->retry.cancel();
    for (const auto& connection : impl->open) connection->close("this node stops");
    boost::asio::post(impl->io, [impl] { impl->io.stop(); });  // after they have ended
  });
  impl_->thread.join();
  for (Impl::Reader& reader : impl_->readers) {
    reader.work.reset();
    reader.thread.join();
  }
}

int PeerListener::port() const { return impl_->acceptor.local_endpoint().port(); }

}  // namespace kv
