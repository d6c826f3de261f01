#include "node/api/grpc/health/health_service.h"

#include "node/api/grpc/listener/client_connections.h"

namespace kv {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

// Owned by gRPC from construction until OnDone. One message is under way at a time.
class HealthService::HealthWatch final : public grpc::ServerWriteReactor<HealthCheckResponse> {
 public:
  explicit HealthWatch(HealthService& service) : service_(service) {}

  void show(HealthCheckResponse::ServingStatus status) {
    const MutexLock lock(mutex_);
    if (wanted_ != HealthCheckResponse::SERVICE_UNKNOWN) wanted_ = status;
    if (!is_writing_ && !is_finished_ && response_.status() != wanted_) write();
  }

  void stop() {
    const MutexLock lock(mutex_);
    is_stopping_ = true;
    if (!is_writing_) end();
  }

  void OnWriteDone(bool ok) override {
    const MutexLock lock(mutex_);
    is_writing_ = false;
    if (!ok || is_finished_) return;
    if (is_stopping_)
      end();
    else if (response_.status() != wanted_)
      write();
  }

  void OnCancel() override {
    const MutexLock lock(mutex_);
    if (std::exchange(is_finished_, true)) return;
    Finish(grpc::Status(grpc::StatusCode::CANCELLED, "the client is gone"));
  }

  void OnDone() override {
    {
      const MutexLock lock(service_.mutex_);
      service_.watches_.erase(this);
    }
    delete this;
  }

 private:
  void write() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    response_.set_status(wanted_);
    is_writing_ = true;
    StartWrite(&response_);
  }
  void end() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (std::exchange(is_finished_, true)) return;
    response_.set_status(HealthCheckResponse::NOT_SERVING);
    StartWriteAndFinish(&response_, grpc::WriteOptions(),
                        grpc::Status(grpc::StatusCode::UNAVAILABLE, "the node is stopping"));
  }

  HealthService& service_;
  Mutex mutex_;
  HealthCheckResponse response_ ABSL_GUARDED_BY(mutex_);
  HealthCheckResponse::ServingStatus wanted_ ABSL_GUARDED_BY(mutex_) = HealthCheckResponse::UNKNOWN;
  bool is_writing_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  bool is_finished_ ABSL_GUARDED_BY(mutex_) = false;
};

HealthService::HealthService() = default;
HealthService::~HealthService() = default;

HealthCheckResponse::ServingStatus HealthService::status() const {
  return is_serving_ && !is_stopping_ ? HealthCheckResponse::SERVING
                                      : HealthCheckResponse::NOT_SERVING;
}

void HealthService::set_serving(bool is_serving) {
  const MutexLock lock(mutex_);
  if (std::exchange(is_serving_, is_serving) == is_serving) return;
  for (HealthWatch* watch : watches_) watch->show(status());
}

void HealthService::stop() {
  const MutexLock lock(mutex_);
  is_stopping_ = true;
  for (HealthWatch* watch : watches_) watch->stop();
}

grpc::ServerUnaryReactor* HealthService::Check(grpc::CallbackServerContext* context,
                                               const HealthCheckRequest* request,
                                               HealthCheckResponse* response) {
  auto* reactor = context->DefaultReactor();
  ClientConnections::note_request(*context, request->ByteSizeLong());
  ClientConnections::note_probe(*context);  // a load balancer has no login
  if (!services_.contains(request->service())) {
    reactor->Finish(grpc::Status(grpc::StatusCode::NOT_FOUND,
                                 "there is no service \"" + request->service() + "\" here"));
    return reactor;
  }
  const MutexLock lock(mutex_);
  response->set_status(status());
  reactor->Finish(grpc::Status::OK);
  return reactor;
}

grpc::ServerWriteReactor<HealthCheckResponse>* HealthService::Watch(
    grpc::CallbackServerContext* context, const HealthCheckRequest* request) {
  ClientConnections::note_request(*context, request->ByteSizeLong());
  ClientConnections::note_probe(*context);
  auto* watch = new HealthWatch(*this);
  const MutexLock lock(mutex_);
  watch->show(services_.contains(request->service()) ? status()
                                                     : HealthCheckResponse::SERVICE_UNKNOWN);
  watches_.insert(watch);
  if (is_stopping_) watch->stop();
  return watch;
}

}  // namespace kv
