// Credentials that have been checked, as channels and calls need them. All connections of a client share one. Thread-safe.
#pragma once

#include <absl/status/statusor.h>

#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "client/src/probe.h"
#include "client/src/secure/tls_files.h"
#include "kv/credentials.h"

namespace grpc {
class ChannelCredentials;
}

namespace kv::client {

class Identity {
 public:
  // kInvalidArgument says what is missing, or which file is of no use; or that the password may not go to one of `addresses`.
  static absl::StatusOr<std::shared_ptr<Identity>> make(const Credentials& credentials,
                                                        const std::vector<std::string>& addresses);

  // What each call says in the metadata "authorization"; empty: nothing.
  const std::string& authorization() const { return authorization_; }

  // kInvalidArgument: others could read a password on its way there.
  absl::Status check_password_to(const std::string& address) const;
  // The same, if calls carry one.
  absl::Status check_way_to(const std::string& address) const {
    return authorization_.empty() ? absl::OkStatus() : check_password_to(address);
  }

  // For a new channel: of the files as they are now, or as they were when they last fitted together.
  std::shared_ptr<grpc::ChannelCredentials> for_channel();

  // Why there is no connection to `address`, if TLS is the reason; else empty.
  std::string obstacle(const std::string& address, Probe::Time connect_by, Probe::Time until);

 private:
  explicit Identity(const Credentials& credentials);
  bool has_tls() const { return !credentials_.authority_file.empty(); }
  absl::Status load();

  const Credentials credentials_;
  std::string authorization_;
  std::mutex mutex_;  // of what follows
  TlsFiles files_;
  TlsContext context_;  // of them; null until it is needed
};

// For a program that tells failures itself: gRPC prints a line for each handshake that fails. GRPC_VERBOSITY still counts.
void keep_grpc_quiet();

}  // namespace kv::client
