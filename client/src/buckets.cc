// The member functions of Client that create, change, list and delete buckets.
#include <algorithm>
#include <optional>
#include <utility>

#include "client/src/calls.h"
#include "client/src/messages.h"
#include "kv/client.h"

namespace kv::client {
namespace {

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
          .slots = message.slots(),
          .separator = message.separator(),
          .created_ttl = message.has_created_ttl_ms()
                             ? std::optional(std::chrono::milliseconds(message.created_ttl_ms()))
                             : std::nullopt};
}

v1::Bucket bucket_message(const Bucket& bucket) {
  v1::Bucket message;
  message.set_name(bucket.name);
  message.set_policy(bucket.policy);
  message.set_ttl_ms(static_cast<std::uint64_t>(bucket.ttl.count()));
  message.set_merge(bucket.merge);
  message.set_n(bucket.n);
  message.set_spread(bucket.spread);
  message.set_separator(bucket.separator);
  if (bucket.created_ttl.has_value())
    message.set_created_ttl_ms(static_cast<std::uint64_t>(bucket.created_ttl->count()));
  message.set_slots(bucket.slots);
  if (bucket.lasting_counters) message.set_lasting_counters(true);
  return message;
}

Result<Bucket> make_bucket(Cluster& cluster, const v1::Bucket& request,
                           std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  for (const auto& [name, text] : {std::pair{"bucket name", &request.name()},
                                   {"name of a policy", &request.policy()},
                                   {"separator", &request.separator()},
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
  if (!request.separator().empty() && response.separator().empty())
    return needs_upgrade("group keys");
  return to_bucket(response);
}

// Begins the deletion of a bucket, and waits for it. Only the node that was asked first counts the
// keys, so it is asked for as long as it answers.
class BucketDeletionCall {
 public:
  BucketDeletionCall(Cluster& cluster, const std::string& name, std::chrono::milliseconds timeout)
      : cluster_(cluster), timeout_(timeout) {
    request_.set_name(name);
  }

  Result<BucketDrop> run() {
    // It is sent once: a repetition could delete a new bucket of that name.
    if (auto failure = ask_any_node(RequestKind::kWrite); failure.has_value())
      return *std::move(failure);
    while (is_in_progress_) {
      grpc::ClientContext context;
      node_->prepare(context, Clock::now() + timeout_);
      if (ask(*node_, context).ok()) continue;
      if (const auto failure = ask_any_node(RequestKind::kRead); failure.has_value()) {
        result_.waiting =
            "the nodes finish the deletion by themselves; waiting for that has failed: " +
            failure->message;
        break;
      }
    }
    return result_;
  }

 private:
  std::optional<Failure> ask_any_node(RequestKind kind) {
    return run_new_method(cluster_, {kind, timeout_}, "delete a bucket with its keys",
                          [this](Node::Stubs& stubs, grpc::ClientContext& context) {
                            node_ =
                                std::make_unique<Node::Stubs>(stubs.channel, stubs.authorization);
                            return ask(stubs, context);
                          });
  }

  grpc::Status ask(Node::Stubs& stubs, grpc::ClientContext& context) {
    v1::DeleteBucketResponse response;
    grpc::Status status = stubs.admin->DeleteBucket(&context, request_, &response);
    if (!status.ok()) return status;
    request_.set_deletion(response.deletion());
    is_in_progress_ = response.in_progress();
    result_ = {.name_is_free = response.name_is_free(),
               .waiting = response.waiting(),
               .keys_deleted = std::max(result_.keys_deleted, response.keys_deleted())};
    return status;
  }

  Cluster& cluster_;
  const std::chrono::milliseconds timeout_;
  v1::DeleteBucketRequest request_;
  std::unique_ptr<Node::Stubs> node_;  // The one that was asked last.
  bool is_in_progress_ = false;
  BucketDrop result_;
};

}  // namespace

Result<Bucket> Client::create_bucket(const Bucket& bucket, std::chrono::milliseconds timeout,
                                     const std::vector<std::string>& samples) {
  v1::Bucket request = bucket_message(bucket);
  for (const std::string& sample : samples) request.add_samples(sample);
  // An older node would overlook these fields, and create a bucket without them.
  if (bucket.slots || !bucket.separator.empty()) {
    request.set_dry_run(true);
    if (Result<Bucket> tried = make_bucket(*cluster_, request, timeout); !tried.ok()) return tried;
    request.clear_dry_run();
  }
  return make_bucket(*cluster_, request, timeout);
}

Result<Bucket> Client::try_bucket(const Bucket& bucket, std::chrono::milliseconds timeout) {
  v1::Bucket request = bucket_message(bucket);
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

Result<Bucket> Client::set_bucket_ttl(const std::string& name, std::chrono::milliseconds ttl,
                                      std::chrono::milliseconds timeout) {
  for (const absl::Status& status : {check_timeout(timeout), check_text("bucket name", name)})
    if (!status.ok()) return to_failure(status);
  if (ttl.count() < 0)
    return to_failure(absl::InvalidArgumentError(
        absl::StrCat("the TTL is ", ttl.count(), " ms; it must be positive, or 0 for none")));
  v1::SetBucketTtlRequest request;
  request.set_name(name);
  request.set_ttl_ms(static_cast<std::uint64_t>(ttl.count()));
  v1::Bucket response;
  std::optional<Failure> failure =
      run_new_method(*cluster_, {RequestKind::kWrite, timeout}, "change a bucket's TTL",
                     [&](Node::Stubs& stubs, grpc::ClientContext& context) {
                       return stubs.admin->SetBucketTtl(&context, request, &response);
                     });
  if (failure.has_value()) return *std::move(failure);
  return to_bucket(response);
}

Result<BucketDrop> Client::delete_bucket(const std::string& name,
                                         std::chrono::milliseconds timeout) {
  for (const absl::Status& status : {check_timeout(timeout), check_text("bucket name", name)})
    if (!status.ok()) return to_failure(status);
  return BucketDeletionCall(*cluster_, name, timeout).run();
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
  Result<BucketList> list = list_buckets(timeout, level);
  if (!list.ok()) return list.failure();
  return std::move(list->buckets);
}

Result<BucketList> Client::list_buckets(std::chrono::milliseconds timeout, Level level) {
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
  BucketList list{.deleting = {response.deleting().begin(), response.deleting().end()}};
  for (const v1::Bucket& bucket : response.buckets()) list.buckets.push_back(to_bucket(bucket));
  return list;
}

}  // namespace kv::client
