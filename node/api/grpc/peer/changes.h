// How nodes read each other's changes for cluster-wide watches: over gRPC, at the peer port.
// Thread-safe.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "kv/v1/feed.grpc.pb.h"
#include "node/api/grpc/queue/grpc_service.h"
#include "node/feed/cursor.h"

namespace kv {

class ChangesService final : public GrpcService {
 public:
  using Answer = std::function<void(ChangesRequest, std::function<void(ChangesReply)>)>;

  ChangesService(std::string cluster, std::string node, Answer answer)
      : cluster_(std::move(cluster)), node_(std::move(node)), answer_(std::move(answer)) {}

  grpc::Service& generated() override { return generated_; }
  void serve(ServerQueue& queue) override;

 private:
  using Generated = v1::Changes::AsyncService;

  const std::string cluster_;
  const std::string node_;
  const Answer answer_;
  Generated generated_;
};

class ChangesClient {
 public:
  using Connect = std::function<std::shared_ptr<grpc::Channel>(const std::string& node)>;

  ChangesClient(std::string cluster, Connect connect)
      : cluster_(std::move(cluster)), connect_(std::move(connect)) {}
  ~ChangesClient() { stop(); }

  // Calls back once, on any thread; with an empty reply if the request has failed.
  void ask(const std::string& node, const ChangesRequest& request,
           std::function<void(ChangesReply)> done);
  void disconnect(const std::string& node);  // the next request connects anew
  void stop();                               // cancels all requests, and waits for their callbacks

 private:
  struct Call;
  bool begin(const std::shared_ptr<Call>& call);
  void end(Call* call, bool has_failed);

  const std::string cluster_;
  const Connect connect_;
  std::mutex mutex_;
  std::condition_variable ended_;
  std::map<std::string, std::shared_ptr<v1::Changes::Stub>> stubs_;  // by node
  std::map<Call*, std::shared_ptr<Call>> calls_;
  bool is_stopped_ = false;
};

}  // namespace kv
