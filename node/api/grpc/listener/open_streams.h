// How many HTTP/2 streams a client has open, also those whose request gRPC has not shown yet.
// It asks channelz, which takes some tens of microseconds. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace kv {

class OpenStreams {
 public:
  struct Connection {
    std::string peer;  // as in grpc::ServerContext::peer()
    std::int64_t id = 0;
  };

  // Those that the servers of this process have taken since the last call, and that are still open.
  std::vector<Connection> new_connections();

  static std::optional<std::size_t> of(std::int64_t connection);  // none: it is closed

 private:
  std::map<std::int64_t, std::int64_t> next_ids_;  // of connections, by server
};

}  // namespace kv
