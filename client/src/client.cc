#include "kv/client.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>
#include <grpcpp/channel.h>

#include <optional>
#include <random>
#include <utility>

#include "client/src/batch_failover.h"
#include "client/src/callback.h"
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

// Names a write that has no request id, if the cluster does that; otherwise it is sent once.
template <typename Request>
RequestKind prepare(Cluster& cluster, Request& request) {
  if (!request.request_id().empty()) return RequestKind::kRepeatableWrite;
  std::string id = cluster.new_request_id();
  if (id.empty()) return RequestKind::kWrite;
  request.set_request_id(std::move(id));
  request.set_first_attempt(true);
  return RequestKind::kRepeatableWrite;
}

// A batch can be sent again as a whole if all of it can.
RequestKind prepare(Cluster& cluster, v1::BatchRequest& request) {
  RequestKind all = RequestKind::kRead;
  for (v1::BatchRequest::Operation& operation : *request.mutable_operations()) {
    if (operation.has_get()) continue;
    const RequestKind kind = operation.has_put() ? prepare(cluster, *operation.mutable_put())
                             : operation.has_update()
                                 ? prepare(cluster, *operation.mutable_update())
                                 : prepare(cluster, *operation.mutable_delete_());
    if (all != RequestKind::kWrite) all = kind;
  }
  return all;
}

// What all requests that name a bucket say.
template <typename Options>
absl::Status check_options(const Options& options) {
  if (absl::Status status = check_timeout(options.timeout); !status.ok()) return status;
  return check_text("bucket name", options.bucket);
}

// What an answer that carries a session makes of the request's.
void note(Session* session, const std::string& bytes) {
  if (session != nullptr && !bytes.empty()) session->bytes = bytes;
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
  const RequestKind kind = prepare(cluster, request);
  std::optional<Failure> failure = cluster.execute(
      {kind, options.timeout, options.bucket, request.key(), options.sticky_to}, exchange);
  v1::WriteResponse& response = *exchange.result.mutable_write();
  note(options.session, failure.has_value() ? failure->session : response.session());
  if (failure.has_value()) return *std::move(failure);
  return to_result(std::move(response));
}

Bucket to_bucket(const v1::Bucket& message) {
  return {.name = message.name(),
          .policy = message.policy(),
          .ttl = std::chrono::milliseconds(message.ttl_ms()),
          .merge = message.merge(),
          .n = message.n(),
          .spread = message.spread(),
          .max_bytes = message.max_bytes(),
          .eviction = message.eviction(),
          .lasting_counters = message.has_lasting_counters()
                                  ? message.lasting_counters()
                                  : message.policy() == "map" && message.ttl_ms() > 0,
          .slots = message.slots()};
}

v1::Bucket to_message(const Bucket& bucket) {
  v1::Bucket message;
  message.set_name(bucket.name);
  message.set_policy(bucket.policy);
  message.set_ttl_ms(static_cast<std::uint64_t>(bucket.ttl.count()));
  message.set_merge(bucket.merge);
  message.set_n(bucket.n);
  message.set_spread(bucket.spread);
  message.set_slots(bucket.slots);
  if (bucket.lasting_counters) message.set_lasting_counters(true);
  return message;
}

Result<Bucket> make_bucket(Cluster& cluster, const v1::Bucket& request,
                           std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  for (const auto& [name, text] : {std::pair{"bucket name", &request.name()},
                                   {"name of a policy", &request.policy()},
                                   {"merge function", &request.merge()}})
    if (absl::Status status = check_text(name, *text); !status.ok()) return to_failure(status);
  v1::Bucket response;
  std::optional<Failure> failure = cluster.run(
      {RequestKind::kWrite, timeout}, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        return stubs.admin->CreateBucket(&context, request, &response);
      });
  if (failure.has_value()) return *std::move(failure);
  if (request.slots() && !response.slots())
    return to_failure(absl::FailedPreconditionError(
        "the node runs an older version, which has no hash slots: upgrade all nodes first"));
  return to_bucket(response);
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
  if (absl::Status status = check_options(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_key(key); !status.ok()) return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  Exchange exchange;
  *exchange.request.mutable_get() = get_request(key, options);
  std::optional<Failure> failure = cluster_->execute(
      {RequestKind::kRead, options.timeout, options.bucket, key, options.sticky_to}, exchange);
  if (failure.has_value()) return *std::move(failure);
  v1::GetResponse& response = *exchange.result.mutable_get();
  note(options.session, response.session());
  return to_result(std::move(response));
}

