// TLS on a connected, blocking socket, for Redis clients: the hiredis of Debian 12 has none. Not thread-safe.
#pragma once

#include <openssl/types.h>

#include <memory>
#include <string>
#include <string_view>

#include "kv/credentials.h"

namespace kv::jepsen {

class TlsStream {
 public:
  // The socket stays the caller's, and its timeouts count. `address`: the IP address that the node's certificate must name. Throws if
  // the files cannot be read.
  TlsStream(int socket, const std::string& address, const client::Credentials& credentials);

  bool write(std::string_view bytes);  // the first one shakes hands
  std::string read();                  // what comes next; empty: the connection is of no more use

 private:
  std::unique_ptr<SSL, void (*)(SSL*)> ssl_;
};

}  // namespace kv::jepsen
