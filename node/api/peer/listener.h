// The incoming side: the port at which peers say what they have to say to this node.
//
// A connection begins with a Hello from a node that PeerGate lets in; anything else ends it with the reason. One that begins as
// HTTP/2 does is handed on to gRPC: it is of an older node, or asks for what the page of the cluster shows (overview.proto). What one
// read has brought is queued as one group. Both kinds may come within TLS, with the certificate of a node.
// Thread-safe but for start() and stop().
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "node/api/peer/gate.h"

namespace kv {

class PeerListener {
 public:
  struct Handlers {
    // A message of a peer, in order for each. Calls for different peers may overlap.
    // The bytes die with the call.
    std::function<void(NodeIndex from, std::string_view message)> receive;
    // The descriptor of a connection that speaks HTTP/2; the callee closes it.
    std::function<void(int socket)> accept_older;
    // Who wants to be let in, before that is decided.
    std::function<void(const PeerIdentity&)> on_hello = [](const PeerIdentity&) {};
    // While it says so, heartbeats get no answer and no peer is let in: others are to take over.
    std::function<bool()> is_hung = [] { return false; };
    std::function<void(NodeIndex from, std::size_t bytes)> on_compressed = [](NodeIndex,
                                                                              std::size_t) {};
  };

  // `gate` and `setup` outlive it. Each connection is read by one of `threads` threads, which also
  // executes idle shards, to save waking another.
  PeerListener(PeerGate& gate, Handlers handlers, tls::Setup* setup = nullptr,
               std::size_t threads = 1);
  ~PeerListener();  // stops

  // UNAVAILABLE when the address cannot be taken: the text says which and why. Connections leave the descriptors below `lowest_socket`
  // to the storage while others are free.
  absl::Status start(const std::string& address, int lowest_socket = 0);
  void stop();

  int port() const;  // once started

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace kv
