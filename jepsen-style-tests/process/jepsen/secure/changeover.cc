#include "jepsen-style-tests/process/jepsen/secure/changeover.h"

#include <algorithm>
#include <stdexcept>
#include <utility>
#include <vector>

namespace kv::jepsen {

void Changeover::go_there_and_back(std::int64_t duration_ms) const {
  std::vector<std::pair<std::string, std::function<void()>>> steps;
  const auto restart_all = [&](const char* how, const std::string& settings) {
    for (const std::string& node : nodes.names())
      steps.emplace_back(node + how, [this, node, settings] { restart(node, settings); });
  };
  restart_all(" gets a certificate", security.settings("nothing"));
  steps.emplace_back("clients log in over TLS", [this] {
    security.add_users();
    clients.reconnect(true);
  });
  steps.emplace_back("nodes must use TLS", [this] { require("nodes"); });
  steps.emplace_back("all must use TLS, and log in", [this] {
    require("everything");
    security.require_login(true);
    security.expect_closed();
  });
  steps.emplace_back("nothing is required", [this] {
    security.require_login(false);
    require("nothing");
  });
  steps.emplace_back("clients are plain", [this] { clients.reconnect(false); });
  restart_all(" has no certificate", "");

  const std::int64_t share_us = duration_ms * 1000 / std::ssize(steps);
  for (const auto& [text, take] : steps) {
    const std::int64_t began_us = recorder.now_us();
    take();
    const std::int64_t done_us = recorder.now_us();
    recorder.add(history::Fault{began_us, done_us, "there-and-back", text});
    // Clients meet every state, however long it took to get there.
    while (recorder.now_us() < std::max(began_us + share_us, done_us + share_us / 3)) {
      look_after();
      e2e::pause_before_next_look();
    }
  }
}

void Changeover::restart(const std::string& node, const std::string& settings) const {
  recorder.add(history::Condition{.at_us = recorder.now_us(), .out = {node}});
  nodes.stop(node);
  nodes.configure(settings);
  nodes.start(node);
  await_ready();
  clients.reconnect(false);  // or they would wait a while before they try it again
  recorder.add(history::Condition{.at_us = recorder.now_us()});
}

void Changeover::require(const std::string& what) const {
  nodes.configure(security.settings(what));
  const std::string line = "TLS is required for: " + what;
  for (const std::string& node : nodes.names()) {
    const std::size_t before = nodes.times_logged(node, line);
    nodes.reload(node);
    if (!e2e::eventually([&] { return nodes.times_logged(node, line) > before; }))
      throw std::runtime_error(node + " does not log \"" + line + "\"");
  }
}

}  // namespace kv::jepsen
