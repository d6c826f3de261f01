// Whether this server takes calls (proto/grpc/health/v1/health.proto). gRPC has such a service of its own, but that does not end
// the calls that watch it, and a server that stops waits for every call.
//
// Thread-safe. Outlives the server.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "grpc/health/v1/health.grpc.pb.h"
#include "node/api/grpc/queue/grpc_service.h"
#include "node/base/mutex.h"

namespace kv {

class HealthService final : public GrpcService {
 public:
  HealthService();
  ~HealthService() override;

  // Before the server starts: a name that may be asked for. The empty one, which stands for all, is known.
  void add(const std::string& service) { services_.insert(service); }

  // Whether calls are of use here. It is so at first. Whoever watches is told.
  void set_serving(bool is_serving);

  grpc::Service& generated() override { return generated_; }
  void serve(ServerQueue& queue) override;
  // From now on nothing is served. Whoever watches is told, and the watch ends.
  void drain() override;

 private:
  using Generated = grpc::health::v1::Health::AsyncService;

  class HealthWatch;

  grpc::health::v1::HealthCheckResponse::ServingStatus status() const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::set<std::string> services_{""};
  Mutex mutex_;
  bool is_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_serving_ ABSL_GUARDED_BY(mutex_) = true;
  std::set<HealthWatch*> watches_ ABSL_GUARDED_BY(mutex_);
  Generated generated_;
};

}  // namespace kv
