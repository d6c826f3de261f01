#include <absl/strings/str_cat.h>
#include <absl/strings/str_join.h>

#include <algorithm>
#include <map>
#include <utility>

#include "client/cli/commands/cluster/health.h"
#include "client/cli/commands/cluster/status_regions.h"
#include "client/cli/commands/command.h"
#include "client/cli/commands/io/output.h"
#include "client/cli/commands/users/openness.h"
#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

// Another region stands in for its nodes, except for those that are in trouble by themselves.
std::vector<client::NodeReport::Peer> shown_peers(const client::NodeReport& report) {
  std::vector<client::NodeReport::Peer> shown;
  for (const client::NodeReport::Peer& peer : report.peers)
    if (!is_far(report, peer)) shown.push_back(peer);
  for (const client::NodeReport::Region& region : report.regions) {
    shown.push_back({.id = region.name, .alive = region.nodes_alive > 0});
    if (region.nodes_alive == 0) continue;
    for (const client::NodeReport::Peer& peer : report.peers)
      if ((!peer.alive || peer.transfers_owed > 0) && region_of(report, peer.id) == region.name)
        shown.push_back(
            {.id = peer.id, .alive = peer.alive, .transfers_owed = peer.transfers_owed});
  }
  return shown;
}

// "n2 ok; n3 unreachable, lags by 5,003 writes for 12.4 s". Of many peers, those that are well are only counted.
std::string peers_text(const std::vector<client::NodeReport::Peer>& peers) {
  constexpr std::size_t kFew = 10;
  std::vector<std::string> texts;
  std::size_t left_out = 0;
  std::size_t unreachable = 0;
  for (const client::NodeReport::Peer& peer : peers) {
    const bool is_well = peer.alive && peer.debt_dots == 0 && peer.transfers_owed == 0;
    if (peers.size() > kFew && (is_well || texts.size() >= kFew)) {
      ++left_out;
      unreachable += peer.alive ? 0U : 1U;
      continue;
    }
    std::string text = absl::StrCat(peer.id, peer.alive ? " ok" : " unreachable");
    if (peer.debt_dots > 0) {
      absl::StrAppend(&text, ", lags by ", with_commas(peer.debt_dots),
                      peer.debt_dots == 1 ? " write for " : " writes for ",
                      human_duration(std::chrono::milliseconds(peer.debt_age_ms)));
    }
    if (peer.transfers_owed > 0)
      absl::StrAppend(&text, " and needs full transfers of ", with_commas(peer.transfers_owed),
                      " partitions");
    texts.push_back(std::move(text));
  }
  if (unreachable > 0)
    texts.push_back(absl::StrCat(left_out, " more, ", unreachable, " of them unreachable"));
  else if (left_out > 0)
    texts.push_back(absl::StrCat(left_out, " more ok"));
  return texts.empty() ? "-" : absl::StrJoin(texts, "; ");
}

// "256/256 (2 damaged, 3 filling)"
std::string partitions_text(const client::NodeReport& report) {
  std::vector<std::string> unfit;
  // The catalog is among the replicas, and is none of the partitions.
  const auto name = [&](std::uint64_t replicas, const char* state) {
    const std::uint64_t most = std::max<std::uint64_t>(report.partitions, 1);
    if (replicas > 0) unfit.push_back(absl::StrCat(std::min(replicas, most), state));
  };
  name(report.replicas_unfit - report.replicas_filling, " corrupt");
  name(report.replicas_filling, " bootstrapping");
  const std::string all = absl::StrCat(report.partitions, "/", report.partitions_total);
  return unfit.empty() ? all : absl::StrCat(all, " (", absl::StrJoin(unfit, ", "), ")");
}

// "v9 (12 moving)"
std::string cluster_text(const client::NodeReport& report) {
  if (report.cluster_version == 0) return "-";
  std::string text = absl::StrCat("v", report.cluster_version);
  if (report.partitions_moving > 0)
    absl::StrAppend(&text, " (", report.partitions_moving, " moving)");
  return text;
}

// "0.3.0 (1a2b3c4)"
std::string version_text(const client::NodeReport& report) {
  if (report.version.empty()) return "-";
  if (report.commit.empty()) return report.version;
  return absl::StrCat(report.version, " (", report.commit, ")");
}

