#include "client/cli/commands/cluster/kubernetes/controller.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <thread>
#include <utility>
#include <vector>

#include "client/cli/commands/cluster/kubernetes/network.h"
#include "client/cli/commands/cluster/kubernetes/quantity.h"
#include "client/cli/commands/cluster/kubernetes/rollout.h"
#include "client/cli/commands/cluster/probes.h"
#include "client/cli/commands/io/output.h"

namespace kv::cli::kubernetes {
namespace {

constexpr std::uint16_t kReadinessPort = 7402;
constexpr std::chrono::seconds kBusyPause{1};
constexpr std::chrono::seconds kIdlePause{5};

// Returns null if the object has nothing at this JSON pointer.
Object field(const Object& object, const char* pointer) {
  const Object::json_pointer path(pointer);
  return object.contains(path) ? object.at(path) : Object();
}

std::string text_field(const Object& object, const char* pointer) {
  const Object found = field(object, pointer);
  return found.is_string() ? found.get<std::string>() : "";
}

Pod::State pod_state(const Object& pod) {
  if (pod.is_null()) return Pod::State::kMissing;
  if (!field(pod, "/metadata/deletionTimestamp").is_null()) return Pod::State::kTerminating;
  for (const Object& condition : field(pod, "/status/conditions"))
    if (text_field(condition, "/type") == "Ready" && text_field(condition, "/status") == "True")
      return Pod::State::kReady;
  for (const Object& container : field(pod, "/status/containerStatuses"))
    if (text_field(container, "/name") == "kvnode" && !field(container, "/state/running").is_null())
      return Pod::State::kUnready;
  return Pod::State::kStopped;
}

Object owner_reference(const char* kind, const Object& owner) {
  return {{"apiVersion", "v1"},
          {"kind", kind},
          {"name", text_field(owner, "/metadata/name")},
          {"uid", text_field(owner, "/metadata/uid")}};
}

// What Kubernetes knows of the release at the start of a round.
struct Release {
  Object stateful_set;
  Object service;              // The headless Service.
  Object record;               // The ConfigMap GROUP-founded, or null.
  std::vector<Pod> pods;       // One for each desired node.
  std::vector<Object> claims;  // The existing volume claims of these pods.

  // Whether the pods are, or once were, part of a working cluster.
  bool is_founded() const {
    return !record.is_null() || std::ranges::count(pods, Pod::State::kReady, &Pod::state) > 0;
  }
};

class Controller {
 public:
  Controller(Api api, Scaling wish, std::string revision, const Options& options)
      : api_(std::move(api)),
        wish_(std::move(wish)),
        revision_(std::move(revision)),
        options_(options) {
    wish_.removes = false;
  }

  // Returns what is still to be done, or an empty string. One task's failure stops no other task.
  std::string run_round() {
    const auto release = observe();
    if (!release.ok()) return std::string(release.status().message());
    std::vector<std::string> pending;
    const auto note = [&](const absl::Status& status) {
      if (!status.ok()) pending.emplace_back(status.message());
    };
    if (release->is_founded()) note(write_record(*release, recorded_nodes(*release)));
    if (is_current(release->stateful_set)) {
      note(grow_claims(*release));
      note(replace_pod(release->pods));
      note(add_members(*release));
    } else {
      pending.emplace_back("the StatefulSet belongs to another revision of the release");
    }
    return absl::StrJoin(pending, "; ");
  }

 private:
  std::string record_name() const { return wish_.group + "-founded"; }

  // The number of nodes that a controller has stored in the cluster last. May be empty.
  static std::string recorded_nodes(const Release& release) {
    return text_field(release.record, "/metadata/annotations/dunlin~1nodes");
  }

  bool is_current(const Object& set) const {
    return text_field(set, "/metadata/annotations/dunlin~1revision") == revision_ &&
           field(set, "/status/observedGeneration") == field(set, "/metadata/generation");
  }

