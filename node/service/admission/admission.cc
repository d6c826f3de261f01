#include "node/service/admission/admission.h"

#include <algorithm>
#include <map>

#include "node/base/limits.h"
#include "node/service/auth/permissions.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

using PermissionKind = auth::Permission::Kind;

// The client stops waiting at its deadline, so the answer "outcome unknown" must leave before it.
constexpr std::int64_t kMaxMarginUs = 100'000;

constexpr AdmissionRule kForAnyUser{{PermissionKind::kAnyUser}};

AdmissionRule for_admin(const char* to_do) { return {{PermissionKind::kAdmin, to_do}}; }

std::string_view bucket_named(const std::string& name) {
  return name.empty() ? storage::default_bucket().name : name;
}

template <typename Request>
auth::Permission on_key(const Request& request, bool writes) {
  return {PermissionKind::kKey, bucket_named(request.bucket()), request.key(), writes};
}

template <typename Request>
auth::Permission on_prefix(const Request& request, std::string_view prefix) {
  return {PermissionKind::kPrefix, bucket_named(request.bucket()), prefix};
}

template <typename Request>
AdmissionRule for_read(const Request& request, RequestKind kind) {
  return {.permission = on_key(request, false), .metered_as = kind, .level = request.level()};
}

template <typename Request>
AdmissionRule for_write(const Request& request, RequestKind kind,
                        v1::Condition condition = v1::CONDITION_UNSPECIFIED) {
  return {.permission = on_key(request, true),
          .metered_as = kind,
          .level = request.level(),
          .is_conditional = condition != v1::CONDITION_UNSPECIFIED,
          .waits_after_pause = true};
}

// An operation of no known kind counts as an empty update.
template <typename Visit>
auto visit_operation(const v1::BatchRequest::Operation& operation, const Visit& visit) {
  if (operation.has_get()) return visit(operation.get());
  if (operation.has_put()) return visit(operation.put());
  if (operation.has_delete_()) return visit(operation.delete_());
  return visit(operation.update());
}

bool is_too_long(const v1::BatchRequest& request) {
  return static_cast<std::size_t>(request.operations_size()) > kMaxBatchOperations;
}

}  // namespace

AdmissionRule rule_for(const v1::GetRequest& request) {
  return for_read(request, RequestKind::kGet);
}
AdmissionRule rule_for(const v1::LeavesRequest& request) {
  return for_read(request, RequestKind::kLeaves);
}
AdmissionRule rule_for(const v1::CountLeavesRequest& request) {
  return for_read(request, RequestKind::kLeaves);
}
AdmissionRule rule_for(const v1::DeleteLeavesRequest& request) {
  return for_write(request, RequestKind::kDelete);
}
AdmissionRule rule_for(const v1::PutRequest& request) {
  AdmissionRule rule = for_write(request, RequestKind::kPut, request.condition());
  if (request.restored()) rule.permission = for_admin("restore siblings").permission;
  return rule;
}
AdmissionRule rule_for(const v1::DeleteRequest& request) {
  return for_write(request, RequestKind::kDelete, request.condition());
}
AdmissionRule rule_for(const v1::UpdateRequest& request) {
  const bool deletes = request.has_delete_if_exists();
  AdmissionRule rule = for_write(request, deletes ? RequestKind::kDelete : RequestKind::kUpdate);
  rule.is_conditional = deletes;
  return rule;
}

// A batch is metered under the level of its first operation: the client library gives all the same.
AdmissionRule rule_for(const v1::BatchRequest& request) {
  AdmissionRule rule = kForAnyUser;
  rule.metered_as = RequestKind::kBatch;
  rule.waits_after_pause = true;
  if (request.operations().empty()) return rule;
  rule.level =
      visit_operation(request.operations(0), [](const auto& first) { return first.level(); });
  if (!is_too_long(request))
    rule.permission.requests = static_cast<std::uint32_t>(request.operations_size());
  return rule;
}

// A scan needs all that it asks for, since an answer with keys left out would look complete. Each
// key in it has both prefixes.
AdmissionRule rule_for(const v1::ScanRequest& request) {
  const std::string_view of_range = auth::prefix_of_range(request.start(), request.end());
  const std::string_view given = request.prefix();
  return {.permission = on_prefix(request, of_range.size() > given.size() ? of_range : given),
          .metered_as = RequestKind::kScan,
          .level = request.level()};
}

AdmissionRule rule_for(const v1::WatchRequest& request) {
  return {request.has_prefix() ? on_prefix(request, request.prefix()) : on_key(request, false)};
}

AdmissionRule rule_for(const v1::TakeSnapshotRequest& request) {
  return {on_prefix(request, request.prefix())};
}
AdmissionRule rule_for(const v1::ExplainRequest& request) { return {on_key(request, false)}; }

