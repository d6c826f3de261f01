// Whether this server takes calls (proto/grpc/health/v1/health.proto). gRPC has such a service of its own, but that does not end
// the calls that watch it, and a server that stops waits for every call.
//
// Thread-safe. Outlives the server.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "grpc/health/v1/health.grpc.pb.h"
#include "node/base/mutex.h"

namespace kv {

class HealthService final : public grpc::health::v1::Health::CallbackService {
 public:
  HealthService();
  ~HealthService() override;

  // Before the server starts: a name that may be asked for. The empty one, which stands for all, is known.
  void add(const std::string& service) { services_.insert(service); }

  // Whether calls are of use here. It is so at first. Whoever watches is told.
  void set_serving(bool is_serving);

  // From now on nothing is served. Whoever watches is told, and the watch ends.
  void stop();

  grpc::ServerUnaryReactor* Check(grpc::CallbackServerContext* context,
                                  const grpc::health::v1::HealthCheckRequest* request,
                                  grpc::health::v1::HealthCheckResponse* response) override;
  grpc::ServerWriteReactor<grpc::health::v1::HealthCheckResponse>* Watch(
      grpc::CallbackServerContext* context,
      const grpc::health::v1::HealthCheckRequest* request) override;

 private:
  class HealthWatch;

  grpc::health::v1::HealthCheckResponse::ServingStatus status() const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  std::set<std::string> services_{""};
  Mutex mutex_;
  bool is_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_serving_ ABSL_GUARDED_BY(mutex_) = true;
  std::set<HealthWatch*> watches_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
