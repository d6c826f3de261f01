// What a Listener (node/api/grpc/listener/listener.h) needs to know about a gRPC service.
#pragma once

#include <grpcpp/impl/service_type.h>

namespace kv {

class ServerQueue;

class GrpcService {
 public:
  virtual ~GrpcService() = default;

  // Returns the AsyncService that protoc has generated.
  virtual grpc::Service& generated() = 0;
  // Calls ServerQueue::serve() for every method. Calls of a forgotten one would get no answer.
  virtual void serve(ServerQueue& queue) = 0;
  // The server is about to stop and waits for all calls. Ends those that would last forever.
  virtual void drain() {}
};

}  // namespace kv
