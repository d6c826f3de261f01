#include "node/runtime/tls/connections.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>

namespace kv::tls {
namespace {

constexpr std::size_t kCountedEachTime = 500;  // each takes a system call

bool allows(TlsRequired required, Connections::Kind kind) {
  const auto [port, is_tls] = kind;
  return is_tls ||
         required < (port == Port::kPeer ? TlsRequired::kNodes : TlsRequired::kEverything);
}

}  // namespace

std::uint64_t inode_of(int descriptor) {
  struct stat found = {};
  return ::fstatat(descriptor, "", &found, AT_EMPTY_PATH) == 0 && S_ISSOCK(found.st_mode)
             ? found.st_ino
             : 0;
}

// By a copy of the descriptor: the owner may close it at any moment, and another connection get its number.
void cut(int descriptor, std::uint64_t inode) {
  if (inode_of(descriptor) != inode) return;
  const int copy = ::fcntl(descriptor, F_DUPFD_CLOEXEC, 0);
  const int socket = copy < 0 ? descriptor : copy;  // none may be free
  if (inode_of(socket) == inode) ::shutdown(socket, SHUT_RDWR);
  if (copy >= 0) ::close(copy);
}

const char* name_of(Port port) {
  return std::array{"client", "peer", "redis", "metrics", "http"}.at(
      static_cast<std::size_t>(port));
}

const char* name_of(TlsRequired required) {
  return std::array{"nothing", "nodes", "everything"}.at(static_cast<std::size_t>(required));
}

bool Connections::admit(int socket, Port port, bool is_tls) {
  const Open open{inode_of(socket), {port, is_tls}};
  const MutexLock lock(mutex_);
  if (!allows(required_, open.kind)) return false;
  if (open.inode != 0) open_.insert_or_assign(socket, open);
  return true;
}

bool Connections::accepts_plain(Port port) const { return allows(required(), {port, false}); }

void Connections::require(TlsRequired required) {
  const MutexLock lock(mutex_);
  required_ = required;
  for (const auto& [descriptor, open] : open_)
    if (!allows(required, open.kind)) cut(descriptor, open.inode);
}

TlsRequired Connections::required() const {
  const MutexLock lock(mutex_);
  return required_;
}

Connections::Counts Connections::count() {
  const auto now = std::chrono::steady_clock::now();
  const MutexLock lock(mutex_);
  if (now < counts_until_) return counts_;
  std::erase_if(open_, [](const auto& each) { return inode_of(each.first) != each.second.inode; });
  for (const Port port : kPorts) counts_[{port, false}] = counts_[{port, true}] = 0;
  for (const auto& [descriptor, open] : open_) ++counts_[open.kind];
  if (open_.size() > kCountedEachTime) counts_until_ = now + std::chrono::seconds(1);
  return counts_;
}

}  // namespace kv::tls
