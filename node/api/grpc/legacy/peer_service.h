// The streams of peers of version 0.1.0, which speak gRPC only (node/api/peer/listener.h has all others).
//
// Thread-safe. `receive` is called on gRPC's threads, for one peer in order.
#pragma once

#include <functional>
#include <string_view>

#include "kv/v1/peer.grpc.pb.h"
#include "node/api/peer/gate.h"

namespace kv {

class PeerStream;

class PeerService final : public v1::Peer::CallbackService {
 public:
  using Receive = std::function<void(NodeIndex from, std::string_view message)>;

  // `gate` outlives it.
  PeerService(PeerGate& gate, Receive receive) : gate_(gate), receive_(std::move(receive)) {}

  grpc::ServerBidiReactor<v1::PeerFrame, v1::PeerFrame>* Connect(
      grpc::CallbackServerContext* context) override;

 private:
  friend class PeerStream;

  PeerGate& gate_;
  const Receive receive_;
};

}  // namespace kv
