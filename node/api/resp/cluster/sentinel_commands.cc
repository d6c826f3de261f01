// SENTINEL and ROLE: how clients find "the master" (primaries.h), and check what they have found.
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/resp/client.h"
#include "node/api/resp/resp.h"

namespace kv {
namespace {

RedisReply described(const std::string& name, const Primaries::Node& node, const char* role) {
  return map_reply("name", name, "ip", node.host, "port", absl::StrCat(node.port), "runid",
                   node.id(), "flags",
                   node.is_reachable ? role : absl::StrCat("s_down,", role, ",disconnected"));
}

RedisReply other_sentinels(const Primaries& primaries) {
  RedisReply all = array_reply();
  for (const Primaries::Node& node : primaries.near())
    if (!node.is_self) all.items.push_back(described(node.id(), node, "sentinel"));
  return all;
}

RedisReply described_master(const Primaries& primaries, const std::string& name,
                            const Primaries::Node& primary) {
  RedisReply fields = described(name, primary, "master");
  const RedisReply more = map_reply("quorum", "1", "num-slaves", "0", "num-other-sentinels",
                                    absl::StrCat(other_sentinels(primaries).items.size()));
  fields.items.insert(fields.items.end(), more.items.begin(), more.items.end());
  return fields;
}

}  // namespace

// Every node takes writes, so each is a master, unless clients insist on a single one.
Task<Primaries::Node> RedisClient::shown_master() const {
  return Task<Primaries::Node>([this](const Task<Primaries::Node>::Done& done) {
    if (access_.mode == RedisMode::kStandalone) return done({.is_self = true});
    // Sentinel names the primary of database 0, also to clients that then select another one.
    access_.primaries.find(calls_, 0, done);
  });
}

void RedisClient::role(const Args&, const Done& done) {
  shown_master().start([done](const Primaries::Node& master) {
    done(master.is_self ? array_reply("master", 0, array_reply())
                        : array_reply("slave", master.host, master.port, "connected", 0));
  });
}

std::string RedisClient::replication_section(const Primaries::Node& master) const {
  std::string lines =
      master.is_self
          ? "role:master\r\n"
          : absl::StrCat("role:slave\r\nmaster_host:", master.host, "\r\nmaster_port:", master.port,
                         "\r\nmaster_link_status:up\r\nslave_read_only:0\r\n");
  lines += "connected_slaves:0\r\n";
  const Ring now(access_.nodes.ring);  // one version
  const auto& pins = now.topology().pins;
  if (const auto pin = pins.find(redis_database(database_)); pin != pins.end())
    absl::StrAppend(&lines, "pinned_to:", pin->second.region, "\r\n");
  return lines;
}

void RedisClient::sentinel(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  Primaries& primaries = access_.primaries;
  if (what == "SLAVES" || what == "REPLICAS") return done(array_reply());
  if (what == "SENTINELS") return done(other_sentinels(primaries));
  if (what == "MYID") return done(RedisReply::of(primaries.self().id()));
  const bool is_address = what == "GET-MASTER-ADDR-BY-NAME" && args.size() == 3;
  const bool is_one = what == "MASTER" && args.size() == 3;
  if (!is_address && !is_one && what != "MASTERS")
    return done(no_such_subcommand(
        args, {"GET-MASTER-ADDR-BY-NAME", "MASTER", "MASTERS", "MYID", "REPLICAS", "SENTINELS"}));
  const std::string name = args.size() == 3 ? args[2] : Primaries::kUsualName;
  primaries.note_name(name);
  const int database = access_.mode == RedisMode::kStandalone ? database_ : 0;  // as ROLE does
  primaries.find(calls_, database, [=, &primaries](const Primaries::Node& primary) {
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
