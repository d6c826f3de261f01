#include "jepsen-style-tests/process/jepsen/shared_clients.h"

#include <stdexcept>

#include "jepsen-style-tests/process/jepsen/secure/security.h"

namespace kv::jepsen {

std::shared_ptr<client::Client> SharedClients::get(std::uint32_t session,
                                                   const std::string& address, bool is_secure) {
  const client::ClientOptions options{
      .endpoints = {address},
      .credentials = is_secure ? worker_of(folder_, session) : client::Credentials(),
      .unary_only = unary_only_ || session % 5 == 4};
  const Key key{address, options.credentials.user, is_secure, options.unary_only};
  const std::lock_guard lock(mutex_);
  if (!clients_.contains(key)) {
    auto made = client::Client::create(options);
    if (!made.ok()) throw std::runtime_error(std::string(made.status().message()));
    clients_[key] = *std::move(made);
  }
  return clients_.at(key);
}

void SharedClients::renew() {
  const std::uint64_t so_far = streamed();
  const std::lock_guard lock(mutex_);
  streamed_earlier_ = so_far;
  clients_.clear();
}

std::uint64_t SharedClients::streamed() const {
  const std::lock_guard lock(mutex_);
  std::uint64_t sum = streamed_earlier_;
  for (const auto& entry : clients_) sum += entry.second->counters().streamed;
  return sum;
}

}  // namespace kv::jepsen
