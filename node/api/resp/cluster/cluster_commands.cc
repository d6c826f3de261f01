// CLUSTER. If database 0 has slots, each node of this region is a master without replicas
// (slot_map.h). Otherwise the nodes are one shard with all slots, and no client is ever redirected.
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/access.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/cluster/primary_finder.h"
#include "node/api/resp/cluster/sentinel_commands.h"
#include "node/api/resp/cluster/slot_checks.h"
#include "node/api/resp/cluster/slot_map.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/resp.h"
#include "node/base/placement.h"
#include "node/redis/table/arguments.h"
#include "node/service/task.h"
#include "proto/shared/hash_slot.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

// The cluster as clients are shown it.
struct ShownCluster {
  std::vector<std::vector<PrimaryFinder::Node>> shards;  // Each begins with its master.
  std::vector<SlotMap::Range> ranges;                    // Their owners are indexes into `shards`.
  std::uint64_t epoch = 1;

  std::vector<SlotMap::Range> ranges_of(std::size_t shard) const {
    std::vector<SlotMap::Range> own = ranges;
    std::erase_if(own, [shard](const SlotMap::Range& range) { return range.owner != shard; });
    return own;
  }
};

ShownCluster shard_for_each_node(const SlotOwners& owners) {
  const std::shared_ptr<const SlotMap> map = owners.map();
  ShownCluster cluster{{}, map->ranges(), owners.epoch()};
  for (const PrimaryFinder::Node& node : map->nodes()) cluster.shards.emplace_back(1, node);
  return cluster;
}

ShownCluster one_shard(const PrimaryFinder& primaries, const PrimaryFinder::Node& master) {
  ShownCluster cluster;
  cluster.ranges.push_back({0, kHashSlots - 1, 0});
  std::vector<PrimaryFinder::Node>& nodes = cluster.shards.emplace_back(1, master);
  for (const PrimaryFinder::Node& node : primaries.near())
    if (node.name != master.name) nodes.push_back(node);
  return cluster;
}

Task<ShownCluster> shown_cluster(RedisClient& client) {
  const bool has_slots = co_await sees_slot_owners(client);
  if (has_slots) co_return shard_for_each_node(client.access().slot_owners);
  const PrimaryFinder::Node master = co_await reported_master(client);
  co_return one_shard(client.access().primaries, master);
}

// Tools compare the whole text.
RedisReply cluster_is_off() {
  return RedisReply::error("ERR This instance has cluster support disabled");
}

RedisReply cluster_slots(const ShownCluster& cluster) {
  RedisReply all = array_reply();
  for (const SlotMap::Range& range : cluster.ranges) {
    RedisReply& entry = all.items.emplace_back(array_reply(range.first, range.last));
    for (const PrimaryFinder::Node& node : cluster.shards[range.owner])
      if (node.is_reachable)
        entry.items.push_back(array_reply(node.host, node.port, node.id(), map_reply()));
  }
  return all;
}

RedisReply cluster_shards(const ShownCluster& cluster) {
  RedisReply all = array_reply();
  for (std::size_t shard = 0; shard < cluster.shards.size(); ++shard) {
    RedisReply slots = array_reply();
    for (const SlotMap::Range& range : cluster.ranges_of(shard))
      for (const std::int64_t slot : {range.first, range.last})
        slots.items.push_back(RedisReply::of(slot));
    RedisReply nodes = array_reply();
    for (const PrimaryFinder::Node& node : cluster.shards[shard])
      nodes.items.push_back(
          map_reply("id", node.id(), "port", node.port, "ip", node.host, "endpoint", node.host,
                    "role", nodes.items.empty() ? "master" : "replica", "replication-offset", 0,
                    "health", node.is_reachable ? "online" : "fail"));
    all.items.push_back(map_reply("slots", std::move(slots), "nodes", std::move(nodes)));
  }
  return all;
}

RedisReply cluster_nodes(const ShownCluster& cluster) {
  std::string lines;
  for (std::size_t shard = 0; shard < cluster.shards.size(); ++shard) {
    std::string slots;
    for (const SlotMap::Range& range : cluster.ranges_of(shard))
      absl::StrAppend(&slots, " ", range.first, "-", range.last);
    const PrimaryFinder::Node& master = cluster.shards[shard].front();
    for (const PrimaryFinder::Node& node : cluster.shards[shard]) {
      const bool is_master = &node == &master;
      absl::StrAppend(&lines, node.id(), " ", node.host, ":", node.port, "@0 ",
                      node.is_self ? "myself," : "", is_master ? "master" : "slave",
                      node.is_reachable ? " " : ",fail ", is_master ? "-" : master.id(), " 0 0 ",
                      cluster.epoch, " ", node.is_reachable ? "connected" : "disconnected",
                      is_master ? slots : "", "\n");
    }
  }
  return verbatim(std::move(lines));
}

