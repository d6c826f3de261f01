// Where nodes are. What this node's own configuration says counts first; then what they say themselves, and what whoever added them to
// the cluster said. A node that was removed and comes back elsewhere is not where the configuration says: it is found where the cluster
// expects it, and counts as moved once it says the same. Thread-safe.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "node/api/peer/link.h"
#include "node/base/mutex.h"
#include "node/ring/ring.h"

namespace kv {

class AddressBook {
 public:
  struct Addresses {
    std::string client;  // "host:port"; empty: nobody has told
    std::string peer;
    std::string redis{};  // Where it listens for Redis clients. The host may be a wildcard.
  };
  using ById = std::map<std::string, Addresses>;

  // `ring` outlives it.
  AddressBook(ById configured, const Ring& ring)
      : configured_(std::move(configured)), ring_(ring) {}

  Addresses of(const std::string& id) const;

  // Where to connect to now. If the node may be in two places, they take turns.
  std::string peer_to_try(const std::string& id);

  void note(const PeerIdentity& said);

 private:
  std::optional<Addresses> said_by(const std::string& id) const;
  std::optional<Member> member(const std::string& id) const;

  const ById configured_;
  const Ring& ring_;
  mutable Mutex mutex_;
  ById said_ ABSL_GUARDED_BY(mutex_);
  // By node: whether the last attempt used the address that of() returns.
  std::map<std::string, bool> tried_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kv
