#include "node/core/testing/nodes.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/core/identity.h"
#include "node/ring/topology_codec.h"

namespace kv::sim {
namespace {

std::vector<std::string> ids_of(const ClusterOptions& options) {
  std::vector<std::string> ids;
  // Their order is that of indexes.
  const std::size_t digits = absl::StrCat(options.shards.size()).size();
  for (std::size_t i = 1; i <= options.shards.size(); ++i) {
    const std::string number = absl::StrCat(i);
    ids.push_back(absl::StrCat("n", std::string(digits - number.size(), '0'), number));
  }
  return ids;
}

Ring make_ring(const ClusterOptions& options) {
  const bool has_regions = options.topology_has_regions && !options.regions.empty();
  std::vector<RingNode> nodes;
  for (const std::string& id : ids_of(options))
    if (options.members == 0 || nodes.size() < options.members)
      nodes.push_back({id, "", has_regions ? options.regions.at(nodes.size()) : ""});
  const auto ring = Ring::make(std::move(nodes), options.partitions, options.n, options.bucket_n);
  KV_CHECK(ring.ok(), "a test's ring is valid");
  Topology topology = ring->topology();
  topology.format = options.voted_format;
  return Ring(std::move(topology), ids_of(options));
}

std::vector<std::string> ids_of(const Ring& ring) {
  std::vector<std::string> ids;
  for (const RingNode& node : ring.nodes()) ids.push_back(node.id);
  return ids;
}

}  // namespace

Nodes::Nodes(const ClusterOptions& options, EventQueue& queue, const WallClocks& clocks,
             Observer* observer, CarryOut carry_out)
    : options_(options),
      queue_(queue),
      clocks_(clocks),
      observer_(observer),
      carry_out_(std::move(carry_out)),
      ring_(make_ring(options)),
      configured_ring_(ring_),
      nodes_(options.shards.size()) {
  for (std::size_t node = 0; node < nodes_.size(); ++node)
    nodes_[node].rng = stream(options_.seed, absl::StrCat("node ", node));
}

bool Nodes::start_cores(std::size_t node, storage::MemoryEngine& engine, std::uint32_t format,
                        bool keep_actors, bool is_same_disk) {
  Node& body = nodes_[node];
  body.up = true;
  const auto stored = stored_topology(engine);
  if (!stored.ok()) return false;
  const Ring ring = stored->has_value() ? Ring(**stored, ids_of(ring_)) : configured_ring_;
  if (ring.version() > ring_.version()) ring_.take(ring.topology());
  for (std::uint32_t shard = 0; shard < shards_[node]; ++shard) {
    CoreOptions options = options_.core;
    options.format = format;
    options.shard = shard;
    options.shards = shards_[node];
    Shard& made = body.shards.emplace_back();
    made.core = std::make_unique<Core>(options, ring, index_of(node), engine, Rng(body.rng.next()));
    if (!made.core->recover(keep_actors, is_same_disk).ok()) return false;
    deliver(node, shard, Tick{});
    if (!size_limits_.empty()) deliver(node, shard, NewSizeLimits{size_limits_});
  }
  return true;
}

void Nodes::drop_cores(std::size_t node) {
  Node& body = nodes_[node];
  body.up = false;
  body.shards.clear();
  body.paused_until = Instant{};
  ++body.incarnation;
}

bool Nodes::has_waiting_events(std::size_t node) const {
  return std::ranges::any_of(nodes_[node].shards,
                             [](const Shard& shard) { return !shard.inbox.empty(); });
}

CorrectedTime Nodes::time_at(std::size_t node, std::size_t shard) const {
  if (!nodes_[node].up) return {clocks_.now_at(node), {}};
  return nodes_[node].shards[shard].core->clock_verdict().correct(clocks_.now_at(node));
}

Nodes::CoreId Nodes::id_of(std::size_t node, std::size_t shard) const {
  return {static_cast<std::uint16_t>(node), static_cast<std::uint16_t>(shard),
          nodes_[node].incarnation};
}

void Nodes::turn_soon(std::size_t node, std::size_t shard) {
  if (std::exchange(nodes_[node].shards[shard].turn_is_due, true)) return;
  queue_.at(
      std::max(nodes_[node].paused_until,
               after_us(queue_.now(), nodes_[node].rng.between(0, options_.max_turn_delay_us))),
      [this, id = id_of(node, shard)] {
        if (nodes_[id.node].incarnation == id.incarnation) take_turn(id.node, id.shard);
      });
}

void Nodes::take_turn(std::size_t node, std::size_t shard) {
  Shard& body = nodes_[node].shards[shard];
  body.turn_is_due = false;
  for (Event& event : body.inbox) {
    if (observer_ != nullptr) observer_->on_event(node, shard, event);
    body.core->step(std::move(event), clocks_.now_at(node));
  }
  body.inbox.clear();
  Effects& effects = body.core->flush(clocks_.now_at(node));
  KV_CHECK(effects.wake_at > queue_.now(),
           "a core that wants to be woken at once, without an event, would spin");
  body.hurried = effects.wake_at <= after_us(queue_.now(), 1) ? body.hurried + 1 : 0;
  KV_CHECK(body.hurried < 10'000, "so does one that wants the next microsecond, again and again");
  carry_out_(node, shard, effects);
}

void Nodes::wake_later(std::size_t node, std::size_t shard, Instant when) {
  if (!nodes_[node].up) return;
  // The same time as before is in the queue already.
  if (std::exchange(nodes_[node].shards[shard].wake_at, when) == when || when == kNever) return;
  queue_.at(when, [this, id = id_of(node, shard)] {
    const Node& body = nodes_[id.node];
    if (body.incarnation == id.incarnation && body.shards[id.shard].wake_at == queue_.now())
      deliver(id.node, id.shard, Tick{});
  });
}

void Nodes::show(std::size_t node, const std::string& bytes) {
  if (shown_ == nullptr || bytes != shown_document_) {
    shown_ = std::make_shared<const Ring>(decode_topology(bytes).value(), ids_of(ring_));
    shown_document_ = bytes;
  }
  if (shown_->version() > ring_.version()) ring_.take(*shown_);
  deliver_to_all_cores(node, NewTopology{shown_});
}

void Nodes::set_low_disk(std::size_t node, const std::string& why, std::int64_t full_ms) {
  deliver_to_all_cores(node, DiskSpaceChanged{why, after_ms(clocks_.now_at(node).mono, full_ms)});
}

void Nodes::set_size_limit(std::uint64_t max_bytes, redis::Eviction eviction) {
  storage::Bucket database{PolicyKind::kRedis, "redis0"};
  database.layout = options_.redis_layout;
  size_limits_ = {{database.name, {database, max_bytes, eviction}}};
  for (std::size_t node = 0; node < nodes_.size(); ++node)
    deliver_to_all_cores(node, NewSizeLimits{size_limits_});
}

void Nodes::pause(std::size_t node, std::int64_t ms) {
  queue_.note(absl::StrCat("pause ", node));
  nodes_[node].paused_until = after_ms(queue_.now(), ms);
}

}  // namespace kv::sim
