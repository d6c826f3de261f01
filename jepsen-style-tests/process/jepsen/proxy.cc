#include "jepsen-style-tests/process/jepsen/proxy.h"

#include <absl/strings/str_cat.h>

#include <set>
#include <stdexcept>
#include <utility>

#include "jepsen-style-tests/process/harness/place.h"

namespace kv::jepsen {

bool is_partition(const fault::Nemesis& nemesis) {
  const std::set<std::string> partitions{"halves",        "isolate", "outage",   "bridge",
                                         "majority-ring", "one-way", "flapping", "swizzle"};
  return partitions.contains(nemesis.name);
}

bool needs_root(const fault::Nemesis& nemesis) {
  return nemesis.needs_mounts || nemesis.needs_regions ||
         (nemesis.needs_network && !is_partition(nemesis));
}

Proxy::Proxy(std::filesystem::path folder, const std::map<std::string, std::string>& peer_addresses)
    : folder_(std::move(folder)) {
  e2e::Command command{.argv = {KV_PROXY_SCRIPT, folder_.string()}};
  for (const auto& [node, peer_address] : peer_addresses) {
    targets_[node] = e2e::reserve_address();
    command.argv.push_back(absl::StrCat(node, "=", peer_address, "=", targets_[node]));
  }
  process_ = std::make_unique<e2e::Process>(command);
  const auto is_ready = [this] { return process_->out().starts_with("ready"); };
  e2e::eventually([&] { return is_ready() || !process_->is_running(); });
  if (!is_ready())
    throw std::runtime_error("the proxy between the nodes did not start: " + process_->err());
}

void Proxy::note_process(const std::string& node, pid_t pid) const {
  e2e::write_file(folder_ / node / "pid", std::to_string(pid));
}

void Proxy::cut(const fault::Directions& directions) const {
  std::string lines;
  for (const auto& [from, to] : directions) absl::StrAppend(&lines, from, " ", to, "\n");
  e2e::write_file(folder_ / "cuts.new", lines);
  std::filesystem::rename(folder_ / "cuts.new", folder_ / "cuts");
}

}  // namespace kv::jepsen
