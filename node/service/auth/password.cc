#include "node/service/auth/password.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/hex.h"

namespace kv::auth {
namespace {

constexpr std::string_view kScheme = "scrypt$14$8$1$";
constexpr std::size_t kSaltBytes = 16;
constexpr std::size_t kKeyBytes = 32;

std::string random_salt() {
  std::string salt(kSaltBytes, '\0');
  const int made = RAND_bytes(reinterpret_cast<unsigned char*>(salt.data()), kSaltBytes);
  KV_CHECK(made == 1, "the system has random numbers");
  return salt;
}

std::string hash_with(const std::string& salt, std::string_view password) {
  std::string key(kKeyBytes, '\0');
  if (EVP_PBE_scrypt(password.data(), password.size(),
                     reinterpret_cast<const unsigned char*>(salt.data()), salt.size(), 1 << 14, 8,
                     1, 0, reinterpret_cast<unsigned char*>(key.data()), key.size()) != 1)
    return "";
  return absl::StrCat(std::string(kScheme), absl::BytesToHexString(salt), "$",
                      absl::BytesToHexString(key));
}

}  // namespace

bool is_password_hash(std::string_view text) {
  constexpr char kDigits[] = "0123456789abcdef";
  if (!text.starts_with(kScheme)) return false;
  text.remove_prefix(kScheme.size());
  constexpr std::size_t kBetween = 2 * kSaltBytes;
  return text.size() == kBetween + 1 + 2 * kKeyBytes && text[kBetween] == '$' &&
         text.find_first_not_of(kDigits) == kBetween && text.find_last_not_of(kDigits) == kBetween;
}

std::string hash_password(std::string_view password) { return hash_with(random_salt(), password); }

std::optional<bool> is_password_of(std::string_view hash, std::string_view password) {
  const std::string salt = is_password_hash(hash)
                               ? bytes_from_hex(hash.substr(kScheme.size(), 2 * kSaltBytes))
                               : random_salt();
  const std::string made = hash_with(salt, password);
  if (made.empty()) return std::nullopt;
  return made.size() == hash.size() && CRYPTO_memcmp(made.data(), hash.data(), made.size()) == 0;
}

// SHA-256 with the key in front. An HMAC costs several times as much, and guards against who sees digests: these never leave the process.
Fingerprint fingerprint(std::initializer_list<std::string_view> texts) {
  static const std::string key = random_salt();
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context(EVP_MD_CTX_new(),
                                                                   EVP_MD_CTX_free);
  bool is_made = context != nullptr && EVP_DigestInit_ex(context.get(), sha256, nullptr) == 1;
  const auto add = [&](const void* bytes, std::size_t size) {
    is_made = is_made && EVP_DigestUpdate(context.get(), bytes, size) == 1;
  };
  add(key.data(), key.size());
  for (const std::string_view text : texts) {
    const std::size_t size = text.size();
    add(&size, sizeof size);
    add(text.data(), size);
  }
  Fingerprint digest{};
  is_made = is_made && EVP_DigestFinal_ex(context.get(), digest.data(), nullptr) == 1;
  KV_CHECK(is_made, "OpenSSL has SHA-256");
  return digest;
}

}  // namespace kv::auth
