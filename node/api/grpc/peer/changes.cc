#include "node/api/grpc/peer/changes.h"

#include <grpcpp/grpcpp.h>

#include <chrono>

#include "node/api/grpc/peer/callback_threads.h"
#include "node/feed/cursor_codec.h"

namespace kv {
namespace {

// Enough for a large value on a slow link. A node that is down is noticed earlier, by its heartbeats.
constexpr std::chrono::seconds kReadChangesWithin{20};

}  // namespace

grpc::ServerUnaryReactor* ChangesService::Read(grpc::CallbackServerContext* context,
                                               const v1::ChangesRequest* request,
                                               v1::ChangesResponse* response) {
  auto* const reactor = context->DefaultReactor();
  auto decoded = decode_changes(*request);
  if (!decoded.ok() || request->cluster() != cluster_ || request->node() != node_) {
    reactor->Finish({grpc::StatusCode::INVALID_ARGUMENT, "malformed, or meant for another node"});
    return reactor;
  }
  answer_(*std::move(decoded), [reactor, response](const ChangesReply& reply) {
    encode_changes(reply, response);
    reactor->Finish(grpc::Status::OK);
  });
  return reactor;
}

struct ChangesClient::Call {
  std::shared_ptr<v1::Changes::Stub> stub;
  grpc::ClientContext context;
  v1::ChangesRequest request;
  v1::ChangesResponse response;
};

void ChangesClient::ask(const std::string& node, const ChangesRequest& request,
                        std::function<void(ChangesReply)> done) {
  keep_callback_threads();
  const auto call = std::make_shared<Call>();
  call->request.set_cluster(cluster_);
  call->request.set_node(node);
  encode_changes(request, &call->request);
  call->context.set_deadline(std::chrono::system_clock::now() + kReadChangesWithin);
  if (!begin(call)) return done({});
  call->stub->async()->Read(
      &call->context, &call->request, &call->response,
      [this, call = call.get(), done = std::move(done)](const grpc::Status& status) {
        auto reply = decode_changes(std::exchange(call->response, {}));
        done(status.ok() && reply.ok() ? *std::move(reply) : ChangesReply{});
        end(call, !status.ok());
      });
}

bool ChangesClient::begin(const std::shared_ptr<Call>& call) {
  std::vector<std::shared_ptr<Call>> finished;  // freed without the lock
  const std::lock_guard lock(mutex_);
  finished.swap(finished_);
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
  finished_.push_back(std::move(calls_.extract(call).mapped()));
  ended_.notify_all();
}

void ChangesClient::disconnect(const std::string& node) {
  std::unique_lock lock(mutex_);
  const auto stub = stubs_.extract(node);
  lock.unlock();  // before the channel ends, which may run callbacks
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
