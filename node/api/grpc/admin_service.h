// The Admin service: what a node knows of itself and holds, and the buckets, members and users of the cluster. Thread-safe.
#pragma once

#include <functional>
#include <utility>

#include "kv/v1/admin.grpc.pb.h"
#include "node/service/admission/admission.h"
#include "node/service/buckets/buckets.h"
#include "node/service/cluster/cluster_control.h"
#include "node/service/cluster/inspection.h"
#include "node/service/cluster/layout.h"

namespace kv {

class AdminService final : public v1::Admin::CallbackService {
 public:
  // Fills a status and calls back, on any thread.
  using Collect = std::function<void(std::function<void(v1::StatusResponse)> done)>;

  // What is given by reference outlives it.
  AdminService(const Admission& admission, Collect collect, const Buckets& buckets,
               const Inspection& inspection, const kv::Layout& layout,
               const ClusterControl& cluster)
      : admission_(admission),
        collect_(std::move(collect)),
        buckets_(buckets),
        inspection_(inspection),
        layout_(layout),
        cluster_(cluster) {}

  grpc::ServerUnaryReactor* Status(grpc::CallbackServerContext* context, const v1::StatusRequest*,
                                   v1::StatusResponse* response) override;
  grpc::ServerUnaryReactor* CreateBucket(grpc::CallbackServerContext* context,
                                         const v1::Bucket* request, v1::Bucket* response) override;
  grpc::ServerUnaryReactor* ListBuckets(grpc::CallbackServerContext* context,
                                        const v1::ListBucketsRequest*,
                                        v1::ListBucketsResponse* response) override;
  grpc::ServerUnaryReactor* DropBucket(grpc::CallbackServerContext* context,
                                       const v1::DropBucketRequest* request,
                                       v1::DropBucketResponse* response) override;
  grpc::ServerUnaryReactor* SetBucketLimit(grpc::CallbackServerContext* context,
                                           const v1::SetBucketLimitRequest* request,
                                           v1::Bucket* response) override;
  grpc::ServerUnaryReactor* Clocks(grpc::CallbackServerContext* context, const v1::ClocksRequest*,
                                   v1::ClocksResponse* response) override;
  grpc::ServerUnaryReactor* Holds(grpc::CallbackServerContext* context,
                                  const v1::HoldsRequest* request,
                                  v1::HoldsResponse* response) override;
  grpc::ServerUnaryReactor* Explain(grpc::CallbackServerContext* context,
                                    const v1::ExplainRequest* request,
                                    v1::ExplainResponse* response) override;

  grpc::ServerUnaryReactor* Conflicts(grpc::CallbackServerContext* context,
                                      const v1::ConflictsRequest* request,
                                      v1::ConflictsResponse* response) override;
  grpc::ServerUnaryReactor* Layout(grpc::CallbackServerContext* context,
                                   const v1::LayoutRequest* request,
                                   v1::LayoutResponse* response) override;

  grpc::ServerUnaryReactor* Cluster(grpc::CallbackServerContext* context, const v1::ClusterRequest*,
                                    v1::ClusterResponse* response) override;
  grpc::ServerUnaryReactor* ChangeCluster(grpc::CallbackServerContext* context,
                                          const v1::ClusterChange* request,
                                          v1::ClusterResponse* response) override;
  grpc::ServerUnaryReactor* SafeToStop(grpc::CallbackServerContext* context,
                                       const v1::SafeToStopRequest* request,
                                       v1::SafeToStopResponse* response) override;

  grpc::ServerUnaryReactor* SetUser(grpc::CallbackServerContext* context,
                                    const v1::SetUserRequest* request, v1::User* response) override;
  grpc::ServerUnaryReactor* ListUsers(grpc::CallbackServerContext* context,
                                      const v1::ListUsersRequest* request,
                                      v1::ListUsersResponse* response) override;
  grpc::ServerUnaryReactor* RemoveUser(grpc::CallbackServerContext* context,
                                       const v1::RemoveUserRequest* request,
                                       v1::RemoveUserResponse* response) override;
  grpc::ServerUnaryReactor* SetLogin(grpc::CallbackServerContext* context,
                                     const v1::SetLoginRequest* request,
                                     v1::SetLoginResponse* response) override;
  grpc::ServerUnaryReactor* WhoAmI(grpc::CallbackServerContext* context, const v1::WhoAmIRequest*,
                                   v1::WhoAmIResponse* response) override;

 private:
  const Admission& admission_;
  const Collect collect_;
  const Buckets& buckets_;
  const Inspection& inspection_;
  const kv::Layout& layout_;
  const ClusterControl& cluster_;
};

}  // namespace kv