  // Returns the StatefulSet's pods or claims by name.
  absl::StatusOr<std::map<std::string, Object>> list(const char* kind, const Object& set) const {
    const Object labels = field(set, "/spec/selector/matchLabels");
    std::vector<std::string> terms;
    for (const auto& label : labels.items())
      terms.push_back(absl::StrCat(label.key(), "%3D", text_field(label.value(), "")));
    const auto found = api_.get(absl::StrCat(kind, "?labelSelector=", absl::StrJoin(terms, ",")));
    if (!found.ok()) return found.status();
    std::map<std::string, Object> named;
    for (const Object& item : field(*found, "/items"))
      named[text_field(item, "/metadata/name")] = item;
    return named;
  }

  absl::StatusOr<Release> observe() const {
    const auto set = api_.get("statefulsets/" + wish_.group);
    if (!set.ok()) return set.status();
    const auto service = api_.get("services/" + text_field(*set, "/spec/serviceName"));
    if (!service.ok()) return service.status();
    const auto record = api_.get("configmaps/" + record_name());
    if (!record.ok() && !absl::IsNotFound(record.status())) return record.status();
    const auto claims = list("persistentvolumeclaims", *set);
    if (!claims.ok()) return claims.status();
    auto pods = list("pods", *set);
    if (!pods.ok()) return pods.status();

    Release release{*set, *service, record.ok() ? *record : Object(), {}, {}};
    for (std::uint32_t ordinal = 0; ordinal < wish_.nodes; ++ordinal) {
      const std::string name = absl::StrCat(wish_.group, "-", ordinal);
      const Object& pod = (*pods)[name];
      release.pods.push_back(
          {.name = name,
           .uid = text_field(pod, "/metadata/uid"),
           .state = pod_state(pod),
           .is_outdated = text_field(pod, "/metadata/labels/controller-revision-hash") !=
                          text_field(*set, "/status/updateRevision")});
      if (const auto claim = claims->find("data-" + name); claim != claims->end())
        release.claims.push_back(claim->second);
    }
    return release;
  }

  // The record overrides DUNLIN_FOUNDERS in each pod that starts. Kubernetes deletes it with its
  // last owner, so it lasts as long as either the release or one of its volumes does.
  absl::Status write_record(const Release& release, const std::string& nodes) const {
    Object owners = Object::array();
    owners.push_back(owner_reference("Service", release.service));
    for (const Object& claim : release.claims)
      owners.push_back(owner_reference("PersistentVolumeClaim", claim));
    if (field(release.record, "/metadata/ownerReferences") == owners &&
        recorded_nodes(release) == nodes)
      return absl::OkStatus();
    Object record = {{"apiVersion", "v1"}, {"kind", "ConfigMap"}};
    record["metadata"]["name"] = record_name();
    record["metadata"]["ownerReferences"] = owners;
    record["metadata"]["annotations"]["dunlin/nodes"] = nodes;
    record["data"]["DUNLIN_FOUNDERS"] = "0";
    return api_.apply("configmaps/" + record_name(), record);
  }

  absl::Status grow_claims(const Release& release) const {
    const std::string size =
        text_field(release.stateful_set, "/metadata/annotations/dunlin~1storage-size");
    const auto bytes = parse_quantity(size);
    if (!bytes.has_value())
      return absl::InvalidArgumentError(
          absl::StrCat("storage.size is \"", size, "\"; expected a size such as 10Gi"));
    Object patch;
    patch["spec"]["resources"]["requests"]["storage"] = size;
    absl::Status status;
    for (const Object& claim : release.claims) {
      const auto present = parse_quantity(text_field(claim, "/spec/resources/requests/storage"));
      if (text_field(claim, "/status/phase") == "Bound" && present.value_or(*bytes) < *bytes)
        status.Update(
            api_.merge("persistentvolumeclaims/" + text_field(claim, "/metadata/name"), patch));
    }
    return status;
  }

