// A get that is sent to a second node once the first is late; the first answer counts.
#pragma once

#include <absl/functional/function_ref.h>
#include <grpcpp/completion_queue.h>

#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "client/src/node.h"
#include "client/src/reply.h"
#include "client/src/stream/blocking_attempt.h"
#include "kv/v1/kv.pb.h"

namespace kv::client {

// Makes both attempts as unary calls.
class HedgedGet {
 public:
  // `queue` has no other use meanwhile, and nothing left in it afterwards. An answer must begin to
  // arrive by `until`, and may then take until `transfer_until`.
  HedgedGet(grpc::CompletionQueue& queue, const v1::GetRequest& request, Clock::time_point until,
            Clock::time_point transfer_until)
      : queue_(queue), request_(request), until_(until), transfer_until_(transfer_until) {}

  struct Answer {
    Reply reply{};
    bool is_second = false;
  };
  // `second`: asked for once the first is late, at `late_at`; null: there is none. The other's answer, if it was asked too, is not waited
  // for: unless the first to come is a failure.
  Answer run(const std::shared_ptr<Node::Stubs>& first, Clock::time_point late_at,
             const std::function<std::shared_ptr<Node::Stubs>()>& second,
             v1::GetResponse& response);

 private:
  struct Sent;

  // Takes events from the queue. False: the time has passed first.
  bool await(absl::FunctionRef<bool()> condition, std::optional<Clock::time_point> until);
  // The call whose answer counts, which may still be arriving. Null: none has come in time.
  Sent* choose(std::list<Sent>& calls);

  grpc::CompletionQueue& queue_;
  const v1::GetRequest& request_;
  const Clock::time_point until_;
  const Clock::time_point transfer_until_;
};

// Like HedgedGet::run(), for a first attempt that is on a stream. The hedge is a unary call, because
// the second node may have no open stream. The answer is left in `exchange`.
HedgedGet::Answer hedge_streamed_get(BlockingAttempt& first, Exchange& exchange,
                                     Clock::time_point late_at,
                                     const std::function<std::shared_ptr<Node::Stubs>()>& second);

}  // namespace kv::client
