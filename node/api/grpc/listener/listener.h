// A gRPC server on one address, for clients or for peers, with the standard health service.
//
// Thread-safe after start(). Services outlive it.
#pragma once

#include <grpcpp/grpcpp.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "node/api/grpc/health/health_service.h"
#include "node/api/grpc/listener/client_connections.h"
#include "node/api/grpc/queue/grpc_service.h"

namespace kv {

namespace tls {
class Setup;
}

class Listener {
 public:
  struct Options {
    std::string address;  // host:port; empty: it takes only what accept() is given
    std::string netns;    // path of the network namespace to listen in; empty: the process's own
    int max_message_bytes = 0;
    bool with_reflection = false;
    int lowest_socket = 0;                 // for clients; who gets none from there on is refused
    ClientConnections::Options clients{};  // without a budget, nothing is charged
    tls::Setup* tls = nullptr;             // for connections to `address`; outlives it
    std::size_t threads = 1;               // that serve calls; at least one for each shard
  };

  Listener();
  ~Listener();  // stops at once

  // UNAVAILABLE when the address cannot be taken: the text says which and why.
  absl::Status start(const Options& options, const std::vector<GrpcService*>& services);

  int port() const;  // once started with an address

  // What the health service says: whether clients should come here.
  void set_serving(bool is_serving) { health_.set_serving(is_serving); }

  // Serves a connection that somebody else has accepted, and closes it.
  void accept(int socket);

  // Refuses new calls, and waits for those under way, up to `grace_ms`; then cuts them.
  void stop(std::int64_t grace_ms);

 private:
  class Acceptor;

  HealthService health_;
  std::vector<GrpcService*> services_;
  std::unique_ptr<ClientConnections> clients_;
  std::unique_ptr<ServerQueue> queue_;
  std::unique_ptr<grpc::Server> server_;
  std::unique_ptr<Acceptor> acceptor_;
};

}  // namespace kv