std::vector<std::string> status_row(const client::NodeStatus& node) {
  const std::string id = node.id.empty() ? "?" : node.id;
  if (!node.report.has_value()) return {id, node.address, "unreachable"};
  const client::NodeReport& report = *node.report;
  return {id,
          node.address,
          report.skewed ? "skewed" : "alive",
          with_commas(report.keys),
          with_commas(owed(report)),
          absl::StrCat(report.clock_skew_ms, " ms"),
          human_bytes(report.disk_bytes),
          human_bytes(report.memory_bytes),
          with_commas(report.dot_log_entries),
          with_commas(report.markers),
          partitions_text(report),
          cluster_text(report),
          version_text(report),
          peers_text(shown_peers(report))};
}

std::string status_table(const std::vector<client::NodeStatus>& nodes, const Console& console) {
  std::map<std::string, std::string> regions = regions_by_node(nodes);
  const bool has_regions = !regions.empty();
  const auto with_region = [&](const std::string& region, std::vector<std::string> row) {
    if (has_regions) row.insert(row.begin(), region.empty() ? "-" : region);
    return row;
  };
  Table table(with_region(
      "REGION", {"NODE", "ADDRESS", "STATE", "KEYS", "LAG", "SKEW", "DISK", "MEMORY", "DOT LOG",
                 "TOMBSTONES", "PARTITIONS", "CLUSTER", "VERSION", "PEERS"}));
  std::multimap<std::string, const client::NodeStatus*> by_region;
  for (const client::NodeStatus& node : nodes) by_region.emplace(regions[node.id], &node);
  for (const auto& [region, node] : by_region) table.add(with_region(region, status_row(*node)));
  if (console.out_is_terminal)
    table.fit(console.width, {"PEERS", "TOMBSTONES", "DOT LOG", "CLUSTER", "PARTITIONS", "VERSION",
                              "SKEW", "MEMORY", "DISK", "LAG"});
  return table.take();
}

class Status : public ClientCommand {
 public:
  void declare(Flags&) override {}

  ExitCode ask(const Options& options, client::Client& client, Console& console) override {
    const std::vector<client::NodeStatus> nodes = client.status(options.timeout);
    const bool any = std::any_of(nodes.begin(), nodes.end(),
                                 [](const auto& node) { return node.report.has_value(); });
    if (!any) {
      std::vector<std::string> reasons;
      reasons.reserve(nodes.size());
      for (const client::NodeStatus& node : nodes) {
        if (node.refusal.has_value()) return report(*node.refusal, false, options.output, console);
        reasons.push_back(node.failure);
      }
      const client::Failure failure{
          .code = absl::StatusCode::kUnavailable,
          .message = absl::StrCat("no node could be reached: ", absl::StrJoin(reasons, "; ")),
          .reached = false};
      return report(failure, false, options.output, console);
    }
    for (const client::NodeStatus& node : nodes)
      if (node.report.has_value() && node.report->merges.broken > 0)
        console.err << absl::StrCat("kv: ", node.id, ": a merge function has broken a law ",
                                    node.report->merges.broken,
                                    " times, and siblings were shown; see the node's log\n");
    for (const client::NodeStatus& node : nodes)
      if (node.report.has_value() && node.report->scrub.different > 0)
        console.err << absl::StrCat("kv: ", node.id, ": scrub has found ",
                                    node.report->scrub.different,
                                    " keys in which replicas differed, and repaired ",
                                    node.report->scrub.mended, " here; see the node's log\n");
    if (options.output == OutputFormat::kJson) {
      Json json = status_json(nodes);
      add_regions(nodes, json);
      console.out << to_line(json);
    } else {
      console.out << health_line(nodes, client, options.timeout) << status_table(nodes, console)
                  << links_table(nodes);
    }
    console.out.flush();
    if (options.output != OutputFormat::kJson)
      for (const auto& lines : {rejoin_warnings(nodes), openness(nodes)})
        for (const std::string& line : lines) console.err << remark_line(line, options.output);
    return finish_output(kOk, options.output, console);
  }
};

}  // namespace

