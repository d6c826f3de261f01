#include "node/service/overview/status_report.h"

#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "cmake/version.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/lua51/script_log.h"
#include "node/runtime/shard/clock.h"
#include "node/service/gather.h"
#include "node/service/status.h"

namespace kv {
namespace {

std::uint64_t resident_bytes() {
  std::ifstream file("/proc/self/statm");
  std::uint64_t total = 0;
  std::uint64_t resident = 0;
  file >> total >> resident;
  return resident * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
}

std::uint64_t free_bytes(const std::string& folder) {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(folder, error);
  return error ? 0 : space.available;
}

std::uint64_t cpu_ms() {
  return static_cast<std::uint64_t>(std::clock()) / (CLOCKS_PER_SEC / 1000);
}

void describe_memory(const MemoryBudget& memory, v1::StatusResponse* out) {
  out->set_memory_budget_bytes(memory.total());
  out->set_client_memory_bytes(memory.used());
  out->set_max_client_memory_bytes(memory.limit());
  out->mutable_client_memory()->set_slowed(memory.slowed());
  out->mutable_client_memory()->set_disconnected(memory.disconnected());
  for (const MemoryBudget::Use& use : memory.uses()) {
    auto* shown = out->add_memory_uses();
    shown->set_kind(use.kind);
    shown->set_bytes(use.bytes);
  }
}

void describe_tls(tls::Setup& setup, v1::StatusResponse* out) {
  const tls::Connections::Counts counts = setup.connections().count();
  for (const tls::Port port : tls::kPorts) {
    auto* open = out->add_connections();
    open->set_port(tls::name_of(port));
    open->set_plain(counts.at({port, false}));
    open->set_tls(counts.at({port, true}));
  }
  if (!setup.has_certificates()) return;
  out->set_tls(true);
  out->set_tls_required(tls::name_of(setup.connections().required()));
  out->set_certificate_expires_ms(setup.certificates()->ends_ms() - machine_wall().ms);
}

void describe_scripts(v1::StatusResponse::Scripts* out) {
  const scripts::BoundsMet met = scripts::bounds_met();
  out->set_out_of_time(met.time);
  out->set_out_of_memory(met.memory);
  out->set_log_lines_left_out(scripts::ScriptLog::of_node().lines_left_out());
}

// Of the members and peers that `out` has.
void add_regions(const Ring& ring, const CoreStatus& core,
                 const std::vector<StatusReport::Link>& links, v1::StatusResponse& out) {
  std::set<std::string> alive;
  for (const auto& peer : out.peers())
    if (peer.alive()) alive.insert(peer.id());
  std::map<std::string, v1::StatusResponse::Region> others;
  for (const auto& member : out.members()) {
    if (out.region().empty() || member.region() == out.region()) continue;
    v1::StatusResponse::Region& region = others[member.region()];
    region.set_name(member.region());
    region.set_nodes(region.nodes() + 1);
    region.set_nodes_alive(region.nodes_alive() + alive.count(member.id()));
  }
  for (std::size_t i = 0; i < std::min(links.size(), ring.nodes().size()); ++i) {
    const auto found = others.find(ring.nodes()[i].region);
    if (found == others.end()) continue;
    v1::StatusResponse::Region& region = found->second;
    region.set_bytes_sent(region.bytes_sent() + links[i].bytes_sent);
    region.set_bytes_received(region.bytes_received() + links[i].bytes_received);
    const auto ms = static_cast<std::uint64_t>((links[i].round_trip_us + 999) / 1000);
    if (ms > 0 && (region.round_trip_ms() == 0 || ms < region.round_trip_ms()))
      region.set_round_trip_ms(ms);
  }
  for (const auto& [name, status] : core.regions) {
    const auto found = others.find(name);
    if (found == others.end()) continue;
    found->second.set_lag_ms(static_cast<std::uint64_t>(status.lag_ms));
    if (status.full_transfer_in_ms.has_value())
      found->second.set_full_transfer_in_ms(
          static_cast<std::uint64_t>(*status.full_transfer_in_ms));
  }
  for (auto& [name, region] : others) *out.add_regions() = std::move(region);
}

}  // namespace

void StatusReport::collect(const std::function<void(MakeStatus)>& done) const {
  using Statuses = std::vector<CoreStatus>;
  const auto gather = std::make_shared<Gather<Statuses>>(
      parts_.shards.all().size(), [this, done](Statuses all, const v1::Failure&) {
        done([this, statuses = std::move(all)] { return make(statuses); });
      });
  for (const auto& shard : parts_.shards.all())
    shard->inspect([gather](const CoreStatus& status) {
      gather->add([&](Statuses& all) { all.push_back(status); });
    });
}

v1::StatusResponse StatusReport::make(const std::vector<CoreStatus>& statuses) const {
  v1::StatusResponse out;
  out.set_cluster(parts_.cluster);
  out.set_id(parts_.id);
  out.set_version(program_version());
  out.set_commit(program_commit());
  if (parts_.redis_address) out.set_redis_address(parts_.redis_address());
  out.set_incarnation(parts_.incarnation);
  out.set_uptime_ms(static_cast<std::uint64_t>(elapsed_us(parts_.started, monotonic_now()) / 1000));
  const Ring now(parts_.ring);  // one version
  out.set_partitions_total(now.held_partitions());
  out.set_n(now.n());
  out.set_cluster_version(now.version());
  out.set_partitions_moving(now.topology().moves.size());
  out.set_cannot_rejoin(parts_.can_rejoin(now) ? 0 : 1);
  out.set_disk_bytes(parts_.engine.disk_bytes());
  out.set_disk_format(parts_.disk_format());
  out.set_write_stall_ms(parts_.write_stall_ms());
  out.set_disk_free_bytes(free_bytes(parts_.data_dir));
  out.set_memory_bytes(resident_bytes());
  describe_memory(parts_.memory, &out);
  out.set_cpu_ms(cpu_ms());
  parts_.authorizer.fill(&out);
  describe_tls(parts_.tls, &out);
  describe_scripts(out.mutable_scripts());
  const CoreStatus core = sum_of(statuses);
  to_proto(core, &out);
  // The status and the metrics also reach those who may not read these keys.
  if (out.login_required() || out.users_unknown())
    for (v1::StatusResponse::FullKey& full : *out.mutable_full_keys()) full.clear_key();
  to_proto(parts_.operations.merge_counters(), out.mutable_merges());
  to_proto(parts_.meter, out.mutable_requests());
  for (const std::uint64_t count : parts_.operations.batched())
    out.mutable_requests()->add_batched(count);
  if (parts_.redis_commands) out.mutable_requests()->add_redis(parts_.redis_commands());
  add_members(now, core, out);
  add_regions(now, core, links(), out);
  return out;
}

void StatusReport::add_members(const Ring& now, const CoreStatus& core,
                               v1::StatusResponse& out) const {
  const std::vector<Link> all_links = links();
  for (std::size_t i = 0; i < all_links.size(); ++i) {
    const Member* const known = now.member(NodeIndex{static_cast<std::uint16_t>(i)});
    if (known == nullptr) continue;
    auto* member = out.add_members();
    member->set_id(known->id);
    member->set_client_address(parts_.client_address_of(known->id));
    member->set_zone(known->zone);
    member->set_region(known->region);
    if (known->id == parts_.id) {
      out.set_region(known->region);
      continue;
    }
    auto* peer = out.add_peers();
    peer->set_id(known->id);
    peer->set_alive(all_links[i].is_alive);
    peer->set_tls(all_links[i].is_tls);
    peer->set_unreachable_ms(static_cast<std::uint64_t>(all_links[i].unreachable_ms));
    if (all_links[i].clock_skew_ms.has_value())
      peer->set_clock_skew_ms(*all_links[i].clock_skew_ms);
    if (i < core.peers.size()) to_proto(core.peers[i], peer);
  }
}

v1::Activity StatusReport::activity() const {
  v1::StatusResponse::Requests requests;
  to_proto(parts_.meter, &requests);
  v1::Activity out;
  out.mutable_reads()->Swap(requests.mutable_reads());
  out.mutable_writes()->Swap(requests.mutable_writes());
  for (const std::uint64_t count : parts_.operations.batched()) out.add_batched(count);
  if (parts_.redis_latencies)
    for (const std::uint64_t count : parts_.redis_latencies()) out.add_redis(count);
  return out;
}

}  // namespace kv
