// The nodes of the cluster, and changes of them.
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <map>
#include <thread>

#include "client/src/messages.h"
#include "client/src/survey/members.h"
#include "kv/client.h"

namespace kv::client {
namespace {

constexpr std::chrono::milliseconds kAskAgain{50};

std::vector<std::string> strings(const google::protobuf::RepeatedPtrField<std::string>& list) {
  return {list.begin(), list.end()};
}

ClusterState to_state(const v1::ClusterResponse& message) {
  ClusterState state{.cluster = message.cluster(),
                     .id = message.self().id(),
                     .is_member = message.is_member(),
                     .version = message.version(),
                     .partitions = message.partitions(),
                     .replicas = message.replicas(),
                     .plan = message.plan(),
                     .adds = strings(message.adds()),
                     .removes = strings(message.removes()),
                     .copies = message.copies(),
                     .copies_done = message.copies_done(),
                     .copy_bytes = message.copy_bytes(),
                     .began_ms = message.began_ms(),
                     .ended_ms = message.ended_ms(),
                     .left = std::chrono::milliseconds(message.left_ms()),
                     .waits_for = strings(message.waits_for()),
                     .warnings = strings(message.warnings()),
                     .format = std::max(message.format(), 1U),
                     .voted_format = std::max(message.voted_format(), 1U),
                     .generation = message.generation()};
  for (const v1::ClusterChange::Pin& pin : message.pins()) state.pins[pin.bucket()] = pin.region();
  for (const v1::ClusterResponse::Member& member : message.members())
    state.members.push_back({.id = member.id(),
                             .client_address = member.client_address(),
                             .zone = member.zone(),
                             .state = member.state(),
                             .replicas = member.replicas(),
                             .replicas_after = member.replicas_after(),
                             .is_reachable = member.is_reachable(),
                             .region = member.region(),
                             .region_after = member.region_after()});
  return state;
}

Result<ClusterState> change(Cluster& cluster, const v1::ClusterChange& request,
                            std::chrono::milliseconds timeout) {
  v1::ClusterResponse response;
  std::optional<Failure> failure = cluster.run(
      {RequestKind::kWrite, timeout}, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        response.Clear();
        return stubs.admin->ChangeCluster(&context, request, &response);
      });
  if (failure.has_value()) return *std::move(failure);
  return to_state(response);
}

// An older node would overlook the regions of a plan, and finds a pin or a recovery empty.
Result<ClusterState> change_regions(Cluster& cluster, const v1::ClusterChange& request,
                                    const Result<ClusterState>& before,
                                    Clock::time_point deadline) {
  if (!before.ok()) return before;
  if (before->voted_format < 2)
    return to_failure(
        absl::FailedPreconditionError("regions need disk format 2, which shuts older releases out: "
                                      "run `kv cluster upgrade` first"));
  return change(cluster, request, share_of(deadline, 1));
}

v1::ClusterChange recovery_request(const std::vector<std::string>& without, bool is_dry_run) {
  v1::ClusterChange request;
  request.mutable_recover()->set_dry_run(is_dry_run);
  for (const std::string& region : without) request.mutable_recover()->add_without(region);
  return request;
}

Failure no_answer_of(const std::string& id, const std::string& address, const std::string& why) {
  return {.code = absl::StatusCode::kUnavailable,
          .message = absl::StrCat(id, " does not answer at ", address, ": ", why),
          .reached = false};
}

grpc::Status ask_cluster(Node::Stubs& stubs, grpc::ClientContext& context,
                         v1::ClusterResponse& response) {
  return stubs.admin->Cluster(&context, v1::ClusterRequest(), &response);
}

// What the node itself says, which must run.
Result<v1::ClusterMember> ask_new(const Cluster& cluster, const ClusterPlan::Add& add,
                                  std::chrono::milliseconds timeout) {
  if (absl::Status status = check_address(add.address); !status.ok()) return to_failure(status);
  Node node(add.address, cluster.identity());
  const auto answer = ask_node<v1::ClusterResponse>(node, timeout, ask_cluster);
  if (answer.refusal.has_value()) return *answer.refusal;
  if (!answer.response.has_value())
    return no_answer_of(add.id, add.address,
                        answer.failure + ". Start it first, as in kvnode --node " + add.id +
                            " --join HOST:PORT, then plan again");
  if (answer.response->self().id() != add.id)
    return to_failure(absl::InvalidArgumentError(absl::StrCat(
        "the node at ", add.address, " is ", answer.response->self().id(), ", not ", add.id)));
  return answer.response->self();
}

// By id, the nodes other than `stopping` that do not vote about the members yet.
std::map<std::string, Node> in_recovery(const std::vector<NodeStatus>& nodes,
                                        const std::string& stopping, const Cluster& cluster) {
  const auto says_so = [](const NodeReport::Number& number) {
    return number.name == "membership_waiting" && number.value > 0;
  };
  std::map<std::string, Node> found;
  for (const NodeStatus& node : nodes)
    if (node.id != stopping && node.report.has_value() &&
        std::ranges::any_of(node.report->numbers, says_so))
      found.try_emplace(node.id, node.address, cluster.identity());
  return found;
}

// Forgets those that vote by now, and returns the ids of the rest.
std::vector<std::string> still_in_recovery(std::map<std::string, Node>& nodes,
                                           Clock::time_point deadline) {
  std::vector<std::string> ids;
  for (auto it = nodes.begin(); it != nodes.end();) {
    const auto answer = ask_node<v1::StatusResponse>(
        it->second, share_of(deadline, 2),
        [](Node::Stubs& stubs, grpc::ClientContext& context, v1::StatusResponse& response) {
          return stubs.admin->Status(&context, v1::StatusRequest(), &response);
        });
    if (answer.response.has_value() && answer.response->membership_waiting() == 0)
      it = nodes.erase(it);
    else
      ids.push_back(it++->first);
  }
  return ids;
}

}  // namespace

