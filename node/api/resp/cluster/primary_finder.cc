#include "node/api/resp/cluster/primary_finder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/peer/address.h"
#include "node/runtime/tls/sha1.h"

namespace kv {

std::string PrimaryFinder::Node::id() const { return sha1_of(name); }

void PrimaryFinder::start(Options options) {
  options_ = std::move(options);
  const MutexLock lock(mutex_);
  for (std::string& name : listed_names()) names_.insert(std::move(name));
}

// A sharded or strict database has no single primary. Its clients are sent where it would be, so that
// all nodes name the same one.
void PrimaryFinder::find(const RedisCalls& calls, int database,
                         std::function<void(const Node&)> done) {
  storage::Bucket bucket{PolicyKind::kRedis, redis_database(database)};
  bucket.layout = BucketLayout::kSingle;
  calls.find_primary(bucket, [this, database, done = std::move(done)](const RedisReply& name) {
    Node primary = name.is_error() || name.text.empty() ? self() : node(name.text);
    if (primary.host.empty()) primary = self();
    if (database == 0) announce(primary);
    done(primary);
  });
}

PrimaryFinder::Node PrimaryFinder::node(const std::string& name) const {
  Node found{.name = name, .is_self = name == options_.self};
  if (!options_.address_of) return found;
  if (const auto address = split_address(options_.address_of(found.is_self ? "" : name))) {
    found.host = address->host;
    found.port = redis::to_number(address->port).value_or(0);
  }
  return found;
}

std::vector<PrimaryFinder::Node> PrimaryFinder::near() const {
  const Ring now(ring_);  // one version
  const std::optional<NodeIndex> here = now.find(options_.self);
  std::vector<Node> all;
  for (const Member& member : now.topology().members) {
    const NodeIndex index = now.find(member.id).value();
    if (!here.has_value() || !now.is_member(index) || !now.is_near(*here, index)) continue;
    Node each = node(member.id);
    each.is_reachable = each.is_self || options_.is_reachable(member.id);
    if (!each.host.empty()) all.push_back(std::move(each));
  }
  return all;
}

std::vector<PrimaryFinder::Node> PrimaryFinder::masters() const {
  std::vector<Node> all = near();
  if (all.empty()) return {self()};
  // A node that was removed from the cluster has no links, and must still send its clients there.
  if (std::ranges::none_of(all, &Node::is_self))
    for (Node& each : all) each.is_reachable = true;
  return all;
}

std::vector<std::string> PrimaryFinder::listed_names() const {
  if (options_.master_name.empty() || options_.master_name == kUsualName) return {kUsualName};
  return {kUsualName, options_.master_name};
}

void PrimaryFinder::note_name(const std::string& name) {
  constexpr std::size_t kMostNames = 64;
  constexpr std::size_t kLongestName = 128;
  was_asked_ = true;
  // A space would shift the words of the message.
  if (name.empty() || name.size() > kLongestName || name.find(' ') != std::string::npos) return;
  const MutexLock lock(mutex_);
  if (names_.size() < kMostNames) names_.insert(name);
}

// A subscriber of * does not expect these messages, unless Sentinel is in use.
bool PrimaryFinder::is_watched() const {
  return pubsub_.subscribers(redis::kSwitchMasterChannel) > 0 ||
         (was_asked_ && pubsub_.count(PubSub::kPattern) > 0);
}

void PrimaryFinder::announce(const Node& primary) {
  const MutexLock lock(mutex_);
  const Node last = std::exchange(last_, primary);
  if (last.host.empty() || last.name == primary.name || !is_watched()) return;
  for (const std::string& name : names_)
    pubsub_.announce(
        redis::kSwitchMasterChannel,
        absl::StrCat(name, " ", last.host, " ", last.port, " ", primary.host, " ", primary.port));
}

}  // namespace kv
