#include "node/api/grpc/health/health_service.h"

#include "node/api/grpc/queue/server_queue.h"

namespace kv {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

// One message is under way at a time. The service's mutex is locked before that of a watch.
class HealthService::HealthWatch final
    : public WritingServerCall<HealthCheckRequest, HealthCheckResponse> {
 public:
  explicit HealthWatch(HealthService* service) : service_(*service) {}
  ~HealthWatch() override {
    const MutexLock lock(service_.mutex_);
    service_.watches_.erase(this);
  }

  void show(HealthCheckResponse::ServingStatus status) {
    const MutexLock lock(mutex_);
    if (wanted_ != HealthCheckResponse::SERVICE_UNKNOWN) wanted_ = status;
    send();
  }

  void stop() {
    const MutexLock lock(mutex_);
    is_stopping_ = true;
    wanted_ = HealthCheckResponse::NOT_SERVING;
    send();
  }

 private:
  void start() override {
    connection().note_probe();
    const MutexLock lock(service_.mutex_);
    service_.watches_.insert(this);
    show(service_.services_.contains(request().service()) ? service_.status()
                                                          : HealthCheckResponse::SERVICE_UNKNOWN);
    if (service_.is_stopping_) stop();
  }

  // A write fails only if the call is cancelled.
  void on_written(bool /*ok*/) override {
    const MutexLock lock(mutex_);
    is_writing_ = false;
    send();
  }

  void on_cancelled() override { stop(); }

  void send() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (is_writing_ || is_finished_) return;
    if (response_.status() != wanted_ && !is_cancelled()) {
      response_.set_status(wanted_);
      is_writing_ = true;
      write(response_);
    } else if (is_stopping_) {
      is_finished_ = true;
      finish({grpc::StatusCode::UNAVAILABLE, "the node is stopping"});
    }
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

void HealthService::drain() {
  const MutexLock lock(mutex_);
  is_stopping_ = true;
  for (HealthWatch* watch : watches_) watch->stop();
}

void HealthService::serve(ServerQueue& queue) {
  queue.serve_unary(generated_, &Generated::RequestCheck, [this](auto& call) {
    call.connection().note_probe();  // a load balancer has no login
    const std::string& name = call.request().service();
    if (!services_.contains(name))
      return call.fail({grpc::StatusCode::NOT_FOUND, "there is no service \"" + name + "\" here"});
    HealthCheckResponse response;
    const MutexLock lock(mutex_);
    response.set_status(status());
    call.finish(response);
  });
  queue.serve<HealthWatch>(generated_, &Generated::RequestWatch, this);
}

}  // namespace kv
