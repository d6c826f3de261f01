#include "jepsen-style-tests/process/jepsen/secure/tls_stream.h"

#include <openssl/ssl.h>

#include <stdexcept>

namespace kv::jepsen {

TlsStream::TlsStream(int socket, const std::string& address, const client::Credentials& credentials)
    : ssl_(nullptr, SSL_free) {
  const std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)> context(SSL_CTX_new(TLS_client_method()),
                                                             SSL_CTX_free);
  if (SSL_CTX_load_verify_file(context.get(), credentials.authority_file.c_str()) != 1)
    throw std::runtime_error("no authority in " + credentials.authority_file);
  ssl_.reset(SSL_new(context.get()));
  SSL* const ssl = ssl_.get();
  if (!credentials.certificate_file.empty() &&
      (SSL_use_certificate_chain_file(ssl, credentials.certificate_file.c_str()) != 1 ||
       SSL_use_PrivateKey_file(ssl, credentials.key_file.c_str(), SSL_FILETYPE_PEM) != 1))
    throw std::runtime_error("cannot use " + credentials.certificate_file + " and its key");
  SSL_set_verify(ssl, SSL_VERIFY_PEER, nullptr);
  X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), address.c_str());
  SSL_set_fd(ssl, socket);
  SSL_set_connect_state(ssl);
}

bool TlsStream::write(std::string_view bytes) {
  std::size_t written = 0;
  return SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written) == 1;
}

std::string TlsStream::read() {
  char bytes[4096];
  std::size_t size = 0;
  return SSL_read_ex(ssl_.get(), bytes, sizeof bytes, &size) == 1 ? std::string(bytes, size) : "";
}

}  // namespace kv::jepsen
