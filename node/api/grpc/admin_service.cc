#include "node/api/grpc/admin_service.h"

#include "node/api/grpc/calls.h"
#include "node/service/admission/audited_changes.h"
#include "node/service/auth/user_admin.h"

namespace kv {

void AdminService::serve(ServerQueue& queue) {
  serve_buckets(queue);
  serve_inspection(queue);
  serve_cluster(queue);
  serve_users(queue);
}

void AdminService::serve_buckets(ServerQueue& queue) {
  const AdmittedMethods methods(queue, generated_, admission_);
  methods.serve(&Generated::RequestCreateBucket, [this](const auto& call) {
    create_bucket(buckets_, call.caller, call.request, call.deadline, call.done);
  });
  methods.serve(&Generated::RequestListBuckets, [this](const auto& call) {
    buckets_.list_with_limits(to_level(call.request.level()), call.deadline)
        .start([done = call.done](ValueOrFailure<v1::ListBucketsResponse> all) {
          done(std::move(all.value), all.failure);
        });
  });
  methods.serve(&Generated::RequestDropBucket, [this](const auto& call) {
    drop_bucket(buckets_, call.caller, call.request, call.deadline, call.done);
  });
  methods.serve(&Generated::RequestDeleteBucket, [this](const auto& call) {
    delete_bucket(deleter_, call.caller, call.request, call.deadline, call.done);
  });
  methods.serve(&Generated::RequestSetBucketTtl, [this](const auto& call) {
    set_bucket_ttl(buckets_, call.caller, call.request, call.deadline, call.done);
  });
  methods.serve(&Generated::RequestSetBucketLimit, [this](const auto& call) {
    set_bucket_limit(buckets_, call.caller, call.request, call.deadline, call.done);
  });
}

void AdminService::serve_inspection(ServerQueue& queue) {
  const AdmittedMethods methods(queue, generated_, admission_);
  methods.serve(&Generated::RequestStatus, [this](const auto& call) {
    collect_([done = call.done](v1::StatusResponse status) { done(std::move(status), {}); });
  });
  methods.serve(&Generated::RequestClocks,
                [this](const auto& call) { inspection_.clocks(call.done); });
  methods.serve(&Generated::RequestHolds,
                [this](const auto& call) { inspection_.holds(call.request, call.done); });
  methods.serve(&Generated::RequestExplain, [this](const auto& call) {
    inspection_.explain(call.request, call.deadline, call.done);
  });
  methods.serve(&Generated::RequestConflicts,
                [this](const auto& call) { inspection_.conflicts(call.request, call.done); });
}

void AdminService::serve_cluster(ServerQueue& queue) {
  const AdmittedMethods methods(queue, generated_, admission_);
  methods.serve(&Generated::RequestLayout,
                [this](const auto& call) { layout_.tell(call.request, call.deadline, call.done); });
  methods.serve(&Generated::RequestCluster,
                [this](const auto& call) { call.done(cluster_.look(), {}); });
  methods.serve(&Generated::RequestChangeCluster, [this](const auto& call) {
    change_cluster(cluster_, call.caller, call.request, call.deadline, call.done);
  });
  methods.serve(&Generated::RequestSafeToStop,
                [this](const auto& call) { cluster_.safe_to_stop(call.request, call.done); });
}

void AdminService::serve_users(ServerQueue& queue) {
  const AdmittedMethods methods(queue, generated_, admission_);
  auth::Authorizer* const users = admission_.authorizer();
  const auto serve_if_any = [&](auto method, auto start) {
    if (users != nullptr) return methods.serve(method, start);
    queue.serve_unary(generated_, method, [](auto& call) {
      call.fail({grpc::StatusCode::UNIMPLEMENTED, "this server has no users"});
    });
  };
  serve_if_any(&Generated::RequestSetUser, [users](const auto& call) {
    auth::set_user(*users, call.caller, call.request, call.deadline, call.done);
  });
  serve_if_any(&Generated::RequestListUsers, [users](const auto& call) {
    auth::list_users(*users, call.caller, call.request, call.deadline, call.done);
  });
  serve_if_any(&Generated::RequestRemoveUser, [users](const auto& call) {
    auth::remove_user(*users, call.caller, call.request, call.deadline, call.done);
  });
  serve_if_any(&Generated::RequestSetLogin, [users](const auto& call) {
    auth::set_login(*users, call.caller, call.request, call.deadline, call.done);
  });
  serve_if_any(&Generated::RequestWhoAmI,
               [users](const auto& call) { call.done(auth::who_is(*users, call.caller), {}); });
}

}  // namespace kv
