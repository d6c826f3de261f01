#include "node/api/grpc/multiplex/window_updates.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <span>
#include <string_view>

namespace kv {
namespace {

// An HTTP/2 WINDOW_UPDATE frame has 13 bytes, and starts with its length and type. gRPC sends one for
// the stream, and sometimes one for the connection.
constexpr std::size_t kWindowUpdateBytes = 13;
constexpr std::string_view kWindowUpdateStart("\0\0\4\x08", 4);

thread_local bool defers_window_updates = false;

bool has_only_window_updates(const msghdr& message) {
  std::array<char, 2 * kWindowUpdateBytes> bytes{};
  std::size_t size = 0;
  for (const iovec& part : std::span(message.msg_iov, message.msg_iovlen)) {
    if (part.iov_len > bytes.size() - size) return false;
    std::copy_n(static_cast<const char*>(part.iov_base), part.iov_len, bytes.data() + size);
    size += part.iov_len;
  }
  std::string_view left(bytes.data(), size);
  while (left.size() >= kWindowUpdateBytes && left.starts_with(kWindowUpdateStart))
    left.remove_prefix(kWindowUpdateBytes);
  return left.empty();
}

}  // namespace

DeferWindowUpdates::DeferWindowUpdates() { defers_window_updates = true; }
DeferWindowUpdates::~DeferWindowUpdates() { defers_window_updates = false; }

int send_flags_for(const msghdr& message, int flags) {
  return defers_window_updates && has_only_window_updates(message) ? flags | MSG_MORE : flags;
}

}  // namespace kv
