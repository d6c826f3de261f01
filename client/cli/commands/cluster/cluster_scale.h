// kv cluster scale: makes GROUP-0 to GROUP-(N-1) the members of a group, by ordinary plans.
//
// The desired number is a strict key. A run commits only a plan that it has made, and only if that
// key still has its number afterwards. A run that stores a number ends with a plan of its own, even
// an empty one, which replaces any that an earlier run could still commit. So runs may overlap, be
// killed and be repeated.
#pragma once

#include <cstdint>
#include <string>

#include "client/cli/commands/io/console.h"
#include "client/cli/commands/options.h"
#include "kv/client.h"

namespace kv::cli {

struct Scaling {
  std::string group{};
  std::uint32_t nodes = 0;
  std::string domain{};  // of the nodes' host names; may be empty
  bool removes = true;   // and stores the number; otherwise it waits for that
  bool adds = true;
  std::uint32_t region_replicas = 0;  // further replicas of each key, if the group has no member
};

// Waits without a limit, and prints what for. kAborted: another number was stored meanwhile.
client::Result<client::ClusterState> scale(const Scaling& wish, const Options& options,
                                           Console& console);

}  // namespace kv::cli
