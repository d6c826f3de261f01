// What a connection itself tells of who is at its other end. Plain data.
#pragma once

#include <string>
#include <string_view>

namespace kv::tls {

// The common name in the certificate of every node, and of no user.
constexpr std::string_view kNodeName = "node";

struct Origin {
  std::string address{};  // "host:port"
  bool is_tls = false;
  bool is_loopback = false;
  std::string common_name{};  // of a certificate that the authority vouches for; empty: none
};

// `address`: "host:port", the host in numbers.
inline bool is_loopback(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("[::1]:") ||
         address.starts_with("[::ffff:127.");
}

}  // namespace kv::tls
