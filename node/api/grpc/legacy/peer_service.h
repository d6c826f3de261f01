// The receiving side of the peer transport of version 0.1.0, in which a node sends all its messages
// over one gRPC stream. Later versions use plain TCP (node/api/peer/listener.h), so this folder is
// needed only while a cluster is upgraded from 0.1.0.
#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "kv/v1/peer.grpc.pb.h"
#include "node/api/grpc/queue/grpc_service.h"
#include "node/api/peer/gate.h"

namespace kv {

// Accepts the streams of such nodes, answers their heartbeats, and passes their messages on.
// Thread-safe.
class PeerService final : public GrpcService {
 public:
  // Is called on the listener's threads. The messages of one peer arrive in order.
  using Receive = std::function<void(NodeIndex from, std::string_view message)>;

  // `gate` decides which peers may connect, and must outlive the service.
  PeerService(PeerGate& gate, Receive receive) : gate_(gate), receive_(std::move(receive)) {}

  grpc::Service& generated() override { return generated_; }
  void serve(ServerQueue& queue) override;

 private:
  using Generated = v1::Peer::AsyncService;

  PeerGate& gate_;
  const Receive receive_;
  Generated generated_;
};

}  // namespace kv
