#include "node/runtime/tls/certificates.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/runtime/tls/origin.h"
#include "node/runtime/tls/policy.h"

namespace kv::tls {
namespace {

constexpr std::size_t kMaxFileBytes = 1 << 20;

absl::Status unfit(const File& file, const std::string& why) {
  ERR_clear_error();
  return absl::InvalidArgumentError(absl::StrCat(file.path, " ", why));
}

std::shared_ptr<BIO> reader_of(const File& file) {
  return {BIO_new_mem_buf(file.text.data(), static_cast<int>(file.text.size())), BIO_free};
}

// Or OpenSSL would ask at the terminal.
int no_passphrase(char*, int, int, void*) { return -1; }

absl::StatusOr<std::vector<std::shared_ptr<X509>>> certificates_in(const File& file) {
  std::vector<std::shared_ptr<X509>> all;
  const auto reader = reader_of(file);
  ERR_clear_error();
  while (X509* next = PEM_read_bio_X509(reader.get(), nullptr, no_passphrase, nullptr))
    all.emplace_back(next, X509_free);
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
    return unfit(file, "has a certificate that is corrupt or incomplete");
  if (all.empty()) return unfit(file, "has no certificate in the format PEM");
  ERR_clear_error();
  return all;
}

absl::Status use_identity(const Files& files, SSL_CTX* context) {
  const auto chain = certificates_in(files.certificate);
  if (!chain.ok()) return chain.status();
  X509* const own = chain->front().get();
  if (const std::string name = common_name_in(own); name != kNodeName)
    return unfit(
        files.certificate,
        absl::StrCat("has the common name \"", name,
                     "\"; that of a node is \"node\": `dunlin-certificates node` makes one"));
  const std::shared_ptr<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(reader_of(files.key).get(), nullptr, no_passphrase, nullptr),
      EVP_PKEY_free);
  if (key == nullptr)
    return unfit(files.key, "has no complete private key in the format PEM, without a passphrase");
  if (X509_check_private_key(own, key.get()) != 1)
    return unfit(files.key, "is not the key of " + files.certificate.path);
  bool is_taken =
      SSL_CTX_use_certificate(context, own) == 1 && SSL_CTX_use_PrivateKey(context, key.get()) == 1;
  for (std::size_t i = 1; i < chain->size(); ++i)
    is_taken = is_taken && SSL_CTX_add1_chain_cert(context, (*chain)[i].get()) == 1;
  return is_taken ? absl::OkStatus()
                  : unfit(files.certificate, "cannot be used: " + pop_openssl_error());
}

absl::Status use_authority(const File& file, SSL_CTX* context) {
  const auto all = certificates_in(file);
  if (!all.ok()) return all.status();
  for (const auto& each :
       *all)  // clients are told the names, so that browsers offer no other certificates
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), each.get()) != 1 ||
        SSL_CTX_add_client_CA(context, each.get()) != 1)
      return unfit(file, "cannot be used: " + pop_openssl_error());
  return absl::OkStatus();
}

// As the other end of a connection does it, whichever that is. Returns until when it holds.
absl::StatusOr<std::int64_t> verify_own(const Files& files, SSL_CTX* context) {
  STACK_OF(X509)* between = nullptr;
  SSL_CTX_get0_chain_certs(context, &between);
  std::int64_t ends_ms = INT64_MAX;
  for (const int purpose : {X509_PURPOSE_SSL_SERVER, X509_PURPOSE_SSL_CLIENT}) {
    const std::shared_ptr<X509_STORE_CTX> check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
    X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context),
                        SSL_CTX_get0_certificate(context), between);
    X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(check.get()), SSL_CTX_get0_param(context));
    X509_STORE_CTX_set_purpose(check.get(), purpose);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()),
                                     SSL_CTX_get_security_level(context));
    if (X509_verify_cert(check.get()) != 1) {
      const int error = X509_STORE_CTX_get_error(check.get());
      return unfit(files.certificate,
                   error == X509_V_ERR_INVALID_PURPOSE
                       ? "must allow both serverAuth and clientAuth, because nodes call each other"
                       : absl::StrCat("is not valid by ", files.authority.path, ": ",
                                      X509_verify_cert_error_string(error)));
    }
    const STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(check.get());
    if (X509_STORE_CTX_get_num_untrusted(check.get()) == 0 &&
        X509_self_signed(sk_X509_value(chain, 0), 0) != 1)
      return unfit(files.authority,
                   "has the node's own certificate, and not the CA that issued it");
    for (int i = 0; i < sk_X509_num(chain); ++i) {
      std::tm end{};
      ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &end);
      ends_ms = std::min<std::int64_t>(ends_ms, timegm(&end) * 1000);
    }
  }
  return ends_ms;
}

