// The open connections of a node, to count them, and to end the plain ones when TLS becomes required.
//
// gRPC does not tell when it closes a socket. So nobody has to: a connection is open while its descriptor names the same socket.
// Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <utility>

#include "node/base/mutex.h"
#include "node/runtime/config/settings.h"

namespace kv::tls {

enum class Port : std::uint8_t { kClient, kPeer, kRedis, kMetrics, kHttp };
constexpr Port kPorts[] = {Port::kClient, Port::kPeer, Port::kRedis, Port::kMetrics, Port::kHttp};

const char* name_of(Port port);
const char* name_of(TlsRequired required);

std::uint64_t inode_of(int descriptor);  // 0: it is no socket
// Shuts another owner's socket down, if the descriptor still names it.
void cut(int descriptor, std::uint64_t inode);

class Connections {
 public:
  using Kind = std::pair<Port, bool>;  // and whether it has TLS
  using Counts = std::map<Kind, std::uint64_t>;

  // False: it is plain, and must not be.
  bool admit(int socket, Port port, bool is_tls);
  bool accepts_plain(Port port) const;

  // To their owners, connections that may not stay look as if the other side had closed them.
  void require(TlsRequired required);
  TlsRequired required() const;

  Counts count();  // of every kind; with thousands of connections up to a second old

 private:
  struct Open {
    std::uint64_t inode;
    Kind kind;
  };

  mutable Mutex mutex_;
  TlsRequired required_ ABSL_GUARDED_BY(mutex_) = TlsRequired::kNothing;
  std::map<int, Open> open_ ABSL_GUARDED_BY(mutex_);  // by descriptor
  Counts counts_ ABSL_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point counts_until_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv::tls
