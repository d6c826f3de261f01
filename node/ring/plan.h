// From one version of the topology to the next: what operators ask for, and the steps by which partitions go to other nodes.
//
// Pure functions. None changes what it is given; the error of a refusal is for the operator.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "node/ring/topology.h"

namespace kv {

// Who is to hold each partition, as evenly as regions and zones allow and with as few moves as that takes: of the members that do not leave.
std::vector<Places> place_replicas(const Topology& topology);

// How many replicas of a key each region holds once nothing moves. `bucket_n`: of the key's bucket,
// or 0. Regions whose members all leave are left out.
std::map<std::string, std::size_t> replicas_by_region(const Topology& topology,
                                                      std::uint32_t bucket_n = 0);

// Also if there is only one.
inline bool names_regions(const Topology& topology) {
  return !topology.members.front().region.empty();
}

// Who votes from now on: all that are not lost, or some, spread over the regions and then over the
// zones in each, those first that vote already.
void choose_voters(std::vector<Member>& members);

struct MemberChange {
  std::vector<Member> adds{};  // id, zone, region and addresses
  std::vector<std::string> removes{};
  std::uint32_t replicas = 0;          // 0: as they are
  std::set<std::uint32_t> bucket_n{};  // more numbers of replicas for buckets
  RegionsById regions{};               // of members, or of nodes that it adds
  bool operator==(const MemberChange&) const = default;
};

// With the change as its plan, in place of an earlier one that was not committed. Nothing moves.
absl::StatusOr<Topology> planned(const Topology& now, const MemberChange& change);

// The plan begins. `lost`: nodes that will not return, all of which the plan removes: nobody waits for what only they have. If it has
// begun already: given_up().
absl::StatusOr<Topology> committed(const Topology& now, const std::vector<std::string>& lost,
                                   std::int64_t wall_ms);

// A plan that is under way goes on without these members, whichever part they have in it: they will not return. Whatever they were
// to hold goes to others.
absl::StatusOr<Topology> given_up(const Topology& now, const std::vector<std::string>& lost,
                                  std::int64_t wall_ms);

// What given_up() does after its checks. `next` has its version and a running plan. `lost` are
// members, and some other member stays.
Topology continued_without(Topology next, const std::vector<std::string>& lost,
                           std::int64_t wall_ms);

// The old replicas again; refused once some new one has been read from.
absl::StatusOr<Topology> aborted(const Topology& now, std::int64_t wall_ms);

// These partitions, which move, have gone as far as their phase wants.
Topology advanced(const Topology& now, const std::set<std::uint16_t>& ready, std::int64_t wall_ms);

// Returns the next version, which has the disk format `format`. A plan stays as it is.
Topology upgraded(const Topology& now, std::uint32_t format = kLatestFormat);

// Members and replicas are as the configuration made them: only format and pins may have changed.
bool has_first_members(const Topology& topology);

std::string_view to_string(Plan::State state);  // "planned"

// What a configuration has and the cluster lacks: nodes that are no members and never were, and numbers of replicas for buckets.
MemberChange missing_from(const Topology& now, const Topology& configured);

}  // namespace kv
