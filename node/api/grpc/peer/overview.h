// How nodes ask each other for what the page of the cluster shows: over gRPC, at the port where they connect to each other. Thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "kv/v1/overview.grpc.pb.h"
#include "node/service/overview/cluster_view.h"

namespace kv {

class OverviewService final : public v1::Overview::CallbackService {
 public:
  // Calls back with nothing while the node does not serve.
  using Collect = std::function<void(std::function<void(std::optional<v1::NodeOverview>)> done)>;

  explicit OverviewService(Collect collect) : collect_(std::move(collect)) {}

  grpc::ServerUnaryReactor* Look(grpc::CallbackServerContext* context, const v1::LookRequest*,
                                 v1::NodeOverview* response) override;

 private:
  const Collect collect_;
};

// Calls back once, on one of gRPC's threads, within a second.
void ask_overview(const std::shared_ptr<grpc::Channel>& channel,
                  std::function<void(ClusterView::Answer)> done);

}  // namespace kv
