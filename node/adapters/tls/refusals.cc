#include "node/adapters/tls/refusals.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/adapters/log/lasting.h"
#include "node/adapters/tls/certificates.h"

namespace kv::tls {
namespace {

thread_local const std::string* address_of_next = nullptr;

// OpenSSL calls these two for each connection of the process, whoever makes it.
void on_made(void*, void*, CRYPTO_EX_DATA* data, int index, long, void*) {
  if (address_of_next != nullptr)
    CRYPTO_set_ex_data(data, index, new std::string(*std::exchange(address_of_next, nullptr)));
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
  const std::string reason = take_openssl_error();
  const long verdict = SSL_get_verify_result(ssl);
  if (verdict == X509_V_ERR_APPLICATION_VERIFICATION)
    return "its certificate is not that of a node, whose common name is \"node\"";
  if (verdict != X509_V_OK)
    return absl::StrCat("its certificate is not valid by this node's authority: ",
                        X509_verify_cert_error_string(verdict));
  if (code == SSL_R_TLSV1_ALERT_UNKNOWN_CA)
    return "it does not trust the authority of this node's certificate";
  if (code == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE)
    return "it refuses this node's certificate, which may lack the address that it has called";
  if (!reason.empty()) return "TLS has failed: " + reason;
  return "it has not completed the handshake: it may not trust the authority of this node's "
         "certificate";
}

void log_refusal(Port port, const std::string& address, const std::string& why) {
  static auto* const refusals = new log::Lasting;  // threads of gRPC outlive everything
  const std::string text =
      absl::StrCat("no connection from ", address.substr(0, address.rfind(':')), " at the ",
                   name_of(port), " port: ", why);
  refusals->met(text, text);
}

void log_if_handshake_fails(const std::string& address, const std::function<void()>& begin) {
  [[maybe_unused]] static const int kIndex =
      SSL_get_ex_new_index(0, nullptr, on_made, nullptr, on_freed);
  address_of_next = &address;
  begin();
  address_of_next = nullptr;
}

}  // namespace kv::tls
