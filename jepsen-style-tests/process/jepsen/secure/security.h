// The users of a run, and its certificates, which scripts/dunlin-certificates makes in the run's folder.
//
// "root" is an admin with a certificate. "worker" may use the workload's buckets and no more. Not thread-safe; see Process. Errors are
// thrown.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "kv/credentials.h"

namespace kv::jepsen {

client::Credentials admin_of(const std::filesystem::path& folder);
// Clients with even numbers log in by password, the others by certificate.
client::Credentials worker_of(const std::filesystem::path& folder, std::uint32_t number);

class Security {
 public:
  // Makes the certificates. `addresses`: of all nodes, for clients.
  Security(std::filesystem::path folder, std::vector<std::string> addresses,
           std::vector<std::string> buckets);

  std::string settings(const std::string& required) const;  // the section for a node's file
  client::Credentials stranger() const;                     // TLS without a login

  // Each returns when all nodes act on it.
  void add_users() const;
  void require_login(bool is_required) const;

  // That the run is what it claims to be: no node serves a plain connection, a stranger, or the worker beyond its rights.
  void expect_closed() const;

 private:
  void await_answer(const client::Credentials& as, const std::string& bucket,
                    absl::StatusCode code) const;

  const std::filesystem::path folder_;
  const std::vector<std::string> addresses_;
  const std::vector<std::string> buckets_;
};

}  // namespace kv::jepsen