Result<WriteResult> Client::put(absl::string_view key, absl::string_view value,
                                const WriteOptions& options) {
  if (absl::Status status = check_options(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_write(key, value, options.token); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_put, put_request(key, value, options), options);
}

Result<WriteResult> Client::del(absl::string_view key, const WriteOptions& options) {
  if (absl::Status status = check_options(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_write(key, "", options.token); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_delete_, delete_request(key, options), options);
}

Result<WriteResult> Client::add(absl::string_view key, std::int64_t amount,
                                const WriteOptions& options) {
  if (absl::Status status = check_options(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_key(key); !status.ok()) return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_update, add_request(key, amount, options),
               options);
}

Result<WriteResult> Client::update(absl::string_view key, const Leaf& leaf,
                                   const LeafChange& change, const WriteOptions& options) {
  if (absl::Status status = check_options(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_write(key, change.value, ""); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_text("name of a policy", leaf.policy); !status.ok())
    return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  return write(*cluster_, &StreamOperation::mutable_update,
               update_request(key, leaf, change, options), options);
}

Result<std::uint64_t> Client::leaves(absl::string_view key, const std::vector<std::string>& path,
                                     const ReadOptions& options,
                                     const std::function<bool(LeafEntry&&)>& visit) {
  if (absl::Status status = check_options(options); !status.ok()) return to_failure(status);
  if (absl::Status status = check_key(key); !status.ok()) return to_failure(status);
  if (absl::Status status = check_session(options.session); !status.ok()) return to_failure(status);
  v1::LeavesRequest request = leaves_request(key, path, options);
  std::uint64_t visited = 0;
  while (true) {
    if (options.session != nullptr) request.set_session(options.session->bytes);
    v1::LeavesResponse page;
    std::optional<Failure> failure =
        cluster_->run({RequestKind::kRead, options.timeout, options.bucket, key, options.sticky_to},
                      [&](Node::Stubs& stubs, grpc::ClientContext& context) {
                        page.Clear();
                        return stubs.key_value->Leaves(&context, request, &page);
                      });
    if (failure.has_value()) return *std::move(failure);
    note(options.session, page.session());
    for (v1::LeavesResponse::Entry& entry : *page.mutable_entries()) {
      ++visited;
      if (!visit(to_entry(std::move(entry)))) return visited;
    }
    if (page.next().empty()) return visited;
    request.set_after(page.next());
  }
}

Result<Bucket> Client::create_bucket(const Bucket& bucket, std::chrono::milliseconds timeout,
                                     const std::vector<std::string>& samples) {
  // An older node would overlook the field, and create a database without slots.
  if (bucket.slots)
    if (Result<Bucket> tried = try_bucket(bucket, timeout); !tried.ok()) return tried;
  v1::Bucket request = to_message(bucket);
  for (const std::string& sample : samples) request.add_samples(sample);
  return make_bucket(*cluster_, request, timeout);
}

Result<Bucket> Client::try_bucket(const Bucket& bucket, std::chrono::milliseconds timeout) {
  v1::Bucket request = to_message(bucket);
  request.set_dry_run(true);
  return make_bucket(*cluster_, request, timeout);
}

Result<Bucket> Client::set_bucket_limit(const std::string& name, const BucketLimit& limit,
                                        std::chrono::milliseconds timeout) {
  for (const absl::Status& status : {check_timeout(timeout), check_text("bucket name", name),
                                     check_text("eviction policy", limit.eviction.value_or(""))})
    if (!status.ok()) return to_failure(status);
  v1::SetBucketLimitRequest request;
  request.set_name(name);
  if (limit.max_bytes.has_value()) request.set_max_bytes(*limit.max_bytes);
  if (limit.eviction.has_value()) request.set_eviction(*limit.eviction);
  v1::Bucket response;
  std::optional<Failure> failure = cluster_->run(
      {RequestKind::kWrite, timeout}, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        return stubs.admin->SetBucketLimit(&context, request, &response);
      });
  if (failure.has_value()) return *std::move(failure);
  return to_bucket(response);
}

Result<BucketDrop> Client::drop_bucket(const std::string& name, std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  v1::DropBucketRequest request;
  request.set_name(name);
  v1::DropBucketResponse response;
  std::optional<Failure> failure = cluster_->run(
      {RequestKind::kWrite, timeout}, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        return stubs.admin->DropBucket(&context, request, &response);
      });
  if (failure.has_value()) return *std::move(failure);
  return BucketDrop{.name_is_free = response.name_is_free(), .waiting = response.waiting()};
}

Result<std::vector<Bucket>> Client::buckets(std::chrono::milliseconds timeout, Level level) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  v1::ListBucketsRequest request;
  request.set_level(to_message(level));
  v1::ListBucketsResponse response;
  std::optional<Failure> failure = cluster_->run(
      {RequestKind::kRead, timeout}, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        response.Clear();
        return stubs.admin->ListBuckets(&context, request, &response);
      });
  if (failure.has_value()) return *std::move(failure);
  std::vector<Bucket> buckets;
  for (const v1::Bucket& bucket : response.buckets()) buckets.push_back(to_bucket(bucket));
  return buckets;
}

