#include "node/runtime/tls/policy.h"

#include <openssl/ssl.h>

#include <array>
#include <cstddef>

namespace kv::tls {
namespace {

constexpr std::array kGroups = {NID_X25519, NID_X9_62_prime256v1, NID_X448, NID_secp384r1,
                                NID_secp521r1};
constexpr long kFastGroups = 2;  // the first of them

bool offers_fast_group(SSL* ssl) {
  constexpr int kX25519 = 29;
  constexpr int kP256 = 23;
  const unsigned char* list = nullptr;  // two bytes of length, then two for each group
  std::size_t size = 0;
  if (SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_supported_groups, &list, &size) != 1) return false;
  for (std::size_t at = 2; at + 1 < size; at += 2)
    if (const int group = list[at] << 8 | list[at + 1]; group == kX25519 || group == kP256)
      return true;
  return false;
}

bool offers_tls13(SSL* ssl) {
  const unsigned char* shares = nullptr;
  std::size_t size = 0;
  return SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_key_share, &shares, &size) == 1;
}

// In TLS 1.3 OpenSSL takes the first key share that it can use, whatever the server prefers, so
// the slow groups must be left out. In TLS 1.2 they must stay, for clients' certificates.
int choose_groups(SSL* ssl, int*, void*) {
  const bool is_tls13 = offers_tls13(ssl);
  if (!is_tls13) SSL_set_options(ssl, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  std::array groups = kGroups;
  const long count = is_tls13 && offers_fast_group(ssl) ? kFastGroups : std::ssize(groups);
  return SSL_set1_groups(ssl, groups.data(), count) == 1 ? SSL_CLIENT_HELLO_SUCCESS
                                                         : SSL_CLIENT_HELLO_ERROR;
}

// OpenSSL calls this for each new context, whoever makes it.
void apply_policy(void* made, void*, CRYPTO_EX_DATA*, int, long, void*) {
  auto* const context = static_cast<SSL_CTX*>(made);
  // A chain may end at any trusted certificate, not only at a root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_client_hello_cb(context, choose_groups, nullptr);
}

}  // namespace

void start_openssl() {
  // The machine's settings are for its own OpenSSL, not for the one in this program. And threads
  // of gRPC outlive main().
  OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT, nullptr);
  [[maybe_unused]] static const int kIndex =
      SSL_CTX_get_ex_new_index(0, nullptr, apply_policy, nullptr, nullptr);
}

}  // namespace kv::tls
