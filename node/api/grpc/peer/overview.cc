#include "node/api/grpc/peer/overview.h"

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <memory>

#include "node/api/grpc/peer/callback_threads.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kLimit{1000};

struct Question {
  std::unique_ptr<v1::Overview::Stub> stub;
  grpc::ClientContext context;
  v1::LookRequest request;
  v1::NodeOverview response;
};

}  // namespace

grpc::ServerUnaryReactor* OverviewService::Look(grpc::CallbackServerContext* context,
                                                const v1::LookRequest*,
                                                v1::NodeOverview* response) {
  auto* reactor = context->DefaultReactor();
  collect_([reactor, response](std::optional<v1::NodeOverview> overview) {
    if (!overview.has_value())
      return reactor->Finish({grpc::StatusCode::UNAVAILABLE, "the node starts or stops"});
    *response = *std::move(overview);
    reactor->Finish(grpc::Status::OK);
  });
  return reactor;
}

void ask_overview(const std::shared_ptr<grpc::Channel>& channel,
                  std::function<void(ClusterView::Answer)> done) {
  keep_callback_threads();
  const auto question = std::make_shared<Question>();
  question->stub = v1::Overview::NewStub(channel);
  question->context.set_deadline(std::chrono::system_clock::now() + kLimit);
  question->stub->async()->Look(
      &question->context, &question->request, &question->response,
      [question, done = std::move(done)](const grpc::Status& status) {
        if (status.ok()) return done({"up", std::move(question->response)});
        done({status.error_code() == grpc::StatusCode::UNIMPLEMENTED ? "older" : "silent"});
      });
}

}  // namespace kv
