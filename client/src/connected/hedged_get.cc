#include "client/src/connected/hedged_get.h"

#include <grpcpp/support/async_unary_call.h>

#include <utility>

namespace kv::client {

struct HedgedGet::Sent {
  Sent(const std::shared_ptr<Node::Stubs>& to, const HedgedGet& get) : stubs(to) {
    stubs->prepare(context, get.until_);
    reader = stubs->key_value->AsyncGet(&context, get.request_, &get.queue_);
    reader->Finish(&response, &status, this);
  }

  const std::shared_ptr<Node::Stubs> stubs;
  grpc::ClientContext context;
  v1::GetResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::GetResponse>> reader;
};

HedgedGet::Sent* HedgedGet::next() {
  void* tag = nullptr;
  bool ok = false;
  queue_.Next(&tag, &ok);
  return static_cast<Sent*>(tag);
}

HedgedGet::Answer HedgedGet::run(const std::shared_ptr<Node::Stubs>& first,
                                 Clock::time_point late_at,
                                 const std::function<std::shared_ptr<Node::Stubs>()>& second,
                                 v1::GetResponse& response) {
  Sent one(first, *this);
  const auto answer = [&](Sent& sent, bool is_second) {
    response = std::move(sent.response);
    return Answer{{.status = std::move(sent.status)}, is_second};
  };
  void* tag = nullptr;
  bool ok = false;
  const bool is_late = late_at < until_ && queue_.AsyncNext(&tag, &ok, wall_deadline(late_at)) ==
                                               grpc::CompletionQueue::TIMEOUT;
  if (tag != nullptr) return answer(one, false);
  const std::shared_ptr<Node::Stubs> other = is_late ? second() : nullptr;
  if (other == nullptr) {
    next();
    return answer(one, false);
  }
  Sent two(other, *this);
  Sent* winner = next();
  Sent* loser = winner == &one ? &two : &one;
  if (winner->status.ok()) loser->context.TryCancel();
  next();
  if (!winner->status.ok() && loser->status.ok()) std::swap(winner, loser);
  return answer(*winner, winner == &two);
}

HedgedGet::Answer hedge_streamed_get(BlockingAttempt& first, Exchange& exchange,
                                     Clock::time_point late_at,
                                     const std::function<std::shared_ptr<Node::Stubs>()>& second) {
  const bool is_late = late_at < exchange.deadline && !first.wait_until(late_at);
  const std::shared_ptr<Node::Stubs> other = is_late ? second() : nullptr;
  if (other == nullptr) return {.reply = first.finish()};
  const auto context = std::make_shared<grpc::ClientContext>();
  other->prepare(*context, exchange.deadline);
  first.cancel_on_success(context);
  v1::GetResponse response;
  if (!other->key_value->Get(context.get(), exchange.request.get(), &response).ok())
    return {.reply = first.finish()};
  first.abandon();
  *exchange.result.mutable_get() = std::move(response);
  return {.is_second = true};
}

}  // namespace kv::client
