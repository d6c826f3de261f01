// Puts the guard before calls. Where it is null there are no users, and everybody may do everything. Thread-safe.
#pragma once

#include <grpcpp/server_context.h>

#include <functional>

#include "node/service/auth/guard.h"

namespace kv {

// What each request needs; it refers to the request.
auth::Need need_of(const v1::GetRequest& request);
auth::Need need_of(const v1::PutRequest& request);
auth::Need need_of(const v1::DeleteRequest& request);
auth::Need need_of(const v1::UpdateRequest& request);
auth::Need need_of(const v1::LeavesRequest& request);
auth::Need need_of(const v1::ScanRequest& request);
auth::Need need_of(const v1::TakeSnapshotRequest& request);
auth::Need need_of(const v1::WatchRequest& request);
auth::Need need_of(const v1::ExplainRequest& request);
auth::Need need_of(const v1::BatchRequest& request);  // beside what its operations need
auth::Need need_of(const v1::BatchRequest::Operation& operation);

// The cluster has no users, and the call names none.
bool needs_no_check(const auth::Guard* guard, const grpc::CallbackServerContext& context);

void admit(auth::Guard* guard, const grpc::CallbackServerContext& context, const auth::Need& need,
           const auth::Guard::Done& done);

// For run() and run_change() in calls.h: `start` is copied, and gets the caller before its other arguments.
template <typename Start>
auto admitted(auth::Guard* guard, const grpc::CallbackServerContext* context,
              const auth::Need& need, const Start& start) {
  return [=](Instant deadline, const auto& done) {
    // The audit log names the machine of an admin.
    if (need.kind != auth::Need::Kind::kAdmin && needs_no_check(guard, *context))
      return start(auth::Caller{}, deadline, done);
    admit(guard, *context, need, [=](const auth::Caller& caller, const v1::Failure& failure) {
      failure.code() == 0 ? start(caller, deadline, done) : done({}, failure);
    });
  };
}

// Of a stream, which is asked about before each message: rights may be taken away while it lasts. One question at a time.
class StreamAdmission {
 public:
  using Then = std::function<void(const v1::Failure&)>;

  StreamAdmission(auth::Guard* guard, const auth::Need& need) : guard_(guard), need_(need) {}

  void begin(const grpc::CallbackServerContext& context, const Then& then);
  void go_on(const Then& then) const;

 private:
  auth::Guard* const guard_;
  const auth::Need need_;
  auth::Caller caller_;
};

}  // namespace kv
