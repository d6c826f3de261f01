#include "client/src/secure/identity.h"

#include <absl/strings/str_cat.h>
#include <arpa/inet.h>
#include <grpc/support/log.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/version_info.h>
#if GRPC_CPP_VERSION_MINOR >= 65  // from here on, gRPC logs through Abseil
#include <absl/log/globals.h>
#endif

#include <cstdlib>
#include <utility>

#include "client/src/secure/handshake.h"
#include "kv/codec.h"

namespace kv::client {
namespace {

absl::Status check_complete(const Credentials& given) {
  if (given.certificate_file.empty() != given.key_file.empty())
    return absl::InvalidArgumentError("a certificate and its key go together; one is missing");
  if (!given.certificate_file.empty() && given.authority_file.empty())
    return absl::InvalidArgumentError("a certificate needs TLS: name the cluster's CA, too");
  if (given.user.empty() != given.password.empty())
    return absl::InvalidArgumentError("a user's name and password go together; one is missing");
  if (given.user.find(':') != std::string::npos)
    return absl::InvalidArgumentError("a user's name has no colon; give the password apart");
  return absl::OkStatus();
}

bool is_this_machine(const std::string& host) {
  in_addr parsed{};
  return host == "localhost" || host == "::1" ||
         (host.starts_with("127.") && ::inet_pton(AF_INET, host.c_str(), &parsed) == 1);
}

}  // namespace

absl::StatusOr<std::shared_ptr<Identity>> Identity::make(
    const Credentials& credentials, const std::vector<std::string>& addresses) {
  absl::Status status = check_complete(credentials);
  std::shared_ptr<Identity> identity(new Identity(credentials));
  if (identity->has_tls()) status.Update(identity->load());
  for (const std::string& address : addresses) status.Update(identity->check_way_to(address));
  if (!status.ok()) return status;
  return identity;
}

Identity::Identity(const Credentials& credentials) : credentials_(credentials) {
  if (!credentials.user.empty())
    authorization_ = "Basic " + encode_base64(credentials.user + ":" + credentials.password);
}

absl::Status Identity::check_password_to(const std::string& address) const {
  if (has_tls() || credentials_.plain_password || is_this_machine(host_of(address)))
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the password is not sent to ", address,
                   " without TLS. Name the cluster's CA (kv --tls-ca FILE), or allow it on a "
                   "network that you trust (kv --plaintext-password)"));
}

absl::Status Identity::load() {
  const std::lock_guard lock(mutex_);
  absl::StatusOr<TlsFiles> files = read_tls_files(credentials_);
  if (!files.ok()) return files.status();
  if (context_ != nullptr && *files == files_) return absl::OkStatus();
  absl::StatusOr<TlsContext> context = make_tls_context(*files, credentials_);
  if (!context.ok()) return context.status();
  files_ = *std::move(files);
  context_ = *std::move(context);
  return absl::OkStatus();
}

std::shared_ptr<grpc::ChannelCredentials> Identity::for_channel() {
  if (!has_tls()) return grpc::InsecureChannelCredentials();
  load().IgnoreError();
  const std::lock_guard lock(mutex_);
  return grpc::SslCredentials({.pem_root_certs = roots_for_grpc(files_.authority),
                               .pem_private_key = files_.key,
                               .pem_cert_chain = files_.certificate});
}

std::string Identity::obstacle(const std::string& address, Probe::Time connect_by,
                               Probe::Time until) {
  Probe probe(address, connect_by);
  if (!probe.is_open()) return "";
  if (absl::Status status = load(); !status.ok()) return std::string(status.message());
  std::unique_lock lock(mutex_);
  const TlsContext context = context_;
  lock.unlock();
  return tls_obstacle(probe, host_of(address), context, credentials_, until);
}

void keep_grpc_quiet() {
  if (std::getenv("GRPC_VERBOSITY") != nullptr) return;
#if GRPC_CPP_VERSION_MINOR >= 65
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
  gpr_set_log_function([](gpr_log_func_args*) {});
#endif
}

}  // namespace kv::client