RedisReply cluster_info(const ShownCluster& cluster) {
  std::size_t nodes = 0;
  std::size_t owners = 0;
  for (std::size_t shard = 0; shard < cluster.shards.size(); ++shard) {
    nodes += cluster.shards[shard].size();
    if (!cluster.ranges_of(shard).empty()) ++owners;
  }
  return verbatim(absl::StrCat(
      "cluster_state:ok\r\ncluster_slots_assigned:", kHashSlots,
      "\r\ncluster_slots_ok:", kHashSlots,
      "\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:", nodes,
      "\r\ncluster_size:", owners, "\r\ncluster_current_epoch:", cluster.epoch,
      "\r\ncluster_my_epoch:", cluster.epoch, "\r\n"));
}

// Lists up to `most` keys of a slot, or counts all of them if there is no `most`. Keys are not stored
// by slot, so this reads the names in the slot's partition.
Task<RedisReply> keys_in_slot(const RedisCalls& calls, storage::Bucket database, std::uint16_t slot,
                              std::optional<std::int64_t> most) {
  const std::uint32_t partition = KeyPlacement{slot, true}.among(calls.partitions(database));
  const std::int64_t limit = most.value_or(std::numeric_limits<std::int64_t>::max());
  RedisReply names = array_reply();
  std::int64_t count = 0;
  RedisCalls::KeyPage page;
  page.next.partition = partition;
  page.has_more = std::ranges::binary_search(calls.visible_partitions(database), partition);
  while (page.has_more && page.next.partition == partition && count < limit) {
    page = co_await calls.page_after(database, page);
    if (page.error.is_error()) co_return page.error;
    for (RedisCalls::Found& key : page.keys) {
      if (count == limit || hash_slot(key.name) != slot) continue;
      ++count;
      if (most.has_value()) names.items.push_back(RedisReply::of(std::move(key.name)));
    }
  }
  if (most.has_value()) co_return names;
  co_return RedisReply::of(count);
}

// CLUSTER COUNTKEYSINSLOT slot, and CLUSTER GETKEYSINSLOT slot count
void answer_keys_in_slot(RedisClient& client, const Args& args, const Done& done) {
  const bool lists = args.size() == 4;
  const std::optional<std::int64_t> slot = redis::to_number(args[2]);
  const std::optional<std::int64_t> most = lists ? redis::to_number(args[3]) : std::nullopt;
  if (!slot.has_value() || (lists && !most.has_value())) return done(redis::not_a_number());
  if (*slot < 0 || *slot >= kHashSlots || most.value_or(0) < 0)
    return done(
        RedisReply::error(lists ? "ERR Invalid slot or number of keys" : "ERR Invalid slot"));
  // The other subcommands are exempt from the rate limit, because libraries send them to connect.
  if (RedisReply error = client.login().check_rate(1); error.is_error())
    return done(std::move(error));
  client.database().open(done, [&client, number = static_cast<std::uint16_t>(*slot), most, done] {
    if (client.database().layout() != BucketLayout::kSlots)
      return done(RedisReply::error(
          "ERR this database was created without --slots, so list its keys with SCAN"));
    keys_in_slot(client.calls(), client.database().bucket(), number, most).start(done);
  });
}

bool reconfigures_cluster(std::string_view subcommand) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"ADDSLOTS", "ADDSLOTSRANGE", "BUMPEPOCH", "DELSLOTS", "DELSLOTSRANGE", "FAILOVER",
       "FLUSHSLOTS", "FORGET", "MEET", "REPLICATE", "RESET", "SET-CONFIG-EPOCH", "SETSLOT"});
  return std::ranges::find(kNames, subcommand) != kNames.end();
}

}  // namespace

void handle_asking(RedisClient& client, const Args&, const Done& done) {
  done(client.mode() == RedisMode::kCluster ? RedisReply::ok() : cluster_is_off());
}

void handle_cluster(RedisClient& client, const Args& args, const Done& done) {
  if (client.mode() != RedisMode::kCluster) return done(cluster_is_off());
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "KEYSLOT" && args.size() == 3)
    return done(RedisReply::of(std::int64_t{hash_slot(args[2])}));
  if (what == "MYID" && args.size() == 2)
    return done(RedisReply::of(client.access().primaries.self().id()));
  if ((what == "COUNTKEYSINSLOT" && args.size() == 3) ||
      (what == "GETKEYSINSLOT" && args.size() == 4))
    return answer_keys_in_slot(client, args, done);
  if (reconfigures_cluster(what))
    return done(RedisReply::error(absl::StrCat(
        "ERR CLUSTER ", what,
        " is not supported, because the nodes assign slots and fail over by themselves. Add or "
        "remove nodes with `kv cluster plan`")));
  const auto show = what == "SLOTS"    ? cluster_slots
                    : what == "SHARDS" ? cluster_shards
                    : what == "NODES"  ? cluster_nodes
                    : what == "INFO"   ? cluster_info
                                       : nullptr;
  if (show == nullptr || args.size() != 2)
    return done(no_such_subcommand(args, {"COUNTKEYSINSLOT", "GETKEYSINSLOT", "INFO", "KEYSLOT",
                                          "MYID", "NODES", "SHARDS", "SLOTS"}));
  shown_cluster(client).start([show, done](const ShownCluster& cluster) { done(show(cluster)); });
}

}  // namespace kv
