#include "client/cli/commands/cluster/status_regions.h"

#include <absl/strings/str_cat.h>
#include <absl/strings/str_format.h>

#include <algorithm>
#include <chrono>

#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

// The worst lag and the shortest way count; bytes add up.
void add_view(const client::NodeReport::Region& view, client::NodeReport::Region& link) {
  link.name = view.name;
  link.nodes = std::max(link.nodes, view.nodes);
  link.nodes_alive = std::max(link.nodes_alive, view.nodes_alive);
  link.lag_ms = std::max(link.lag_ms, view.lag_ms);
  if (view.round_trip_ms > 0 &&
      (link.round_trip_ms == 0 || view.round_trip_ms < link.round_trip_ms))
    link.round_trip_ms = view.round_trip_ms;
  link.bytes_sent += view.bytes_sent;
  link.bytes_received += view.bytes_received;
  if (view.full_transfer_in_ms.has_value())
    link.full_transfer_in_ms =
        std::min(*view.full_transfer_in_ms, link.full_transfer_in_ms.value_or(UINT64_MAX));
}

std::string full_transfer_text(const client::NodeReport::Region& link) {
  constexpr std::uint64_t kDayMs = 86'400'000;
  if (!link.full_transfer_in_ms.has_value()) return "-";
  const std::uint64_t ms = *link.full_transfer_in_ms;
  if (ms == 0) return "needed";
  if (ms >= 2 * kDayMs) return absl::StrCat("in ", with_commas(ms / kDayMs), " days");
  return absl::StrCat("in ", human_duration(std::chrono::milliseconds(ms)));
}

Json link_json(const client::NodeReport::Region& link) {
  Json json = {{"name", link.name},
               {"nodes", link.nodes},
               {"nodes_alive", link.nodes_alive},
               {"lag_ms", link.lag_ms},
               {"round_trip_ms", link.round_trip_ms},
               {"bytes_sent", link.bytes_sent},
               {"bytes_received", link.bytes_received}};
  if (link.full_transfer_in_ms.has_value()) json["full_transfer_in_ms"] = *link.full_transfer_in_ms;
  return json;
}

}  // namespace

std::string region_of(const client::NodeReport& report, const std::string& id) {
  const auto member = std::ranges::find(report.members, id, &client::NodeReport::Member::id);
  return member == report.members.end() ? "" : member->region;
}

bool is_far(const client::NodeReport& report, const client::NodeReport::Peer& peer) {
  return !report.regions.empty() && region_of(report, peer.id) != report.region;
}

std::map<std::string, std::string> regions_by_node(const std::vector<client::NodeStatus>& nodes) {
  std::map<std::string, std::string> regions;
  for (const client::NodeStatus& node : nodes) {
    if (!node.report.has_value()) continue;
    if (!node.report->region.empty()) regions[node.id] = node.report->region;
    for (const client::NodeReport::Member& member : node.report->members)
      if (!member.region.empty()) regions.try_emplace(member.id, member.region);
  }
  return regions;
}

RegionLinks links_of(const std::vector<client::NodeStatus>& nodes) {
  RegionLinks links;
  for (const client::NodeStatus& node : nodes)
    if (node.report.has_value())
      for (const client::NodeReport::Region& view : node.report->regions)
        add_view(view, links[{node.report->region, view.name}]);
  return links;
}

std::string links_table(const std::vector<client::NodeStatus>& nodes) {
  const RegionLinks links = links_of(nodes);
  if (links.empty()) return "";
  Table table({"FROM", "TO", "REACHES", "LAG", "ROUND TRIP", "SENT", "RECEIVED", "FULL TRANSFER"});
  for (const auto& [ends, link] : links)
    table.add({ends.first, ends.second, absl::StrCat(link.nodes_alive, "/", link.nodes),
               absl::StrFormat("%.1f s", static_cast<double>(link.lag_ms) / 1000),
               link.round_trip_ms == 0 ? "-" : absl::StrCat(link.round_trip_ms, " ms"),
               human_bytes(link.bytes_sent), human_bytes(link.bytes_received),
               full_transfer_text(link)});
  return absl::StrCat("\n", table.take());
}

void add_regions(const std::vector<client::NodeStatus>& nodes, Json& status) {
  const std::map<std::string, std::string> regions = regions_by_node(nodes);
  if (regions.empty()) return;
  std::map<std::string, Json> by_name;
  for (const auto& [id, name] : regions) {
    const Json empty = {{"name", name}, {"nodes", Json::array()}, {"links", Json::array()}};
    by_name.try_emplace(name, empty).first->second["nodes"].push_back(id);
  }
  for (const auto& [ends, link] : links_of(nodes))
    if (by_name.contains(ends.first)) by_name[ends.first]["links"].push_back(link_json(link));
  for (const auto& [name, region] : by_name) status["regions"].push_back(region);

  for (std::size_t i = 0; i < nodes.size(); ++i) {
    Json& node = status["nodes"][i];
    if (const auto found = regions.find(nodes[i].id); found != regions.end())
      node["region"] = found->second;
    if (!nodes[i].report.has_value()) continue;
    node["regions"] = Json::array();
    for (const client::NodeReport::Region& view : nodes[i].report->regions)
      node["regions"].push_back(link_json(view));
    for (Json& peer : node["peers"])
      peer["region"] = region_of(*nodes[i].report, peer["id"].get<std::string>());
  }
}

}  // namespace kv::cli