  absl::Status check_safe_to_stop(const std::string& id) const {
    const auto made = client::Client::create(
        {.endpoints = options_.endpoints, .credentials = options_.credentials});
    if (!made.ok()) return made.status();
    const auto unsafe = [&](const std::string& why) {
      return absl::UnavailableError(absl::StrCat(id, " is not safe to stop: ", why));
    };
    const auto state = (*made)->cluster(options_.timeout);
    if (!state.ok()) return unsafe(state.failure().message);
    if (state->replicas == 1) return absl::OkStatus();  // No wait can make it safe.
    const auto advice = (*made)->safe_to_stop(id, options_.level, options_.timeout);
    if (!advice.ok()) return unsafe(advice.failure().message);
    return advice->is_safe ? absl::OkStatus()
                           : unsafe("another node is down or behind; see `kv status`");
  }

  absl::Status replace_pod(const std::vector<Pod>& pods) const {
    const RolloutStep step = next_step(pods);
    const std::string& name = step.pod.name;
    Object deletion;
    deletion["preconditions"]["uid"] = step.pod.uid;
    absl::Status status;
    switch (step.action) {
      case RolloutStep::Action::kDone:
        return absl::OkStatus();
      case RolloutStep::Action::kWait:
        return absl::UnavailableError(name + " is not ready");
      case RolloutStep::Action::kDelete:
        // An unready node may only be stalled, and hold writes that another replica still lacks.
        if (step.pod.state == Pod::State::kUnready &&
            !is_port_closed(absl::StrCat(name, ".", wish_.domain, ":7101")))
          status = check_safe_to_stop(name);
        if (status.ok()) status = api_.remove("pods/" + name, deletion);
        break;
      case RolloutStep::Action::kEvict: {
        // An eviction counts against the disruption budget, so it cannot coincide with a drain.
        Object eviction = {{"apiVersion", "policy/v1"}, {"kind", "Eviction"}};
        eviction["metadata"]["name"] = name;
        eviction["deleteOptions"] = deletion;
        status = check_safe_to_stop(name);
        if (status.ok()) status = api_.create("pods/" + name + "/eviction", eviction);
        break;
      }
    }
    return status.ok() ? absl::UnavailableError(name + " is being replaced") : status;
  }

  absl::Status add_members(const Release& release) {
    // The number is stored only when it changes. Otherwise a controller that restarts would undo a
    // `kv cluster scale` that prepares the next, smaller revision.
    if (const std::string nodes = absl::StrCat(wish_.nodes); recorded_nodes(release) != nodes) {
      if (const auto failure = scaler_.store_desired_nodes())
        return absl::UnavailableError(failure->message);
      if (release.is_founded())
        if (absl::Status written = write_record(release, nodes); !written.ok()) return written;
    }
    // A region that an operator has removed or given up must not return by itself.
    wish_.adds_first_members = !release.is_founded();
    const auto state = scaler_.run_round();
    if (!state.ok()) return absl::UnavailableError(state.failure().message);
    const auto ordinals = scaler_.member_ordinals(*state);
    if (ordinals.size() <= wish_.nodes) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        wish_.group, "-", *ordinals.rbegin(), " is still a member: set replicas back to ",
        *ordinals.rbegin() + 1, ", and run `kv cluster scale ", wish_.group, " --nodes ",
        wish_.nodes, "` before you lower it"));
  }

  const Api api_;
  Scaling wish_;
  const std::string revision_;
  const Options& options_;
  Scaler scaler_{wish_, options_};
};

}  // namespace

ExitCode control(const Scaling& wish, const std::string& revision, const Options& options,
                 Console& console) {
  auto api = Api::in_pod();
  if (!api.ok())
    return report({.code = api.status().code(), .message = std::string(api.status().message())},
                  false, options.output, console);
  Controller controller(*std::move(api), wish, revision, options);
  ReadinessPort port(kReadinessPort);
  std::string logged;
  while (true) {
    std::string pending = controller.run_round();
    if (const absl::Status opened = port.set_ready(pending.empty()); !opened.ok())
      pending = std::string(opened.message());
    const std::string line =
        pending.empty() ? "all pods are ready members, and up to date" : "waiting: " + pending;
    if (std::exchange(logged, line) != line)
      console.err << remark_line(line, options.output) << std::flush;
    std::this_thread::sleep_for(pending.empty() ? kIdlePause : kBusyPause);
  }
}

}  // namespace kv::cli::kubernetes
