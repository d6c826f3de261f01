#include "node/api/grpc/peer/callback_threads.h"

#include <grpcpp/grpcpp.h>

#include "grpc/health/v1/health.grpc.pb.h"

namespace kv {
namespace {

// A channel takes its share of the threads with its first call. One without credentials connects
// to nothing, and fails every call.
struct LastingChannel {
  LastingChannel() {
    stub.async()->Check(&context, &request, &response, [](const grpc::Status&) {});
  }

  grpc::health::v1::Health::Stub stub{grpc::CreateChannel("", nullptr)};
  grpc::ClientContext context;
  grpc::health::v1::HealthCheckRequest request;
  grpc::health::v1::HealthCheckResponse response;
};

}  // namespace

void keep_callback_threads() {
  // Volatile, so that a leak checker finds the pointer.
  [[maybe_unused]] static const LastingChannel* volatile channel = new LastingChannel;
}

}  // namespace kv
