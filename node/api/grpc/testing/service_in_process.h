// The KeyValue and Admin services of one node behind a real gRPC server on a free port of 127.0.0.1, with real shards on an in-memory
// engine: for tests.
//
// Threads: as its parts; made and destroyed by one.
#pragma once

#include <grpcpp/grpcpp.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/v1/kv.grpc.pb.h"
#include "kv/v1/status.pb.h"
#include "node/api/grpc/admin_service.h"
#include "node/api/grpc/key_value_service.h"
#include "node/api/grpc/listener/listener.h"
#include "node/base/check.h"
#include "node/service/testing/shards_in_memory.h"

namespace kv {

class ServiceInProcess {
 public:
  explicit ServiceInProcess(std::size_t nodes = 1, const Shard::Options& options = {},
                            const WatchHub::Options& watch = {},
                            const std::optional<auth::Authorizer::Options>& users = std::nullopt)
      : shards_(nodes, options, watch),
        authorizer_(users.has_value() ? std::make_unique<auth::Authorizer>(
                                            shards_.shards(), shards_.ring(), NodeIndex{0}, *users)
                                      : nullptr) {
    const absl::Status listening = listener_.start(
        {.address = "127.0.0.1:0", .netns = "", .max_message_bytes = 16 << 20, .threads = 2},
        {&service_, &admin_service_});
    KV_CHECK(listening.ok(), "some port is free");
    address_ = "127.0.0.1:" + std::to_string(listener_.port());
    grpc::ChannelArguments arguments;
    arguments.SetMaxReceiveMessageSize(16 << 20);
    const auto channel =
        grpc::CreateCustomChannel(address_, grpc::InsecureChannelCredentials(), arguments);
    stub_ = v1::KeyValue::NewStub(channel);
    admin_stub_ = v1::Admin::NewStub(channel);
  }

  ~ServiceInProcess() {
    engine().commits().open();
    engine().syncs().open();
    shards_.watch_hub().stop();
    listener_.stop(0);
  }
  ServiceInProcess(const ServiceInProcess&) = delete;
  ServiceInProcess& operator=(const ServiceInProcess&) = delete;

  const std::string& address() const { return address_; }
  v1::KeyValue::Stub& stub() { return *stub_; }
  v1::Admin::Stub& admin() { return *admin_stub_; }
  storage::GatedEngine& engine() { return shards_.engine(); }
  WatchHub& watch_hub() { return shards_.watch_hub(); }
  auth::Authorizer& authorizer() { return *authorizer_; }  // with `users`
  const RequestMeter& meter() const { return meter_; }
  Listener& listener() { return listener_; }

  // From now on, the node acts as it does just after a process pause.
  void set_was_paused() { was_paused_ = true; }
  void set_all_peers_up() { shards_.set_all_peers_up(); }