namespace {

// An answer for each operation.
Result<v1::BatchResponse> send_batch(Cluster& cluster, const std::vector<Operation>& operations,
                                     const BatchOptions& options) {
  v1::BatchRequest request = batch_request(operations, options);
  const RequestKind kind = prepare(cluster, request);
  const Call call{kind, options.timeout, options.bucket, operations.front().key};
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
  if (absl::Status status = check_options(options); !status.ok()) return to_failure(status);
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

// Where a scan is. It outlives the requests that the scan is made of.
class ScanProgress {
 public:
  ScanProgress(const ScanOptions& options, Visitor<ScanEntry>& visit)
      : options_(options), visit_(visit) {}

  // One request, from where the last one stopped.
  grpc::Status advance(Node::Stubs& stubs, grpc::ClientContext& context) {
    v1::ScanRequest request = scan_request(options_, last_, visited_, last_leaf_);
    request.set_cursor(cursor_);
    const auto reader = stubs.key_value->Scan(&context, request);
    v1::ScanResponse page;
    while (!stopped_ && reader->Read(&page)) {
      if (!options_.snapshot.empty() && !page.of_snapshot()) {
        context.TryCancel();
        reader->Finish();
        return {grpc::StatusCode::UNIMPLEMENTED, ""};  // another endpoint may know snapshots
      }
      cursor_ = page.cursor();
      moved_ |= !cursor_.empty();
      for (v1::ScanResponse::Entry& entry : *page.mutable_entries()) {
        if (!take(to_entry(std::move(entry)))) break;
      }
    }
    if (stopped_) context.TryCancel();
    const grpc::Status status = reader->Finish();
    // The visitor may have needed that time: it is no sign that the node has failed.
    is_cut_ = !stopped_ && moved_ && status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED;
    return stopped_ || is_cut_ ? grpc::Status::OK : status;
  }

  // Whether the last request has ended before all was visited.
  bool is_cut() const { return is_cut_; }

  // Whether the scan has advanced since the last call.
  bool moved() { return std::exchange(moved_, false); }
  std::uint64_t visited() const { return visited_; }

 private:
  // False when the scan is over.
  bool take(ScanEntry&& entry) {
    last_ = entry.key;
    last_leaf_ = entry.leaf;
    moved_ = true;
    ++visited_;
    const bool is_last = !last_leaf_.has_value() && successor(last_).empty();
    stopped_ = !visit_(std::move(entry)) || visited_ == options_.limit || is_last;
    return !stopped_;
  }

  const ScanOptions& options_;
  Visitor<ScanEntry>& visit_;
  std::string last_;
  std::optional<Leaf> last_leaf_;  // of a set or map
  std::string cursor_;             // Where to continue, if the last page had no entries.
  std::uint64_t visited_ = 0;
  bool moved_ = false;
  bool stopped_ = false;
  bool is_cut_ = false;
};

}  // namespace

Result<std::uint64_t> Client::scan(const ScanOptions& options,
                                   const std::function<bool(ScanEntry&&)>& visit) {
  if (absl::Status status = check_scan(options); !status.ok()) return to_failure(status);
  Visitor<ScanEntry> visitor(visit);
  ScanProgress progress(options, visitor);
  while (true) {
    std::optional<Failure> failure =
        cluster_->run({RequestKind::kRead, options.timeout},
                      [&](Node::Stubs& stubs, grpc::ClientContext& context) {
                        return progress.advance(stubs, context);
                      });
    if (!failure.has_value() && progress.is_cut() && progress.moved()) continue;
    visitor.rethrow();
    if (!failure.has_value()) return progress.visited();
    // Only what may pass by itself is worth another request, and only while the scan gets further.
    const bool may_pass = !failure->reached || failure->code == absl::StatusCode::kDeadlineExceeded;
    if (!progress.moved() || !may_pass) return *std::move(failure);
  }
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
