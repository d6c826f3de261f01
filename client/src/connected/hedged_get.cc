#include "client/src/connected/hedged_get.h"

#include <grpcpp/support/async_unary_call.h>

#include <algorithm>
#include <utility>

namespace kv::client {

// The tags on the queue point to `has_begun` and `has_ended`.
struct HedgedGet::Sent {
  Sent(const std::shared_ptr<Node::Stubs>& to, const HedgedGet& get) : stubs(to) {
    stubs->prepare(context, get.transfer_until_);
    reader = stubs->key_value->AsyncGet(&context, get.request_, &get.queue_);
    reader->ReadInitialMetadata(&has_begun);
    reader->Finish(&response, &status, &has_ended);
  }

  bool is_arriving() const { return has_begun && !has_ended; }
  bool has_succeeded() const { return has_ended && status.ok(); }
  bool is_over() const { return has_begun && has_ended; }

  const std::shared_ptr<Node::Stubs> stubs;
  grpc::ClientContext context;
  v1::GetResponse response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<v1::GetResponse>> reader;
  bool has_begun = false;
  bool has_ended = false;
};

bool HedgedGet::await(absl::FunctionRef<bool()> condition, std::optional<Clock::time_point> until) {
  const auto deadline =
      until.has_value() ? wall_deadline(*until) : std::chrono::system_clock::time_point::max();
  while (!condition()) {
    void* tag = nullptr;
    bool ok = false;
    if (queue_.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) return false;
    *static_cast<bool*>(tag) = true;
  }
  return true;
}

HedgedGet::Sent* HedgedGet::choose(std::list<Sent>& calls) {
  // An answer that arrives for so long is a large value, and no failure.
  constexpr std::chrono::milliseconds kSmallAnswerTime{50};
  const auto find = [&calls](auto predicate) {
    const auto found = std::find_if(calls.begin(), calls.end(), std::mem_fn(predicate));
    return found == calls.end() ? nullptr : &*found;
  };
  const auto is_decided = [&] {
    return find(&Sent::has_succeeded) != nullptr ||
           std::all_of(calls.begin(), calls.end(), std::mem_fn(&Sent::has_ended));
  };
  while (await([&] { return is_decided() || find(&Sent::is_arriving) != nullptr; }, until_)) {
    Sent* const arriving = find(&Sent::is_arriving);
    if (await(is_decided, Clock::now() + kSmallAnswerTime)) break;
    if (arriving != nullptr && arriving->is_arriving()) return arriving;
  }
  Sent* const winner = find(&Sent::has_succeeded);
  return winner != nullptr ? winner : find(&Sent::has_ended);
}

HedgedGet::Answer HedgedGet::run(const std::shared_ptr<Node::Stubs>& first,
                                 Clock::time_point late_at,
                                 const std::function<std::shared_ptr<Node::Stubs>()>& second,
                                 v1::GetResponse& response) {
  std::list<Sent> calls;
  const Sent& one = calls.emplace_back(first, *this);
  if (late_at < until_ && !await([&] { return one.has_begun; }, late_at))
    if (const std::shared_ptr<Node::Stubs> other = second(); other != nullptr)
      calls.emplace_back(other, *this);
  Sent* const winner = choose(calls);
  for (Sent& call : calls)
    if (&call != winner) call.context.TryCancel();
  for (const Sent& call : calls) await([&] { return call.is_over(); }, std::nullopt);
  if (winner == nullptr)
    return {
        .reply = {.status = {grpc::StatusCode::DEADLINE_EXCEEDED, "it timed out in the client"}}};
  response = std::move(winner->response);
  return {{.status = std::move(winner->status)}, winner != &one};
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
