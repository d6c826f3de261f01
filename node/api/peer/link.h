// One outgoing connection to a peer: on it this node sends everything that it has to say to that peer.
//
// What waits while the peer's kernel takes no more is bounded (send_queues.h): past the bound the connection is given up, since a peer that far
// behind is caught up faster by anti-entropy.
//
// Thread-safe. Handlers are called one at a time and in order: on_accepted at most once, on_heartbeat any number of times,
// on_closed exactly once and last. The link keeps itself alive until then.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "node/base/time.h"

namespace boost::asio {
class io_context;
}

namespace kv {

class SendQueues;

namespace tls {
class Setup;
}

// What this node speaks with peers, as it announces it. Nodes that announce nothing speak gRPC (node/api/grpc/legacy/).
constexpr std::uint32_t kPeerProtocol = 8;
// From this one on nodes know that the cluster can change.
constexpr std::uint32_t kTopologyProtocol = 3;
// Likewise that all keys of a database may be in one partition (BucketLayout::kSingle).
constexpr std::uint32_t kWholeProtocol = 4;
// Likewise that clients may have to log in, and that keys may be strict.
constexpr std::uint32_t kUsersProtocol = 5;
constexpr std::uint32_t kStrictProtocol = 5;
// Likewise that a Redis database may have a size limit.
constexpr std::uint32_t kLimitsProtocol = 6;

// The latest disk format that a node of this protocol knows.
constexpr std::uint32_t format_known_by(std::uint32_t protocol) {
  if (protocol >= 8) return 4;
  return protocol == 7 ? 3 : protocol == 6 ? 2 : 1;
}

struct PeerIdentity {
  std::string cluster;
  std::string node;
  std::uint64_t incarnation = 0;  // random, new at every start of the process
  std::uint64_t ring_digest = 0;
  std::uint64_t version = 1;  // of the topology
  std::string topology{};     // node/ring/topology_codec.h; empty: the node does not tell
  std::string client_address{};
  std::string peer_address{};
  std::uint32_t protocol = kPeerProtocol;
  bool has_tls = false;         // two nodes that have it use it
  std::uint32_t format = 1;     // the disk format that it writes
  std::string redis_address{};  // Where it listens for Redis clients, or empty.
};

class PeerLink {
 public:
  struct Handlers {
    std::function<void()> on_accepted;
    std::function<void(std::uint64_t echoed_sent_us, WallMs peer_wall, std::int64_t correction_ms)>
        on_heartbeat;
    std::function<void(std::string reason)> on_closed;
    std::function<void()> on_older = [] {};  // the peer speaks gRPC only; on_closed follows
    // Who answers, before on_accepted, or before on_closed if this node is not let in.
    std::function<void(const PeerIdentity&)> on_hello = [](const PeerIdentity&) {};
  };

  // Connects at once. `peer_id`: who should answer at `address`; anyone else is refused. Empty: whoever does. `silence_ms`: the connection breaks,
  // whether or not anybody closes it, once the peer's kernel has acknowledged nothing for so long of what it was sent.
  using Open = std::function<std::shared_ptr<PeerLink>(
      const std::string& address, const std::string& peer_id, const PeerIdentity& self,
      std::int64_t silence_ms, Handlers handlers)>;

  virtual ~PeerLink() = default;

  // Frames: node/messages/frames.h. Lost before on_accepted.
  virtual void send(const std::string& frames) = 0;
  // The same for a peer in another region. Returns how many bytes they became.
  virtual std::size_t send_compressed(const std::string& frames) {
    send(frames);
    return frames.size();
  }
  virtual void send_heartbeat(std::uint64_t sent_us) = 0;
  virtual void close() = 0;  // on_closed follows
};

// Links over TCP; proto/kv/v1/peer.proto says what travels on them. Handlers are called on the
// thread of `io`, which outlives the link, as `setup` does. If `setup` has certificates, the link
// has TLS; it is plain only if the peer has none, and nothing is required. `queues`: as for Connection.
PeerLink::Open open_over_tcp(boost::asio::io_context& io, tls::Setup* setup = nullptr,
                             std::shared_ptr<SendQueues> queues = nullptr);

}  // namespace kv
