// Messages, links, and the lives of nodes: everything that a fault can touch.
#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/simulation.h"
#include "node/core/testing/cluster.h"
#include "node/messages/message_codec.h"
#include "node/ring/recovery.h"
#include "node/ring/topology_codec.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kMaxNewsDelayUs =
    20'000;  // until the loss of a connection, or a new one, is noticed
constexpr std::size_t kOldMessages = 64;
constexpr std::int64_t kMaxUnclogUs = 50'000;

std::vector<std::string> ids_of(const Ring& ring) {
  std::vector<std::string> ids;
  for (const RingNode& node : ring.nodes()) ids.push_back(node.id);
  return ids;
}

}  // namespace

// ---- Messages -------------------------------------------------------------------------------------------------------

void Cluster::transmit(std::size_t from, const Envelope& envelope) {
  std::string bytes = encode_message(envelope.message);
  const bool is_tied = is_routed(envelope.message);  // to its connection
  for (auto to = envelope.to.begin(); to + 1 != envelope.to.end(); ++to)
    transmit(from, to->value, bytes, is_tied);
  transmit(from, envelope.to.back().value, std::move(bytes), is_tied);
}

void Cluster::transmit(std::size_t from, std::size_t to, std::string bytes, bool is_tied) {
  if (from == to) {
    at(after_us(now_, 1),
       [this, from, bytes = std::move(bytes), incarnation = nodes_[from].incarnation] {
         if (nodes_[from].incarnation != incarnation) return;
         auto message = decode_message(bytes).value();
         const std::size_t shard = message.partition.value % nodes_[from].shards.size();
         deliver(from, shard, FromPeer{index_of(from), std::move(message)});
       });
    return;
  }
  ++messages_sent_;
  bytes_sent_ += bytes.size();
  note(bytes);
  Direction& way = direction(from, to);
  if (!link(from, to).connected || way.is_blocked) return;
  if (way.is_clogged || (way.holds && way.holds(decode_message(bytes).value())))
    return way.held.push_back(std::move(bytes));
  const LinkFaults& faults = way.faults;
  if (faults.lost_permille > 0 && network_.below(1000) < faults.lost_permille) return;
  const bool is_plain = faults.repeated_permille == 0 && faults.replayed_permille == 0;
  if (is_plain) return arrive_later(from, to, std::move(bytes));
  arrive_later(from, to, bytes);
  if (faults.repeated_permille > 0 && network_.below(1000) < faults.repeated_permille)
    arrive_later(from, to, bytes);
  if (faults.replayed_permille > 0 && !is_tied) maybe_replay(from, to, bytes);
}

void Cluster::maybe_replay(std::size_t from, std::size_t to, const std::string& bytes) {
  std::vector<std::string>& old = direction(from, to).old;
  if (!old.empty() && network_.below(1000) < direction(from, to).faults.replayed_permille)
    arrive_later(from, to, old[network_.below(old.size())]);
  if (network_.below(4) == 0) old.push_back(bytes);
  if (old.size() > kOldMessages)
    old.erase(old.begin() + static_cast<long>(network_.below(kOldMessages)));
}

void Cluster::arrive_later(std::size_t from, std::size_t to, std::string bytes) {
  Direction& way = direction(from, to);
  Instant when = after_us(cross(from, to, bytes.size()),
                          network_.between(way.faults.min_delay_us, way.faults.max_delay_us));
  if (!way.faults.reordered) when = std::max(when, way.arrived);
  way.arrived = std::max(way.arrived, when);
  arrive_at(when, from, to, std::move(bytes));
}

// It is lost if its connection breaks before.
void Cluster::arrive_at(Instant when, std::size_t from, std::size_t to, std::string bytes) {
  at(when, Arrival{from, to, link(from, to).connection, std::move(bytes)});
}

void Cluster::happen(const Arrival& arrival) {
  const auto& [from, to, connection, bytes] = arrival;
  if (!link(from, to).connected || link(from, to).connection != connection) return;
  auto message = decode_message(bytes);
  KV_CHECK(message.ok() && partition_of_message(bytes).value() == message->partition,
           "what a core says can be read");
  const std::size_t shard = message->partition.value % nodes_[to].shards.size();
  deliver(to, shard, FromPeer{index_of(from), *std::move(message)});
}

// ---- Links ----------------------------------------------------------------------------------------------------------

void Cluster::set_faults(const LinkFaults& faults) {
  for (Direction& way : directions_) way.faults = faults;
}

