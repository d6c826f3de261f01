// The pages of a node for whoever watches it: / shows the whole cluster to a person, with what /status.json says. /metrics, /alive and
// /ready are for programs, and ask no other node.
//
// Thread-safe, but for start() and stop().
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "kv/v1/admin.pb.h"
#include "node/api/http/http_server.h"
#include "node/service/admission/request_meter.h"
#include "node/service/overview/cluster_view.h"
#include "node/service/redis_metrics.h"

namespace kv {

class Monitoring {
 public:
  enum class Stage { kStarting, kServing, kStopping };
  // Why a node that has started cannot serve clients.
  enum class Obstacle { kNone, kNoMember, kCertificateExpired, kUsersUnknown, kNoData };

  // `collect` calls back, on any thread, with what makes the status: that takes a while, and is done on a thread that has no
  // requests to carry out. It is not called before the node serves. `requests` and `cluster` outlive this, and this outlives
  // whatever may still call back.
  using MakeStatus = std::function<v1::StatusResponse()>;
  using Collect = std::function<void(std::function<void(MakeStatus)> done)>;
  Monitoring(Collect collect, const RequestMeter& requests, ClusterView& cluster,
             std::uint64_t memory_limit_bytes = 0);

  // It guards the cluster's page, which names buckets and addresses.
  void set_entrance(HttpServer::Entrance entrance) { server_.set_entrance(std::move(entrance)); }
  // HttpServer::start
  absl::Status start(const std::string& address, const std::string& netns);
  void stop() { server_.stop(); }

  void enter(Stage stage) { stage_ = stage; }
  Stage stage() const { return stage_; }
  // Before start(); asked only while the node serves.
  void set_obstacle(std::function<Obstacle()> ask) { obstacle_ = std::move(ask); }
  void set_redis(std::function<RedisMetrics()> ask) { redis_ = std::move(ask); }
  void set_last_backup(std::function<std::int64_t()> ask) { last_backup_ms_ = std::move(ask); }
  int port() const { return server_.port(); }  // once started

  // Returns 200 while the node can serve clients, and otherwise 503 with the reason. It also works
  // without start().
  HttpServer::Answer ready() const;

 private:
  void get_metrics(const HttpServer::Respond& respond) const;
  void get_cluster(const HttpServer::Respond& respond) const;

  const Collect collect_;
  const RequestMeter& requests_;
  ClusterView& cluster_;
  const std::uint64_t memory_limit_bytes_;  // 0: not known
  std::atomic<Stage> stage_ = Stage::kStarting;
  std::function<Obstacle()> obstacle_ = [] { return Obstacle::kNone; };
  std::function<RedisMetrics()> redis_ = [] { return RedisMetrics{}; };
  std::function<std::int64_t()> last_backup_ms_ = [] { return 0; };
  HttpServer server_;
};

}  // namespace kv
