// CLUSTER: for clients in cluster mode, the nodes of this region are one shard with all slots. Any
// node takes any key, so none is ever redirected.
#include <boost/crc.hpp>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/access.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/client.h"
#include "node/api/resp/cluster/primaries.h"
#include "node/api/resp/cluster/sentinel_commands.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/resp.h"
#include "node/redis/table/arguments.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

constexpr std::int64_t kSlots = 16384;
using ShardNodes = std::vector<Primaries::Node>;  // the master first

// Tools compare the whole text.
RedisReply cluster_is_off() {
  return RedisReply::error("ERR This instance has cluster support disabled");
}

std::int64_t slot_of(std::string_view key) {
  const std::size_t open = key.find('{');
  const std::size_t close = key.find('}', open);
  if (close != std::string_view::npos && close > open + 1)
    key = key.substr(open + 1, close - open - 1);
  boost::crc_xmodem_t crc;
  crc.process_bytes(key.data(), key.size());
  return static_cast<std::int64_t>(crc.checksum()) % kSlots;
}

RedisReply cluster_slots(const ShardNodes& nodes) {
  RedisReply range = array_reply(0, kSlots - 1);
  for (const Primaries::Node& node : nodes)
    if (node.is_reachable)
      range.items.push_back(array_reply(node.host, node.port, node.id(), map_reply()));
  return array_reply(std::move(range));
}

RedisReply cluster_shards(const ShardNodes& nodes) {
  RedisReply all = array_reply();
  for (const Primaries::Node& node : nodes)
    all.items.push_back(map_reply("id", node.id(), "port", node.port, "ip", node.host, "endpoint",
                                  node.host, "role", all.items.empty() ? "master" : "replica",
                                  "replication-offset", 0, "health",
                                  node.is_reachable ? "online" : "fail"));
  return array_reply(map_reply("slots", array_reply(0, kSlots - 1), "nodes", std::move(all)));
}

RedisReply cluster_nodes(const ShardNodes& nodes) {
  std::string lines;
  for (const Primaries::Node& node : nodes) {
    const bool is_master = lines.empty();
    absl::StrAppend(&lines, node.id(), " ", node.host, ":", node.port, "@0 ",
                    node.is_self ? "myself," : "", is_master ? "master" : "slave",
                    node.is_reachable ? " " : ",fail ", is_master ? "-" : nodes.front().id(),
                    " 0 0 1 ", node.is_reachable ? "connected" : "disconnected",
                    is_master ? absl::StrCat(" 0-", kSlots - 1) : "", "\n");
  }
  return verbatim(std::move(lines));
}

RedisReply cluster_info(const ShardNodes& nodes) {
  return verbatim(absl::StrCat(
      "cluster_state:ok\r\ncluster_slots_assigned:", kSlots, "\r\ncluster_slots_ok:", kSlots,
      "\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:", nodes.size(),
      "\r\ncluster_size:1\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\n"));
}

}  // namespace

void handle_asking(RedisClient& client, const Args&, const Done& done) {
  done(client.access().mode == RedisMode::kCluster ? RedisReply::ok() : cluster_is_off());
}

void handle_cluster(RedisClient& client, const Args& args, const Done& done) {
  RedisAccess& access = client.access();
  if (access.mode != RedisMode::kCluster) return done(cluster_is_off());
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "KEYSLOT" && args.size() == 3) return done(RedisReply::of(slot_of(args[2])));
  if (what == "MYID" && args.size() == 2) return done(RedisReply::of(access.primaries.self().id()));
  const auto show = what == "SLOTS"    ? cluster_slots
                    : what == "SHARDS" ? cluster_shards
                    : what == "NODES"  ? cluster_nodes
                    : what == "INFO"   ? cluster_info
                                       : nullptr;
  if (show == nullptr || args.size() != 2)
    return done(no_such_subcommand(args, {"INFO", "KEYSLOT", "MYID", "NODES", "SHARDS", "SLOTS"}));
  reported_master(client).start(
      [near = access.primaries.near(), show, done](const Primaries::Node& master) {
        ShardNodes nodes{master};
        for (const Primaries::Node& node : near)
          if (node.name != master.name) nodes.push_back(node);
        done(show(nodes));
      });
}

}  // namespace kv
