// One get, put, delete or update, together with the outcome of its latest attempt.
#pragma once

#include <chrono>
#include <functional>
#include <vector>

#include "client/src/reply.h"
#include "kv/v1/kv.pb.h"

namespace kv::client {

// The caller owns it. Once a stream has accepted it, the caller must neither touch nor destroy it
// until it is complete.
struct Exchange {
  // Whether the answer to a get did not fit on the stream, and must be fetched by a unary call.
  bool is_left_out() const { return request.has_get() && result.failure().left_out(); }

  v1::MultiplexRequest::Operation request{};  // The stream sets the tag and the timeout.
  std::chrono::steady_clock::time_point deadline{};
  std::function<void()> on_complete{};

  Reply reply{};
  v1::MultiplexResponse::Result result{};  // Holds the answer if the reply's status is OK.
};

// Streams append complete exchanges to such a list. Its owner calls their `on_complete`, so that
// no callback runs while a stream is changing its state.
using Completions = std::vector<Exchange*>;

// Every tag on a completion queue that serves streams points to one of these.
using QueueEvent = std::function<void(bool ok)>;

}  // namespace kv::client
