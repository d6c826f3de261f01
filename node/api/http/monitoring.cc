#include "node/api/http/monitoring.h"

#include <google/protobuf/util/json_util.h>

#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "node/api/http/metrics_page.h"

namespace kv {
namespace {

constexpr unsigned char kClusterPage[] = {
#include "cluster_page.inc"
};

// Its own script and style have a word that nobody else can know: a browser runs and shows nothing else, and connects to nobody else.
HttpServer::Answer cluster_page() {
  std::random_device random;
  const std::string word =
      absl::StrCat(absl::Hex(random(), absl::kZeroPad8), absl::Hex(random(), absl::kZeroPad8),
                   absl::Hex(random(), absl::kZeroPad8), absl::Hex(random(), absl::kZeroPad8));
  const std::string page(reinterpret_cast<const char*>(kClusterPage), sizeof kClusterPage);
  return {200, absl::StrReplaceAll(page, {{"{word}", word}}), "text/html; charset=utf-8",
          absl::StrCat("default-src 'none'; connect-src 'self'; script-src 'nonce-", word,
                       "'; style-src 'nonce-", word,
                       "'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")};
}

HttpServer::Answer as_json(const v1::ClusterOverview& cluster) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  HttpServer::Answer answer{.type = "application/json"};
  const auto made = MessageToJsonString(cluster, &answer.body, options);
  if (!made.ok()) return {500, made.ToString()};
  return answer;
}

HttpServer::Answer readiness(Monitoring::Obstacle obstacle) {
  using Obstacle = Monitoring::Obstacle;
  switch (obstacle) {
    case Obstacle::kNoMember:
      return {503, "The node is not a member of the cluster: it takes no requests of clients.\n"};
    case Obstacle::kCertificateExpired:
      return {503, "The node's certificate has expired: replace the files named under [tls].\n"};
    case Obstacle::kUsersUnknown:
      return {503, "The node does not know the users yet: it has to reach other nodes first.\n"};
    case Obstacle::kNoData:
      return {503,
              "The node lacks its data, and reaches no node that has it. A new cluster waits for "
              "all of its nodes.\n"};
    case Obstacle::kNone:
      break;
  }
  return {200, "ready\n"};
}

}  // namespace

Monitoring::Monitoring(Collect collect, const RequestMeter& requests, ClusterView& cluster,
                       std::uint64_t memory_limit_bytes)
    : collect_(std::move(collect)),
      requests_(requests),
      cluster_(cluster),
      memory_limit_bytes_(memory_limit_bytes),
      server_({{"/",
                {"the cluster, for people with a browser",
                 [](const HttpServer::Respond& respond) { respond(cluster_page); },
                 HttpServer::Audience::kUsers}},
               {"/status.json",
                {"what that page shows",
                 [this](const HttpServer::Respond& respond) { get_cluster(respond); },
                 HttpServer::Audience::kUsers}},
               {"/metrics",
                {"what the node measures, for Prometheus",
                 [this](const HttpServer::Respond& respond) { get_metrics(respond); },
                 HttpServer::Audience::kPrograms}},
               {"/alive",
                {"200 while the process works",
                 [](const HttpServer::Respond& respond) {
                   respond([] { return HttpServer::Answer{200, "alive\n"}; });
                 }}},
               {"/ready",
                {"200 while the node can serve clients, else 503",
                 [this](const HttpServer::Respond& respond) {
                   respond([this] { return ready(); });
                 }}}}) {}

absl::Status Monitoring::start(const std::string& address, const std::string& netns) {
  return server_.start(address, netns);
}

void Monitoring::get_metrics(const HttpServer::Respond& respond) const {
  if (stage_ == Stage::kStarting) return respond([this] { return ready(); });
  collect_([this, respond](MakeStatus status) {
    respond([this, status = std::move(status)] {
      return HttpServer::Answer{
          200, metrics_page(status(), requests_, memory_limit_bytes_, redis_(), last_backup_ms_())};
    });
  });
}

void Monitoring::get_cluster(const HttpServer::Respond& respond) const {
  if (stage_ != Stage::kServing) return respond([this] { return ready(); });
  cluster_.look([this, respond] { respond([this] { return as_json(cluster_.overview()); }); });
}

HttpServer::Answer Monitoring::ready() const {
  switch (stage_) {
    case Stage::kStarting:
      return {503, "The node is starting: it reads its data, and takes no requests yet.\n"};
    case Stage::kServing:
      return readiness(obstacle_());
    case Stage::kStopping:
      break;
  }
  return {503, "The node is stopping: it completes the requests in progress, and takes no more.\n"};
}

}  // namespace kv
