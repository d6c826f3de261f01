#include "node/api/peer/gate.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/ring/plan.h"
#include "node/ring/recovery.h"
#include "node/ring/topology_codec.h"

namespace kv {

namespace {

Ring at_one_version(const Ring& ring) { return Ring(ring); }

bool began_otherwise(Topology topology, std::uint64_t first_digest) {
  if (!has_first_members(topology)) return false;
  topology.version = 1;
  return Ring(std::move(topology)).digest() != first_digest;
}

// Known while one side is at the first version, and the other has at most voted on the format.
bool configurations_differ(const PeerIdentity& hello, const Ring& ring) {
  if (ring.version() > 1)
    return hello.version == 1 && began_otherwise(ring.topology(), hello.ring_digest);
  if (hello.version == 1) return hello.ring_digest != ring.digest();
  const auto later = decode_topology(hello.topology);
  return later.ok() && began_otherwise(*later, ring.digest());
}

}  // namespace

PeerIdentity introduced(const PeerIdentity& self, const Ring& ring, std::uint64_t known) {
  const Ring now = at_one_version(ring);
  PeerIdentity identity = self;
  identity.ring_digest = now.digest();
  identity.version = now.version();
  identity.format = std::max(self.format, now.format());
  // After a recovery, the version does not say which side a node is on.
  if (known < now.version() || !now.topology().recoveries.empty())
    identity.topology = encode_topology(now.topology());
  return identity;
}

static_assert(format_known_by(kPeerProtocol) == kLatestFormat, "a new format needs a new protocol");

std::string why_too_old(const std::string& node, std::uint32_t protocol, const Ring& ring) {
  if (format_known_by(protocol) >= ring.format()) return "";
  return absl::StrCat(node, " runs a release that does not know the cluster's disk format ",
                      ring.format(), ": upgrade it");
}

// Without the version: a node that waits to join logs each reason that is new.
std::string PeerGate::why_no_member(const std::string& node) const {
  const Plan& plan = ring_.topology().plan;
  const auto is_it = [&](const Member& member) { return member.id == node; };
  if (plan.state == Plan::State::kPlanned && std::any_of(plan.adds.begin(), plan.adds.end(), is_it))
    return absl::StrCat("node \"", node,
                        "\" joins once the plan is committed: `kv cluster status` ", "shows how");
  if (ring_.topology().given_up.contains(node)) return given_up_with_region(node);
  if (has_first_members(ring_.topology()))
    return absl::StrCat("node \"", node, "\" is not among the peers that ", self_.node,
                        "'s configuration names; to add it: `kv cluster plan --add ", node,
                        "=ADDRESS`");
  return absl::StrCat("node \"", node, "\" is not a member of the cluster; `kv cluster plan --add ",
                      node, "=ADDRESS` makes it one");
}

// Of a member. It may have been added again, and still have its old directory. The refusal carries
// the topology, so a node that has only missed versions takes that and comes again.
std::string PeerGate::why_of_other_generation(const PeerIdentity& hello, const Ring& ring) const {
  const Topology& own = ring.topology();
  if (own.recoveries.empty() && generation_of(hello.version) == 0) return "";
  const Topology other = decode_topology(hello.topology).value_or(Topology{});
  if (may_exchange(own, self_.node, other, hello.node)) return "";
  return absl::StrCat(
      hello.node, " and ", self_.node, " were on different sides when a region was given up. ",
      "If that lasts, stop the node of that region and start it with an empty data directory");
}

absl::StatusOr<NodeIndex> PeerGate::check(const PeerIdentity& hello) const {
  if (hello.cluster != self_.cluster)
    return absl::FailedPreconditionError(absl::StrCat(self_.node, " belongs to cluster \"",
                                                      self_.cluster, "\" and ", hello.node,
                                                      " to \"", hello.cluster, "\""));
  if (const std::string why = why_too_old(hello.node, hello.protocol, ring_); !why.empty())
    return absl::FailedPreconditionError(why);
  const auto peer = ring_.find(hello.node);
  if (!peer.has_value() || !ring_.is_member(*peer) || hello.node == self_.node)
    return absl::FailedPreconditionError(why_no_member(hello.node));
  const std::uint64_t version = ring_.version();
  if (hello.protocol < kTopologyProtocol && version > 1)
    return absl::FailedPreconditionError(
        absl::StrCat(hello.node, " runs a program that knows nothing of the cluster's version ",
                     version, ": upgrade it"));
  const Ring now = at_one_version(ring_);
  if (const std::string why = why_of_other_generation(hello, now); !why.empty())
    return absl::FailedPreconditionError(why);
  if (configurations_differ(hello, now))
    return absl::FailedPreconditionError(absl::StrCat(
        "the configurations of ", self_.node, " and ", hello.node, " differ in nodes, zones, ",
        names_regions(now.topology()) ? "regions, partitions or replicas. An existing cluster gets "
                                        "regions by `kv cluster plan --region`"
                                      : "partitions or replicas"));
  // Whoever is behind is told.
  if (hello.version == version && version > 1 && hello.ring_digest != ring_.digest())
    return absl::FailedPreconditionError(
        absl::StrCat(self_.node, " and ", hello.node, " know different things as version ", version,
                     " of the cluster: one of them is of another cluster of its name"));
  return *peer;
}

void PeerGate::log_refusal(const std::string& node, std::string_view reason) {
  refusals_.met(node, absl::StrCat("rejected a peer: ", std::string(reason)));
}

void PeerGate::Stream::end() {
  if (cut != nullptr) std::exchange(cut, nullptr)();
}

void PeerGate::enter(NodeIndex peer, const void* stream, std::function<void()> cut) {
  const std::string& id = ring_.node_id(peer);
  refusals_.ended(id, absl::StrCat("peer ", id, " is no longer rejected"));
  const MutexLock lock(mutex_);
  if (const auto it = streams_.find(peer); it != streams_.end()) it->second.end();
  Stream& entered = streams_.insert_or_assign(peer, Stream{stream, std::move(cut)}).first->second;
  if (!ring_.is_member(peer)) entered.end();  // removed since check()
}

void PeerGate::follow_ring() {
  const MutexLock lock(mutex_);
  for (auto& [peer, stream] : streams_)
    if (!ring_.is_member(peer)) stream.end();
}

void PeerGate::leave(NodeIndex peer, const void* stream) {
  const MutexLock lock(mutex_);
  const auto it = streams_.find(peer);
  if (it != streams_.end() && it->second.id == stream) streams_.erase(it);
}

}  // namespace kv
