// How a client knows the nodes, and how they know it: TLS, and a login (docs/security.md).
//
//   auto client = Client::connect("n1.example.com:7101",
//       {.credentials = {.authority_file = "ca.crt", .user = "ada", .password = password}});
//
// The files are PEM. They are read again for new connections, so replace them while the program runs; until they fit together again, it
// goes on with the old ones.
#pragma once

#include <absl/status/statusor.h>

#include <string>
#include <string_view>

namespace kv::client {

struct Credentials {
  // The CA of the nodes' certificates, a root or an intermediate. With it all connections are TLS,
  // and never anything else; empty: they are plain.
  std::string authority_file{};
  // Both or neither: a login as the user whom the certificate names.
  std::string certificate_file{};
  std::string key_file{};
  // Both or neither: a login by password.
  std::string user{};
  std::string password{};
  // Without TLS a password is only sent to this machine, unless this is set.
  bool plain_password = false;

  friend bool operator==(const Credentials&, const Credentials&) = default;
};

// As `kv` takes them: KV_TLS_AUTHORITY, KV_TLS_CERTIFICATE, KV_TLS_KEY, KV_USER, KV_PASSWORD_FILE or else KV_PASSWORD, and
// KV_PLAIN_PASSWORD=1. kInvalidArgument: the file has no password.
absl::StatusOr<Credentials> credentials_from_environment();

// The first line of a text, without its end and without a byte order mark. kInvalidArgument: it is empty, or UTF-16.
absl::StatusOr<std::string> password_in(std::string_view text);
// Likewise of a file, which may be unreadable too.
absl::StatusOr<std::string> read_password(const std::string& file);

}  // namespace kv::client
