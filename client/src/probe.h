// A bare connection, to find out what is at an address that gRPC cannot talk to. Not thread-safe.
#pragma once

#include <absl/strings/string_view.h>

#include <chrono>
#include <string>

namespace kv::client {

// Of "host:port", without the brackets of an IPv6 address.
std::string host_of(const std::string& address);

class Probe {
 public:
  using Time = std::chrono::steady_clock::time_point;

  Probe(const std::string& address, Time connect_by);
  ~Probe();
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  // It was connected, and the other side has not been seen to close it.
  bool is_open() const { return socket_ >= 0; }
  // The host has answered that nothing listens at the port, and none of its addresses was silent.
  bool was_refused() const { return was_refused_; }

  // The next bytes that come after `question`, which is short; empty: none in time, or closed.
  std::string ask(absl::string_view question, Time until);

 private:
  bool waits_for(short event, Time until) const;
  void close();

  int socket_ = -1;
  bool was_refused_ = false;
};

}  // namespace kv::client
