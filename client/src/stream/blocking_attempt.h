// One attempt of an exchange, for a thread that waits for its outcome.
#pragma once

#include <grpcpp/client_context.h>

#include <memory>

#include "client/src/cluster.h"
#include "client/src/reply.h"
#include "client/src/stream/exchange.h"

namespace kv::client {

class BlockingAttempt {
 public:
  // Submits the exchange to the route's stream, if that is possible. `multiplexer` may be null. If
  // is_streamed(), either finish() or abandon() must follow.
  BlockingAttempt(Multiplexer* multiplexer, const Route& route, Exchange& exchange);

  bool is_streamed() const { return signal_ != nullptr; }

  // Waits for the stream's result. Makes a unary call if the stream did not take the request, or had
  // no room for the answer.
  Reply finish();

  // The remaining methods are for hedging, and require is_streamed().

  // Returns whether the exchange is complete by that time.
  bool wait_until(Clock::time_point time);
  // Cancels the call that has this context as soon as the exchange succeeds.
  void cancel_on_success(const std::shared_ptr<grpc::ClientContext>& rival);
  void abandon();

 private:
  struct Signal;

  void wait();

  Multiplexer* const multiplexer_;
  const Route& route_;
  Exchange& exchange_;
  std::shared_ptr<Signal> signal_;  // Shared with the thread that completes the exchange.
};

}  // namespace kv::client
