// The shared stream to one node: a succession of Multiplex calls, each of which is replaced before
// it reaches the limits of a proxy. The calls have a connection of their own, so that large values,
// batches and scans on the node's main connection do not delay them.
//
// Not thread-safe: calls of its methods and of its queue's events must not overlap.
#pragma once

#include <grpcpp/completion_queue.h>

#include <memory>
#include <utility>
#include <vector>

#include "client/src/node.h"
#include "client/src/stream/exchange.h"
#include "client/src/stream/multiplex_call.h"

namespace kv::client {

class NodeStream {
 public:
  // Opens nothing yet. `queue` and `completions` must outlive it.
  NodeStream(std::shared_ptr<Node> node, grpc::CompletionQueue& queue, Completions& completions)
      : node_(std::move(node)), queue_(queue), completions_(completions) {}

  // Queues the exchange until flush(), and opens or renews the stream if that is due. Returns false
  // if the caller has to make a unary call: the request is large, or no stream is ready.
  bool submit(Exchange& exchange);
  void flush();
  // Gives an exchange up without completing it. Returns false if it is complete already.
  bool abandon(const Exchange& exchange);

  // Ends all calls once their operations have results.
  void retire();
  // Ends all calls at once.
  void cancel();
  // Frees the calls that have ended. Returns true if none is left; only then may it be destroyed.
  bool reap();

 private:
  void renew(Clock::time_point now);

  const std::shared_ptr<Node> node_;
  grpc::CompletionQueue& queue_;
  Completions& completions_;
  std::shared_ptr<Node::Stubs> connection_;
  std::vector<std::unique_ptr<MultiplexCall>> calls_;
  MultiplexCall* current_ = nullptr;    // Takes the new operations.
  MultiplexCall* successor_ = nullptr;  // Takes over when its greeting has arrived.
  Clock::time_point next_opening_{};
};

}  // namespace kv::client