// The floor counts for all strict buckets in the same partitions, and keeps their tombstones.
AdmissionRule rule_for(const v1::RaiseFenceFloorRequest&) {
  return for_admin("raise the floor of fencing tokens");
}

// Only a user who can make a backup may silence the alert.
AdmissionRule rule_for(const v1::RecordBackupRequest&) {
  return {{PermissionKind::kPrefix, auth::kEveryBucket}};
}

AdmissionRule rule_for(const v1::StatusRequest&) {
  return {.permission = {PermissionKind::kStatus}, .ignores_deadline = true};
}

AdmissionRule rule_for(const v1::SetUserRequest& request) {
  AdmissionRule rule = for_admin("change users");
  rule.permission.sends_password = request.has_password();
  return rule;
}

AdmissionRule rule_for(const v1::ClusterRequest&) { return {{PermissionKind::kStatus}}; }
AdmissionRule rule_for(const v1::ReleaseSnapshotRequest&) { return kForAnyUser; }
AdmissionRule rule_for(const v1::ListBucketsRequest&) { return kForAnyUser; }
AdmissionRule rule_for(const v1::ClocksRequest&) { return kForAnyUser; }
AdmissionRule rule_for(const v1::HoldsRequest&) { return kForAnyUser; }
AdmissionRule rule_for(const v1::LayoutRequest&) { return kForAnyUser; }
AdmissionRule rule_for(const v1::SafeToStopRequest&) { return kForAnyUser; }
AdmissionRule rule_for(const v1::WhoAmIRequest&) { return kForAnyUser; }
AdmissionRule rule_for(const v1::Bucket&) { return for_admin("create buckets"); }
AdmissionRule rule_for(const v1::DropBucketRequest&) { return for_admin("drop buckets"); }
AdmissionRule rule_for(const v1::DeleteBucketRequest&) { return for_admin("drop buckets"); }
AdmissionRule rule_for(const v1::SetBucketTtlRequest&) { return for_admin("change buckets"); }
AdmissionRule rule_for(const v1::SetBucketLimitRequest&) { return for_admin("set size limits"); }
AdmissionRule rule_for(const v1::ConflictsRequest&) { return for_admin("see lost writes"); }
AdmissionRule rule_for(const v1::ClusterChange& request) {
  return for_admin(request.upgrade() ? "upgrade the disk format" : "change the members");
}
AdmissionRule rule_for(const v1::ListUsersRequest&) { return for_admin("list users"); }
AdmissionRule rule_for(const v1::RemoveUserRequest&) { return for_admin("remove users"); }
AdmissionRule rule_for(const v1::SetLoginRequest&) {
  return for_admin("set whether authentication is required");
}

Instant deadline_of(const ClientCall& call) {
  const std::int64_t left_us = std::clamp<std::int64_t>(
      call.time_left_us().value_or(kDefaultDeadlineMs * 1000), 0, kMaxDeadlineMs * 1000);
  return after_us(monotonic_now(), left_us - std::min(left_us / 10, kMaxMarginUs));
}

bool was_admitted(const v1::Failure& failure) {
  using Code = absl::StatusCode;
  const auto code = static_cast<Code>(failure.code());
  return code != Code::kUnauthenticated && code != Code::kInvalidArgument &&
         code != Code::kResourceExhausted && code != Code::kCancelled;
}

Metered Admission::metered(const AdmissionRule& rule) const {
  if (!rule.metered_as.has_value()) return {.began = monotonic_now()};
  const Level level = to_level(rule.level, rule.is_conditional ? Level::kQuorum : default_level_);
  return {&meter_, *rule.metered_as, level, monotonic_now()};
}

// An admin's request is checked even in a cluster without users: the audit log names its machine.
bool Admission::needs_no_check(const auth::Permission& permission, const ClientCall& call) const {
  return authorizer_ == nullptr || (permission.kind != PermissionKind::kAdmin &&
                                    authorizer_->is_open() && call.authorization().empty());
}

void Admission::run_operation(const v1::GetRequest& request, UnaryCall<v1::GetResponse>& call,
                              const Operations& operations) const {
  run(request, call,
      [this, &request, &operations](const auth::Caller& caller, Instant deadline,
                                    const auto& done) {
        operations.get(request, deadline, done, bill_for(caller));
      });
}

void Admission::run_operation(v1::PutRequest& request, UnaryCall<v1::WriteResponse>& call,
                              const Operations& operations) const {
  run(request, call,
      [this, &request, &operations](const auth::Caller& caller, Instant deadline,
                                    const auto& done) {
        operations.put(request, deadline, done, bill_for(caller));
      });
}

void Admission::run_operation(const v1::DeleteRequest& request, UnaryCall<v1::WriteResponse>& call,
                              const Operations& operations) const {
  run(request, call,
      [&request, &operations](const auth::Caller&, Instant deadline, const auto& done) {
        operations.del(request, deadline, done);
      });
}

