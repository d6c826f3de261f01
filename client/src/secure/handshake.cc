#include "client/src/secure/handshake.h"

#include <absl/strings/str_cat.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>

namespace kv::client {
namespace {

enum class Shaken { kAccepted, kRefused, kLate };

// Until the node's first byte: in TLS 1.3 it judges the client's certificate after the client is done.
Shaken shake_hands(SSL* ssl, Probe& probe, Probe::Time until) {
  while (true) {
    char first = 0;
    const int result = SSL_read(ssl, &first, 1);
    if (result > 0) return Shaken::kAccepted;
    if (SSL_get_error(ssl, result) != SSL_ERROR_WANT_READ) return Shaken::kRefused;
    std::string out(BIO_ctrl_pending(SSL_get_wbio(ssl)), '\0');
    BIO_read(SSL_get_wbio(ssl), out.data(), static_cast<int>(out.size()));
    const std::string in = probe.ask(out, until);
    if (in.empty()) return probe.is_open() ? Shaken::kLate : Shaken::kRefused;
    BIO_write(SSL_get_rbio(ssl), in.data(), static_cast<int>(in.size()));
  }
}

std::string why_distrusted(long result, const std::string& host, const Credentials& names) {
  if (names.authority_file.empty())
    return "it speaks TLS, and may require it. Name the cluster's CA (kv --tls-ca FILE)";
  if (result == X509_V_ERR_HOSTNAME_MISMATCH || result == X509_V_ERR_IP_ADDRESS_MISMATCH)
    return absl::StrCat("its certificate is not for ", host,
                        ". Use an address that it names, or give the node one that names this");
  if (result == X509_V_ERR_CERT_HAS_EXPIRED || result == X509_V_ERR_CERT_NOT_YET_VALID)
    return absl::StrCat("by the clock of this machine, its ",
                        X509_verify_cert_error_string(result));
  return absl::StrCat("its certificate is not from the CA in ", names.authority_file, " (",
                      X509_verify_cert_error_string(result), ")");
}

}  // namespace

std::string tls_obstacle(Probe& probe, const std::string& host, const TlsContext& context,
                         const Credentials& names, Probe::Time until) {
  const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(context.get()), SSL_free);
  if (ssl == nullptr) return "";
  constexpr std::array<unsigned char, 3> kHttp2 = {2, 'h', '2'};
  SSL_set_alpn_protos(ssl.get(), kHttp2.data(), kHttp2.size());
  SSL_set1_host(ssl.get(), host.c_str());
  SSL_set_bio(ssl.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  SSL_set_connect_state(ssl.get());
  ERR_clear_error();
  const Shaken shaken = shake_hands(ssl.get(), probe, until);
  ERR_clear_error();
  if (const long result = SSL_get_verify_result(ssl.get()); result != X509_V_OK)
    return why_distrusted(result, host, names);
  if (shaken != Shaken::kRefused || names.authority_file.empty()) return "";
  if (SSL_get_peer_cert_chain(ssl.get()) == nullptr)
    return "it does not answer in TLS. Does its configuration have a section [tls]?";
  if (names.certificate_file.empty()) return "";
  return absl::StrCat("it rejects the certificate ", names.certificate_file,
                      ", which must be from the cluster's CA");
}

}  // namespace kv::client
