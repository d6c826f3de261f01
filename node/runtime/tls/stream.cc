#include "node/runtime/tls/stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <new>
#include <optional>
#include <utility>

#include "node/runtime/tls/certificates.h"
#include "node/runtime/tls/origin.h"
#include "node/runtime/tls/refusals.h"

namespace kv::tls {
namespace {

constexpr char kAlertByte = 0x15;
constexpr std::size_t kRecordBytes = 16 * 1024;
constexpr std::size_t kBytesAroundRecord = 32;

int demand_node(int is_valid, X509_STORE_CTX* check) {
  if (is_valid != 1 || common_name_in(X509_STORE_CTX_get0_cert(check)) == kNodeName)
    return is_valid;
  X509_STORE_CTX_set_error(check, X509_V_ERR_APPLICATION_VERIFICATION);
  return 0;
}

}  // namespace

// What OpenSSL reads and writes. Its own buffers in memory would copy once more, and stay as large as they ever were.
struct Stream::Wire {
  static Wire& of(BIO* bio) {
    BIO_clear_retry_flags(bio);
    return *static_cast<Wire*>(BIO_get_data(bio));
  }

  static int read(BIO* bio, char* into, int room) {
    Wire& wire = of(bio);
    if (wire.socket >= 0) {
      const ssize_t bytes = ::recv(wire.socket, into, static_cast<std::size_t>(room), MSG_DONTWAIT);
      if (bytes < 0 && errno == EAGAIN) BIO_set_retry_read(bio);
      if (bytes > 0 && !wire.first.has_value()) wire.first = *into;
      return static_cast<int>(bytes);
    }
    const std::size_t bytes = wire.in.copy(into, static_cast<std::size_t>(room));
    wire.in.remove_prefix(bytes);
    if (bytes > 0) return static_cast<int>(bytes);
    BIO_set_retry_read(bio);
    return -1;
  }

  static int write(BIO* bio, const char* from, int size) {
    Wire& wire = of(bio);
    if (wire.socket < 0) {
      wire.out.append(from, static_cast<std::size_t>(size));
      return size;
    }
    const ssize_t bytes =
        ::send(wire.socket, from, static_cast<std::size_t>(size), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (bytes < 0 && errno == EAGAIN) BIO_set_retry_write(bio);
    return static_cast<int>(bytes);
  }

  static const BIO_METHOD* method() {
    static const BIO_METHOD* const kMethod = [] {
      BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "wire");
      BIO_meth_set_read(made, read);
      BIO_meth_set_write(made, write);
      BIO_meth_set_ctrl(
          made, [](BIO*, int what, long, void*) { return what == BIO_CTRL_FLUSH ? 1L : 0L; });
      return made;
    }();
    return kMethod;
  }

  int socket = -1;  // during the handshake
  std::optional<char> first;
  std::string_view in;
  std::string out;
};

Stream::Stream(const Certificates& certificates, Role role)
    : wire_(std::make_unique<Wire>()), ssl_(SSL_new(certificates.context())) {
  BIO* bio = BIO_new(Wire::method());
  if (ssl_ == nullptr || bio == nullptr) throw std::bad_alloc();
  BIO_set_data(bio, wire_.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_, bio, bio);
  if (role == Role::kServesClient)
    SSL_set_verify(ssl_, SSL_VERIFY_PEER, nullptr);
  else
    SSL_set_verify(ssl_, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, demand_node);
  role == Role::kCallsNode ? SSL_set_connect_state(ssl_) : SSL_set_accept_state(ssl_);
}

Stream::~Stream() { SSL_free(ssl_); }

Stream::Step Stream::shake_hands(int socket) {
  ERR_clear_error();
  wire_->socket = socket;
  const int error = SSL_get_error(ssl_, SSL_do_handshake(ssl_));
  wire_->socket = -1;
  if (error == SSL_ERROR_NONE) return Step::kDone;
  if (error == SSL_ERROR_WANT_READ) return Step::kWantsToRead;
  if (error == SSL_ERROR_WANT_WRITE) return Step::kWantsToWrite;
  why_over_ = why_failed(ssl_);
  return Step::kFailed;
}

bool Stream::has_heard_tls() const {
  return wire_->first == kFirstByte || wire_->first == kAlertByte;
}

std::string Stream::common_name() const { return common_name_in(SSL_get0_peer_certificate(ssl_)); }

bool Stream::is_http2() const {
  const unsigned char* name = nullptr;
  unsigned size = 0;
  SSL_get0_alpn_selected(ssl_, &name, &size);
  return size > 0;  // no other is ever chosen
}

void Stream::open(std::string_view sealed, std::string& plain) {
  std::array<char, kRecordBytes> record;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  if (ERR_peek_error() != 0) ERR_clear_error();
  wire_->in = sealed;
  while (!wire_->in.empty() && !is_over()) {
    const int bytes = SSL_read(ssl_, record.data(), record.size());
    if (bytes > 0)
      plain.append(record.data(), static_cast<std::size_t>(bytes));
    else if (const int error = SSL_get_error(ssl_, bytes); error != SSL_ERROR_WANT_READ)
      why_over_ =
          error == SSL_ERROR_ZERO_RETURN ? "it has closed the connection" : why_failed(ssl_);
  }
  wire_->in = {};
  // What TLS itself answers goes with the next that is sealed.
  if (wire_->out.size() > kRecordBytes) why_over_ = "it asks for one handshake after another";
}

std::string Stream::seal(std::string_view plain) {
  wire_->out.reserve(wire_->out.size() + plain.size() +
                     (plain.size() / kRecordBytes + 1) * kBytesAroundRecord);
  std::size_t taken = 0;
  if (SSL_write_ex(ssl_, plain.data(), plain.size(), &taken) != 1) why_over_ = why_failed(ssl_);
  return std::exchange(wire_->out, {});
}

void Stream::say_goodbye(int socket) {
  if (SSL_is_init_finished(ssl_) == 1 && SSL_shutdown(ssl_) < 0) ERR_clear_error();
  ::send(socket, wire_->out.data(), wire_->out.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  wire_->out.clear();
}

}  // namespace kv::tls
