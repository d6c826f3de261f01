#include "client/cli/commands/cluster/kubernetes/rollout.h"

#include <algorithm>
#include <iterator>

namespace kv::cli::kubernetes {

RolloutStep next_step(const std::vector<Pod>& pods) {
  using Action = RolloutStep::Action;
  using State = Pod::State;
  std::vector<Pod> down;
  std::copy_if(pods.rbegin(), pods.rend(), std::back_inserter(down),
               [](const Pod& pod) { return pod.state != State::kReady; });
  if (down.empty()) {
    const auto last =
        std::find_if(pods.rbegin(), pods.rend(), [](const Pod& pod) { return pod.is_outdated; });
    return last == pods.rend() ? RolloutStep{} : RolloutStep{Action::kEvict, *last};
  }
  // A replacement must run before the next begins, so that a broken template does not spread.
  for (const Pod& pod : down)
    if (pod.state == State::kMissing || pod.state == State::kTerminating ||
        (pod.state == State::kStopped && !pod.is_outdated))
      return {Action::kWait, pod};
  // A node that runs but is not ready may still be a replica that the others need.
  for (const Pod& pod : down)
    if (pod.is_outdated && (pod.state == State::kStopped || down.size() == 1))
      return {Action::kDelete, pod};
  return {Action::kWait, down.front()};
}

}  // namespace kv::cli::kubernetes
