// Where a call comes from.
#pragma once

#include <grpcpp/grpcpp.h>

#include <string>

#include "absl/strings/str_replace.h"
#include "node/runtime/tls/origin.h"

namespace kv {

// "host:port" of "ipv4:127.0.0.1:50000" or "ipv6:%5B::1%5D:50000"
inline std::string address_of_peer(std::string address) {
  address.erase(0, address.find(':') + 1);
  if (address.starts_with('%')) absl::StrReplaceAll({{"%5B", "["}, {"%5D", "]"}}, &address);
  return address;
}

inline std::string peer_address_of(const grpc::ServerContextBase& context) {
  return address_of_peer(context.peer());
}

inline tls::Origin origin_of(const grpc::ServerContextBase& context) {
  tls::Origin origin;
  origin.address = peer_address_of(context);
  origin.is_loopback = tls::is_loopback(origin.address);
  const auto known = context.auth_context();
  if (known == nullptr) return origin;
  for (const auto& [name, value] : *known) {
    if (name == "transport_security_type") origin.is_tls = value == "ssl";
    if (name == "x509_common_name") origin.common_name.assign(value.data(), value.size());
  }
  return origin;
}

}  // namespace kv
