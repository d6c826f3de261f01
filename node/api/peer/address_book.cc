#include "node/api/peer/address_book.h"

namespace kv {

std::optional<AddressBook::Addresses> AddressBook::said_by(const std::string& id) const {
  const MutexLock lock(mutex_);
  const auto found = said_.find(id);
  return found == said_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Member> AddressBook::member(const std::string& id) const {
  const Ring ring(ring_);  // one version
  const auto node = ring.find(id);
  const Member* const member = node.has_value() ? ring.member(*node) : nullptr;
  return member == nullptr ? std::nullopt : std::optional(*member);
}

AddressBook::Addresses AddressBook::of(const std::string& id) const {
  const auto configured = configured_.find(id);
  const std::optional<Addresses> said = said_by(id);
  const std::optional<Member> known = member(id);
  const bool has_moved = known.has_value() && known->since > 1 && said.has_value() &&
                         said->peer == known->peer_address;
  if (configured != configured_.end() && !has_moved) {
    Addresses named = configured->second;
    if (named.redis.empty() && said.has_value()) named.redis = said->redis;
    return named;
  }
  Addresses addresses = said.value_or(Addresses());
  if (!known.has_value()) return addresses;
  if (addresses.client.empty()) addresses.client = known->client_address;
  if (addresses.peer.empty()) addresses.peer = known->peer_address;
  return addresses;
}

std::string AddressBook::peer_to_try(const std::string& id) {
  // The configuration may lead there by a way that only this node has.
  const auto configured = configured_.find(id);
  const std::string first = configured != configured_.end() ? configured->second.peer : of(id).peer;
  const std::optional<Member> known = member(id);
  if (!known.has_value() || known->since == 1 || known->peer_address.empty() ||
      known->peer_address == first)
    return first;
  const MutexLock lock(mutex_);
  bool& tried = tried_[id];
  tried = !tried;
  return tried ? first : known->peer_address;
}

void AddressBook::note(const PeerIdentity& said) {
  const MutexLock lock(mutex_);
  said_[said.node] = {said.client_address, said.peer_address, said.redis_address};
}

}  // namespace kv
