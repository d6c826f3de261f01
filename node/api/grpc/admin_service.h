// The Admin service: what a node knows of itself and holds, and the buckets, members and users of the cluster. Thread-safe.
#pragma once

#include <functional>
#include <utility>

#include "kv/v1/admin.grpc.pb.h"
#include "node/api/grpc/queue/grpc_service.h"
#include "node/service/admission/admission.h"
#include "node/service/buckets/buckets.h"
#include "node/service/cluster/cluster_control.h"
#include "node/service/cluster/inspection.h"
#include "node/service/cluster/layout.h"

namespace kv {

class AdminService final : public GrpcService {
 public:
  // Fills a status and calls back, on any thread.
  using Collect = std::function<void(std::function<void(v1::StatusResponse)> done)>;

  // What is given by reference outlives it.
  AdminService(const Admission& admission, Collect collect, const Buckets& buckets,
               BucketDeleter& deleter, const Inspection& inspection, const kv::Layout& layout,
               const ClusterControl& cluster)
      : admission_(admission),
        collect_(std::move(collect)),
        buckets_(buckets),
        deleter_(deleter),
        inspection_(inspection),
        layout_(layout),
        cluster_(cluster) {}

  grpc::Service& generated() override { return generated_; }
  void serve(ServerQueue& queue) override;

 private:
  using Generated = v1::Admin::AsyncService;

  void serve_buckets(ServerQueue& queue);
  void serve_inspection(ServerQueue& queue);
  void serve_cluster(ServerQueue& queue);
  void serve_users(ServerQueue& queue);

  const Admission& admission_;
  const Collect collect_;
  const Buckets& buckets_;
  BucketDeleter& deleter_;
  const Inspection& inspection_;
  const kv::Layout& layout_;
  const ClusterControl& cluster_;
  Generated generated_;
};

}  // namespace kv
