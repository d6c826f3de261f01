#include "node/runtime/tls/sha1.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <array>

#include "absl/strings/escaping.h"
#include "node/base/check.h"

namespace kv {

std::string sha1_of(std::string_view text) {
  // Fetched once: looking the algorithm up takes a lock, and longer than hashing a script.
  // From a context of its own, because the host's openssl.cnf may switch SHA-1 off.
  static OSSL_LIB_CTX* const context = OSSL_LIB_CTX_new();
  static const EVP_MD* const algorithm = EVP_MD_fetch(context, "SHA1", nullptr);
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  const int hashed =
      EVP_Digest(text.data(), text.size(), digest.data(), nullptr, algorithm, nullptr);
  KV_CHECK(hashed == 1, "OpenSSL provides SHA-1");
  return absl::BytesToHexString({reinterpret_cast<const char*>(digest.data()), digest.size()});
}

}  // namespace kv
