#include "node/api/grpc/listener/listener.h"

#include <grpcpp/ext/proto_server_reflection_plugin.h>
#include <grpcpp/server_posix.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/grpc/calls.h"
#include "node/api/grpc/listener/credentials.h"
#include "node/api/grpc/queue/server_queue.h"
#include "node/api/peer/listen.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/tls/handshake.h"
#include "node/runtime/tls/refusals.h"

namespace kv {

namespace asio = boost::asio;
using asio::ip::tcp;

namespace {

constexpr std::chrono::milliseconds kAcceptAgain{100};

// After so long without an acknowledgement a client counts as gone, as where gRPC itself listens.
constexpr int kUnacknowledgedMs = 20'000;

// Null without a budget.
std::unique_ptr<ClientConnections> charge_clients(const ClientConnections::Options& options,
                                                  int max_message_bytes,
                                                  grpc::ServerBuilder& builder) {
  if (options.memory == nullptr) return nullptr;
  // The quota resets calls of any client, so it must not be reached before the budget has acted.
  constexpr std::size_t kLeastLead = 256 << 20;
  const std::size_t limit = options.memory->limit();
  builder.SetResourceQuota(grpc::ResourceQuota().Resize(limit + std::max(limit, kLeastLead)));
  // A connection keeps a buffer of the size of its last reads, by default up to 4 MiB.
  builder.AddChannelArgument(GRPC_ARG_TCP_MAX_READ_CHUNK_SIZE, 256 * 1024);
  return std::make_unique<ClientConnections>(options, static_cast<std::size_t>(max_message_bytes));
}

}  // namespace

// Takes connections and hands them to gRPC, which would never listen again after it found no free file descriptor.
class Listener::Acceptor {
 public:
  using Handover = grpc::experimental::ExternalConnectionAcceptor;

  // `clients` may be null.
  Acceptor(const Options& options, grpc::ServerBuilder& builder, ClientConnections* clients)
      : lowest_socket_(options.lowest_socket), setup_(options.tls), clients_(clients) {
    const auto add = [&](std::shared_ptr<grpc::ServerCredentials> credentials) {
      return builder.experimental().AddExternalConnectionAcceptor(
          grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
          std::move(credentials));
    };
    // It covers the greeting of HTTP/2, so a silent plain connection too.
    builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS,
                               static_cast<int>(tls::kHandshakeTime.count()));
    plain_ = add(grpc::InsecureServerCredentials());
    if (setup_ == nullptr || !setup_->has_certificates()) return;
    with_tls_ = add(credentials_of_server(*setup_));
  }

  ~Acceptor() {
    if (!thread_.joinable()) return;
    asio::post(io_, [this] { io_.stop(); });
    thread_.join();
  }

  absl::Status listen(const std::string& address, const std::string& netns) {
    auto ports = listen_at_all(address, netns, io_);
    if (!ports.ok()) return ports.status();
    for (tcp::acceptor& port : *ports)
      ports_.push_back(std::make_unique<Port>(std::move(port), asio::steady_timer(io_)));
    return absl::OkStatus();
  }

  void start() {
    for (const auto& port : ports_) accept(*port);
    thread_ = std::thread([this] { io_.run(); });
  }

  int port() const { return ports_.front()->acceptor.local_endpoint().port(); }

 private:
  struct Port {
    Port(tcp::acceptor a, asio::steady_timer t) : acceptor(std::move(a)), retry(std::move(t)) {}

    tcp::acceptor acceptor;
    asio::steady_timer retry;
  };

  void accept(Port& port) {
    port.acceptor.async_accept(
        [this, &port](const boost::system::error_code& error, tcp::socket socket) {
          if (!error) {
            take(std::move(socket));
            return accept(port);
          }
          port.retry.expires_after(
              kAcceptAgain);  // out of descriptors, most likely: some will be free again
          port.retry.async_wait([this, &port](const boost::system::error_code&) { accept(port); });
        });
  }

