// kv cluster control: does for one release of the Helm chart what its StatefulSet cannot do.
//
// - It creates the ConfigMap GROUP-founded once the cluster works. From then on, no pod founds one.
// - It makes new pods members. It never removes a member.
// - It raises the size of the pods' volume claims.
// - It replaces outdated pods one at a time (rollout.h), each when its node is safe to stop.
//
// All state is in Kubernetes or in the cluster, so the process may be killed at any time. It is
// ready only while nothing is left to do, which is what Helm and GitOps tools wait for.
#pragma once

#include <string>

#include "client/cli/commands/cluster/cluster_scale.h"
#include "client/cli/commands/exit_code.h"
#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"

namespace kv::cli::kubernetes {

// `wish.group` names the StatefulSet. The controller changes members, claims and pods only while
// the StatefulSet's annotation dunlin/revision equals `revision`, because the two objects are not
// updated at the same moment. Returns only if it does not run in a pod.
ExitCode control(const Scaling& wish, const std::string& revision, const Options& options,
                 Console& console);

}  // namespace kv::cli::kubernetes
