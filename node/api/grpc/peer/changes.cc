#include "node/api/grpc/peer/changes.h"

#include <grpcpp/grpcpp.h>

#include <chrono>

#include "node/api/grpc/queue/outgoing_queue.h"
#include "node/api/grpc/queue/server_queue.h"
#include "node/feed/cursor_codec.h"

namespace kv {
namespace {

// Enough for a large value on a slow link. A node that is down is noticed earlier, by its heartbeats.
constexpr std::chrono::seconds kReadChangesWithin{20};

}  // namespace

void ChangesService::serve(ServerQueue& queue) {
  queue.serve_unary(generated_, &Generated::RequestRead, [this](auto& call) {
    const v1::ChangesRequest& request = call.request();
    auto decoded = decode_changes(request);
    if (!decoded.ok() || request.cluster() != cluster_ || request.node() != node_)
      return call.fail(
          {grpc::StatusCode::INVALID_ARGUMENT, "malformed, or meant for another node"});
    answer_(*std::move(decoded), [&call](const ChangesReply& reply) {
      v1::ChangesResponse response;
      encode_changes(reply, &response);
      call.finish(response);
    });
  });
}

struct ChangesClient::Call {
  Call(ChangesClient& client, std::function<void(ChangesReply)> then)
      : done(std::move(then)), answered([this, &client](bool) {
          auto reply = decode_changes(std::exchange(response, {}));
          done(status.ok() && reply.ok() ? *std::move(reply) : ChangesReply{});
          client.end(this, !status.ok());
        }) {}

  std::shared_ptr<v1::Changes::Stub> stub;
  grpc::ClientContext context;
  v1::ChangesRequest request;
  v1::ChangesResponse response;
  grpc::Status status;
  const std::function<void(ChangesReply)> done;
  Completion answered;
};

void ChangesClient::ask(const std::string& node, const ChangesRequest& request,
                        std::function<void(ChangesReply)> done) {
  const auto call = std::make_shared<Call>(*this, std::move(done));
  call->request.set_cluster(cluster_);
  call->request.set_node(node);
  encode_changes(request, &call->request);
  call->context.set_deadline(std::chrono::system_clock::now() + kReadChangesWithin);
  if (!begin(call)) return call->done({});
  call->stub->AsyncRead(&call->context, call->request, outgoing_queue())
      ->Finish(&call->response, &call->status, call->answered.tag(call));
}

bool ChangesClient::begin(const std::shared_ptr<Call>& call) {
  const std::lock_guard lock(mutex_);
  if (is_stopped_) return false;
  auto& stub = stubs_[call->request.node()];
  if (stub == nullptr) stub = v1::Changes::NewStub(connect_(call->request.node()));
  call->stub = stub;
  calls_.emplace(call.get(), call);
  return true;
}

// A new channel takes the node's present address and certificates, and has no backoff.
void ChangesClient::end(Call* call, bool has_failed) {
  const std::lock_guard lock(mutex_);
  const auto stub = stubs_.find(call->request.node());
  if (has_failed && stub != stubs_.end() && stub->second == call->stub) stubs_.erase(stub);
  calls_.erase(call);
  ended_.notify_all();
}

void ChangesClient::disconnect(const std::string& node) {
  const std::lock_guard lock(mutex_);
  stubs_.erase(node);
}

void ChangesClient::stop() {
  std::unique_lock lock(mutex_);
  is_stopped_ = true;
  const auto calls = calls_;
  lock.unlock();
  for (const auto& [call, owner] : calls) call->context.TryCancel();
  lock.lock();
  ended_.wait(lock, [this] { return calls_.empty(); });
}

}  // namespace kv