void Cluster::set_link_faults(std::size_t from, std::size_t to, const LinkFaults& faults) {
  direction(from, to).faults = faults;
}

void Cluster::block(std::size_t from, std::size_t to, bool blocked) {
  direction(from, to).is_blocked = blocked;
}

void Cluster::clog(std::size_t from, std::size_t to) { direction(from, to).is_clogged = true; }

void Cluster::hold(std::size_t from, std::size_t to, std::function<bool(const Message&)> which) {
  direction(from, to).holds = std::move(which);
}

void Cluster::unclog(std::size_t from, std::size_t to) {
  Direction& way = direction(from, to);
  way.is_clogged = false;
  way.holds = nullptr;
  for (std::string& bytes : std::exchange(way.held, {})) {
    const Instant when = after_us(cross(from, to, bytes.size()), network_.between(0, kMaxUnclogUs));
    arrive_at(when, from, to, std::move(bytes));
  }
}

void Cluster::set_cut(std::size_t a, std::size_t b, bool is_cut) {
  link(a, b).is_cut = is_cut;
  update_link(a, b);
}

void Cluster::isolate(std::size_t node) {
  for (std::size_t other = 0; other < nodes_.size(); ++other)
    if (other != node) cut(node, other);
}

void Cluster::heal_all() {
  for (std::size_t a = 0; a < nodes_.size(); ++a) {
    for (std::size_t b = 0; b < nodes_.size(); ++b) {
      if (a == b) continue;
      block(a, b, false);
      unclog(a, b);
      if (a < b) heal(a, b);
    }
  }
}

bool Cluster::know_each_other(std::size_t a, std::size_t b) const {
  if (!options_.core.votes) return true;
  return shown_by(a).is_member(index_of(b)) && shown_by(b).is_member(index_of(a)) &&
         may_exchange(shown_by(a).topology(), ring_.node_id(index_of(a)), shown_by(b).topology(),
                      ring_.node_id(index_of(b)));
}

// Who tries to connect is told of a later version, and tells of it: also where one does not let the other in.
void Cluster::greet(std::size_t node) {
  for (std::size_t peer = 0; peer < nodes_.size(); ++peer) {
    if (peer == node || !nodes_[peer].up || link(node, peer).is_cut) continue;
    update_link(node, peer);
    if (link(node, peer).connected || version(node) == version(peer)) continue;
    const std::size_t behind = version(node) < version(peer) ? node : peer;
    const std::size_t ahead = behind == node ? peer : node;
    deliver(behind, 0,
            TopologyHeard{encode_topology(nodes_[ahead].shards.front().core->ring().topology())});
  }
}

// The node has it on its disk: all its shards are to show it.
void Cluster::show(std::size_t node, const std::string& bytes) {
  if (shown_ == nullptr || bytes != shown_document_) {
    shown_ = std::make_shared<const Ring>(decode_topology(bytes).value(), ids_of(ring_));
    shown_document_ = bytes;
  }
  if (shown_->version() > ring_.version()) ring_.take(*shown_);
  for (std::size_t shard = 0; shard < nodes_[node].shards.size(); ++shard)
    deliver(node, shard, NewTopology{shown_});
}

void Cluster::update_link(std::size_t a, std::size_t b) {
  Link& on = link(a, b);
  const bool is_given_up = now_ < std::max(nodes_[a].given_up_until, nodes_[b].given_up_until);
  const bool connected =
      nodes_[a].up && nodes_[b].up && !on.is_cut && !is_given_up && know_each_other(a, b);
  if (on.connected == connected) return;
  on.connected = connected;
  if (connected) ++on.connection;
  for (Direction* way : {&direction(a, b), &direction(b, a)}) {
    way->held.clear();
    way->arrived = now_;
  }
  tell(a, b, connected);
  tell(b, a, connected);
}

void Cluster::tell(std::size_t node, std::size_t peer, bool up) {
  Link& on = link(node, peer);
  Instant& last = on.told[node < peer ? 0 : 1];
  const Instant earliest = std::max(now_, nodes_[node].given_up_until);
  last = std::max(last, after_us(earliest, network_.between(0, kMaxNewsDelayUs)));
  at(last,
     [this, node, peer, up, connection = on.connection, incarnation = nodes_[node].incarnation] {
       const Link& then = link(node, peer);
       if (nodes_[node].incarnation != incarnation) return;
       if (up && (!then.connected || then.connection != connection))
         return;  // it has broken before anybody noticed it
       for (std::size_t shard = 0; shard < nodes_[node].shards.size(); ++shard)
         deliver(node, shard, up ? Event{PeerUp{index_of(peer)}} : Event{PeerDown{index_of(peer)}});
       if (up && options_.hears_clock_on_connect)
         heard_wall(node, peer, after_us(now_, -2 * distance_us(node, peer)), time_at(peer).now);
     });
}

