#include "client/src/probe.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

namespace kv::client {

std::string host_of(const std::string& address) {
  const std::string host = address.substr(0, address.rfind(':'));
  return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

Probe::Probe(const std::string& address, Time connect_by) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string port = address.substr(address.rfind(':') + 1);
  if (::getaddrinfo(host_of(address).c_str(), port.c_str(), &hints, &found) != 0) return;
  bool was_silent = false;
  for (const addrinfo* each = found; each != nullptr && !is_open(); each = each->ai_next) {
    socket_ = ::socket(each->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const bool has_begun =
        ::connect(socket_, each->ai_addr, each->ai_addrlen) == 0 || errno == EINPROGRESS;
    int error = has_begun ? ETIMEDOUT : errno;
    socklen_t size = sizeof(error);
    if (has_begun && waits_for(POLLOUT, connect_by))
      ::getsockopt(socket_, SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) close();
    was_refused_ |= error == ECONNREFUSED;
    was_silent |= error == ETIMEDOUT;
  }
  if (is_open() || was_silent) was_refused_ = false;
  ::freeaddrinfo(found);
}

Probe::~Probe() { close(); }

std::string Probe::ask(absl::string_view question, Time until) {
  if (!is_open()) return "";
  ::send(socket_, question.data(), question.size(), MSG_NOSIGNAL);
  if (!waits_for(POLLIN, until)) return "";
  std::array<char, 4096> answer{};
  const ssize_t size = ::recv(socket_, answer.data(), answer.size(), 0);
  if (size > 0) return {answer.data(), static_cast<std::size_t>(size)};
  close();
  return "";
}

bool Probe::waits_for(short event, Time until) const {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - Time::clock::now());
  pollfd ready{.fd = socket_, .events = event, .revents = 0};
  return left.count() > 0 && ::poll(&ready, 1, static_cast<int>(left.count())) == 1;
}

void Probe::close() {
  if (is_open()) ::close(std::exchange(socket_, -1));
}

}  // namespace kv::client
