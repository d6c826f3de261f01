#include "node/api/grpc/listener/credentials.h"

#include <grpc/grpc_security.h>
#include <grpc/support/log.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <grpcpp/version_info.h>
#if GRPC_CPP_VERSION_MINOR >= 65  // from here on, gRPC logs through Abseil
#include <absl/log/globals.h>
#endif

#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "node/api/peer/limits.h"
#include "node/base/check.h"
#include "node/runtime/tls/origin.h"
#include "node/runtime/tls/policy.h"

namespace kv {
namespace {

// gRPC would write a line for each handshake that fails, without saying whose. The node's log has that, once.
#if GRPC_CPP_VERSION_MINOR >= 65
void silence_failed_handshakes() {
  if (std::getenv("GRPC_VERBOSITY") == nullptr)
    absl::SetMinLogLevel(absl::LogSeverityAtLeast::kError);
}
#else
void log_all_but_tls(gpr_log_func_args* line) {
  const std::string_view file = line->file;
  if (line->severity == GPR_LOG_SEVERITY_ERROR &&
      (file.ends_with("ssl_transport_security.cc") || file.ends_with("secure_endpoint.cc")))
    return;
  std::fprintf(stderr, "gRPC: %s:%d: %s\n", line->file, line->line, line->message);
}

void silence_failed_handshakes() { gpr_set_log_function(log_all_but_tls); }
#endif

// Only gRPC's interface for C asks for the certificates before each handshake.
class CurrentCredentials final : public grpc::ServerCredentials {
 public:
#if GRPC_CPP_VERSION_MINOR >= 64
  explicit CurrentCredentials(const tls::Setup& setup)
      : ServerCredentials(nullptr), setup_(setup) {}
#else
  explicit CurrentCredentials(const tls::Setup& setup) : setup_(setup) {}
#endif

  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {
    KV_CHECK(false, "logins are checked by the calls, for plain connections too");
  }

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    grpc_server_credentials* credentials = grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY, fetch, this));
    const int port = grpc_server_add_http2_port(server, address.c_str(), credentials);
    grpc_server_credentials_release(credentials);
    return port;
  }

  // On the thread that hands a connection over.
  static grpc_ssl_certificate_config_reload_status fetch(
      void* self, grpc_ssl_server_certificate_config** config) {
    auto& me = *static_cast<CurrentCredentials*>(self);
    const auto now = me.setup_.certificates();
    if (std::exchange(me.given_, now) == now) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const tls::Files& files = now->files();
    const grpc_ssl_pem_key_cert_pair own{files.key.text.c_str(), files.certificate.text.c_str()};
    *config = grpc_ssl_server_certificate_config_create(files.authority.text.c_str(), &own, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const tls::Setup& setup_;
  std::shared_ptr<const tls::Certificates> given_;
};

// After the authority has been checked.
class NodeVerifier final : public grpc::experimental::ExternalCertificateVerifier {
 public:
  using Request = grpc::experimental::TlsCustomVerificationCheckRequest;

  bool Verify(Request* request, std::function<void(grpc::Status)>, grpc::Status* verdict) override {
    const grpc::string_ref name = request->common_name();
    if (std::string_view(name.data(), name.size()) != tls::kNodeName)
      *verdict = {grpc::StatusCode::UNAUTHENTICATED, "its certificate is not that of a node"};
    return true;
  }
  void Cancel(Request*) override {}
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> credentials_of_server(const tls::Setup& setup) {
  silence_failed_handshakes();
  return std::make_shared<CurrentCredentials>(setup);
}

std::shared_ptr<grpc::ChannelCredentials> credentials_to_call_node(const tls::Files* files) {
  if (files != nullptr) tls::start_openssl();
  auto plain = grpc::InsecureChannelCredentials();  // also starts gRPC, which the options do not
  if (files == nullptr) return plain;
  grpc::experimental::TlsChannelCredentialsOptions options;
  std::vector<grpc::experimental::IdentityKeyCertPair> own;
  if (!files->certificate.text.empty()) {
    own.push_back({files->key.text, files->certificate.text});
    options.watch_identity_key_cert_pairs();
  }
  options.set_certificate_provider(
      std::make_shared<grpc::experimental::StaticDataCertificateProvider>(files->authority.text,
                                                                          own));
  options.watch_root_certs();
  options.set_certificate_verifier(NodeVerifier::Create<NodeVerifier>());
  options.set_check_call_host(false);
  return grpc::experimental::TlsCredentials(options);
}

std::shared_ptr<grpc::Channel> channel_to_node(const std::string& address,
                                               const tls::Files* files) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetMaxReceiveMessageSize(kMaxFrameBytes);
  return grpc::CreateCustomChannel(address, credentials_to_call_node(files), arguments);
}

}  // namespace kv
