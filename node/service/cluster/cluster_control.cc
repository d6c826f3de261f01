#include "node/service/cluster/cluster_control.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kv/v1/record.pb.h"
#include "node/causality/clock_codec.h"
#include "node/core/topology/membership.h"
#include "node/ring/plan.h"
#include "node/ring/quorum.h"
#include "node/ring/recovery.h"
#include "node/runtime/config/values.h"
#include "node/runtime/shard/clock.h"
#include "node/service/cluster/region_warnings.h"
#include "node/service/convert.h"
#include "node/service/gather.h"

namespace kv {
namespace {

std::string state_of(const Topology& now, const Member& member) {
  const auto has = [&](const auto& list, const auto& is) {
    return std::any_of(list.begin(), list.end(), is);
  };
  if (member.is_lost) return "lost";
  if (member.leaves) return "leaves";
  const bool is_new = now.plan.state == Plan::State::kRunning &&
                      has(now.plan.adds, [&](const Member& m) { return m.id == member.id; });
  return is_new ? "joins" : "member";
}

// As the last plan leaves it.
Topology after(const Topology& now) {
  const auto begun = now.plan.state == Plan::State::kPlanned
                         ? committed(now, {}, 0)
                         : absl::StatusOr<Topology>(absl::NotFoundError("nothing is planned"));
  Topology last = begun.ok() ? *begun : now;
  for (const Move& move : last.moves) last.replicas[move.partition] = move.to;
  return last;
}

// Replicas by the ids of who has them; of the catalog everybody has one.
std::map<std::string, std::uint32_t> shares_of(const Topology& topology) {
  std::map<std::string, std::uint32_t> shares;
  for (const Member& member : topology.members) shares[member.id] = 0;
  for (std::size_t p = 0; p < topology.replicas.size(); ++p)
    for (const std::uint16_t place : topology.replicas[p])
      if (p != topology.partitions) ++shares[topology.members[place].id];
  return shares;
}

std::uint64_t copies_left(const Topology& now) {
  std::uint64_t left = 0;
  for (const Move& move : now.moves) {
    const Places& from = now.replicas[move.partition];
    for (const std::uint16_t to : move.to)
      left += std::find(from.begin(), from.end(), to) == from.end() ? 1 : 0;
  }
  return left;
}

absl::Status check_region_name(const std::string& region) {
  if (region.empty() || is_name(region)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "region \"", region, "\": regions have 1 to 64 letters, digits, \".\", \"_\" and \"-\""));
}

absl::StatusOr<Member> checked(const v1::ClusterMember& member) {
  if (const absl::Status region = check_region_name(member.region()); !region.ok()) return region;
  if (!is_name(member.id()) || !(member.zone().empty() || is_name(member.zone())))
    return absl::InvalidArgumentError(
        absl::StrCat("\"", member.id(), "\" in zone \"", member.zone(),
                     "\": ids and zones have 1 to 64 letters, digits, \".\", \"_\" and \"-\""));
  for (const std::string& address : {member.client_address(), member.peer_address()})
    if (!is_address(address))
      return absl::InvalidArgumentError(
          absl::StrCat(member.id(), ": \"", address,
                       "\" is not an address; expected HOST:PORT, for clients and for peers"));
  return Member{.id = member.id(),
                .zone = member.zone(),
                .client_address = member.client_address(),
                .peer_address = member.peer_address(),
                .region = member.region()};
}

absl::StatusOr<ClientChange> checked(const v1::ClusterChange& request, Instant deadline) {
  const int asked = (request.has_plan() ? 1 : 0) + (request.commit() > 0 ? 1 : 0) +
                    (request.abort() ? 1 : 0) + (request.upgrade() ? 1 : 0) +
                    (request.has_pin() ? 1 : 0) + (request.has_recover() ? 1 : 0);
  if (asked != 1)
    return absl::InvalidArgumentError(
        "a change has exactly one of plan, commit, abort, upgrade, pin and recover");
  ClientChange change;
  change.deadline = deadline;
  change.lost.assign(request.lost().begin(), request.lost().end());
  change.version = request.commit();
  change.kind = request.upgrade()       ? ClientChange::Kind::kUpgrade
                : request.has_pin()     ? ClientChange::Kind::kPin
                : request.has_recover() ? ClientChange::Kind::kRecover
                : request.abort()       ? ClientChange::Kind::kAbort
                : request.commit() > 0  ? ClientChange::Kind::kCommit
                                        : ClientChange::Kind::kPlan;
  for (const v1::ClusterMember& add : request.plan().add()) {
    auto member = checked(add);
    if (!member.ok()) return member.status();
    change.change.adds.push_back(*std::move(member));
  }
  change.change.removes.assign(request.plan().remove().begin(), request.plan().remove().end());
  change.change.replicas = request.plan().replicas();
  for (const v1::ClusterMember& member : request.plan().regions()) {
    if (const absl::Status region = check_region_name(member.region()); !region.ok()) return region;
    if (!change.change.regions.emplace(member.id(), member.region()).second)
      return absl::InvalidArgumentError(absl::StrCat(member.id(), " is given a region twice"));
  }
  if (request.has_pin() && request.pin().bucket().empty())
    return absl::InvalidArgumentError("a pin names a Redis database, such as redis0");
  change.pin = {request.pin().bucket(), request.pin().region()};
  change.without.insert(request.recover().without().begin(), request.recover().without().end());
  return change;
}

absl::StatusOr<std::vector<HeldClock>> decode_held(const std::string& bytes) {
  v1::HeldClocks record;
  std::vector<HeldClock> held;
  if (!record.ParseFromString(bytes)) return absl::InvalidArgumentError("`held` is corrupt");
  for (const v1::HeldClocks::Entry& entry : record.entries()) {
    auto clock = decode_clock(entry.clock());
    if (!clock.ok() || entry.partition() > UINT16_MAX)
      return absl::InvalidArgumentError("`held` is corrupt");
    held.push_back({Partition{static_cast<std::uint16_t>(entry.partition())}, *std::move(clock)});
  }
  return held;
}

}  // namespace

