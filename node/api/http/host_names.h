// The names by which a browser may call this node. Any web site can point its own name at the
// node's address (DNS rebinding), and then read what the node answers for that name. Thread-safe.
#pragma once

#include <set>
#include <string>
#include <string_view>

namespace kv {

// Of "host:port" or "host": in small letters, and without a dot at its end.
std::string host_in(std::string_view address);

class HostNames {
 public:
  // A host, with or without a port; or "*." and a domain.
  void add(std::string_view name) { names_.insert(host_in(name)); }

  // `host`: from host_in(). True also for what no DNS server decides: IP addresses and localhost.
  bool contains(const std::string& host) const;

 private:
  std::set<std::string> names_;
};

}  // namespace kv
