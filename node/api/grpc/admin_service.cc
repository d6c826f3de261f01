#include "node/api/grpc/admin_service.h"

#include "absl/strings/str_cat.h"
#include "node/api/grpc/admission.h"
#include "node/api/grpc/calls.h"
#include "node/api/grpc/listener/origin.h"
#include "node/service/auth/permissions.h"
#include "node/service/auth/user_admin.h"
#include "node/service/convert.h"

namespace kv {
namespace {

constexpr auth::Need kStatusOfNode{auth::Need::Kind::kStatus};
constexpr auth::Need kAnyUser{auth::Need::Kind::kAnyUser};

auth::Need admin_to(const char* what) { return {auth::Need::Kind::kAdmin, what}; }

// `done`, after a line in the audit log.
template <typename Response, typename Done>
auth::Answer<Response> audited(const auth::Caller& caller, const std::string& what,
                               const Done& done) {
  return [who = caller.who(), what, done](Response response, const v1::Failure& failure) {
    auth::Audit::changed(who, what, failure);
    done(std::move(response), failure);
  };
}

}  // namespace

template <typename Response, typename Start>
grpc::ServerUnaryReactor* AdminService::serve(grpc::CallbackServerContext* context,
                                              Response* response, const auth::Need& need,
                                              const Start& start) {
  return run(context, response, admitted(guard_, context, need, start));
}

// Null makes gRPC answer UNIMPLEMENTED.
template <typename Response, typename Start>
grpc::ServerUnaryReactor* AdminService::serve_users(grpc::CallbackServerContext* context,
                                                    Response* response, const auth::Need& need,
                                                    const Start& start) {
  return guard_ == nullptr ? nullptr : serve(context, response, need, start);
}

grpc::ServerUnaryReactor* AdminService::Status(grpc::CallbackServerContext* context,
                                               const v1::StatusRequest*,
                                               v1::StatusResponse* response) {
  auto* reactor = context->DefaultReactor();
  admit(guard_, *context, kStatusOfNode,
        [=, this](const auth::Caller&, const v1::Failure& failure) {
          if (failure.code() != 0) return reactor->Finish(to_grpc(failure));
          collect_([reactor, response](v1::StatusResponse status) {
            *response = std::move(status);
            reactor->Finish(grpc::Status::OK);
          });
        });
  return reactor;
}

grpc::ServerUnaryReactor* AdminService::CreateBucket(grpc::CallbackServerContext* context,
                                                     const v1::Bucket* request,
                                                     v1::Bucket* response) {
  return serve(context, response, admin_to("create buckets"),
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 buckets_.create(
                     *request, deadline,
                     [=](const storage::Bucket& bucket, const v1::Failure& failure) {
                       if (!request->dry_run())
                         auth::Audit::changed(
                             caller.who(),
                             absl::StrCat("create bucket ", auth::in_quotes(request->name()),
                                          " of policy ", auth::in_quotes(request->policy())),
                             failure);
                       done(failure.code() == 0 ? to_proto(bucket) : v1::Bucket(), failure);
                     });
               });
}

grpc::ServerUnaryReactor* AdminService::ListBuckets(grpc::CallbackServerContext* context,
                                                    const v1::ListBucketsRequest* request,
                                                    v1::ListBucketsResponse* response) {
  return serve(
      context, response, kAnyUser,
      [=, this](const auth::Caller&, Instant deadline, const auto& done) {
        buckets_.list(
            deadline,
            [done](const std::vector<storage::Bucket>& buckets, const v1::Failure& failure) {
              v1::ListBucketsResponse all;
              for (const storage::Bucket& bucket : buckets) *all.add_buckets() = to_proto(bucket);
              done(std::move(all), failure);
            },
            to_level(request->level()));
      });
}

grpc::ServerUnaryReactor* AdminService::DropBucket(grpc::CallbackServerContext* context,
                                                   const v1::DropBucketRequest* request,
                                                   v1::DropBucketResponse* response) {
  return serve(context, response, admin_to("drop buckets"),
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 buckets_.drop(
                     request->name(), deadline,
                     audited<v1::DropBucketResponse>(
                         caller, "drop bucket " + auth::in_quotes(request->name()), done));
               });
}

grpc::ServerUnaryReactor* AdminService::Clocks(grpc::CallbackServerContext* context,
                                               const v1::ClocksRequest*,
                                               v1::ClocksResponse* response) {
  return serve(
      context, response, kAnyUser,
      [=, this](const auth::Caller&, Instant, const auto& done) { inspection_.clocks(done); });
}