void ClusterControl::add_members(const Ring& ring, v1::ClusterResponse& out) const {
  const Topology& now = ring.topology();
  const Topology last = after(now);
  const auto before = shares_of(now);
  const auto then = shares_of(last);
  const auto add = [&](const Member& member, const std::string& state) {
    auto* added = out.add_members();
    added->set_id(member.id);
    added->set_client_address(node_.client_address_of(member.id));
    if (added->client_address().empty()) added->set_client_address(member.client_address);
    added->set_zone(member.zone);
    added->set_region(member.region);
    const auto moved = now.plan.regions.find(member.id);
    const bool moves = now.plan.state == Plan::State::kPlanned && moved != now.plan.regions.end();
    added->set_region_after(moves ? moved->second : member.region);
    if (const auto share = before.find(member.id); share != before.end())
      added->set_replicas(share->second);
    if (const auto share = then.find(member.id); share != then.end())
      added->set_replicas_after(share->second);
    added->set_is_reachable(member.id == node_.self.id() || node_.is_reachable(member.id));
    added->set_state(state);
  };
  for (const Member& member : now.members) add(member, state_of(now, member));
  if (now.plan.state == Plan::State::kPlanned)
    for (const Member& member : now.plan.adds) add(member, "joins");
}

void ClusterControl::add_plan(const Ring& ring, v1::ClusterResponse& out) const {
  const Topology& now = ring.topology();
  const Plan& plan = now.plan;
  out.set_plan(std::string(to_string(plan.state)));
  for (const Member& member : plan.adds) out.add_adds(member.id);
  for (const std::string& id : plan.removes) out.add_removes(id);
  out.set_copies(plan.copies);
  out.set_began_ms(plan.began_ms);
  out.set_ended_ms(plan.ended_ms);
  const auto own = shares_of(now);
  const auto held = own.find(node_.self.id());
  if (held != own.end() && held->second > 0) out.set_copy_bytes(node_.disk_bytes() / held->second);
  if (plan.state == Plan::State::kDone) out.set_copies_done(plan.copies);
  if (plan.state != Plan::State::kRunning) return;
  const std::uint64_t left = std::min(copies_left(now), plan.copies);
  out.set_copies_done(plan.copies - left);
  const std::int64_t taken_ms = std::max<std::int64_t>(0, wall_now().ms - plan.began_ms);
  if (out.copies_done() > 0)
    out.set_left_ms(static_cast<std::uint64_t>(taken_ms) * left / out.copies_done());
  std::set<std::string> silent;
  for (const Move& move : now.moves)
    for (const NodeIndex node : ring.holders(Partition{move.partition}))
      if (const std::string& id = ring.node_id(node);
          ring.is_member(node) && id != node_.self.id() && !node_.is_reachable(id))
        silent.insert(id);
  for (const std::string& id : silent) out.add_waits_for(id);
}

