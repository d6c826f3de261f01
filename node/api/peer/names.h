// Where names lead to, as DNS or the machine's list of hosts has it.
//
// Each name is looked up on a thread of its own, so one that no server answers for holds up nobody who wants another. While a name is
// not answered for, it leads where it led last. Thread-safe.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "node/api/peer/address.h"

namespace kv {

class Names {
 public:
  using Endpoints = std::vector<boost::asio::ip::tcp::endpoint>;
  // Returns once it is known. The error says why there are none.
  using Lookup = std::function<absl::StatusOr<Endpoints>(const HostPort& name)>;
  using Done = std::function<void(const absl::StatusOr<Endpoints>& found)>;

  explicit Names(Lookup lookup);

  // Of this process, by the machine's resolver.
  static Names& of_machine();

  // Within it nearly every server answers. An attempt to connect that fails is soon repeated.
  static constexpr std::chrono::milliseconds kPatience{250};

  // Calls back once, after `patience` at the latest, on the thread of `io`, which runs until then. What comes later counts the next time.
  void find(boost::asio::io_context& io, const HostPort& name, Done done,
            std::chrono::milliseconds patience = kPatience);

 private:
  struct State;  // lookups may outlive this object
  std::shared_ptr<State> state_;
};

}  // namespace kv
