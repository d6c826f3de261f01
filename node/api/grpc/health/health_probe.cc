#include "node/api/grpc/health/health_probe.h"

#include <grpcpp/grpcpp.h>

#include <chrono>

#include "absl/strings/str_cat.h"
#include "grpc/health/v1/health.grpc.pb.h"
#include "node/api/grpc/listener/credentials.h"

namespace kv {

absl::Status probe_health(const std::string& address, const std::string& authority) {
  const auto trusted = authority.empty() ? tls::File() : tls::File::read(authority);
  if (!trusted.ok()) return trusted.status();
  const tls::Files files{.authority = *trusted};
  const auto stub = grpc::health::v1::Health::NewStub(
      channel_to_node(address, authority.empty() ? nullptr : &files));
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(2));
  grpc::health::v1::HealthCheckResponse response;
  const grpc::Status status = stub->Check(&context, {}, &response);
  if (!status.ok())
    return absl::UnavailableError(
        absl::StrCat("no node answers at ", address, ": ", status.error_message()));
  if (response.status() != grpc::health::v1::HealthCheckResponse::SERVING)
    return absl::UnavailableError(absl::StrCat("the node at ", address,
                                               " serves no clients: it stops, is not a member of "
                                               "the cluster, or does not know the users yet"));
  return absl::OkStatus();
}

}  // namespace kv