// After add_plan().
void ClusterControl::add_warnings(const Ring& ring, v1::ClusterResponse& out) const {
  const Topology& now = ring.topology();
  const auto warn_of = [&](const std::string& id) {
    out.add_warnings(absl::StrCat(id,
                                  " cannot be reached. If it will not return, say so: `kv cluster "
                                  "commit --version ",
                                  now.version, " --lost ", id, "`; else the plan waits for it"));
  };
  for (const std::string& id : out.waits_for()) warn_of(id);
  const Topology last = after(now);
  for (std::string& warning : region_warnings(last)) out.add_warnings(std::move(warning));
  if (now.plan.state != Plan::State::kPlanned) return;
  for (const std::string& id : now.plan.removes)
    if (id != node_.self.id() && !node_.is_reachable(id)) warn_of(id);
  const std::size_t n = last.replicas.front().size();
  if (n < last.replicas_wished)
    out.add_warnings(absl::StrCat("each key will have ", n, n == 1 ? " replica" : " replicas",
                                  ", not ", last.replicas_wished, ": there are no more nodes"));
  std::map<std::string, std::set<std::string>> zones;  // by region
  for (const Member& member : last.members)
    if (!member.leaves) zones[member.region].insert(member.zone);
  for (const auto& [region, replicas] : replicas_by_region(last))
    if (const auto& own = zones[region]; !own.contains("") && own.size() < replicas)
      out.add_warnings(absl::StrCat("with ", own.size(), own.size() == 1 ? " zone" : " zones",
                                    region.empty() ? "" : " in region ", region,
                                    " some replicas of a key are in the same one"));
}

v1::ClusterResponse ClusterControl::look() const {
  const Ring ring(ring_);  // one version
  v1::ClusterResponse out;
  out.set_cluster(node_.cluster);
  *out.mutable_self() = node_.self;
  const auto self = ring.find(node_.self.id());
  out.set_is_member(self.has_value() && ring.is_member(*self));
  out.set_version(ring.version());
  out.set_partitions(ring.partitions());
  out.set_replicas(ring.topology().replicas_wished);
  std::uint32_t oldest = kLatestFormat;
  for (const auto& [id, formats] : node_.formats()) oldest = std::min(oldest, formats.written);
  out.set_format(std::max(oldest, ring.format()));
  out.set_voted_format(ring.format());
  out.set_generation(ring.topology().recoveries.size());
  for (const auto& [bucket, where] : ring.topology().pins) {
    v1::ClusterChange::Pin* const added = out.add_pins();
    added->set_bucket(bucket);
    added->set_region(where.region);
  }
  add_members(ring, out);
  add_plan(ring, out);
  add_warnings(ring, out);
  return out;
}

void ClusterControl::change(const v1::ClusterChange& request, Instant deadline,
                            InspectionDone<v1::ClusterResponse> done) const {
  auto change = checked(request, deadline);
  if (!change.ok()) return done({}, not_applied(change.status()));
  if (!look().is_member())
    return done({},
                not_applied(absl::FailedPreconditionError(not_a_member_error(node_.self.id()))));
  if (request.upgrade())
    for (const auto& [id, formats] : node_.formats()) change->known_formats[id] = formats.known;
  if (const std::string older = node_.older_member(); !older.empty() && !request.upgrade())
    return done({}, not_applied(absl::FailedPreconditionError(
                        absl::StrCat(older,
                                     " runs a program that knows nothing of changes to the "
                                     "cluster: upgrade it first"))));
  if (request.recover().dry_run()) return preview_recovery(*change, done);
  // A pin can be removed whatever has become of its bucket.
  if (!change->pin.region.empty()) return pin(*std::move(change), done);
  submit(*std::move(change), done);
}

void ClusterControl::pin(ClientChange change, const Done& done) const {
  const std::string name = change.pin.bucket;
  const Instant deadline = change.deadline;
  node_.buckets->find(
      name, deadline,
      [this, change = std::move(change), done](const storage::Bucket& bucket,
                                               const v1::Failure& failure) {
        if (failure.code() != 0) return done({}, failure);
        if (bucket.policy != PolicyKind::kRedis)
          return done(
              {}, not_applied(absl::FailedPreconditionError(absl::StrCat(
                      bucket.name, " cannot be pinned: only buckets of policy redis have primaries",
                      bucket.policy == PolicyKind::kStrict
                          ? ". Strict keys have one order in all regions already"
                          : ""))));
        ClientChange complete = change;
        complete.pin.bucket_n = bucket.n;
        submit(std::move(complete), done);
      });
}

