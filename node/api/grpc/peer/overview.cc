#include "node/api/grpc/peer/overview.h"

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <memory>

#include "node/api/grpc/queue/outgoing_queue.h"
#include "node/api/grpc/queue/server_queue.h"

namespace kv {
namespace {

constexpr std::chrono::milliseconds kLimit{1000};

struct Question {
  std::unique_ptr<v1::Overview::Stub> stub;
  grpc::ClientContext context;
  v1::NodeOverview response;
  grpc::Status status;
  std::function<void(ClusterView::Answer)> done;
  Completion answered{[this](bool) {
    if (status.ok()) return done({"up", std::move(response)});
    done({status.error_code() == grpc::StatusCode::UNIMPLEMENTED ? "older" : "silent"});
  }};
};

}  // namespace

void OverviewService::serve(ServerQueue& queue) {
  queue.serve_unary(generated_, &Generated::RequestLook, [this](auto& call) {
    collect_([&call](const std::optional<v1::NodeOverview>& overview) {
      if (overview.has_value()) return call.finish(*overview);
      call.fail({grpc::StatusCode::UNAVAILABLE, "the node starts or stops"});
    });
  });
}

void ask_overview(const std::shared_ptr<grpc::Channel>& channel,
                  std::function<void(ClusterView::Answer)> done) {
  const auto question = std::make_shared<Question>();
  question->stub = v1::Overview::NewStub(channel);
  question->context.set_deadline(std::chrono::system_clock::now() + kLimit);
  question->done = std::move(done);
  question->stub->AsyncLook(&question->context, {}, outgoing_queue())
      ->Finish(&question->response, &question->status, question->answered.tag(question));
}

}  // namespace kv
