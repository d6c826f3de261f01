#include "node/core/testing/cluster.h"

#include <algorithm>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "node/base/check.h"
#include "node/base/hash.h"
#include "node/base/simulation.h"
#include "node/coordinator/request_id.h"
#include "node/messages/message_codec.h"
#include "node/redis/multi_key/multi_key.h"
#include "node/storage/collections.h"

namespace kv::sim {
namespace {

constexpr std::int64_t kStartOfTimeMs = 1'700'000'000'000;

constexpr auto kLater = [](const auto& a, const auto& b) {
  return std::tie(a.at, a.sequence) > std::tie(b.at, b.sequence);
};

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

}  // namespace

Rng stream(std::uint64_t seed, std::string_view name) {
  return Rng(stable_hash(absl::StrCat(seed, " ", std::string(name))));
}

Cluster::Cluster(ClusterOptions options, Observer* observer)
    : options_(std::move(options)),
      ring_(make_ring(options_)),
      election_(ring_),
      observer_(observer),
      network_(stream(options_.seed, "network")),
      disks_(stream(options_.seed, "disks")),
      heartbeats_(stream(options_.seed, "heartbeats")),
      nodes_(options_.shards.size()),
      links_(nodes_.size() * nodes_.size()),
      directions_(nodes_.size() * nodes_.size()),
      peer_clocks_(directions_.size()) {
  place_in_sites();
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    nodes_[node].engine = std::make_unique<storage::MemoryEngine>();
    nodes_[node].engine->keep_changes(options_.kept_changes);
    nodes_[node].format = std::max(options_.core.format, options_.voted_format);
    nodes_[node].max_sync_us = options_.max_sync_us;
    nodes_[node].rng = stream(options_.seed, absl::StrCat("node ", node));
  }
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    const bool started = start(node);
    KV_CHECK(started, "an empty disk can be claimed");
  }
}

// ---- Time -----------------------------------------------------------------------------------------------------------

Cluster::What& Cluster::schedule(Instant when) {
  KV_CHECK(when >= now_, "nothing happens in the past");
  if (free_.empty()) free_.push_back(&whats_.emplace_back());
  What* const place = free_.back();
  free_.pop_back();
  events_.push_back({when, sequence_++, place});
  std::push_heap(events_.begin(), events_.end(), kLater);
  return *place;
}

void Cluster::step() {
  ++happened_;
  KV_CHECK(happened_ <= events_limit_, "a run ends within its limit of events");
  std::pop_heap(events_.begin(), events_.end(), kLater);
  const Happening next = events_.back();
  events_.pop_back();
  now_ = next.at;
  std::visit([this](const auto& it) { this->happen(it); }, *next.what);
  free_.push_back(next.what);
}

// Messages that are moved to the same instant arrive in the order in which they were sent.
void Cluster::arrive_by(Instant latest) {
  for (Happening& event : events_) {
    const auto* arrival = std::get_if<Arrival>(event.what);
    if (arrival == nullptr || nodes_[arrival->from].site == nodes_[arrival->to].site) continue;
    event.at = std::min(event.at, latest);
    Instant& last = direction(arrival->from, arrival->to).arrived;
    last = std::min(last, latest);
  }
  std::make_heap(events_.begin(), events_.end(), kLater);
}

void Cluster::run_for(std::int64_t ms) {
  const Instant end = after_ms(now_, ms);
  while (!events_.empty() && events_.front().at <= end) step();
  now_ = end;
}

bool Cluster::run_until(const std::function<bool()>& condition, std::int64_t within_ms) {
  const Instant end = after_ms(now_, within_ms);
  while (!condition()) {
    if (events_.empty() || events_.front().at > end) return false;
    step();
  }
  return true;
}

Now Cluster::now_at(std::size_t node) const {
  const Node& body = nodes_[node];
  const std::int64_t drifted_ms =
      body.drift_ppm == 0 ? 0
                          : elapsed_us(body.drift_since, now_) / 1000 * body.drift_ppm / 1'000'000;
  return {now_, WallMs{kStartOfTimeMs + now_.us / 1000 + body.wall_offset_ms + drifted_ms}};
}

WallMs Cluster::true_wall() const { return WallMs{kStartOfTimeMs + now_.us / 1000}; }

CorrectedTime Cluster::time_at(std::size_t node, std::size_t shard) const {
  if (!nodes_[node].up) return {now_at(node), {}};
  return nodes_[node].shards[shard].core->clock_verdict().correct(now_at(node));
}

