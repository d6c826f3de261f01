#include "kv/client.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <grpcpp/channel.h>

#include <optional>
#include <random>
#include <utility>

#include "client/src/batch_failover.h"
#include "client/src/calls.h"
#include "client/src/cluster.h"
#include "client/src/connected/router.h"
#include "client/src/messages.h"
#include "client/src/ordered_cluster.h"
#include "client/src/stream/exchange.h"
#include "client/src/survey/status.h"
#include "kv/limits.h"
#include "kv/v1/backup.grpc.pb.h"

namespace kv::client {
namespace {

std::uint64_t random_seed() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

// A batch can be sent again as a whole if all of it can.
RequestKind prepare_batch(Cluster& cluster, v1::BatchRequest& request) {
  RequestKind all = RequestKind::kRead;
  for (v1::BatchRequest::Operation& operation : *request.mutable_operations()) {
    if (operation.has_get()) continue;
    const RequestKind kind = operation.has_put() ? prepare_write(cluster, *operation.mutable_put())
                             : operation.has_update()
                                 ? prepare_write(cluster, *operation.mutable_update())
                                 : prepare_write(cluster, *operation.mutable_delete_());
    if (all != RequestKind::kWrite) all = kind;
  }
  return all;
}

using StreamOperation = v1::MultiplexRequest::Operation;

// Sends one write. `field` selects its place in an operation.
template <typename Request>
Result<WriteResult> write(Cluster& cluster, Request* (StreamOperation::*field)(), Request content,
                          const WriteOptions& options) {
  if (absl::Status status = check_request_id(options.request_id); !status.ok())
    return to_failure(status);
  Exchange exchange;
  Request& request = *(exchange.request.*field)();
  request = std::move(content);
  const RequestKind kind = prepare_write(cluster, request);
  std::optional<Failure> failure = cluster.execute(
      {kind, options.timeout, options.bucket, request.key(), options.sticky_to}, exchange);
  v1::WriteResponse& response = *exchange.result.mutable_write();
  note_session(options.session, failure.has_value() ? failure->session : response.session());
  if (failure.has_value()) return *std::move(failure);
  return to_result(std::move(response));
}

// A touch, or a delete if the key exists.
Result<WriteResult> write_if_present(Cluster& cluster, Operation::Kind kind, absl::string_view key,
                                     const WriteOptions& options) {
  const Operation operation{.kind = kind,
                            .key = std::string(key),
                            .token = options.token,
                            .condition = options.condition};
  for (const absl::Status& status : {check_key_call(key, options), check_operation(operation)})
    if (!status.ok()) return to_failure(status);
  return write(cluster, &StreamOperation::mutable_update, update_request(operation, options),
               options);
}

}  // namespace

absl::StatusOr<std::unique_ptr<Client>> Client::create(const ClientOptions& options) {
  if (options.endpoints.empty())
    return absl::InvalidArgumentError("no endpoints given; at least one host:port is needed");
  for (const std::string& endpoint : options.endpoints) {
    if (absl::Status status = check_address(endpoint); !status.ok()) return status;
  }
  const auto identity = Identity::make(options.credentials, options.endpoints);
  if (!identity.ok()) return identity.status();
  return std::unique_ptr<Client>(
      new Client(std::make_unique<OrderedCluster>(options, *identity, random_seed())));
}

absl::StatusOr<std::unique_ptr<Client>> Client::connect(const std::string& address,
                                                        const ConnectOptions& options) {
  return connect(std::vector<std::string>(absl::StrSplit(address, ',')), options);
}

absl::StatusOr<std::unique_ptr<Client>> Client::connect(const std::vector<std::string>& addresses,
                                                        const ConnectOptions& options) {
  auto router = Router::connect(addresses, options, random_seed());
  if (!router.ok()) return router.status();
  return std::unique_ptr<Client>(new Client(*std::move(router)));
}

Client::Client(std::unique_ptr<Cluster> cluster) : cluster_(std::move(cluster)) {}
Client::~Client() = default;

Result<GetResult> Client::get(absl::string_view key, const ReadOptions& options) {
  if (absl::Status status = check_key_call(key, options); !status.ok()) return to_failure(status);
  Exchange exchange;
  *exchange.request.mutable_get() = get_request(key, options);
  std::optional<Failure> failure = cluster_->execute(
      {RequestKind::kRead, options.timeout, options.bucket, key, options.sticky_to}, exchange);
  if (failure.has_value()) return *std::move(failure);
  v1::GetResponse& response = *exchange.result.mutable_get();
  note_session(options.session, response.session());
  return to_result(std::move(response));
}

Result<WriteResult> Client::put(absl::string_view key, absl::string_view value,
                                const WriteOptions& options) {
  if (absl::Status status = check_bucket_call(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_write(key, value, options.token); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_put, put_request(key, value, options), options);
}

Result<WriteResult> Client::del(absl::string_view key, const WriteOptions& options) {
  if (absl::Status status = check_bucket_call(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_write(key, "", options.token); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_delete_, delete_request(key, options), options);
}

Result<WriteResult> Client::touch(absl::string_view key, const WriteOptions& options) {
  return write_if_present(*cluster_, Operation::Kind::kTouch, key, options);
}

Result<WriteResult> Client::delete_if_exists(absl::string_view key, const WriteOptions& options) {
  return write_if_present(*cluster_, Operation::Kind::kDeleteIfExists, key, options);
}

Result<WriteResult> Client::add(absl::string_view key, std::int64_t amount,
                                const WriteOptions& options) {
  if (absl::Status status = check_key_call(key, options); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_update, add_request(key, amount, options),
               options);
}

Result<WriteResult> Client::update(absl::string_view key, const Leaf& leaf,
                                   const LeafChange& change, const WriteOptions& options) {
  if (absl::Status status = check_bucket_call(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_write(key, change.value, ""); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_text("name of a policy", leaf.policy); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_update,
               update_request(key, leaf, change, options), options);
}

namespace {

// An answer for each operation.
Result<v1::BatchResponse> send_batch(Cluster& cluster, const std::vector<Operation>& operations,
                                     const BatchOptions& options) {
  v1::BatchRequest request = batch_request(operations, options);
  const RequestKind kind = prepare_batch(cluster, request);
  Call call{kind, options.timeout, options.bucket, operations.front().key};
  call.is_large = request.ByteSizeLong() > kLargeRequestBytes;
  return BatchFailover(cluster, call, std::move(request)).run();
}

std::vector<int> places_left_out(const v1::BatchResponse& response) {
  std::vector<int> places;
  for (int i = 0; i < response.results_size(); ++i)
    if (response.results(i).failure().left_out()) places.push_back(i);
  return places;
}

// Asks once more for the gets that had no room in the answer. False: that has brought nothing, or there is no time.
bool ask_for_rest(Cluster& cluster, const std::vector<Operation>& operations, BatchOptions options,
                  Clock::time_point deadline, v1::BatchResponse& response) {
  const std::vector<int> places = places_left_out(response);
  options.timeout = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - Clock::now());
  if (places.empty() || options.timeout.count() <= 0) return false;
  std::vector<Operation> rest;
  rest.reserve(places.size());
  for (const int place : places) rest.push_back(operations[static_cast<std::size_t>(place)]);
  Result<v1::BatchResponse> more = send_batch(cluster, rest, options);
  if (!more.ok()) return false;
  for (std::size_t i = 0; i < places.size(); ++i)
    response.mutable_results(places[i])->Swap(more->mutable_results(static_cast<int>(i)));
  return places_left_out(response).size() < places.size();
}

}  // namespace

Result<std::vector<OperationResult>> Client::batch(const std::vector<Operation>& operations,
                                                   const BatchOptions& options) {
  if (absl::Status status = check_bucket_call(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_batch(operations); !status.ok()) return to_failure(status);
  if (operations.empty()) return std::vector<OperationResult>();
  const Clock::time_point deadline = Clock::now() + options.timeout;
  Result<v1::BatchResponse> response = send_batch(*cluster_, operations, options);
  if (!response.ok()) return std::move(response.failure());
  cluster_->set_busy(response->cluster_busy());
  while (ask_for_rest(*cluster_, operations, options, deadline, *response)) continue;
  std::vector<OperationResult> results;
  results.reserve(operations.size());
  for (std::size_t i = 0; i < operations.size(); ++i) {
    results.push_back(
        to_result(std::move(*response->mutable_results(static_cast<int>(i))), operations[i].kind));
  }
  return results;
}

namespace {

template <typename Method>
v1::KeyValue::Stub& stub_for(Method v1::KeyValue::Stub::*, Node::Stubs& stubs) {
  return *stubs.key_value;
}

template <typename Method>
v1::Backups::Stub stub_for(Method v1::Backups::Stub::*, Node::Stubs& stubs) {
  return v1::Backups::Stub(stubs.channel);
}

// Of a method that may be repeated. kUnimplemented: none of the endpoints that answer has it.
template <typename Method, typename Request, typename Response>
std::optional<Failure> ask_if_offered(Cluster& cluster, RequestKind kind,
                                      std::chrono::milliseconds timeout, Method method,
                                      const Request& request, Response& response) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  bool is_not_offered = false;
  std::optional<Failure> failure =
      cluster.run({kind, timeout}, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        const grpc::Status status = (stub_for(method, stubs).*method)(&context, request, &response);
        is_not_offered |= status.error_code() == grpc::StatusCode::UNIMPLEMENTED &&
                          status.error_message().empty();
        return status;
      });
  if (failure.has_value() && is_not_offered &&
      (!failure->reached || failure->code == absl::StatusCode::kUnimplemented))
    return Failure{.code = absl::StatusCode::kUnimplemented,
                   .message = "the endpoints run an earlier version"};
  return failure;
}

}  // namespace

Result<Snapshot> Client::take_snapshot(const ScanOptions& options) {
  if (absl::Status status = check_scan(options); !status.ok()) return to_failure(status);
  v1::TakeSnapshotRequest request;
  request.set_bucket(options.bucket);
  request.set_prefix(options.prefix);
  request.set_level(to_message(options.level));
  v1::TakeSnapshotResponse response;
  std::optional<Failure> failure =
      ask_if_offered(*cluster_, RequestKind::kRead, options.timeout,
                     &v1::KeyValue::Stub::TakeSnapshot, request, response);
  if (failure.has_value()) return *std::move(failure);
  return Snapshot{.name = response.snapshot(), .fence_floor = response.fence_floor()};
}

std::optional<Failure> Client::release_snapshot(const Snapshot& snapshot,
                                                std::chrono::milliseconds timeout) {
  v1::ReleaseSnapshotRequest request;
  request.set_snapshot(snapshot.name);
  v1::ReleaseSnapshotResponse response;
  return ask_if_offered(*cluster_, RequestKind::kRead, timeout,
                        &v1::KeyValue::Stub::ReleaseSnapshot, request, response);
}

std::optional<Failure> Client::raise_fence_floor(const std::string& bucket, std::uint64_t floor,
                                                 std::chrono::milliseconds timeout) {
  if (absl::Status status = check_text("bucket name", bucket); !status.ok())
    return to_failure(status);
  v1::RaiseFenceFloorRequest request;
  request.set_bucket(bucket);
  request.set_floor(floor);
  v1::RaiseFenceFloorResponse response;
  return ask_if_offered(*cluster_, RequestKind::kRepeatableWrite, timeout,
                        &v1::KeyValue::Stub::RaiseFenceFloor, request, response);
}

std::optional<Failure> Client::record_backup(std::chrono::milliseconds timeout) {
  v1::RecordBackupResponse response;
  return ask_if_offered(*cluster_, RequestKind::kRepeatableWrite, timeout,
                        &v1::Backups::Stub::RecordBackup, v1::RecordBackupRequest(), response);
}

ClientCounters Client::counters() const {
  ClientCounters counters = cluster_->counters();
  counters.streamed = cluster_->streamed();
  return counters;
}

std::vector<NodeStatus> Client::status(std::chrono::milliseconds timeout) {
  return collect_status(cluster_->nodes(), timeout);
}

}  // namespace kv::client
