#include "node/api/http/host_names.h"

#include <arpa/inet.h>

#include <algorithm>

#include "absl/strings/ascii.h"

namespace kv {
namespace {

bool is_ip_address(const std::string& host) {
  in6_addr parsed{};
  if (host.starts_with('[') && host.ends_with(']'))
    return ::inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &parsed) == 1;
  return ::inet_pton(AF_INET, host.c_str(), &parsed) == 1;
}

}  // namespace

std::string host_in(std::string_view address) {
  if (!address.ends_with(']')) address = address.substr(0, address.rfind(':'));
  if (address.ends_with('.')) address.remove_suffix(1);
  return absl::AsciiStrToLower(std::string(address));
}

bool HostNames::contains(const std::string& host) const {
  if (is_ip_address(host) || host == "localhost" || host.ends_with(".localhost")) return true;
  return std::ranges::any_of(names_, [&](std::string_view name) {
    return name.starts_with("*.") ? host.ends_with(name.substr(1)) : host == name;
  });
}

}  // namespace kv