void Cluster::set_wall_drift(std::size_t node, std::int64_t ppm) {
  nodes_[node].drift_ppm = ppm;
  nodes_[node].drift_since = now_;
}

void Cluster::set_wall(std::size_t node, WallMs wall) {
  set_wall_drift(node, 0);
  nodes_[node].wall_offset_ms = wall.ms - kStartOfTimeMs - now_.us / 1000;
}

void Cluster::note(std::string_view what) {
  trace_ = (trace_ ^ stable_hash(what) ^ static_cast<std::uint64_t>(now_.us)) * 0x9e3779b97f4a7c15;
  trace_ ^= trace_ >> 29;
}

// ---- A core's turn --------------------------------------------------------------------------------------------------

void Cluster::turn_soon(std::size_t node, std::size_t shard) {
  if (std::exchange(nodes_[node].shards[shard].turn_is_due, true)) return;
  at(std::max(nodes_[node].paused_until,
              after_us(now_, nodes_[node].rng.between(0, options_.max_turn_delay_us))),
     Turn{node, shard, nodes_[node].incarnation});
}

void Cluster::happen(const Turn& turn) {
  if (nodes_[turn.node].incarnation == turn.incarnation) take_turn(turn.node, turn.shard);
}

void Cluster::take_turn(std::size_t node, std::size_t shard) {
  Shard& body = nodes_[node].shards[shard];
  body.turn_is_due = false;
  for (Event& event : body.inbox) {
    if (observer_ != nullptr) observer_->on_event(node, shard, event);
    body.core->step(std::move(event), now_at(node));
  }
  body.inbox.clear();
  Effects& effects = body.core->flush(now_at(node));
  KV_CHECK(effects.wake_at > now_,
           "a core that wants to be woken at once, without an event, would spin");
  body.hurried = effects.wake_at <= after_us(now_, 1) ? body.hurried + 1 : 0;
  KV_CHECK(body.hurried < 10'000, "so does one that wants the next microsecond, again and again");
  carry_out(node, shard, effects);
}

void Cluster::carry_out(std::size_t node, std::size_t shard, Effects& effects) {
  for (std::string& warning : effects.warnings)
    warnings_.push_back(absl::StrCat(ring_.node_id(index_of(node)), ": ", warning));
  const auto speak = [&] {
    for (const Envelope& envelope : effects.messages) transmit(node, envelope);
    for (ClientReply& reply : effects.replies) answer(std::move(reply));
  };
  if (KV_PLANTED(kAckBeforeCommit)) {
    speak();
    effects.messages.clear();
    effects.replies.clear();
  }
  if (!commit(node, effects.batch)) return crash(node, Disk::kKept);
  if (dies_after_commit_ && dies_after_commit_(node, effects)) {
    dies_after_commit_ = nullptr;
    return crash(node, Disk::kKept);
  }
  if (effects.sync) start_sync(node, shard);
  if (!nodes_[node].up) return;  // the disk failed: nobody hears of what may not have been done
  speak();
  if (!effects.topology.empty()) show(node, effects.topology);
  wake_later(node, shard, effects.wake_at);
}

bool Cluster::commit(std::size_t node, const storage::WriteBatch& batch) {
  if (KV_PLANTED(kAckBeforeCommit) && nodes_[node].rng.below(500) == 0) return false;
  if (KV_PLANTED(kCommitInHalves) && batch.changes().size() > 8) return commit_halves(node, batch);
  return commit_whole(node, batch);
}

bool Cluster::commit_halves(std::size_t node, const storage::WriteBatch& batch) {
  storage::WriteBatch clocks;
  storage::WriteBatch objects;
  for (const auto& range : batch.ranges())
    (range.family == storage::Family::kMeta ? clocks : objects)
        .erase_range(range.family, range.from, range.to);
  for (const auto& [key, change] : batch.changes()) {
    const auto& value = change.value;
    storage::WriteBatch& half = key.first == storage::Family::kMeta ? clocks : objects;
    value.has_value() ? half.put(key.first, key.second, *value) : half.erase(key.first, key.second);
  }
  return commit_whole(node, clocks) && commit_whole(node, objects);
}

bool Cluster::commit_whole(std::size_t node, const storage::WriteBatch& batch) {
  if (!nodes_[node].engine->commit(batch).ok()) return false;
  nodes_[node].format = std::max(nodes_[node].format, batch.format());
  if (observer_ != nullptr && !batch.empty()) observer_->on_commit(node, batch);
  return true;
}

void Cluster::start_sync(std::size_t node, std::size_t shard) {
  // The contract promises that what was committed before the start is durable at the end. Half of the syncs do it at once
  // (what is committed later is not covered), half at the end (before it, nothing is).
  const bool at_once = disks_.below(2) == 0;
  const auto sync = [this, node] {
    if (nodes_[node].engine->sync().ok()) {
      if (observer_ != nullptr) observer_->on_synced(node);
      return true;
    }
    crash(node, Disk::kUnsyncedLost);  // what the kernel failed to write it may drop
    return false;
  };
  if (at_once && !sync()) return;
  at(after_us(now_, disks_.between(1, nodes_[node].max_sync_us)),
     [this, node, shard, at_once, sync, incarnation = nodes_[node].incarnation] {
       if (nodes_[node].incarnation != incarnation) return;
       if (at_once || sync()) deliver(node, shard, Synced{});
     });
}

void Cluster::wake_later(std::size_t node, std::size_t shard, Instant when) {
  if (!nodes_[node].up) return;
  // The same time as before is in the queue already.
  if (std::exchange(nodes_[node].shards[shard].wake_at, when) == when || when == kNever) return;
  at(when, WakeUp{{node, shard, nodes_[node].incarnation}});
}

void Cluster::happen(const WakeUp& wake_up) {
  const Node& body = nodes_[wake_up.node];
  if (body.incarnation == wake_up.incarnation && body.shards[wake_up.shard].wake_at == now_)
    deliver(wake_up.node, wake_up.shard, Tick{});
}

// ---- Clients --------------------------------------------------------------------------------------------------------

std::uint64_t Cluster::write(std::size_t node, const Place& place, std::optional<std::string> value,
                             WriteOptions options) {
  const std::uint64_t id = next_request_++;
  ClientWrite write{{.key = place.key,
                     .value = std::move(value),
                     .token = std::move(options.token),
                     .condition = options.condition,
                     .ttl_ms = options.ttl_ms,
                     .expires_ms = options.expires_ms,
                     .after = options.after,
                     .level = options.level,
                     .durability = options.durability,
                     .adds = options.adds,
                     .session = std::move(options.session)},
                    id,
                    place.partition,
                    after_ms(now_, options.timeout_ms)};
  if (options.sent_value.has_value()) std::swap(write.value, options.sent_value);
  write.request = checked_request_id(options.request_id, write).value();
  if (options.sent_value.has_value()) std::swap(write.value, options.sent_value);
  write.is_first_attempt = options.is_first_attempt;
  if (nodes_[node].up)
    deliver(node, place.partition.value % nodes_[node].shards.size(), std::move(write));
  return id;
}

std::uint64_t Cluster::read(std::size_t node, const Place& place, Level level,
                            std::int64_t timeout_ms, std::optional<Clock> session) {
  const std::uint64_t id = next_request_++;
  if (nodes_[node].up)
    deliver(node, place.partition.value % nodes_[node].shards.size(),
            ClientGet{id, place.partition, place.key, level, after_ms(now_, timeout_ms),
                      std::move(session)});
  return id;
}

std::uint64_t Cluster::scan(std::size_t node, Partition partition, Level level,
                            std::uint32_t max_items, std::int64_t timeout_ms) {
  return scan(node, {0, partition, "", "", max_items, 1 << 20, level, after_ms(now_, timeout_ms)});
}

std::uint64_t Cluster::scan(std::size_t node, ClientScan scan) {
  const std::uint64_t id = scan.id = next_request_++;
  const Partition partition = scan.partition;
  if (nodes_[node].up) deliver(node, partition.value % nodes_[node].shards.size(), std::move(scan));
  return id;
}

Partition Cluster::partition_of_redis(const std::string& key) const {
  return home_of(stored_by_redis(key));
}

std::string Cluster::stored_by_redis(const std::string& key) const {
  storage::Bucket database{PolicyKind::kRedis, "redis0"};
  database.layout = options_.redis_layout;
  return storage::leaves_under(database, key, {}).from;
}

std::uint64_t Cluster::command(std::size_t node, std::vector<std::string> args,
                               std::int64_t timeout_ms, Level level, Clock after,
                               const CommandOptions& options) {
  const std::uint64_t id = next_request_++;
  if (!nodes_[node].up) return id;
  const Partition partition = partition_of_redis(redis::routing_key(args));
  const std::size_t shard = partition.value % nodes_[node].shards.size();
  ClientCommand command{id,
                        partition,
                        "redis0",
                        std::move(args),
                        after_ms(now_, timeout_ms),
                        level,
                        std::move(after),
                        options_.redis_layout};
  command.connection = options.connection;
  command.may_be_stale = options.may_be_stale;
  command.durability = options.durability;
  command.is_patient = options.is_patient;
  deliver(node, shard, std::move(command));
  return id;
}

std::uint64_t Cluster::control(std::size_t node, const std::string& key, ClientControl::What what,
                               std::int64_t timeout_ms) {
  const std::uint64_t id = next_request_++;
  const Partition partition = partition_of_redis(key);
  if (nodes_[node].up)
    deliver(node, partition.value % nodes_[node].shards.size(),
            ClientControl{id, partition, after_ms(now_, timeout_ms), std::move(what)});
  return id;
}

std::uint64_t Cluster::strict_command(std::size_t node, std::vector<std::string> args,
                                      std::int64_t timeout_ms) {
  const std::uint64_t id = next_request_++;
  const Partition partition = partition_of(args.at(1));
  ClientCommand command{id, partition, "strict", std::move(args), after_ms(now_, timeout_ms)};
  command.is_strict = true;
  if (nodes_[node].up)
    deliver(node, partition.value % nodes_[node].shards.size(), std::move(command));
  return id;
}

RedisReply Cluster::strict_command_now(std::size_t node, std::vector<std::string> args) {
  const std::uint64_t id = strict_command(node, std::move(args));
  const bool answered = run_until([&] { return replies_.contains(id); }, 1100);
  KV_CHECK(answered, "a request is answered by its deadline");
  return std::get<ClientCommandReply>(replies_.at(id)).reply;
}

RedisReply Cluster::command_now(std::size_t node, std::vector<std::string> args, Level level) {
  return answer_now(node, std::move(args), level, {}).reply;
}

ClientCommandReply Cluster::answer_now(std::size_t node, std::vector<std::string> args, Level level,
                                       Clock after) {
  return answer_now(command(node, std::move(args), 1000, level, std::move(after)));
}

ClientCommandReply Cluster::answer_now(std::uint64_t id) {
  // A command about a large key may take longer than its deadline says.
  const bool answered = run_until([&] { return replies_.contains(id); }, 16'100);
  KV_CHECK(answered, "a request is answered");
  return std::get<ClientCommandReply>(replies_.at(id));
}

void Cluster::answer(ClientReply reply) {
  const std::uint64_t id = std::visit([](const auto& r) { return r.id; }, reply);
  note(absl::StrCat("reply ", id));
  answered_.resize(std::max<std::size_t>(answered_.size(), id + 1));
  KV_CHECK(!answered_[id], "a request is answered once");
  answered_[id] = true;
  if (observer_ == nullptr || !observer_->on_reply(reply)) replies_.emplace(id, std::move(reply));
}

std::uint64_t Cluster::change(std::size_t node, ClientChange change) {
  change.id = next_request_++;
  const std::uint64_t id = change.id;
  if (nodes_[node].up) deliver(node, 0, std::move(change));
  return id;
}

const ClientChangeReply* Cluster::change_reply(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : &std::get<ClientChangeReply>(it->second);
}

const WriteResult* Cluster::write_result(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : &std::get<ClientWriteReply>(it->second).result;
}

const ClientCommandReply* Cluster::command_reply(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : std::get_if<ClientCommandReply>(&it->second);
}

const ClientReadReply* Cluster::read_reply(std::uint64_t id) const {
  const auto it = replies_.find(id);
  return it == replies_.end() ? nullptr : &std::get<ClientReadReply>(it->second);
}

WriteResult Cluster::write_now(std::size_t node, const std::string& key,
                               std::optional<std::string> value, WriteOptions options) {
  const std::int64_t patience_ms = options.timeout_ms + 100;
  const std::uint64_t id = write(node, key, std::move(value), std::move(options));
  const bool answered = run_until([&] { return write_result(id) != nullptr; }, patience_ms);
  KV_CHECK(answered, "a request is answered by its deadline");
  return *write_result(id);
}

ClientReadReply Cluster::read_now(std::size_t node, const std::string& key, Level level,
                                  std::optional<Clock> session) {
  const std::uint64_t id = read(node, key, level, 1000, std::move(session));
  const bool answered = run_until([&] { return read_reply(id) != nullptr; }, 1100);
  KV_CHECK(answered, "a request is answered by its deadline");
  return *read_reply(id);
}

}  // namespace kv::sim