// ---- Nodes ----------------------------------------------------------------------------------------------------------

void Cluster::crash(std::size_t node, Disk disk) {
  note(absl::StrCat("crash ", node, " ", static_cast<int>(disk)));
  Node& body = nodes_[node];
  body.up = false;
  body.shards.clear();
  body.paused_until = Instant{};
  ++body.incarnation;
  // Streams are fenced by the sender's incarnation: nothing of an earlier one arrives beside what a later one says.
  for (std::size_t to = 0; to < nodes_.size(); ++to) direction(node, to).old.clear();
  if (KV_PLANTED(kDeathLosesTail) && disk == Disk::kKept) body.engine->crash(0);
  if (disk == Disk::kUnsyncedLost) {
    // Drawn one after the other: compilers differ in which argument they evaluate first.
    const std::uint64_t torn = disks_.below(200);
    const std::uint64_t kept = disks_.below(body.engine->unsynced() + 1);
    body.engine->crash(kept, torn);
    ++body.boot;
  }
  if (disk == Disk::kWiped) {
    body.engine = std::make_unique<storage::MemoryEngine>();
    body.engine->keep_changes(options_.kept_changes);
    body.format = std::max(options_.core.format, options_.voted_format);
    ++body.directory;
  }
  if (disk != Disk::kKept && observer_ != nullptr) observer_->on_disk_changed(node);
  for (std::size_t other = 0; other < nodes_.size(); ++other)
    if (other != node) update_link(node, other);
}

Identity Cluster::identity(std::size_t node) const {
  const Node& body = nodes_[node];
  return {"sim",
          std::string(ring_.node_id(index_of(node))),
          ring_.partitions(),
          absl::StrCat(node, "/", body.boot),
          absl::StrCat(body.directory),
          absl::StrCat(body.directory)};
}

// As in node/server/bootstrap.h: a node with an empty directory takes the latest version it hears of.
void Cluster::ask_others(std::size_t node) {
  const Ring* latest = &election_;
  for (std::size_t peer = 0; peer < nodes_.size(); ++peer)
    if (peer != node && nodes_[peer].up && !link(node, peer).is_cut &&
        version(peer) > latest->version())
      latest = &shown_by(peer);
  if (latest == &election_) return;
  nodes_[node].format = std::max(nodes_[node].format, latest->format());
  storage::WriteBatch batch;
  batch.put(storage::Family::kMeta, storage::topology_key(), encode_topology(latest->topology()));
  storage::MemoryEngine& engine = *nodes_[node].engine;
  KV_CHECK(engine.commit(batch).ok() && engine.sync().ok(), "an empty disk works");
}

bool Cluster::would_found_again(std::size_t node) {
  if (options_.members != 1 || node != 0 || !has_reformed() || has_owner(node)) return false;
  for (std::size_t peer = 1; peer < nodes_.size(); ++peer)
    if (nodes_[peer].up && !link(node, peer).is_cut && version(peer) > 1 &&
        shown_by(peer).is_member(index_of(peer)))
      return false;
  return true;
}

bool Cluster::start(std::size_t node, Until until) {
  storage::MemoryEngine& engine = *nodes_[node].engine;
  if (options_.core.votes && recorded_cluster(engine).value().empty()) ask_others(node);
  const auto claimed = claim(engine, identity(node));
  note(absl::StrCat(claimed.ok() ? "claimed " : "refused ", node));
  if (!claimed.ok() || until == Until::kClaimed) return false;
  restart(node, claimed->keep_actors, claimed->is_same_directory);
  if (!nodes_[node].up) return false;
  if (until == Until::kRecovered || !record_recovered(engine, identity(node)).ok())
    crash(node, Disk::kKept);
  return nodes_[node].up;
}

void Cluster::stop(std::size_t node) {
  const absl::Status recorded = record_clean_stop(*nodes_[node].engine, identity(node));
  if (recorded.ok() && observer_ != nullptr) observer_->on_synced(node);
  crash(node, Disk::kKept);
}