  std::pair<grpc::Status, v1::WriteResponse> put(const v1::PutRequest& request,
                                                 std::int64_t timeout_ms = 30'000) {
    return call<v1::WriteResponse>(&v1::KeyValue::Stub::Put, request, timeout_ms);
  }
  std::pair<grpc::Status, v1::WriteResponse> del(const v1::DeleteRequest& request,
                                                 std::int64_t timeout_ms = 30'000) {
    return call<v1::WriteResponse>(&v1::KeyValue::Stub::Delete, request, timeout_ms);
  }
  std::pair<grpc::Status, v1::GetResponse> get(const v1::GetRequest& request,
                                               std::int64_t timeout_ms = 30'000) {
    return call<v1::GetResponse>(&v1::KeyValue::Stub::Get, request, timeout_ms);
  }
  std::pair<grpc::Status, v1::BatchResponse> batch(const v1::BatchRequest& request,
                                                   std::int64_t timeout_ms = 30'000) {
    return call<v1::BatchResponse>(&v1::KeyValue::Stub::Batch, request, timeout_ms);
  }
  std::pair<grpc::Status, v1::WriteResponse> update(const v1::UpdateRequest& request,
                                                    std::int64_t timeout_ms = 30'000) {
    return call<v1::WriteResponse>(&v1::KeyValue::Stub::Update, request, timeout_ms);
  }
  std::pair<grpc::Status, v1::Bucket> create_bucket(const std::string& name,
                                                    const std::string& policy) {
    v1::Bucket request;
    request.set_name(name);
    request.set_policy(policy);
    return create_bucket(request);
  }
  std::pair<grpc::Status, v1::Bucket> create_bucket(const v1::Bucket& request,
                                                    std::int64_t timeout_ms = 30'000) {
    grpc::ClientContext context;
    set_deadline(context, timeout_ms);
    std::pair<grpc::Status, v1::Bucket> answer;
    answer.first = admin_stub_->CreateBucket(&context, request, &answer.second);
    return answer;
  }
  std::pair<grpc::Status, v1::ListBucketsResponse> buckets() {
    grpc::ClientContext context;
    set_deadline(context, 30'000);
    std::pair<grpc::Status, v1::ListBucketsResponse> answer;
    answer.first = admin_stub_->ListBuckets(&context, {}, &answer.second);
    return answer;
  }
  // The pages of a scan.
  std::pair<grpc::Status, std::vector<v1::ScanResponse>> scan(const v1::ScanRequest& request,
                                                              std::int64_t timeout_ms = 30'000) {
    grpc::ClientContext context;
    set_deadline(context, timeout_ms);
    const auto reader = stub_->Scan(&context, request);
    std::vector<v1::ScanResponse> pages;
    for (v1::ScanResponse page; reader->Read(&page);) pages.push_back(page);
    return {reader->Finish(), std::move(pages)};
  }

 private:
  // A negative timeout: the client sets no deadline.
  static void set_deadline(grpc::ClientContext& context, std::int64_t timeout_ms) {
    if (timeout_ms >= 0)
      context.set_deadline(std::chrono::system_clock::now() +
                           std::chrono::milliseconds(timeout_ms));
  }

  template <typename Response, typename Method, typename Request>
  std::pair<grpc::Status, Response> call(Method method, const Request& request,
                                         std::int64_t timeout_ms) {
    grpc::ClientContext context;
    set_deadline(context, timeout_ms);
    std::pair<grpc::Status, Response> answer;
    answer.first = ((*stub_).*method)(&context, request, &answer.second);
    return answer;
  }

  static std::string address_of(const std::string& /*id*/) { return "127.0.0.1:7101"; }

  ClusterControl::Node node() {
    ClusterControl::Node node{.cluster = "test"};
    node.self.set_id("n1");
    node.buckets = &shards_.operations().buckets();
    node.client_address_of = address_of;
    node.is_reachable = [](const std::string&) { return true; };
    node.older_member = [] { return std::string(); };
    node.disk_bytes = [] { return 0; };
    return node;
  }

  std::string address_;
  ShardsInMemory shards_;
  const std::unique_ptr<auth::Authorizer> authorizer_;
  RequestMeter meter_;
  std::atomic<bool> was_paused_ = false;
  const Admission admission_{meter_, authorizer_.get(),
                             [this](Instant) { return was_paused_.load(); }};
  KeyValueService service_{admission_, shards_.operations(), shards_.watching()};
  Inspection inspection_{shards_.shards(), shards_.ring(), shards_.operations().buckets(),
                         NodeIndex{0}};
  Layout layout_{shards_.ring(), shards_.operations().buckets(), "test", "n1", address_of};
  ClusterControl cluster_{shards_.shards(), shards_.ring(), node()};
  AdminService admin_service_{admission_,
                              [](const auto& done) { done({}); },
                              shards_.operations().buckets(),
                              shards_.operations().deleter(),
                              inspection_,
                              layout_,
                              cluster_};
  Listener listener_;
  std::unique_ptr<v1::KeyValue::Stub> stub_;
  std::unique_ptr<v1::Admin::Stub> admin_stub_;
};

// What a status says besides its code; an empty one when it came from the transport.
inline v1::Failure failure_of(const grpc::Status& status) {
  v1::RpcStatus details;
  v1::Failure failure;
  if (details.ParseFromString(status.error_details()) && details.details_size() > 0)
    failure.ParseFromString(details.details(0).value());
  return failure;
}

}  // namespace kv