Result<ClusterState> Client::cluster(std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  v1::ClusterResponse response;
  std::optional<Failure> failure = cluster_->run(
      {RequestKind::kRead, timeout}, [&](Node::Stubs& stubs, grpc::ClientContext& context) {
        response.Clear();
        return ask_cluster(stubs, context, response);
      });
  if (failure.has_value()) return *std::move(failure);
  const std::vector<std::shared_ptr<Node>> endpoints = cluster_->nodes();
  if (response.is_member() || endpoints.size() == 1) return to_state(response);
  // One that has left, or is to join, reaches nobody: the members know better.
  std::vector<Node*> nodes;
  nodes.reserve(endpoints.size());
  for (const std::shared_ptr<Node>& node : endpoints) nodes.push_back(node.get());
  for (const auto& answer :
       ask_nodes<v1::ClusterResponse>(nodes, share_of(deadline, 1), ask_cluster))
    if (answer.response.has_value() && answer.response->is_member())
      return to_state(*answer.response);
  return to_state(response);
}

Result<ClusterState> Client::plan_change(const ClusterPlan& plan,
                                         std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  v1::ClusterChange request;
  request.mutable_plan()->set_replicas(plan.replicas);
  for (const std::string& id : plan.remove) request.mutable_plan()->add_remove(id);
  for (const ClusterPlan::Add& add : plan.add) {
    auto member = ask_new(*cluster_, add, share_of(deadline, 2));
    if (!member.ok()) return member.failure();
    *request.mutable_plan()->add_add() = *std::move(member);
  }
  for (const auto& [id, region] : plan.regions) {
    v1::ClusterMember* const member = request.mutable_plan()->add_regions();
    member->set_id(id);
    member->set_region(region);
  }
  const auto has_region = [](const v1::ClusterMember& member) { return !member.region().empty(); };
  if (plan.regions.empty() && std::ranges::none_of(request.plan().add(), has_region))
    return change(*cluster_, request, share_of(deadline, 1));
  return change_regions(*cluster_, request, cluster(share_of(deadline, 2)), deadline);
}

