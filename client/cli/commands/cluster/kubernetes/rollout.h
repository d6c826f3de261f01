// The order of a rolling update, as a pure function of the pods' states.
//
// A StatefulSet that starts its pods in parallel deletes its last pod for an update even while
// another is down, and ignores the disruption budget. So the chart turns its updates off, and the
// controller replaces the pods by these rules.
#pragma once

#include <string>
#include <vector>

namespace kv::cli::kubernetes {

struct Pod {
  enum class State {
    kMissing,
    kTerminating,
    kStopped,  // Its container does not run: it is pending, or it has crashed.
    kUnready,
    kReady
  };

  std::string name{};
  std::string uid{};
  State state = State::kMissing;
  bool is_outdated = false;  // It was made from another template than the current one.
};

struct RolloutStep {
  enum class Action {
    kDone,   // All pods are ready and up to date.
    kWait,   // Nothing may be replaced until `pod` is ready.
    kEvict,  // All pods are ready. Replace `pod` once its node is safe to stop.
    kDelete  // `pod` serves no clients, and the update may repair it. The budget does not apply.
  };

  Action action = Action::kDone;
  Pod pod{};
};

// `pods` has an entry for each ordinal of the StatefulSet, in ascending order.
RolloutStep next_step(const std::vector<Pod>& pods);

}  // namespace kv::cli::kubernetes
