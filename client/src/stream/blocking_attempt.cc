#include "client/src/stream/blocking_attempt.h"

#include <condition_variable>
#include <mutex>

#include "client/src/stream/multiplexer.h"

namespace kv::client {
namespace {

grpc::Status call_method(v1::KeyValue::Stub& stub, grpc::ClientContext& context,
                         Exchange& exchange) {
  const v1::MultiplexRequest::Operation& request = exchange.request;
  exchange.result.Clear();
  if (request.has_get()) return stub.Get(&context, request.get(), exchange.result.mutable_get());
  v1::WriteResponse* const response = exchange.result.mutable_write();
  if (request.has_put()) {
    announce_metadata_limit(context, request.put().token().size() + request.put().session().size());
    return stub.Put(&context, request.put(), response);
  }
  if (request.has_update()) {
    announce_metadata_limit(context, request.update().session().size());
    return stub.Update(&context, request.update(), response);
  }
  const v1::DeleteRequest& removal = request.delete_();
  announce_metadata_limit(context, removal.token().size() + removal.session().size());
  return stub.Delete(&context, removal, response);
}

// The node has the answer, though a unary call may have to fetch it.
bool is_served(const Exchange& exchange) {
  return exchange.reply.status.ok() || exchange.is_left_out();
}

}  // namespace

struct BlockingAttempt::Signal {
  std::mutex mutex;
  std::condition_variable changed;
  bool is_complete = false;
  std::shared_ptr<grpc::ClientContext> rival;
};

BlockingAttempt::BlockingAttempt(Multiplexer* multiplexer, const Route& route, Exchange& exchange)
    : multiplexer_(multiplexer), route_(route), exchange_(exchange) {
  if (multiplexer == nullptr) return;
  signal_ = std::make_shared<Signal>();
  exchange.deadline = route.until;
  exchange.on_complete = [signal = signal_, &exchange] {
    {
      const std::lock_guard lock(signal->mutex);
      signal->is_complete = true;
      if (signal->rival != nullptr && is_served(exchange)) signal->rival->TryCancel();
    }
    signal->changed.notify_one();
  };
  if (!multiplexer->submit(route.node, route.stubs, exchange)) signal_ = nullptr;
}

Reply BlockingAttempt::finish() {
  if (is_streamed()) {
    wait();
    if (!exchange_.is_left_out()) return exchange_.reply;
  }
  Route route = route_;
  route.is_large |= is_streamed();  // The answer did not fit on the stream.
  return call_unary(route, [this](Node::Stubs& stubs, grpc::ClientContext& context) {
    return call_method(*stubs.key_value, context, exchange_);
  });
}

void BlockingAttempt::wait() {
  std::unique_lock lock(signal_->mutex);
  signal_->changed.wait(lock, [this] { return signal_->is_complete; });
}

bool BlockingAttempt::wait_until(Clock::time_point time) {
  std::unique_lock lock(signal_->mutex);
  return signal_->changed.wait_until(lock, time, [this] { return signal_->is_complete; });
}

void BlockingAttempt::cancel_on_success(const std::shared_ptr<grpc::ClientContext>& rival) {
  const std::lock_guard lock(signal_->mutex);
  signal_->rival = rival;
  if (signal_->is_complete && is_served(exchange_)) rival->TryCancel();
}

void BlockingAttempt::abandon() {
  if (!multiplexer_->abandon(route_.stubs, exchange_)) wait();
}

}  // namespace kv::client