CommandEntry status_command() {
  constexpr const char* kHelp = R"help(
Asks the endpoints, and every member of the cluster that they name. Exit code 0
if at least one answers, 3 if none does, 4 if authentication fails.

The first line says how the cluster is. On a narrow terminal the table has fewer
columns. Standard error says whether the cluster is open to everybody, and names
each node that would not find it again after the loss of its disk.

  KEYS        of all buckets; each element or field counts as one
  LAG         replication lag: writes that other nodes are not known to have.
              While clients write, there are always some
  SKEW        the node's clock minus the majority's
  DOT LOG     writes that are logged for other nodes
  TOMBSTONES  deletes that some replica may not have on disk yet
  PARTITIONS  parts of the keys that the node holds, of all
  CLUSTER     version of the list of nodes; see kv cluster --help
  VERSION     of the node's program, and the commit from which it was built
  PEERS       the other nodes as this one sees them, and the lag of each

With regions, LAG and PEERS count the node's own region. A second table has a
row for each direction of each link:

  REACHES        nodes of TO that FROM reaches, of all
  LAG            age of the oldest write not yet replicated to TO
  ROUND TRIP     between the nearest nodes
  SENT, RECEIVED compressed bytes, since the nodes of FROM started
  FULL TRANSFER  when TO would need one if it stayed away, at the recent rate
                 of writes

With -o json one object: nodes[], each with
  id, address, state ("alive", "skewed" or "unreachable"), keys
  version, commit      of the node's program; "" if it is too old to say
  clock_skew_ms        its clock minus the majority's. Beyond the limit the node
                       is skewed: until its clock is set, it uses the majority's
                       time, and leaves writes of policy lww to other nodes
  disk_bytes, memory_bytes, disk_free_bytes (of the data's file system), cpu_ms
  write_stall_ms       how long RocksDB has delayed writes, in total
  disk_format          of its data directory (see kv cluster upgrade)
  key_cache_bytes, max_key_cache_bytes
                       recently used keys in memory, with their indexes
  stored_indexes, stored_index_resets
                       large Redis collections with an index on disk, and how
                       often an error has made a replica rebuild them
  pending_requests     requests of clients in progress
  queued_requests, queued_bytes
                       requests that wait; beyond the limits new ones are
                       rejected
  dot_log_entries, max_dot_log_entries
                       beyond the limit the node stops logging for a replica
                       that is disconnected, and sends it full transfers later
  markers              tombstones that some replica may not have on disk yet
  replicas_unfit, replicas_filling, replicas_discarded
                       replicas that are not in sync, and serve no reads; those
                       of them that are bootstrapping; and those discarded as
                       corrupt so far
  waiting_command_bytes, staged_repair_bytes, replicas_installing
                       Redis writes that wait for others, in memory and on disk,
                       and replicas that are applying the latter
  rolled_back_writes   unacknowledged Redis writes dropped after a failover
  partitions, anti_entropy
  cluster_version, partitions_moving
                       of the cluster's nodes (see kv cluster), and partitions
                       that are on their way to other replicas
  membership_waiting   1 while it cannot vote on changes of the members, because
                       it started empty or from a copy
  cannot_rejoin        1 if its configuration names no other member, and it has
                       neither --join nor expect_data
  redis_homes          partitions of Redis data for which it is the primary
  reads                gets for which other nodes were asked: hedges and spares
                       sent to one more replica, versions sent to repair those
                       behind
  merges               for buckets of policy custom: keys merged, puts rejected
                       by the function, and how often a function broke a law
  scrub                bytes compared with other replicas, ranges skipped
                       because they were being written, keys in which replicas
                       with the same writes differed, those repaired here, and
                       complete passes
  login_required, users, users_unknown
                       a node that cannot know the users rejects all clients
  tls, tls_required, certificate_expires_ms (from now), connections (by port)
  access               failed authentications, rejected requests, and anonymous
                       requests
  scripts              Lua scripts that met the limit of time or memory, and
                       lines of redis.log that were left out
  strict               operations on strict keys that it coordinated
  peers[]              id, alive, tls, unreachable_ms, debt_dots, debt_age_ms,
                       transfers_owed (partitions that the peer will get as a
                       whole)
  region, regions[]    only with regions: its own, and the others as it sees
                       them: name, nodes, nodes_alive, lag_ms, round_trip_ms,
                       bytes_sent, bytes_received, full_transfer_in_ms
With regions the object also has regions[], each with name, nodes[] and links[]:
the rows of the second table, with the fields of a node's regions[].
)help";
  return {"status", "Show the nodes and their replication lag", kHelp, make_command<Status>};
}

}  // namespace kv::cli