Result<ClusterState> Client::pin(const std::string& bucket, const std::string& region,
                                 std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  v1::ClusterChange request;
  request.mutable_pin()->set_bucket(bucket);
  request.mutable_pin()->set_region(region);
  return change_regions(*cluster_, request, cluster(share_of(deadline, 2)), deadline);
}

Result<ClusterState> Client::recover(const std::vector<std::string>& without,
                                     std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  return change_regions(*cluster_, recovery_request(without, false), cluster(share_of(deadline, 2)),
                        deadline);
}

Result<ClusterState> Client::preview_recovery(const std::vector<std::string>& without,
                                              std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  return change_regions(*cluster_, recovery_request(without, true), cluster(share_of(deadline, 2)),
                        deadline);
}

Result<ClusterState> Client::commit_change(std::uint64_t version,
                                           const std::vector<std::string>& lost,
                                           std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  v1::ClusterChange request;
  request.set_commit(version);
  for (const std::string& id : lost) request.add_lost(id);
  return change(*cluster_, request, timeout);
}

Result<ClusterState> Client::abort_change(std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  v1::ClusterChange request;
  request.set_abort(true);
  return change(*cluster_, request, timeout);
}

Result<ClusterState> Client::upgrade_format(std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  v1::ClusterChange request;
  request.set_upgrade(true);
  Result<ClusterState> state = change(*cluster_, request, timeout);
  // An older node reports success once the cluster has the latest format that this node knows.
  constexpr std::uint32_t kLatestKnownFormat = 4;
  if (state.ok() && state->voted_format < kLatestKnownFormat)
    state->warnings.push_back(absl::StrCat(
        "the node that was asked runs an older release, which knows disk formats only up to ",
        state->voted_format, ". For format ", kLatestKnownFormat,
        ", upgrade all nodes and repeat this command"));
  // Only an older node finds this request invalid: to it, it is empty.
  if (state.ok() || state.failure().code != absl::StatusCode::kInvalidArgument) return state;
  return to_failure(absl::FailedPreconditionError(
      "the node that was asked runs an older release, which knows only disk format 1. Upgrade all "
      "nodes first: `kv status` shows their versions"));
}

Result<StopAdvice> Client::safe_to_stop(const std::string& id, Level level,
                                        std::chrono::milliseconds timeout) {
  if (absl::Status status = check_timeout(timeout); !status.ok()) return to_failure(status);
  const Clock::time_point deadline = Clock::now() + timeout;
  const std::vector<NodeStatus> nodes = collect_status(cluster_->nodes(), share_of(deadline, 2));
  const auto found = std::find_if(nodes.begin(), nodes.end(),
                                  [&](const NodeStatus& node) { return node.id == id; });
  if (found == nodes.end())
    return denial_among(nodes).value_or(
        to_failure(absl::NotFoundError(absl::StrCat("nobody knows a node ", id))));
  Node node(found->address, cluster_->identity());
  v1::SafeToStopRequest request;
  request.set_level(to_message(level));
  // They may need this node's answer to recover, and without it there may be no voting majority.
  std::map<std::string, Node> recovering = in_recovery(nodes, id, *cluster_);
  std::optional<StopAdvice> advice;
  while (true) {
    const std::vector<std::string> waiting = still_in_recovery(recovering, deadline);
    const auto answer = ask_node<v1::SafeToStopResponse>(
        node, share_of(deadline, 1),
        [&](Node::Stubs& stubs, grpc::ClientContext& context, v1::SafeToStopResponse& response) {
          return stubs.admin->SafeToStop(&context, request, &response);
        });
    if (answer.refusal.has_value()) return *answer.refusal;
    const bool is_over = Clock::now() + kAskAgain >= deadline;
    if (answer.response.has_value())
      advice = StopAdvice{answer.response->is_safe() && waiting.empty(),
                          answer.response->partitions(), waiting};
    else if (!is_over || !advice.has_value())  // the last question may have had no time left
      return no_answer_of(id, found->address, answer.failure);
    if (is_over || advice->is_safe) return *advice;
    request.set_held(answer.response->held());
    std::this_thread::sleep_for(kAskAgain);
  }
}

}  // namespace kv::client
