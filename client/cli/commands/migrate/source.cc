#include "client/cli/commands/migrate/source.h"

#include <absl/strings/str_cat.h>

namespace kv::cli::migrate {

Source::Source(const Endpoint& endpoint, DatabaseMap databases, const Dialogue& dialogue)
    : databases_(std::move(databases)) {
  Server& named = shards_.emplace_back(std::vector{endpoint}, std::nullopt, dialogue).server();
  const std::string info = named.ask({"INFO", "server"}).text;
  if (!info_field(info, "dunlin_version").empty())
    throw Fatal(
        kUsage,
        "the source is a node of Dunlin; copy a cluster with kv export --all and kv import");
  const std::string mode = info_field(info, "redis_mode") + info_field(info, "server_mode");
  if (mode == "sentinel")
    throw Fatal(kUsage, "the source is a Sentinel; name the primary that it watches");
  if (mode != "cluster") return;

  named.require({"CLUSTER", "NODES"});  // reports a missing permission
  const std::vector<ShardLocation> locations =
      parse_cluster_slots(named.require({"CLUSTER", "SLOTS"}), endpoint.address);
  SlotSet assigned;
  for (const ShardLocation& location : locations) assigned |= location.slots;
  if (!assigned.all())
    throw Fatal(
        kUnreachable,
        absl::StrCat(endpoint.address, " knows no master for the slots ", slot_ranges(~assigned),
                     ", so keys could be missed. Check the source with redis-cli --cluster check"));
  shards_.clear();
  for (const ShardLocation& location : locations) {
    std::vector<Endpoint> endpoints(location.addresses.size(), endpoint);
    for (std::size_t i = 0; i < endpoints.size(); ++i) endpoints[i].address = location.addresses[i];
    shards_.emplace_back(std::move(endpoints), location.slots, dialogue);
  }
  dialogue.say(absl::StrCat("the source is a Redis Cluster with ", shards_.size(),
                            shards_.size() == 1 ? " shard" : " shards"));
}

std::map<std::uint64_t, std::uint64_t> Source::all_key_counts() {
  std::map<std::uint64_t, std::uint64_t> counts;
  for (Shard& shard : shards_)
    for (const auto& [database, keys] : shard.server().key_counts()) counts[database] += keys;
  return counts;
}

std::map<std::uint64_t, std::uint64_t> Source::key_counts() {
  std::map<std::uint64_t, std::uint64_t> counts = all_key_counts();
  std::erase_if(counts,
                [this](const auto& each) { return !databases_.target_of(each.first).has_value(); });
  return counts;
}

std::optional<std::map<std::string, std::string>> Source::libraries() {
  std::map<std::string, std::string> all;
  for (Shard& shard : shards_) {
    auto own = shard.server().libraries();
    if (!own.has_value()) return std::nullopt;
    all.merge(*own);
  }
  return all;
}

std::set<std::string> Source::disputed_libraries() {
  std::map<std::string, std::string> all;
  std::set<std::string> disputed;
  for (Shard& shard : shards_) {
    const auto own = shard.server().libraries();
    if (!own.has_value()) continue;
    for (const auto& [name, code] : *own)
      if (all.emplace(name, code).first->second != code) disputed.insert(name);
  }
  return disputed;
}

// A master that is cut off looks idle, and only the others know that it has been replaced.
void Source::check_slots() {
  if (!shards_.front().is_in_cluster()) return;
  std::vector<ClusterView> views;
  views.reserve(shards_.size());
  for (Shard& shard : shards_) views.push_back(shard.view());
  for (const ClusterView& view : views)
    if (!view.is_master || view.masters != views.front().masters)
      throw Fatal(kUnreachable,
                  "the nodes of the source disagree about its masters, so do not switch yet. Run "
                  "it again when redis-cli --cluster check passes");
}

void Source::check_is_current() {
  check_slots();
  const Reply info = shards_.front().server().ask({"INFO", "replication"});
  if (info_field(info.text, "master_link_status") == "down")
    throw Fatal(kUnreachable,
                "the source is a replica that has lost its primary and may lack writes, so do not "
                "switch yet. Run it again when the replica has caught up");
}

}  // namespace kv::cli::migrate
