#include "client/cli/commands/migrate/link.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/strip.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include "client/cli/commands/migrate/errors.h"
#include "client/src/probe.h"
#include "client/src/secure/tls_files.h"

namespace kv::cli::migrate {
namespace {

void set_timeouts(int socket, std::chrono::milliseconds timeout) {
  const timeval time{timeout.count() / 1000, timeout.count() % 1000 * 1000};
  for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
    ::setsockopt(socket, SOL_SOCKET, option, &time, sizeof time);
}

std::string last_error() {
  const int error = errno;
  const char* of_tls = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  if (of_tls != nullptr) return absl::StrCat("TLS: ", of_tls);
  if (error == EAGAIN || error == EINPROGRESS) return "no answer in time";
  return error == 0 ? "the connection was closed" : std::strerror(error);
}

// A signal interrupts a socket that has a timeout, despite SA_RESTART.
template <typename Call>
std::size_t transfer(Call call) {
  for (;;) {
    errno = 0;
    const ssize_t size = call();
    if (size > 0) return static_cast<std::size_t>(size);
    if (errno != EINTR) throw Broken(last_error());
  }
}

}  // namespace

absl::StatusOr<Endpoint> parse_url(const std::string& url) {
  const absl::Status malformed =
      absl::InvalidArgumentError("write redis://[USER@]HOST[:PORT], or rediss:// for TLS");
  absl::string_view rest = url;
  Endpoint endpoint{.is_tls = absl::ConsumePrefix(&rest, "rediss://")};
  if (!endpoint.is_tls && !absl::ConsumePrefix(&rest, "redis://")) return malformed;
  if (const std::size_t at = rest.rfind('@'); at != rest.npos) {
    if (rest.find(':') < at)
      return absl::InvalidArgumentError(
          "a password cannot be an argument, since others can read those: use "
          "--source-password-file FILE, or KV_SOURCE_PASSWORD");
    endpoint.credentials.user = std::string(rest.substr(0, at));
    rest.remove_prefix(at + 1);
  }
  absl::ConsumeSuffix(&rest, "/");
  if (rest.find_first_of("/?") != rest.npos)
    return absl::InvalidArgumentError(
        "leave out what follows the port: all databases are copied, unless --databases chooses "
        "some");
  endpoint.address = std::string(rest);
  if (rest.find(':') == rest.npos || rest.back() == ']') endpoint.address += ":6379";
  const std::size_t colon = endpoint.address.rfind(':');
  const std::int64_t port = number_in(endpoint.address.substr(colon + 1));
  if (colon == 0 || port < 1 || port > 65535) return malformed;
  return endpoint;
}

struct Link::Socket {
  ~Socket() {
    SSL_free(tls);
    if (file >= 0) ::close(file);
  }
  int file = -1;
  SSL* tls = nullptr;
};

Link::Link(const Endpoint& endpoint) {
  connect(endpoint.address, endpoint.login_timeout);
  if (endpoint.is_tls) start_tls(endpoint);
  const client::Credentials& login = endpoint.credentials;
  const Reply reply = login.password.empty() ? ask({"PING"})
                      : login.user.empty()   ? ask({"AUTH", login.password})
                                             : ask({"AUTH", login.user, login.password});
  for (const char* denial : {"NOAUTH", "WRONGPASS", "DENIED", "ERR"})
    if (reply.text.starts_with(denial))
      throw Fatal(kNotAllowed, absl::StrCat(endpoint.address, " rejects the login: ", reply.text,
                                            " (--help names the flags for passwords)"));
  if (reply.is_error()) throw Broken(reply.text);
  set_timeouts(socket_->file, endpoint.reply_timeout);
}

Link::~Link() = default;

void Link::connect(const std::string& address, std::chrono::milliseconds timeout) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(client::host_of(address).c_str(),
                                  address.substr(address.rfind(':') + 1).c_str(), &hints, &found);
  if (error != 0) throw Broken(::gai_strerror(error));
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> owned(found, ::freeaddrinfo);
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    socket_ = std::make_unique<Socket>();
    socket_->file = ::socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    set_timeouts(socket_->file, timeout);
    const int on = 1;
    ::setsockopt(socket_->file, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (::connect(socket_->file, each->ai_addr, each->ai_addrlen) == 0) return;
  }
  throw Broken(last_error());
}

void Link::start_tls(const Endpoint& endpoint) {
  const auto files = client::read_tls_files(endpoint.credentials);
  if (!files.ok()) throw Fatal(kUsage, std::string(files.status().message()));
  const auto context = client::make_tls_context(*files, endpoint.credentials);
  if (!context.ok()) throw Fatal(kUsage, std::string(context.status().message()));
  if (files->authority.empty()) SSL_CTX_set_default_verify_paths(context->get());
  SSL* tls = socket_->tls = SSL_new(context->get());
  if (tls == nullptr) throw Broken(last_error());
  std::string host = client::host_of(endpoint.address);
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls), host.c_str()) != 1) {
    if (SSL_set1_host(tls, host.c_str()) != 1) throw Broken(last_error());
    SSL_ctrl(tls, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data());
  }
  SSL_set_fd(tls, socket_->file);
  ERR_clear_error();
  if (SSL_connect(tls) == 1) return;
  const std::string error = last_error();
  const long verdict = SSL_get_verify_result(tls);
  if (verdict == X509_V_OK) throw Broken(error);
  throw Broken(absl::StrCat("its certificate is not trusted (",
                            X509_verify_cert_error_string(verdict),
                            "); check the CA file and the host name"));
}

void Link::write(const std::string& bytes) {
  for (std::size_t at = 0; at < bytes.size();) {
    const std::size_t size = std::min<std::size_t>(bytes.size() - at, 1 << 20);
    at += transfer([&]() -> ssize_t {
      if (socket_->tls == nullptr) return ::send(socket_->file, &bytes[at], size, MSG_NOSIGNAL);
      return SSL_write(socket_->tls, &bytes[at], static_cast<int>(size));
    });
  }
}

std::string Link::next_piece() {
  char piece[64 << 10];
  const std::size_t size = transfer([&]() -> ssize_t {
    if (socket_->tls == nullptr) return ::recv(socket_->file, piece, sizeof piece, 0);
    return SSL_read(socket_->tls, piece, sizeof piece);
  });
  return {piece, size};
}

bool Link::wait_for_bytes(std::chrono::milliseconds most) {
  pollfd waiting{socket_->file, POLLIN, 0};
  return in_avail() > 0 || ::poll(&waiting, 1, static_cast<int>(most.count())) > 0;
}

void Link::send(const Words& command) {
  std::string bytes;
  add_command(bytes, command);
  write(bytes);
}

Reply Link::ask(const Words& command) {
  send(command);
  return read_reply(*this);
}

std::vector<Reply> Link::exchange(const std::string& commands, std::size_t count) {
  write(commands);
  std::vector<Reply> replies(count);
  for (Reply& reply : replies) reply = read_reply(*this);
  return replies;
}

}  // namespace kv::cli::migrate
