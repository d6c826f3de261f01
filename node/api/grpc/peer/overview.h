// How nodes ask each other for what the page of the cluster shows: over gRPC, at the port where they connect to each other. Thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "kv/v1/overview.grpc.pb.h"
#include "node/api/grpc/queue/grpc_service.h"
#include "node/service/overview/cluster_view.h"

namespace kv {

class OverviewService final : public GrpcService {
 public:
  // Calls back with nothing while the node does not serve.
  using Collect = std::function<void(std::function<void(std::optional<v1::NodeOverview>)> done)>;

  explicit OverviewService(Collect collect) : collect_(std::move(collect)) {}

  grpc::Service& generated() override { return generated_; }
  void serve(ServerQueue& queue) override;

 private:
  using Generated = v1::Overview::AsyncService;

  const Collect collect_;
  Generated generated_;
};

// Calls back once, on another thread, within a second.
void ask_overview(const std::shared_ptr<grpc::Channel>& channel,
                  std::function<void(ClusterView::Answer)> done);

}  // namespace kv