void ClusterControl::preview_recovery(const ClientChange& change, const Done& done) const {
  const Ring ring(ring_);  // one version
  const Topology& now = ring.topology();
  const auto next = recovered(now, change.without, false, 0);
  if (!next.ok()) return done({}, not_applied(next.status()));
  for (const Member& member : now.members)
    if (!member.is_lost && change.without.contains(member.region) &&
        (member.id == node_.self.id() || node_.is_reachable(member.id)))
      return done({}, not_applied(not_lost(member, node_.self.id())));
  v1::ClusterResponse out = look();
  out.clear_warnings();
  for (std::string& warning : recovery_warnings(now, *next)) out.add_warnings(std::move(warning));
  done(std::move(out), {});
}

void ClusterControl::submit(ClientChange change, const Done& done) const {
  const auto answer = [this, done](const ClientChangeReply& reply) {
    if (reply.code == absl::StatusCode::kOk) return done(look(), {});
    v1::Failure failure = not_applied(absl::Status(reply.code, reply.message));
    // A proposal outlives its request.
    if (reply.code == absl::StatusCode::kDeadlineExceeded)
      failure.set_outcome(v1::Failure::UNKNOWN);
    done({}, failure);
  };
  if (!shards_.all().front()->submit(std::move(change), answer))
    done({}, not_applied(absl::ResourceExhaustedError("the node is overloaded, or stops")));
}

void ClusterControl::safe_to_stop(const v1::SafeToStopRequest& request,
                                  InspectionDone<v1::SafeToStopResponse> done) const {
  const auto decoded = decode_held(request.held());
  if (!decoded.ok()) return done({}, not_applied(decoded.status()));
  const auto held = std::make_shared<const std::vector<HeldClock>>(*decoded);
  const auto all = std::make_shared<v1::HeldClocks>();
  const auto finish = [done = std::move(done), all](v1::SafeToStopResponse response,
                                                    const v1::Failure& failure) {
    response.set_is_safe(response.partitions() == 0);
    if (response.held().empty()) response.set_held(all->SerializeAsString());
    done(std::move(response), failure);
  };
  v1::SafeToStopResponse first;
  first.set_id(node_.self.id());
  first.set_held(request.held());
  const auto gather =
      std::make_shared<Gather<v1::SafeToStopResponse>>(shards_.all().size(), finish, first);
  const std::uint32_t shards = static_cast<std::uint32_t>(shards_.all().size());
  const auto is_backed = [this, level = request.level()](const Core& core, const HeldClock& each) {
    if (!core.inspect().is_backed(each, to_level(level))) return false;
    const Ring ring(ring_);  // one version
    const auto self = ring.find(node_.self.id());
    if (!ring.has_regions() || !self.has_value()) return true;
    // QUORUM in a pinned database needs a majority in the pinned region too.
    const auto is_pinned_here = [&](const auto& pin) {
      return pin.second.region == ring.region_of(*self);
    };
    const bool needs_region = level == v1::LEVEL_UNSPECIFIED ||
                              (to_level(level) == Level::kQuorum && ring.format() >= kOrderFormat &&
                               std::ranges::any_of(ring.topology().pins, is_pinned_here));
    if (!needs_region) return true;
    // A region with fewer than three replicas can never spare one, so waiting would not help.
    const bool can_spare = Quorum(ring, each.partition, Level::kLocal, Durability::kOs, self)
                               .would_suffice([&](NodeIndex node) { return node != *self; });
    return !can_spare || core.inspect().is_backed(each, Level::kLocal);
  };
  for (std::uint32_t shard = 0; shard < shards; ++shard)
    shards_.all()[shard]->look([=](const Core& core) {
      const std::vector<HeldClock> now = held->empty() ? core.inspect().held_clocks() : *held;
      gather->add([&](v1::SafeToStopResponse& response) {
        for (const HeldClock& each : now) {
          if (each.partition.value % shards != shard) continue;
          if (!is_backed(core, each)) response.set_partitions(response.partitions() + 1);
          if (!held->empty()) continue;
          auto* entry = all->add_entries();
          entry->set_partition(each.partition.value);
          encode_clock(each.clock, entry->mutable_clock());
        }
      });
    });
}

}  // namespace kv