void Admission::run_operation(const v1::UpdateRequest& request, UnaryCall<v1::WriteResponse>& call,
                              const Operations& operations) const {
  run(request, call,
      [&request, &operations](const auth::Caller&, Instant deadline, const auto& done) {
        operations.update(request, deadline, done);
      });
}

void Admission::run_operation(const v1::LeavesRequest& request, UnaryCall<v1::LeavesResponse>& call,
                              const Operations& operations) const {
  run(request, call,
      [this, &request, &operations](const auth::Caller& caller, Instant deadline,
                                    const auto& done) {
        operations.leaves(request, deadline, done, bill_for(caller));
      });
}

void Admission::run_operation(const v1::CountLeavesRequest& request,
                              UnaryCall<v1::CountLeavesResponse>& call,
                              const Operations& operations) const {
  run(request, call,
      [this, &request, &operations](const auth::Caller& caller, Instant deadline,
                                    const auto& done) {
        operations.count_leaves(request, deadline, done, bill_for(caller));
      });
}

void Admission::run_operation(const v1::DeleteLeavesRequest& request,
                              UnaryCall<v1::DeleteLeavesResponse>& call,
                              const Operations& operations) const {
  run(request, call,
      [this, &request, &operations](const auth::Caller& caller, Instant deadline,
                                    const auto& done) {
        operations.delete_leaves(request, deadline, done, bill_for(caller));
      });
}

void Admission::run_batch(v1::BatchRequest& request, UnaryCall<v1::BatchResponse>& call,
                          const Operations& operations) const {
  run(request, call,
      [this, &request, &operations](const auth::Caller& caller, Instant deadline,
                                    const auto& done) {
        start_batch(caller, request, operations, deadline, done);
      });
}

v1::Failure Admission::check_operation(const auth::Caller& caller,
                                       const v1::BatchRequest::Operation& operation) const {
  if (operation.kind_case() == v1::BatchRequest::Operation::KIND_NOT_SET) return {};
  return visit_operation(operation, [&](const auto& request) {
    if (const absl::Status known = check_enums(request); !known.ok()) return not_applied(known);
    if (caller.may_do_all()) return v1::Failure();
    return authorizer_->check_permission(caller, rule_for(request).permission);
  });
}

// A rejected operation is emptied, so that it keeps its place and does nothing.
void Admission::start_batch(const auth::Caller& caller, v1::BatchRequest& request,
                            const Operations& operations, Instant deadline, BatchDone done) const {
  std::map<int, v1::Failure> rejected;
  for (int i = 0; i < request.operations_size() && !is_too_long(request); ++i) {
    v1::Failure failure = check_operation(caller, request.operations(i));
    if (failure.code() == 0) continue;
    rejected.emplace(i, std::move(failure));
    request.mutable_operations(i)->Clear();
  }
  const Bill bill =
      bill_of(authorizer_, caller, static_cast<std::uint32_t>(request.operations_size()));
  if (rejected.empty()) return operations.batch(request, deadline, std::move(done), bill);
  operations.batch(
      request, deadline,
      [rejected, done](v1::BatchResponse response, v1::Failure failure) {
        if (failure.code() == 0)
          for (const auto& [place, why] : rejected)
            *response.mutable_results(place)->mutable_failure() = why;
        done(std::move(response), std::move(failure));
      },
      bill);
}

void Admission::admit_to_page(const tls::Origin& origin, const std::string& authorization,
                              const std::function<void(absl::Status)>& done) const {
  // A password may be meant for a proxy on the way.
  if (authorizer_ == nullptr || (authorizer_->is_ready() && !authorizer_->is_login_required()))
    return done(absl::OkStatus());
  const bool is_private = authorizer_->check_private(origin).ok();
  authorizer_->admit(
      origin, authorization, kForAnyUser.permission,
      [done, is_private](const auth::Caller&, const v1::Failure& failure) {
        const absl::Status verdict(static_cast<absl::StatusCode>(failure.code()),
                                   failure.message());
        // Or a browser would ask for the password, and send it for all to read.
        done(is_private || !absl::IsUnauthenticated(verdict)
                 ? verdict
                 : absl::PermissionDeniedError("This page requires authentication: use https://"));
      });
}

void StreamAdmission::begin(const ClientCall& call, const Then& then) {
  if (!known_enums_.ok()) return then(not_applied(known_enums_));
  if (authorizer_ == nullptr) return then({});
  authorizer_->admit(call.origin(), call.authorization(), permission_,
                     [this, then](const auth::Caller& caller, const v1::Failure& failure) {
                       caller_ = caller;
                       then(failure);
                     });
}

void StreamAdmission::resume(const Then& then) const {
  if (authorizer_ == nullptr || (caller_.account == nullptr && authorizer_->is_open()))
    return then({});
  authorizer_->admit_again(
      caller_, permission_,
      [then](const auth::Caller&, const v1::Failure& failure) { then(failure); });
}

}  // namespace kv
