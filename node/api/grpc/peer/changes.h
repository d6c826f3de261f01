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
#include <vector>

#include "kv/v1/feed.grpc.pb.h"
#include "node/feed/cursor.h"

namespace kv {

class ChangesService final : public v1::Changes::CallbackService {
 public:
  using Answer = std::function<void(ChangesRequest, std::function<void(ChangesReply)>)>;

  ChangesService(std::string cluster, std::string node, Answer answer)
      : cluster_(std::move(cluster)), node_(std::move(node)), answer_(std::move(answer)) {}

  grpc::ServerUnaryReactor* Read(grpc::CallbackServerContext* context,
                                 const v1::ChangesRequest* request,
                                 v1::ChangesResponse* response) override;

 private:
  const std::string cluster_;
  const std::string node_;
  const Answer answer_;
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
  // Freed later: the last channel must not end on a thread of gRPC's, which would join itself.
  std::vector<std::shared_ptr<Call>> finished_;
  bool is_stopped_ = false;
};

}  // namespace kv
