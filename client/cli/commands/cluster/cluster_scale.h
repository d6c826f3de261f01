// kv cluster scale: makes GROUP-0 to GROUP-(N-1) the members of a group, by ordinary plans.
//
// The desired number is a strict key. A run commits only a plan that it has made, and only if that
// key still has its number afterwards. A run that stores a number ends with a plan of its own, even
// an empty one, which replaces any that an earlier run could still commit. So runs may overlap, be
// killed and be repeated.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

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
  bool adds_first_members = true;  // If false, a group without members stays outside the cluster.
  std::uint32_t region_replicas = 0;  // further replicas of each key, if the group has no member
};

// Scales in rounds, none of which waits for data to move. Each connects anew, since addresses change.
class Scaler {
 public:
  using State = client::ClusterState;
  using Round = client::Result<State>;

  // Both arguments must outlive it.
  Scaler(const Scaling& wish, const Options& options) : wish_(wish), options_(options) {}

  // Succeeds when nothing is left to do. Otherwise the failure says what it waits for.
  Round run_round();
  // Returns true if another round cannot help.
  bool is_final(const client::Failure& failure) const;
  // Stores the desired number. Rounds do that themselves only if `removes` is set.
  std::optional<client::Failure> store_desired_nodes();
  // Returns each N for which GROUP-N is a member.
  std::set<std::uint32_t> member_ordinals(const State& state) const;

 private:
  std::optional<client::Failure> connect(const std::vector<std::string>& endpoints);
  Round connect_to_members();
  std::string id_of(std::uint32_t ordinal) const;
  client::ClusterPlan plan_for(const State& state) const;
  std::optional<client::Failure> store_number();
  std::optional<client::Failure> check_number();
  Round begin(const client::ClusterPlan& plan, const State& before);

  const Scaling& wish_;
  const Options& options_;
  std::unique_ptr<client::Client> client_;
  bool is_stored_ = false;
  bool is_superseded_ = false;
  std::uint64_t committed_ = 0;   // The version that began this run's last plan.
  std::uint64_t yielded_to_ = 0;  // The version of a plan that somebody else has made.
};

// Runs rounds without a time limit, and prints what it waits for. Fails with kAborted if another
// number is stored meanwhile, or if the host name `while_resolves` disappears. That may be empty.
client::Result<client::ClusterState> scale(const Scaling& wish, const std::string& while_resolves,
                                           const Options& options, Console& console);

}  // namespace kv::cli
