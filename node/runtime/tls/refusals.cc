#include "node/runtime/tls/refusals.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <chrono>
#include <map>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/base/mutex.h"
#include "node/runtime/log/log.h"
#include "node/runtime/tls/certificates.h"

namespace kv::tls {
namespace {

// A whole fleet may try again and again. Unlike log::Lasting, this forgets nobody to make room, who would then be news each time.
class Refusals {
 public:
  void met(const std::string& text) {
    const auto now = std::chrono::steady_clock::now();
    const MutexLock lock(mutex_);
    std::erase_if(met_at_,
                  [&](const auto& each) { return now - each.second > std::chrono::minutes(1); });
    const std::string line =
        met_at_.size() < kMost || met_at_.contains(text)
            ? text
            : "connections of further machines fail because of TLS: too many to name";
    if (met_at_.insert_or_assign(line, now).second) log::warn(line);
  }

 private:
  static constexpr std::size_t kMost = 100;

  Mutex mutex_;
  std::map<std::string, std::chrono::steady_clock::time_point> met_at_ ABSL_GUARDED_BY(mutex_);
};

thread_local const std::string* address_of_next = nullptr;

// OpenSSL calls these two for each connection of the process, whoever makes it.
void on_made(void* connection, void*, CRYPTO_EX_DATA* data, int index, long, void*) {
  if (address_of_next == nullptr) return;
  CRYPTO_set_ex_data(data, index, new std::string(*std::exchange(address_of_next, nullptr)));
  // gRPC has no setting for this. Who resumes a session shows no certificate, and so could log in after its end.
  SSL* ssl = static_cast<SSL*>(connection);
  SSL_set_options(ssl, SSL_OP_NO_TICKET);
  SSL_set_num_tickets(ssl, 0);
  SSL_set_not_resumable_session_callback(ssl, [](SSL*, int) { return 1; });
}

void on_freed(void* connection, void* noted, CRYPTO_EX_DATA*, int, long, void*) {
  const std::unique_ptr<std::string> address(static_cast<std::string*>(noted));
  const SSL* ssl = static_cast<SSL*>(connection);
  char last_word = 0;
  if (address == nullptr || SSL_get_peer_finished(ssl, &last_word, 1) > 0) return;
  ERR_clear_error();  // they may be of any connection
  log_refusal(Port::kClient, *address, why_failed(ssl));
}

}  // namespace

std::string why_failed(const SSL* ssl) {
  const int code = ERR_GET_REASON(ERR_peek_error());
  const std::string reason = pop_openssl_error();
  const long verdict = SSL_get_verify_result(ssl);
  if (verdict == X509_V_ERR_APPLICATION_VERIFICATION)
    return "its certificate is not that of a node, whose common name is \"node\"";
  if (verdict != X509_V_OK)
    return absl::StrCat("its certificate is not valid by this node's CA: ",
                        X509_verify_cert_error_string(verdict));
  if (code == SSL_R_TLSV1_ALERT_UNKNOWN_CA)
    return "it does not trust the CA of this node's certificate";
  if (code == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE)
    return "it rejects this node's certificate, which may lack the address that it has called";
  if (!reason.empty()) return "TLS has failed: " + reason;
  return "it has not completed the handshake: it may not trust the CA of this node's certificate";
}

void log_refusal(Port port, const std::string& address, const std::string& why) {
  static auto* const refusals = new Refusals;  // threads of gRPC outlive everything
  const std::string text =
      absl::StrCat("no connection from ", address.substr(0, address.rfind(':')), " at the ",
                   name_of(port), " port: ", why);
  refusals->met(text);
}

void oversee_handshake(const std::string& address, const std::function<void()>& begin) {
  [[maybe_unused]] static const int kIndex =
      SSL_get_ex_new_index(0, nullptr, on_made, nullptr, on_freed);
  address_of_next = &address;
  begin();
  address_of_next = nullptr;
}

}  // namespace kv::tls
