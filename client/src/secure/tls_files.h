// The files of TLS, read and checked. Of a bad one gRPC would only say that it cannot connect.
#pragma once

#include <absl/status/statusor.h>
#include <absl/strings/string_view.h>

#include <memory>
#include <string>

#include "kv/credentials.h"

struct ssl_ctx_st;

namespace kv::client {

// `what`: how an error calls it.
absl::StatusOr<std::string> read_small_file(absl::string_view what, const std::string& path);

// What they hold; empty where there is no file.
struct TlsFiles {
  std::string authority{};
  std::string certificate{};
  std::string key{};

  friend bool operator==(const TlsFiles&, const TlsFiles&) = default;
};

absl::StatusOr<TlsFiles> read_tls_files(const Credentials& names);

// The text of a CA file, such that gRPC also trusts an intermediate CA without its root.
std::string roots_for_grpc(const std::string& authority);

// For OpenSSL. kInvalidArgument names the file that is of no use, and says why.
using TlsContext = std::shared_ptr<ssl_ctx_st>;
absl::StatusOr<TlsContext> make_tls_context(const TlsFiles& files, const Credentials& names);

}  // namespace kv::client