grpc::ServerUnaryReactor* AdminService::Holds(grpc::CallbackServerContext* context,
                                              const v1::HoldsRequest* request,
                                              v1::HoldsResponse* response) {
  return serve(context, response, kAnyUser,
               [=, this](const auth::Caller&, Instant, const auto& done) {
                 inspection_.holds(*request, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Explain(grpc::CallbackServerContext* context,
                                                const v1::ExplainRequest* request,
                                                v1::ExplainResponse* response) {
  return serve(context, response, need_of(*request),
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 inspection_.explain(*request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Conflicts(grpc::CallbackServerContext* context,
                                                  const v1::ConflictsRequest* request,
                                                  v1::ConflictsResponse* response) {
  return serve(context, response, admin_to("see lost writes"),
               [=, this](const auth::Caller&, Instant, const auto& done) {
                 inspection_.conflicts(*request, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Layout(grpc::CallbackServerContext* context,
                                               const v1::LayoutRequest* request,
                                               v1::LayoutResponse* response) {
  return serve(context, response, kAnyUser,
               [=, this](const auth::Caller&, Instant deadline, const auto& done) {
                 layout_.tell(*request, deadline, done);
               });
}

grpc::ServerUnaryReactor* AdminService::Cluster(grpc::CallbackServerContext* context,
                                                const v1::ClusterRequest*,
                                                v1::ClusterResponse* response) {
  return serve(
      context, response, kStatusOfNode,
      [=, this](const auth::Caller&, Instant, const auto& done) { done(cluster_.look(), {}); });
}

grpc::ServerUnaryReactor* AdminService::ChangeCluster(grpc::CallbackServerContext* context,
                                                      const v1::ClusterChange* request,
                                                      v1::ClusterResponse* response) {
  return serve(context, response, admin_to("change the members"),
               [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                 cluster_.change(
                     *request, deadline,
                     audited<v1::ClusterResponse>(
                         caller, "change members (" + request->ShortDebugString() + ")", done));
               });
}

grpc::ServerUnaryReactor* AdminService::SafeToStop(grpc::CallbackServerContext* context,
                                                   const v1::SafeToStopRequest* request,
                                                   v1::SafeToStopResponse* response) {
  return serve(context, response, kAnyUser,
               [=, this](const auth::Caller&, Instant, const auto& done) {
                 cluster_.safe_to_stop(*request, done);
               });
}

grpc::ServerUnaryReactor* AdminService::SetUser(grpc::CallbackServerContext* context,
                                                const v1::SetUserRequest* request,
                                                v1::User* response) {
  return serve_users(context, response, admin_to("change users"),
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       const absl::Status is_private = guard_->check_private(origin_of(*context));
                       if (request->has_password() && !is_private.ok())
                         return done({}, guard_->refuse(caller, is_private));
                       auth::set_user(*guard_, caller, *request, deadline, done);
                     });
}

grpc::ServerUnaryReactor* AdminService::ListUsers(grpc::CallbackServerContext* context,
                                                  const v1::ListUsersRequest* request,
                                                  v1::ListUsersResponse* response) {
  return serve_users(context, response, admin_to("list users"),
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       auth::list_users(*guard_, caller, *request, deadline, done);
                     });
}

grpc::ServerUnaryReactor* AdminService::RemoveUser(grpc::CallbackServerContext* context,
                                                   const v1::RemoveUserRequest* request,
                                                   v1::RemoveUserResponse* response) {
  return serve_users(context, response, admin_to("remove users"),
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       auth::remove_user(*guard_, caller, *request, deadline, done);
                     });
}

grpc::ServerUnaryReactor* AdminService::SetLogin(grpc::CallbackServerContext* context,
                                                 const v1::SetLoginRequest* request,
                                                 v1::SetLoginResponse* response) {
  return serve_users(context, response, admin_to("set whether authentication is required"),
                     [=, this](const auth::Caller& caller, Instant deadline, const auto& done) {
                       auth::set_login(*guard_, caller, *request, deadline, done);
                     });
}

grpc::ServerUnaryReactor* AdminService::WhoAmI(grpc::CallbackServerContext* context,
                                               const v1::WhoAmIRequest*,
                                               v1::WhoAmIResponse* response) {
  return serve_users(context, response, kAnyUser,
                     [=, this](const auth::Caller& caller, Instant, const auto& done) {
                       done(auth::who_is(*guard_, caller), {});
                     });
}

}  // namespace kv