// Of files that have been checked. A CA above the cluster's own may also have signed that of
// another cluster.
std::string warning_about(const Files& files) {
  const auto trusted = certificates_in(files.authority).value();
  auto known = certificates_in(files.certificate).value();
  known.insert(known.end(), trusted.begin(), trusted.end());
  for (const auto& lower : known)
    for (const auto& upper : trusted)
      if (X509_check_ca(lower.get()) != 0 && X509_self_signed(lower.get(), 0) != 1 &&
          X509_check_issued(upper.get(), lower.get()) == X509_V_OK)
        return absl::StrCat(
            files.authority.path, " has the CA \"", common_name_in(upper.get()),
            "\", which is above the intermediate CA \"", common_name_in(lower.get()),
            "\". Every other CA below it can issue certificates for this cluster's nodes and "
            "admins. Unless that is intended, keep only the cluster's own CA in the file");
  return "";
}

// A node without TLS takes the first four bytes of TLS for the length of a frame, and waits for the rest. If the greeting has 512
// bytes or more, that length is one that it refuses at once, and the caller can go on without TLS.
int pad_greeting(SSL*, unsigned, const unsigned char** bytes, std::size_t* size, int*, void*) {
  static constexpr std::array<unsigned char, 512> kZeros{};
  *bytes = kZeros.data();
  *size = kZeros.size();
  return 1;
}

// gRPC wants to hear that HTTP/2 is spoken. Of the ports that come here only that for nodes does, which alone demands a certificate.
int choose_protocol(SSL* ssl, const unsigned char** chosen, unsigned char* size,
                    const unsigned char* offered, unsigned offered_size, void*) {
  const std::size_t at =
      std::string_view(reinterpret_cast<const char*>(offered), offered_size).find("\2h2");
  if (at == std::string_view::npos ||
      (SSL_get_verify_mode(ssl) & SSL_VERIFY_FAIL_IF_NO_PEER_CERT) == 0)
    return SSL_TLSEXT_ERR_NOACK;
  *chosen = offered + at + 1;
  *size = 2;
  return SSL_TLSEXT_ERR_OK;
}

void set_manners(SSL_CTX* context) {
  constexpr unsigned kPrivateExtension = 0xff44;
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20");
  // No session is resumed: each connection shows a certificate that is valid now.
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_alpn_select_cb(context, choose_protocol, nullptr);
  SSL_CTX_add_client_custom_ext(context, kPrivateExtension, pad_greeting, nullptr, nullptr, nullptr,
                                nullptr);
}

}  // namespace

absl::StatusOr<File> File::read(const std::string& path) {
  const int descriptor =
      ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);  // a pipe holds up nobody
  if (descriptor < 0) return absl::ErrnoToStatus(errno, "cannot read " + path);
  File file{path, ""};
  std::array<char, 4096> piece{};
  ssize_t bytes = 0;
  while (file.text.size() <= kMaxFileBytes &&
         (bytes = ::read(descriptor, piece.data(), piece.size())) > 0)
    file.text.append(piece.data(), static_cast<std::size_t>(bytes));
  const int error = errno;
  ::close(descriptor);
  if (bytes < 0) return absl::ErrnoToStatus(error, "cannot read " + path);
  if (bytes > 0) return absl::InvalidArgumentError(path + " has more than 1 MiB");
  return file;
}

absl::StatusOr<std::shared_ptr<const Certificates>> Certificates::make(Files files) {
  start_openssl();
  const auto made = std::make_shared<Certificates>();
  made->context_.reset(SSL_CTX_new(TLS_method()), SSL_CTX_free);
  if (made->context_ == nullptr)
    return absl::InternalError("OpenSSL does not start: " + pop_openssl_error());
  set_manners(made->context());
  absl::Status used = use_identity(files, made->context());
  used.Update(use_authority(files.authority, made->context()));
  if (!used.ok()) return used;
  const auto ends_ms = verify_own(files, made->context());
  if (!ends_ms.ok()) return ends_ms.status();
  made->ends_ms_ = *ends_ms;
  made->warning_ = warning_about(files);
  ERR_clear_error();
  made->files_ = std::move(files);
  return made;
}

bool Certificates::is_for_host(std::string_view host) const {
  // To OpenSSL, a leading dot stands for any name in that domain.
  return !host.empty() && !host.starts_with('.') &&
         X509_check_host(SSL_CTX_get0_certificate(context()), host.data(), host.size(),
                         X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, nullptr) == 1;
}

std::string common_name_in(const X509* certificate) {
  if (certificate == nullptr) return "";
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0) return "";
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  std::string name(text, text + std::max(size, 0));
  OPENSSL_free(text);
  return name;
}

std::string pop_openssl_error() {
  const char* reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason == nullptr ? "" : reason;
}

}  // namespace kv::tls
