// An operator who takes a plain cluster to TLS for everything and required logins, and back, while its clients work.
//
// The history excuses a node from its stop until all hear it again, and nothing else. Not thread-safe; see Nodes. Errors are thrown.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "jepsen-style-tests/process/jepsen/clients.h"
#include "jepsen-style-tests/process/jepsen/nodes.h"
#include "jepsen-style-tests/process/jepsen/secure/security.h"

namespace kv::jepsen {

struct Changeover {
  const Security& security;
  Nodes& nodes;
  Clients& clients;  // at work
  Recorder& recorder;
  std::function<void()> await_ready;  // until all nodes hear each other; may ask without TLS
  std::function<void()> look_after;   // called while nothing is being changed

  // Each step has the same share of the time, or takes as long as it needs.
  void go_there_and_back(std::int64_t duration_ms) const;

 private:
  void restart(const std::string& node, const std::string& settings) const;
  void require(const std::string& what) const;
};

}  // namespace kv::jepsen
