// The controller's two connections to Kubernetes: requests to the API server, and the port of its
// readiness probe. Neither class is thread-safe.
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

namespace kv::cli::kubernetes {

using Object = nlohmann::json;

// A client of the API server, which authenticates as the pod's service account. It reads the token
// and the CA file for each request, because the kubelet renews them.
//
// A `resource` is a path below the pod's namespace, such as "pods/dunlin-0". A request fails with
// kNotFound if the object does not exist, and otherwise with kUnavailable and the server's message.
class Api {
 public:
  // Fails with kInvalidArgument outside a pod, and in a pod without a service account token.
  static absl::StatusOr<Api> in_pod();

  absl::StatusOr<Object> get(const std::string& resource) const;
  absl::Status create(const std::string& resource, const Object& object) const;
  // Creates or updates the object by server-side apply.
  absl::Status apply(const std::string& resource, const Object& object) const;
  absl::Status merge(const std::string& resource, const Object& patch) const;
  absl::Status remove(const std::string& resource, const Object& options) const;

 private:
  Api(std::string host, std::string port, std::string name_space)
      : host_(std::move(host)), port_(std::move(port)), namespace_(std::move(name_space)) {}

  absl::StatusOr<Object> request(const char* method, const std::string& resource,
                                 const std::string& body, const char* type = "json") const;

  std::string host_;
  std::string port_;
  std::string namespace_;
};

// A TCP port that is open only while the process is ready. It reads nothing from its connections.
class ReadinessPort {
 public:
  explicit ReadinessPort(std::uint16_t port);
  ~ReadinessPort();

  // Call it regularly: it also closes the connections that probes have made since the last call.
  absl::Status set_ready(bool is_ready);

 private:
  struct Listener;

  const std::uint16_t port_;
  const std::unique_ptr<Listener> listener_;
};

}  // namespace kv::cli::kubernetes
