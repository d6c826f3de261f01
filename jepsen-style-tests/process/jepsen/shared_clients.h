// The library clients of one process. Sessions share them, as the threads of an application would,
// so that their concurrent operations travel on the same streams. Thread-safe.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <tuple>
#include <utility>

#include "kv/client.h"

namespace kv::jepsen {

class SharedClients {
 public:
  // `folder` is that of the run. Even without `unary_only`, every fifth session makes only unary
  // calls, so that both kinds meet the same faults.
  SharedClients(std::filesystem::path folder, bool unary_only)
      : folder_(std::move(folder)), unary_only_(unary_only) {}

  // The client by which the session with this number reaches one node.
  std::shared_ptr<client::Client> get(std::uint32_t session, const std::string& address,
                                      bool is_secure);
  // Makes get() return new clients. Precondition: no operation is in flight.
  void renew();
  // How many attempts of all clients so far have used a stream.
  std::uint64_t streamed() const;

 private:
  // The address, the user name of the login, whether it uses TLS, and whether it is unary.
  using Key = std::tuple<std::string, std::string, bool, bool>;

  const std::filesystem::path folder_;
  const bool unary_only_;
  mutable std::mutex mutex_;
  std::map<Key, std::shared_ptr<client::Client>> clients_;
  std::uint64_t streamed_earlier_ = 0;
};

}  // namespace kv::jepsen
