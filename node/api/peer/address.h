// Addresses as configurations write them: host:port. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kv {

struct HostPort {
  std::string host;  // an IPv6 address without its brackets
  std::string port;
};

// None: there is no colon, or nothing on one side of it.
inline std::optional<HostPort> split_address(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos || colon == 0 || colon + 1 == address.size())
    return std::nullopt;
  std::string_view host = address.substr(0, colon);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']')
    host = host.substr(1, host.size() - 2);
  return HostPort{std::string(host), std::string(address.substr(colon + 1))};
}

}  // namespace kv
