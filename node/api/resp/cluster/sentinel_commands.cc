// SENTINEL and ROLE: how clients find "the master" (primary_finder.h), and check what they have found.
#include "node/api/resp/cluster/sentinel_commands.h"

#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/calls.h"
#include "node/api/resp/cluster/slot_checks.h"
#include "node/api/resp/commands/handlers.h"
#include "node/api/resp/commands/unknown_commands.h"
#include "node/api/resp/resp.h"
#include "node/redis/table/arguments.h"

namespace kv {
namespace {

using Args = redis::Args;
using Done = RedisCalls::Done;

RedisReply described(const std::string& name, const PrimaryFinder::Node& node, const char* role) {
  return map_reply("name", name, "ip", node.host, "port", absl::StrCat(node.port), "runid",
                   node.id(), "flags",
                   node.is_reachable ? role : absl::StrCat("s_down,", role, ",disconnected"));
}

RedisReply other_sentinels(const PrimaryFinder& primaries) {
  RedisReply all = array_reply();
  for (const PrimaryFinder::Node& node : primaries.near())
    if (!node.is_self) all.items.push_back(described(node.id(), node, "sentinel"));
  return all;
}

RedisReply described_master(const PrimaryFinder& primaries, const std::string& name,
                            const PrimaryFinder::Node& primary) {
  RedisReply fields = described(name, primary, "master");
  const RedisReply more = map_reply("quorum", "1", "num-slaves", "0", "num-other-sentinels",
                                    absl::StrCat(other_sentinels(primaries).items.size()));
  fields.items.insert(fields.items.end(), more.items.begin(), more.items.end());
  return fields;
}

// Sentinel names the primary of database 0, also to clients that then select another one.
Task<PrimaryFinder::Node> primary_of_first_database(RedisClient& client) {
  return Task<PrimaryFinder::Node>([&client](const Task<PrimaryFinder::Node>::Done& done) {
    client.access().primaries.find(client.calls(), 0, done);
  });
}

}  // namespace

Task<PrimaryFinder::Node> reported_master(RedisClient& client) {
  const bool has_slots = co_await sees_slot_owners(client);
  if (has_slots || client.mode() == RedisMode::kStandalone)
    co_return PrimaryFinder::Node{.is_self = true};
  co_return co_await primary_of_first_database(client);
}

void handle_role(RedisClient& client, const Args&, const Done& done) {
  reported_master(client).start([done](const PrimaryFinder::Node& master) {
    done(master.is_self ? array_reply("master", 0, array_reply())
                        : array_reply("slave", master.host, master.port, "connected", 0));
  });
}

void handle_sentinel(RedisClient& client, const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  PrimaryFinder& primaries = client.access().primaries;
  if (what == "SLAVES" || what == "REPLICAS") return done(array_reply());
  if (what == "SENTINELS") return done(other_sentinels(primaries));
  if (what == "MYID") return done(RedisReply::of(primaries.self().id()));
  const bool is_address = what == "GET-MASTER-ADDR-BY-NAME" && args.size() == 3;
  const bool is_one = what == "MASTER" && args.size() == 3;
  if (!is_address && !is_one && what != "MASTERS")
    return done(no_such_subcommand(
        args, {"GET-MASTER-ADDR-BY-NAME", "MASTER", "MASTERS", "MYID", "REPLICAS", "SENTINELS"}));
  const std::string name = args.size() == 3 ? args[2] : PrimaryFinder::kUsualName;
  primaries.note_name(name);
  const int database =
      client.mode() == RedisMode::kStandalone ? client.database().number() : 0;  // as ROLE does
  primaries.find(client.calls(), database, [=, &primaries](const PrimaryFinder::Node& primary) {
    if (primary.host.empty()) return done(is_address ? RedisReply{} : array_reply());
    if (is_address) return done(array_reply(primary.host, absl::StrCat(primary.port)));
    if (is_one) return done(described_master(primaries, name, primary));
    RedisReply all = array_reply();
    for (const std::string& each : primaries.listed_names())
      all.items.push_back(described_master(primaries, each, primary));
    done(std::move(all));
  });
}

}  // namespace kv
