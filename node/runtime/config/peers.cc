#include "node/runtime/config/peers.h"

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "node/runtime/config/values.h"

namespace kv {
namespace {

std::string first_label(const std::string& host) { return host.substr(0, host.find('.')); }

bool is_host_of_node(const std::string& host) {
  const std::string id = first_label(host);
  return is_name(id) && !std::ranges::all_of(id, absl::ascii_isdigit) && is_address(host + ":1");
}

}  // namespace

absl::StatusOr<std::vector<Variable>> sections_of_peers(const std::string& hosts,
                                                        const std::string& self) {
  if (!is_host_of_node(self) || first_label(self) != self)
    return absl::InvalidArgumentError(
        "expected --node with it: the first label of this node's host name, as in --node n1");
  std::vector<std::string> names = absl::StrSplit(hosts, ',');
  std::set<std::string> ids;
  for (std::string& name : names) {
    absl::StripAsciiWhitespace(&name);
    if (!is_host_of_node(name))
      return absl::InvalidArgumentError(absl::StrCat(
          "found \"", name, "\"; expected a host name without a port, and not an IP address"));
    if (!ids.insert(first_label(name)).second)
      return absl::InvalidArgumentError(
          absl::StrCat("found two hosts of node \"", first_label(name),
                       "\"; expected names that differ before their first dot"));
  }
  if (!ids.contains(self)) names.push_back(self + names[0].substr(first_label(names[0]).size()));
  std::vector<Variable> sections;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const std::string prefix = absl::StrCat("DUNLIN_NODE_", i + 1);
    sections.push_back({prefix + "_ID", first_label(names[i])});
    sections.push_back({prefix + "_CLIENT", names[i] + ":7101"});
    sections.push_back({prefix + "_PEER", names[i] + ":7201"});
  }
  return sections;
}

void listen_on_all_addresses(bool has_ipv6, Config& config) {
  const auto fill = [&](std::string& address, const std::string& port) {
    // The image's file has the second, which IPv6 does not reach.
    if (address.empty() || address == "0.0.0.0" + port)
      address = (has_ipv6 ? "[::]" : "0.0.0.0") + port;
  };
  const bool authenticates = !config.server.redis_password_file.empty() ||
                             !config.tls.certificate.empty() || config.tls.plain_passwords;
  for (ConfigNode& node : config.nodes) {
    if (node.listen_client.empty()) node.listen_client = "0.0.0.0:7101";  // includes IPv6 here
    fill(node.listen_peer, ":7201");
    fill(node.metrics, ":7401");
    if (authenticates) fill(node.redis, ":6379");
  }
}

}  // namespace kv
