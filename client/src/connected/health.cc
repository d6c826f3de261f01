#include "client/src/connected/health.h"

#include <grpcpp/generic/generic_stub.h>

#include <condition_variable>
#include <mutex>
#include <utility>

#include "client/src/survey/survey.h"

namespace kv::client {
namespace {

// The service is called by its name, and its two small messages are written and read here: a program that has generated code of its own
// for it could not be linked with another copy.
grpc::Status check_health(const std::shared_ptr<grpc::Channel>& channel,
                          grpc::ClientContext& context, bool& is_serving) {
  const std::string kServing = "\x08\x01";  // field 1, the status: SERVING
  grpc::GenericStub stub(channel);
  grpc::CompletionQueue queue;
  const grpc::Slice nothing;
  const grpc::ByteBuffer request(&nothing, 1);
  const auto call =
      stub.PrepareUnaryCall(&context, "/grpc.health.v1.Health/Check", request, &queue);
  call->StartCall();
  grpc::ByteBuffer response;
  grpc::Status status;
  call->Finish(&response, &status, &response);
  void* tag = nullptr;
  bool ok = false;
  queue.Next(&tag, &ok);
  grpc::Slice bytes;
  if (status.ok() && response.DumpToSingleSlice(&bytes).ok())
    is_serving =
        std::string(reinterpret_cast<const char*>(bytes.begin()), bytes.size()) == kServing;
  // What does not have the service, such as a proxy, cannot say that all is not well.
  is_serving |= status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
  return is_serving ? grpc::Status::OK : status;
}

v1::LayoutResponse members_of(const v1::StatusResponse& status) {
  v1::LayoutResponse layout;
  layout.set_cluster(status.cluster());
  layout.set_id(status.id());
  for (const auto& member : status.members()) {
    auto* added = layout.add_members();
    added->set_id(member.id());
    added->set_client_address(member.client_address());
    added->set_zone(member.zone());
    added->set_region(member.region());
  }
  return layout;
}

template <typename Response>
absl::StatusOr<Response> answer_of(NodeAnswer<Response> answer) {
  if (answer.response.has_value()) return *std::move(answer.response);
  if (answer.refusal.has_value() && is_denial(*answer.refusal))
    return absl::Status(answer.refusal->code, answer.failure);
  return absl::UnavailableError(answer.failure);
}

}  // namespace

std::vector<bool> ask_health(const std::vector<std::shared_ptr<Node>>& nodes,
                             std::chrono::milliseconds timeout) {
  std::vector<Node*> asked;
  asked.reserve(nodes.size());
  for (const std::shared_ptr<Node>& node : nodes) asked.push_back(node.get());
  std::vector<bool> are_serving;
  are_serving.reserve(nodes.size());
  for (const auto& answer : ask_nodes<bool>(
           asked, timeout, [](Node::Stubs&stubs, grpc::ClientContext&context, bool&response) {
             response = false;
             return check_health(stubs.channel, context, response);
           }))
    are_serving.push_back(answer.response.value_or(false));
  return are_serving;
}

absl::StatusOr<v1::LayoutResponse> ask_layout(Node& node, std::uint64_t known,
                                              std::chrono::milliseconds timeout) {
  bool is_too_old = false;
  auto layout = answer_of(ask_node<v1::LayoutResponse>(
      node, timeout,
      [&](Node::Stubs& stubs, grpc::ClientContext& context, v1::LayoutResponse& response) {
        v1::LayoutRequest request;
        request.set_known(known);
        const grpc::Status status = stubs.admin->Layout(&context, request, &response);
        is_too_old = status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
        return status;
      }));
  if (!is_too_old) return layout;
  const auto status = answer_of(ask_node<v1::StatusResponse>(
      node, timeout,
      [](Node::Stubs& stubs, grpc::ClientContext& context, v1::StatusResponse& response) {
        return stubs.admin->Status(&context, v1::StatusRequest(), &response);
      }));
  if (!status.ok()) return status.status();
  return members_of(*status);
}

std::jthread cancel_if_silent(const Node& node, grpc::ClientContext& call,
                              Clock::time_point until) {
  return std::jthread([&node, &call, until](const std::stop_token& stop) {
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, stop, (until - Clock::now()) / 2,
                                           [] { return false; });
    if (stop.stop_requested()) return;
    const std::shared_ptr<Node::Stubs> connection = node.separate_connection();
    grpc::ClientContext context;
    connection->prepare(context, until);
    context.set_wait_for_ready(true);  // A node that is shutting down still finishes its calls.
    const std::stop_callback on_stop(stop, [&context] { context.TryCancel(); });
    bool is_serving = false;
    const grpc::Status status = check_health(connection->channel, context, is_serving);
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) call.TryCancel();
  });
}

}  // namespace kv::client
