#include "client/src/secure/tls_files.h"

#include <absl/strings/str_cat.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <array>
#include <cerrno>
#include <fstream>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

namespace kv::client {
namespace {

using Certificate = std::unique_ptr<X509, decltype(&X509_free)>;

absl::Status bad_file(absl::string_view what, const std::string& path, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat("the ", what, " ", path, " ", why));
}

std::unique_ptr<BIO, decltype(&BIO_free)> reader_of(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

// OpenSSL would ask on the terminal.
int no_passphrase(char*, int, int, void*) { return -1; }

std::vector<Certificate> certificates_in(const std::string& text) {
  const auto reader = reader_of(text);
  std::vector<Certificate> all;
  while (X509* next = PEM_read_bio_X509(reader.get(), nullptr, no_passphrase, nullptr))
    all.emplace_back(next, X509_free);
  ERR_clear_error();  // the end of the text is one
  return all;
}

absl::Status use_identity(SSL_CTX* context, const TlsFiles& files, const Credentials& names) {
  const std::vector<Certificate> chain = certificates_in(files.certificate);
  if (chain.empty() || SSL_CTX_use_certificate(context, chain.front().get()) != 1)
    return bad_file("certificate", names.certificate_file, "holds no usable certificate in PEM");
  if (X509_cmp_current_time(X509_get0_notAfter(chain.front().get())) < 0)
    return bad_file("certificate", names.certificate_file, "has expired; get a new one");
  for (std::size_t i = 1; i < chain.size(); ++i)
    SSL_CTX_ctrl(context, SSL_CTRL_CHAIN_CERT, 1, chain[i].get());
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(reader_of(files.key).get(), nullptr, no_passphrase, nullptr),
      EVP_PKEY_free);
  if (key == nullptr)
    return bad_file("key", names.key_file, "holds no private key in PEM, or one with a passphrase");
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1 || SSL_CTX_check_private_key(context) != 1)
    return bad_file("key", names.key_file, "does not belong to " + names.certificate_file);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::string> read_small_file(absl::string_view what, const std::string& path) {
  constexpr std::size_t kMostBytes = 1 << 20;
  std::ifstream file(path, std::ios::binary);
  std::string text;
  for (std::array<char, 4096> part{}; file.good() && text.size() <= kMostBytes;) {
    file.read(part.data(), part.size());
    text.append(part.data(), static_cast<std::size_t>(file.gcount()));
  }
  if (text.size() > kMostBytes) return bad_file(what, path, "has more than 1 MiB");
  if (file.eof()) return text;
  return bad_file(what, path, "cannot be read: " + std::generic_category().message(errno));
}

absl::StatusOr<TlsFiles> read_tls_files(const Credentials& names) {
  TlsFiles files;
  for (const auto& [what, path, text] :
       {std::tuple{"CA", &names.authority_file, &files.authority},
        {"certificate", &names.certificate_file, &files.certificate},
        {"key", &names.key_file, &files.key}}) {
    if (path->empty()) continue;
    absl::StatusOr<std::string> read = read_small_file(what, *path);
    if (!read.ok()) return read.status();
    *text = *std::move(read);
  }
  return files;
}

// OpenSSL ends a chain at a certificate that is marked as trusted, but does not check its dates.
// The marked copies come first, because of two equal certificates it keeps the first.
std::string roots_for_grpc(const std::string& authority) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> marked(BIO_new(BIO_s_mem()), BIO_free);
  if (marked == nullptr) return authority;
  for (const Certificate& each : certificates_in(authority)) {
    const bool is_intermediate =
        X509_check_ca(each.get()) != 0 && X509_self_signed(each.get(), 0) != 1;
    const bool is_current = X509_cmp_current_time(X509_get0_notBefore(each.get())) < 0 &&
                            X509_cmp_current_time(X509_get0_notAfter(each.get())) > 0;
    if (is_intermediate && is_current &&
        X509_add1_trust_object(each.get(), OBJ_nid2obj(NID_server_auth)) == 1)
      PEM_write_bio_X509_AUX(marked.get(), each.get());
  }
  std::string text(BIO_ctrl_pending(marked.get()), '\0');
  BIO_read(marked.get(), text.data(), static_cast<int>(text.size()));
  ERR_clear_error();
  return text + authority;
}

absl::StatusOr<TlsContext> make_tls_context(const TlsFiles& files, const Credentials& names) {
  TlsContext context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  if (context == nullptr) return absl::InternalError("OpenSSL cannot be started");
  const std::vector<Certificate> authorities = certificates_in(files.authority);
  if (authorities.empty() && !names.authority_file.empty())
    return bad_file("CA", names.authority_file, "holds no certificate in PEM");
  for (const Certificate& authority : authorities)
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), authority.get());
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context.get()), X509_V_FLAG_PARTIAL_CHAIN);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  if (names.certificate_file.empty()) return context;
  const absl::Status status = use_identity(context.get(), files, names);
  ERR_clear_error();  // gRPC would take them for its own, on this thread
  if (!status.ok()) return status;
  return context;
}

}  // namespace kv::client