  void take(tcp::socket socket) {
    if (!move_up(socket, lowest_socket_))
      return refused_.met("", refused_without_files(lowest_socket_));
    boost::system::error_code ignored;
    socket.set_option(tcp::no_delay(true), ignored);
    socket.native_non_blocking(true, ignored);
    ::setsockopt(socket.native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &kUnacknowledgedMs,
                 sizeof kUnacknowledgedMs);
    const auto kept = std::make_shared<tcp::socket>(std::move(socket));
    tls::answer(*kept, setup_, tls::Port::kClient, "",
                [this, kept](absl::StatusOr<tls::Begun> begun) {
                  if (begun.ok()) hand_over(*kept, begun->origin);
                });
  }

  void hand_over(tcp::socket& socket, const tls::Origin& origin) {
    Handover::NewConnectionParameters connection;
    connection.fd = socket.release();
    if (clients_ != nullptr) clients_->add(connection.fd, origin.address);
    if (!origin.is_tls) return plain_->HandleNewConnection(&connection);
    tls::oversee_handshake(origin.address, [&] { with_tls_->HandleNewConnection(&connection); });
  }

  const int lowest_socket_;
  tls::Setup* const setup_;
  ClientConnections* const clients_;
  std::unique_ptr<Handover> plain_;
  std::unique_ptr<Handover> with_tls_;
  log::Lasting refused_;
  asio::io_context io_;
  std::vector<std::unique_ptr<Port>> ports_;
  std::thread thread_;
};

Listener::Listener() = default;

Listener::~Listener() { stop(0); }

absl::Status Listener::start(const Options& options, const std::vector<GrpcService*>& services) {
  if (options.with_reflection) grpc::reflection::InitProtoReflectionServerBuilderPlugin();
  grpc::ServerBuilder builder;
  builder.SetMaxReceiveMessageSize(options.max_message_bytes);
  builder.AddChannelArgument(GRPC_ARG_MAX_METADATA_SIZE, static_cast<int>(kMaxMetadataBytes));
  // Newer versions of gRPC cancel calls once 1,000 wait for a thread. The memory budget bounds them.
  builder.AddChannelArgument("grpc.server.max_pending_requests", 1 << 20);
  builder.AddChannelArgument("grpc.server.max_pending_requests_hard_limit", 1 << 21);
  // By default gRPC disconnects a client that sends keepalive pings more often than every 5 minutes.
  constexpr int kMinPingIntervalMs = 500;
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS,
                             kMinPingIntervalMs);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  clients_ = charge_clients(options.clients, options.max_message_bytes, builder);
  // Of other nodes, which call often. A client that has mistaken the port must not stay.
  constexpr int kIdleMs = 10'000;
  if (options.address.empty()) builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_IDLE_MS, kIdleMs);
  services_ = services;
  services_.push_back(&health_);
  for (GrpcService* service : services_) builder.RegisterService(&service->generated());
  std::unique_ptr<Acceptor> acceptor;
  if (!options.address.empty()) {
    acceptor = std::make_unique<Acceptor>(options, builder, clients_.get());
    const absl::Status listening = acceptor->listen(options.address, options.netns);
    if (!listening.ok()) return listening;
  }
  // Calls of other nodes may carry heartbeats.
  queue_ = std::make_unique<ServerQueue>(
      builder.AddCompletionQueue(), clients_.get(), options.threads,
      options.address.empty() ? Shard::Turn::Length::kBrief : Shard::Turn::Length::kAny);
  server_ = builder.BuildAndStart();
  if (server_ == nullptr) return absl::InternalError("gRPC does not start, and logs why");
  for (GrpcService* service : services_) service->serve(*queue_);
  acceptor_ = std::move(acceptor);
  if (acceptor_ != nullptr) {
    queue_->start();
    acceptor_->start();
  }
  return absl::OkStatus();
}

int Listener::port() const { return acceptor_->port(); }

// The threads start only now: most nodes never need them, and they would also poll the clients' sockets.
void Listener::accept(int socket) {
  queue_->start();
  grpc::AddInsecureChannelFromFd(server_.get(), socket);
}

void Listener::stop(std::int64_t grace_ms) {
  if (server_ == nullptr) return;
  acceptor_.reset();
  for (GrpcService* service : services_) service->drain();
  server_->Shutdown(std::chrono::system_clock::now() + std::chrono::milliseconds(grace_ms));
  queue_->stop();
  server_.reset();
  queue_.reset();
  clients_.reset();
}

}  // namespace kv
