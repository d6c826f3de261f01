#include "node/api/grpc/admin_service.h"

#include "node/api/grpc/calls.h"
#include "node/service/admission/audited_changes.h"
#include "node/service/auth/user_admin.h"

namespace kv {
namespace {

// Null makes gRPC answer UNIMPLEMENTED.
template <typename Request, typename Response, typename Start>
grpc::ServerUnaryReactor* serve_users(const Admission& admission,
                                      grpc::CallbackServerContext* context, const Request* request,
                                      Response* response, const Start& start) {
  if (admission.authorizer() == nullptr) return nullptr;
  return serve(admission, context, request, response, start);
}

}  // namespace

grpc::ServerUnaryReactor* AdminService::Status(grpc::CallbackServerContext* context,
                                               const v1::StatusRequest* request,
                                               v1::StatusResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant, const auto& done) {
                 collect_([done](v1::StatusResponse status) { done(std::move(status), {}); });
               });
}

grpc::ServerUnaryReactor* AdminService::CreateBucket(grpc::CallbackServerContext* context,
                                                     const v1::Bucket* request,
                                                     v1::Bucket* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 create_bucket(buckets_, caller, *request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::ListBuckets(grpc::CallbackServerContext* context,
                                                    const v1::ListBucketsRequest* request,
                                                    v1::ListBucketsResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 buckets_.list_with_limits(to_level(request->level()), deadline)
                     .start([done](ValueOrFailure<v1::ListBucketsResponse> all) {
                       done(std::move(all.value), all.failure);
                     });
               });
}

grpc::ServerUnaryReactor* AdminService::DropBucket(grpc::CallbackServerContext* context,
                                                   const v1::DropBucketRequest* request,
                                                   v1::DropBucketResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 drop_bucket(buckets_, caller, *request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::SetBucketLimit(grpc::CallbackServerContext* context,
                                                       const v1::SetBucketLimitRequest* request,
                                                       v1::Bucket* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 set_bucket_limit(buckets_, caller, *request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Clocks(grpc::CallbackServerContext* context,
                                               const v1::ClocksRequest* request,
                                               v1::ClocksResponse* response) {
  return serve(
      admission_, context, request, response,
      [=, this](const auth::Caller&, Instant, const auto& done) { inspection_.clocks(done); });
}

grpc::ServerUnaryReactor* AdminService::Holds(grpc::CallbackServerContext* context,
                                              const v1::HoldsRequest* request,
                                              v1::HoldsResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant, const auto& done) {
                 inspection_.holds(*request, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Explain(grpc::CallbackServerContext* context,
                                                const v1::ExplainRequest* request,
                                                v1::ExplainResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 inspection_.explain(*request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Conflicts(grpc::CallbackServerContext* context,
                                                  const v1::ConflictsRequest* request,
                                                  v1::ConflictsResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant, const auto& done) {
                 inspection_.conflicts(*request, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Layout(grpc::CallbackServerContext* context,
                                               const v1::LayoutRequest* request,
                                               v1::LayoutResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 layout_.tell(*request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Cluster(grpc::CallbackServerContext* context,
                                                const v1::ClusterRequest* request,
                                                v1::ClusterResponse* response) {
  return serve(
      admission_, context, request, response,
      [=, this](const auth::Caller&, Instant, const auto& done) { done(cluster_.look(), {}); });
}

grpc::ServerUnaryReactor* AdminService::ChangeCluster(grpc::CallbackServerContext* context,
                                                      const v1::ClusterChange* request,
                                                      v1::ClusterResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 change_cluster(cluster_, caller, *request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::SafeToStop(grpc::CallbackServerContext* context,
                                                   const v1::SafeToStopRequest* request,
                                                   v1::SafeToStopResponse* response) {
  return serve(admission_, context, request, response,
               [=, this](const auth::Caller&, Instant, const auto& done) {
                 cluster_.safe_to_stop(*request, done);
               });
}

grpc::ServerUnaryReactor* AdminService::SetUser(grpc::CallbackServerContext* context,
                                                const v1::SetUserRequest* request,
                                                v1::User* response) {
  return serve_users(admission_, context, request, response,
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       auth::set_user(*admission_.authorizer(), caller, *request, deadline, done);
                     });
}

grpc::ServerUnaryReactor* AdminService::ListUsers(grpc::CallbackServerContext* context,
                                                  const v1::ListUsersRequest* request,
                                                  v1::ListUsersResponse* response) {
  return serve_users(admission_, context, request, response,
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       auth::list_users(*admission_.authorizer(), caller, *request, deadline, done);
                     });
}

grpc::ServerUnaryReactor* AdminService::RemoveUser(grpc::CallbackServerContext* context,
                                                   const v1::RemoveUserRequest* request,
                                                   v1::RemoveUserResponse* response) {
  return serve_users(admission_, context, request, response,
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       auth::remove_user(*admission_.authorizer(), caller, *request, deadline,
                                         done);
                     });
}

grpc::ServerUnaryReactor* AdminService::SetLogin(grpc::CallbackServerContext* context,
                                                 const v1::SetLoginRequest* request,
                                                 v1::SetLoginResponse* response) {
  return serve_users(admission_, context, request, response,
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       auth::set_login(*admission_.authorizer(), caller, *request, deadline, done);
                     });
}

grpc::ServerUnaryReactor* AdminService::WhoAmI(grpc::CallbackServerContext* context,
                                               const v1::WhoAmIRequest* request,
                                               v1::WhoAmIResponse* response) {
  return serve_users(admission_, context, request, response,
                     [=, this](const auth::Caller& caller, Instant, const auto& done) {
                       done(auth::who_is(*admission_.authorizer(), caller), {});
                     });
}

}  // namespace kv
