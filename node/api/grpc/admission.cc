#include "node/api/grpc/admission.h"

#include "node/api/grpc/listener/origin.h"
#include "node/base/limits.h"
#include "node/service/auth/permissions.h"
#include "node/storage/keys.h"

namespace kv {
namespace {

std::string_view bucket_named(const std::string& name) {
  return name.empty() ? storage::default_bucket().name : name;
}

template <typename Request>
auth::Need need_of_key(const Request& request, bool writes) {
  return {auth::Need::Kind::kKey, bucket_named(request.bucket()), request.key(), writes};
}

std::string_view authorization_of(const grpc::CallbackServerContext& context) {
  const auto found = context.client_metadata().find("authorization");
  if (found == context.client_metadata().end()) return {};
  return {found->second.data(), found->second.size()};
}

}  // namespace

auth::Need need_of(const v1::GetRequest& request) { return need_of_key(request, false); }
auth::Need need_of(const v1::PutRequest& request) { return need_of_key(request, true); }
auth::Need need_of(const v1::DeleteRequest& request) { return need_of_key(request, true); }
auth::Need need_of(const v1::UpdateRequest& request) { return need_of_key(request, true); }
auth::Need need_of(const v1::LeavesRequest& request) { return need_of_key(request, false); }
auth::Need need_of(const v1::ExplainRequest& request) { return need_of_key(request, false); }

// All that was asked for, since an answer with keys left out would look complete. Each key in it has both prefixes.
auth::Need need_of(const v1::ScanRequest& request) {
  const std::string_view of_range = auth::prefix_of_range(request.start(), request.end());
  const std::string_view given = request.prefix();
  return {auth::Need::Kind::kPrefix, bucket_named(request.bucket()),
          of_range.size() > given.size() ? of_range : given};
}

auth::Need need_of(const v1::TakeSnapshotRequest& request) {
  return {auth::Need::Kind::kPrefix, bucket_named(request.bucket()), request.prefix()};
}

auth::Need need_of(const v1::WatchRequest& request) {
  if (!request.has_prefix()) return need_of_key(request, false);
  return {auth::Need::Kind::kPrefix, bucket_named(request.bucket()), request.prefix()};
}

auth::Need need_of(const v1::BatchRequest& request) {
  const auto operations = static_cast<std::uint32_t>(request.operations_size());
  const bool is_refused = operations == 0 || operations > kMaxBatchOperations;
  return {.kind = auth::Need::Kind::kAnyUser, .requests = is_refused ? 1 : operations};
}

auth::Need need_of(const v1::BatchRequest::Operation& operation) {
  switch (operation.kind_case()) {
    case v1::BatchRequest::Operation::kGet:
      return need_of(operation.get());
    case v1::BatchRequest::Operation::kPut:
      return need_of(operation.put());
    case v1::BatchRequest::Operation::kDelete:
      return need_of(operation.delete_());
    case v1::BatchRequest::Operation::kUpdate:
      return need_of(operation.update());
    case v1::BatchRequest::Operation::KIND_NOT_SET:
      break;
  }
  return {auth::Need::Kind::kAnyUser};
}

bool needs_no_check(const auth::Guard* guard, const grpc::CallbackServerContext& context) {
  return guard == nullptr || (guard->is_open() && authorization_of(context).empty());
}

void admit(auth::Guard* guard, const grpc::CallbackServerContext& context, const auth::Need& need,
           const auth::Guard::Done& done) {
  if (guard == nullptr) return done({}, {});
  guard->admit(origin_of(context), authorization_of(context), need, done);
}

void StreamAdmission::begin(const grpc::CallbackServerContext& context, const Then& then) {
  admit(guard_, context, need_,
        [this, then](const auth::Caller& caller, const v1::Failure& failure) {
          caller_ = caller;
          then(failure);
        });
}

void StreamAdmission::go_on(const Then& then) const {
  if (guard_ == nullptr || (caller_.account == nullptr && guard_->is_open())) return then({});
  guard_->admit_again(caller_, need_,
                      [then](const auth::Caller&, const v1::Failure& failure) { then(failure); });
}

}  // namespace kv
