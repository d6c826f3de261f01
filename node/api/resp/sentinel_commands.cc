// SENTINEL: clients that know Redis Sentinel ask for the address of "the master", and ask again when they have lost it. It is the primary of
// their database in the region of the node that they ask, or the pinned one, so none of their writes is passed on.
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "node/api/peer/address.h"
#include "node/api/resp/client.h"
#include "node/base/limits.h"
#include "node/redis/grant.h"

namespace kv {
namespace {

using Kind = RedisReply::Kind;

RedisReply described(const std::string& name, const HostPort& address) {
  std::vector<std::string> fields{
      "name",   name,     "ip", address.host, "port", address.port,          "runid", "", "flags",
      "master", "quorum", "1",  "num-slaves", "0",    "num-other-sentinels", "0"};
  return RedisReply::texts(Kind::kMap, std::move(fields));
}

}  // namespace

// Clients check the node that they were sent to. Every node takes writes, so each is a master.
void RedisClient::role(const Args&, const Done& done) {
  done(RedisReply::list(Kind::kArray, {RedisReply::of("master"), RedisReply::of(0),
                                       RedisReply::list(Kind::kArray, {})}));
}

std::string RedisClient::replication_section() const {
  std::string lines = "role:master\r\nconnected_slaves:0\r\n";
  const Ring now(access_.nodes.ring);  // one version
  const auto& pins = now.topology().pins;
  if (const auto pin = pins.find(redis_database(database_)); pin != pins.end())
    absl::StrAppend(&lines, "pinned_to:", pin->second.region, "\r\n");
  return lines;
}

void RedisClient::sentinel(const Args& args, const Done& done) {
  const std::string what = absl::AsciiStrToUpper(args[1]);
  if (what == "SENTINELS" || what == "SLAVES" || what == "REPLICAS")
    return done(RedisReply::list(Kind::kArray, {}));
  const bool is_address = what == "GET-MASTER-ADDR-BY-NAME" && args.size() == 3;
  const bool is_one = what == "MASTER" && args.size() == 3;
  if (!is_address && !is_one && what != "MASTERS")
    return done(RedisReply::error(absl::StrCat("ERR unknown subcommand '", args[1],
                                               "' or wrong number of arguments for SENTINEL")));
  const std::string name = args.size() == 3 ? args[2] : "mymaster";
  const auto answer = [this, is_address, is_one, name, done](const RedisReply& primary) {
    const auto address_of = [this](const std::string& node) {
      return split_address(access_.address_of ? access_.address_of(node) : "");
    };
    auto address = address_of(primary.is_error() ? "" : primary.text);
    if (!address.has_value()) address = address_of("");  // any node takes any command
    if (!address.has_value())
      return done(is_address ? RedisReply{} : RedisReply::list(Kind::kArray, {}));
    if (is_address) return done(RedisReply::texts(Kind::kArray, {address->host, address->port}));
    RedisReply master = described(name, *address);
    done(is_one ? std::move(master) : RedisReply::list(Kind::kArray, {std::move(master)}));
  };
  // Clients select no database before they ask, and their user may have rights only in another one.
  if (login_->grant(redis_database(database_)) == redis::kGrantOfNothing) return answer({});
  // Without a majority the database cannot be looked up, but the client may want another one.
  with_database(answer, [this, answer] {
    // The primary of a spread database is another one for each key.
    if (!is_single_partition_) return answer({});
    calls_.find_primary(database(), answer);
  });
}

}  // namespace kv