void Cluster::restart(std::size_t node, bool keep_actors, bool is_same_disk) {
  note(absl::StrCat("restart ", node));
  KV_CHECK(!nodes_[node].up, "only a node that is down starts");
  nodes_[node].up = true;
  make_cores(node, keep_actors, is_same_disk);
  if (!nodes_[node].up) return;
  for (std::size_t other = 0; other < nodes_.size(); ++other)
    if (other != node) update_link(node, other);
  beat(node);
}

void Cluster::make_cores(std::size_t node, bool keep_actors, bool is_same_disk) {
  Node& body = nodes_[node];
  const auto stored = stored_topology(*body.engine);
  if (!stored.ok()) return crash(node, Disk::kKept);
  const Ring ring = stored->has_value() ? Ring(**stored, ids_of(ring_)) : election_;
  if (ring.version() > ring_.version()) ring_.take(ring.topology());
  for (std::uint32_t shard = 0; shard < options_.shards[node]; ++shard) {
    CoreOptions options = options_.core;
    options.format = body.format;
    options.shard = shard;
    options.shards = options_.shards[node];
    Shard& made = body.shards.emplace_back();
    made.core =
        std::make_unique<Core>(options, ring, index_of(node), *body.engine, Rng(body.rng.next()));
    if (!made.core->recover(keep_actors, is_same_disk).ok()) return crash(node, Disk::kKept);
    deliver(node, shard, Tick{});
    if (!size_limits_.empty()) deliver(node, shard, NewSizeLimits{size_limits_});
  }
  const bool synced = body.engine->unsynced() == 0;  // recover() sees to it
  if (synced && observer_ != nullptr) observer_->on_synced(node);
}

void Cluster::set_low_disk(std::size_t node, const std::string& why, std::int64_t full_ms) {
  for (std::size_t shard = 0; shard < nodes_[node].shards.size(); ++shard)
    deliver(node, shard, DiskSpaceChanged{why, after_ms(now_at(node).mono, full_ms)});
}

void Cluster::set_size_limit(std::uint64_t max_bytes, redis::Eviction eviction) {
  storage::Bucket database{PolicyKind::kRedis, "redis0"};
  database.layout = options_.redis_layout;
  size_limits_ = {{database.name, {database, max_bytes, eviction}}};
  for (std::size_t node = 0; node < nodes_.size(); ++node)
    for (std::size_t shard = 0; shard < nodes_[node].shards.size(); ++shard)
      deliver(node, shard, NewSizeLimits{size_limits_});
}

void Cluster::pause(std::size_t node, std::int64_t ms) {
  note(absl::StrCat("pause ", node));
  nodes_[node].paused_until = after_ms(now_, ms);
}

void Cluster::give_up(std::size_t node, std::int64_t ms) {
  note(absl::StrCat("give up ", node));
  const auto update_links = [this, node] {
    for (std::size_t other = 0; other < nodes_.size(); ++other)
      if (other != node) update_link(node, other);
  };
  nodes_[node].given_up_until = after_ms(now_, ms);
  update_links();
  at(nodes_[node].given_up_until, update_links);
}

void Cluster::backup(std::size_t node) {
  nodes_[node].backup = nodes_[node].engine->copy();
  nodes_[node].backup_format = nodes_[node].format;
}

void Cluster::restore(std::size_t node, bool unseen) {
  Node& body = nodes_[node];
  KV_CHECK(!body.up && body.backup != nullptr,
           "an operator restores a node that is down, from a backup");
  note(absl::StrCat("restore ", node));
  body.engine = body.backup->copy();
  body.format = body.backup_format;
  if (!unseen) ++body.directory;
  if (observer_ != nullptr) observer_->on_disk_changed(node);
}

void Cluster::lend_copy(std::size_t node, std::size_t of) {
  KV_CHECK(!nodes_[node].up, "only a node that is down gets another disk");
  note(absl::StrCat("copy ", of, " to ", node));
  nodes_[node].put_aside = std::exchange(nodes_[node].engine, nodes_[of].engine->copy());
}

void Cluster::take_copy_back(std::size_t node) {
  KV_CHECK(!nodes_[node].up, "it refused to start");
  nodes_[node].engine = std::move(nodes_[node].put_aside);
}

void Cluster::swap_disks(std::size_t a, std::size_t b) {
  KV_CHECK(!nodes_[a].up && !nodes_[b].up, "only disks of nodes that are down can be swapped");
  note(absl::StrCat("swap ", a, " ", b));
  std::swap(nodes_[a].engine, nodes_[b].engine);
}

}  // namespace kv::sim
