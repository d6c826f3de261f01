// A whole cluster in one thread and in virtual time: cores over in-memory engines, joined by links that misbehave on demand.
//
// Everything happens in one queue of events ordered by (time, sequence), and every choice is drawn from generators that one
// seed makes, so a seed names a run: the same seed gives the same trace(), message by message. Network, disks and each
// node have generators of their own, so that a change to one leaves the others' choices alone.
//
// It carries out effects as the contract in node/messages/effects.h demands, and is as unkind as that contract allows: events
// that arrive close together share a flush or not; a sync becomes effective at its start or at its end; a message passes
// through the codec, and is lost when its connection breaks while it is under way. It checks that no core asks to be woken
// in the past, which would be a busy loop.
// Not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "node/core/core.h"
#include "node/core/identity.h"
#include "node/storage/memory_engine.h"

namespace kv::sim {

// What happens to messages while the two nodes are connected.
struct LinkFaults {
  std::uint32_t lost_permille = 0;
  std::uint32_t repeated_permille = 0;
  bool reordered = false;  // messages overtake each other
  std::int64_t min_delay_us = 50;
  std::int64_t max_delay_us = 500;
  // A message is followed by one of long ago, also across reconnects.
  std::uint32_t replayed_permille = 0;
};

struct ClusterOptions {
  std::vector<std::uint32_t> shards = {1, 1,
                                       1};  // one entry per node: into how many shards it is split
  std::uint32_t partitions = 8;
  std::uint32_t voted_format = 1;  // from the start
  std::uint32_t n = 3;
  std::set<std::uint32_t> bucket_n{};  // other numbers of replicas that buckets have
  std::size_t members =
      0;  // at first: so many nodes from the first on; the others may be added. 0: all
  std::vector<std::string> regions{};  // one entry per node; none: the cluster has no regions
  std::int64_t region_delay_us = 0;    // one way between two of them, on top of LinkFaults
  bool topology_has_regions = true;    // false: `regions` only says where the machines stand
  std::uint64_t seed = 1;
  CoreOptions core;                      // shard and shards are set for each core
  std::int64_t max_turn_delay_us = 100;  // from an event's arrival to its step
  std::int64_t max_sync_us = 5'000;
  std::int64_t heartbeat_interval_ms = 250;
  // Peers that share no partition but the catalog are asked at every so many of them.
  std::uint32_t distant_heartbeats = 1;
  // A new connection comes with the peer's clock, as its first heartbeat precedes all messages. If false,
  // the clock is known only after the next regular heartbeat.
  bool hears_clock_on_connect = true;
  std::size_t kept_changes = 1000;                    // for watchers, by each engine
  BucketLayout redis_layout = BucketLayout::kHashed;  // of the database redis0
};

struct WriteOptions {
  Level level = Level::kQuorum;
  Durability durability = Durability::kOs;
  std::int64_t timeout_ms = 1000;
  std::optional<Token> token;
  Condition condition = Condition::kAlways;
  std::int64_t ttl_ms = 0;
  Hlc after{};               // of the client's session
  std::string request_id{};  // empty: none
  bool is_first_attempt = false;
  bool adds = false;
  Clock session{};              // dots of the key's partition that the client's session has seen
  std::int64_t expires_ms = 0;  // as in KeyWrite
  // What the client has sent, if the service has merged that into another value. The request id names it.
  std::optional<std::string> sent_value{};
};

struct CommandOptions {  // as in ClientCommand
  std::uint64_t connection = 0;
  bool may_be_stale = false;
  Durability durability = Durability::kOs;
  bool is_patient = false;
};

// What becomes of a node's disk when the node dies.
enum class Disk {
  kKept,          // only the process died
  kUnsyncedLost,  // power loss: any suffix of the commits that were not synced is gone
  kWiped,
};

// Sees what happens where no client can. Called at once; must not call back, except that
// on_commit() may start requests.
class Observer {
 public:
  virtual ~Observer() = default;
  virtual void on_commit(std::size_t /*node*/, const storage::WriteBatch& /*batch*/) {}
  virtual void on_synced(std::size_t /*node*/) {}  // all that the node has committed is on its disk
  // True: it has been dealt with, and is not kept for write_result() and read_reply().
  virtual bool on_reply(const ClientReply& /*reply*/) { return false; }
  // A core is about to take it.
  virtual void on_event(std::size_t /*node*/, std::size_t /*shard*/, const Event& /*event*/) {}
  // Something was lost, or another disk is there.
  virtual void on_disk_changed(std::size_t /*node*/) {}
};

// The storage key that a name means: "k" a key in a bucket of policy lww, "siblings:k" one of policy siblings, and so on. What
// begins with "catalog:" is of policy siblings and belongs to the partition that every node has. What begins with "few:" or "many:"
// is of policy lww, in a bucket of the smallest or greatest number of replicas that the cluster offers.
std::string stored(const std::string& name);

// Where a storage key belongs.
struct Place {
  std::string key;
  Partition partition;
};

inline NodeIndex index_of(std::size_t node) { return NodeIndex{static_cast<std::uint16_t>(node)}; }

// An independent generator for each name.
Rng stream(std::uint64_t seed, std::string_view name);

class Cluster {
 public:
  // `observer` may be null; it outlives the cluster.
  explicit Cluster(ClusterOptions options, Observer* observer = nullptr);
  Cluster(const Cluster&) = delete;  // events hold on to it
  Cluster& operator=(const Cluster&) = delete;

  // ---- Clients -------------------------------------------------------------------------------------------------------
  // Nodes are named by their index. Each of these starts a request and returns its id; a request to a node that dies is
  // never answered.

  std::uint64_t write(std::size_t node, const Place& place, std::optional<std::string> value,
                      WriteOptions options = {});
  std::uint64_t write(std::size_t node, const std::string& key, std::optional<std::string> value,
                      WriteOptions options = {}) {
    return write(node, place(key), std::move(value), std::move(options));
  }
  std::uint64_t read(std::size_t node, const Place& place, Level level, std::int64_t timeout_ms,
                     std::optional<Clock> session = {});
  std::uint64_t read(std::size_t node, const std::string& key, Level level = Level::kQuorum,
                     std::int64_t timeout_ms = 1000, std::optional<Clock> session = {}) {
    return read(node, place(key), level, timeout_ms, std::move(session));
  }
  std::uint64_t scan(std::size_t node, Partition partition, Level level, std::uint32_t max_items,
                     std::int64_t timeout_ms);
  std::uint64_t scan(std::size_t node, ClientScan scan);  // its id is set here

  // What an operator asks for: as node/core/topology/membership.h says.
  std::uint64_t change(std::size_t node, ClientChange change);

  // A command of a Redis client, in capital letters, on its key in the database redis0. `after`: what the client has seen.
  std::uint64_t command(std::size_t node, std::vector<std::string> args,
                        std::int64_t timeout_ms = 1000, Level level = Level::kOne, Clock after = {},
                        const CommandOptions& options = {});
  // About the partition of that key.
  std::uint64_t control(std::size_t node, const std::string& key, ClientControl::What what,
                        std::int64_t timeout_ms = 1000);
  // On a key whose name begins with "strict:".
  std::uint64_t strict_command(std::size_t node, std::vector<std::string> args,
                               std::int64_t timeout_ms = 1000);
  RedisReply strict_command_now(std::size_t node, std::vector<std::string> args);
  RedisReply command_now(std::size_t node, std::vector<std::string> args,
                         Level level = Level::kOne);
  ClientCommandReply answer_now(std::size_t node, std::vector<std::string> args, Level level,
                                Clock after);
  ClientCommandReply answer_now(std::uint64_t id);
  Partition partition_of_redis(const std::string& key) const;
  std::uint32_t first_format() const { return options_.voted_format; }
  BucketLayout redis_layout() const { return options_.redis_layout; }
  std::string stored_by_redis(const std::string& key) const;  // what its storage keys begin with

  const WriteResult* write_result(std::uint64_t id) const;  // null until answered
  const ClientChangeReply* change_reply(std::uint64_t id) const;
  const ClientReadReply* read_reply(std::uint64_t id) const;
  const ClientCommandReply* command_reply(std::uint64_t id) const;

  // Starts it and lets time pass until the answer comes.
  WriteResult write_now(std::size_t node, const std::string& key, std::optional<std::string> value,
                        WriteOptions options = {});
  ClientReadReply read_now(std::size_t node, const std::string& key, Level level = Level::kQuorum,
                           std::optional<Clock> session = {});

  // ---- Time ----------------------------------------------------------------------------------------------------------

  Instant now() const { return now_; }
  void run_for(std::int64_t ms);
  bool run_until(const std::function<bool()>& condition,
                 std::int64_t within_ms);  // false: it did not come true
  // An assertion fails once more events than these have happened since the cluster began.
  void limit_events(std::uint64_t most) { events_limit_ = most; }

  // ---- Faults --------------------------------------------------------------------------------------------------------

  void cut(std::size_t a, std::size_t b) { set_cut(a, b, true); }
  void heal(std::size_t a, std::size_t b) { set_cut(a, b, false); }
  void isolate(std::size_t node);
  void heal_all();                            // links only
  void set_faults(const LinkFaults& faults);  // of all links
  void set_link_faults(std::size_t from, std::size_t to, const LinkFaults& faults);
  // One way only, and neither end notices: what is sent is lost, or waits until unclog() lets it go in random order.
  void block(std::size_t from, std::size_t to, bool blocked);
  void clog(std::size_t from, std::size_t to);
  // Only such messages wait for unclog().
  void hold(std::size_t from, std::size_t to, std::function<bool(const Message&)> which);
  void unclog(std::size_t from, std::size_t to);

  // Regions are named as in ClusterOptions::regions. heal_all() ends these cuts too.
  void cut_regions(const std::string& a, const std::string& b) { set_region_cut(a, b, true); }
  void heal_regions(const std::string& a, const std::string& b) { set_region_cut(a, b, false); }
  void isolate_region(const std::string& region);
  void set_region_delay(const std::string& a, const std::string& b, std::int64_t one_way_us);
  // Of each direction between two regions, shared by their nodes. Messages queue for it, heartbeats do not. 0: no limit.
  void set_region_bandwidth(std::int64_t bytes_per_s);

  void crash(std::size_t node, Disk disk);
  // The first node for whose effects `when` is true dies after their commit, before it has sent anything. Null: none does.
  void crash_after_commit(std::function<bool(std::size_t node, const Effects&)> when) {
    dies_after_commit_ = std::move(when);
  }
  // `keep_actors`: right only if nothing was lost.
  void restart(std::size_t node, bool keep_actors, bool is_same_disk = true);
  // As the node's process does it: the directory is claimed, and that decides about the actors. False: it refused to start.
  enum class Until { kUp, kClaimed, kRecovered };  // how far the start gets before the process dies
  bool start(std::size_t node, Until until = Until::kUp);
  void stop(std::size_t node);  // an orderly stop: synced, and recorded as clean
  // Of disk space; "": none. For `full_ms` there is no space at all.
  void set_low_disk(std::size_t node, const std::string& why, std::int64_t full_ms = 0);
  // Of the database redis0, at every node from now on.
  void set_size_limit(std::uint64_t max_bytes, redis::Eviction eviction);
  void pause(std::size_t node, std::int64_t ms);  // takes no turn for so long; its connections stay
  // All peers close their connections to the node now, as they do after the failure timeout. The
  // node notices that only after `ms`, and then they connect again.
  void give_up(std::size_t node, std::int64_t ms);

  void backup(std::size_t node);  // remembers the disk as it is
  // The node is down, and has been backed up: the disk goes back to that. `unseen`: as a snapshot
  // of a whole machine does it, which leaves no trace for the node to find.
  void restore(std::size_t node, bool unseen = false);
  void swap_disks(std::size_t a, std::size_t b);  // both are down

  void lend_copy(std::size_t node, std::size_t of);  // `node` is down; its own disk is put aside
  void take_copy_back(std::size_t node);
  void set_sync_time(std::size_t node, std::int64_t max_us) { nodes_[node].max_sync_us = max_us; }

  void set_wall_offset(std::size_t node, std::int64_t ms) { nodes_[node].wall_offset_ms = ms; }
  void set_wall(std::size_t node, WallMs wall);  // and no drift
  void set_wall_drift(std::size_t node, std::int64_t ppm);

  // ---- What is there -------------------------------------------------------------------------------------------------

  const Ring& ring() const { return ring_; }  // the latest that any node has shown
  // What the node shows, which is up.
  const Ring& shown_by(std::size_t node) const { return nodes_[node].shards.front().core->ring(); }
  const Ring& shown_by(std::size_t node, Partition partition) const {
    return nodes_[node].shards[partition.value % nodes_[node].shards.size()].core->ring();
  }
  // The disk format that its directory is marked with.
  std::uint32_t format(std::size_t node) const { return nodes_[node].format; }
  // Of a node that is down: as if its directory had been made with that one.
  void set_format(std::size_t node, std::uint32_t format) { nodes_[node].format = format; }
  std::uint64_t version(std::size_t node) const { return shown_by(node).version(); }
  bool is_member(std::size_t node) const { return ring_.is_member(index_of(node)); }
  // Enough others that know what they have voted for are up and know the latest version.
  bool may_lose_voter(std::size_t node) const;
  // The node founded the cluster alone, has lost its disk, and reaches nobody who knows of later members.
  bool would_found_again(std::size_t node);
  bool remembers_votes(std::size_t node) const;
  bool has_reformed() const { return !has_first_members(ring_.topology()); }
  bool is_settled() const;  // all members show the latest version, and nothing moves
  std::size_t size() const { return nodes_.size(); }
  // Where the machine stands, whatever the topology says.
  std::string site(std::size_t node) const {
    return options_.regions.empty() ? "" : options_.regions[node];
  }
  std::int64_t distance_us(std::size_t a, std::size_t b) const {
    return trunks_[trunk_of(a, b)].delay_us;
  }
  const std::vector<std::string>& sites() const { return sites_; }  // sorted
  bool is_up(std::size_t node) const { return nodes_[node].up; }
  storage::MemoryEngine& engine(std::size_t node) { return *nodes_[node].engine; }
  const storage::MemoryEngine& engine(std::size_t node) const { return *nodes_[node].engine; }
  CoreStatus status(std::size_t node) const;         // the sum of its shards
  ResourceUse resource_use(std::size_t node) const;  // of each kind, by the shard that holds most
  MaintenanceBacklog maintenance_backlog(std::size_t node) const;
  ReadCounters reads(std::size_t node) const;
  bool has_owner(std::size_t node) const;     // its disk says whose it is
  Place place(const std::string& key) const;  // of what the name means
  Partition partition_of(const std::string& key) const { return place(key).partition; }
  Partition home_of(const std::string& storage_key) const;
  // The replica there is neither damaged nor being rebuilt. The node is up and has one.
  bool is_fit(std::size_t node, Partition partition) const;
  bool is_catching_up(std::size_t node, Partition partition) const;  // see ReplicaInspector
  bool is_replica(std::size_t node, Partition partition) const;

  // As committed.
  storage::ReplicaState replica(std::size_t node, Partition partition) const;
  std::map<std::string, std::vector<Version>> objects(std::size_t node,
                                                      Partition partition) const;  // by storage key
  std::map<std::string, Object> whole_objects(std::size_t node, Partition partition) const;
  Object object(std::size_t node, const Place& place) const;  // empty: there is none
  // Objects with a context that should have been stripped. What no replica's clock names is no such: a token may name a
  // write that was lost with its disk, and that context stays.
  std::size_t contexts(std::size_t node) const;
  bool has_log(std::size_t node) const;  // some entry is stored, or some that was cut still matters
  bool has_staged_pages(std::size_t node) const;    // of a repair
  std::size_t expired(std::size_t node) const;      // versions that have and are still there
  std::size_t forgettable(std::size_t node) const;  // requests that should have been forgotten
  std::optional<std::string> value(std::size_t node, const std::string& key) const;
  std::vector<NotedConflict> conflicts(std::size_t node) const;  // as noted, partition by partition
  std::size_t overdue_conflicts(std::size_t node) const;         // notes beyond their bounds

  // In what the replicas of a partition differ; empty: in nothing.
  std::string difference() const;
  bool clocks_are_equal() const;  // of the replicas of every partition
  // All is done and known to be done: no difference, no request or vote under way, every log empty, no debt, no marker and no
  // context left, and the notes of conflicts within their bounds.
  bool is_quiet() const;

  std::uint64_t trace() const { return trace_; }  // digest of everything that has happened
  const std::vector<std::string>& warnings() const { return warnings_; }
  std::uint64_t messages_sent() const { return messages_sent_; }
  std::uint64_t bytes_sent() const { return bytes_sent_; }            // of these, encoded
  std::uint64_t heartbeats_sent() const { return heartbeats_sent_; }  // and answers to them
  // Of the messages that were put on a link between regions: encoded, not compressed.
  std::uint64_t bytes_across() const;
  std::uint64_t bytes_across(const std::string& from, const std::string& to) const;
  std::uint64_t incarnation(std::size_t node) const { return nodes_[node].incarnation; }
  WallMs wall(std::size_t node) const { return now_at(node).wall; }
  Now now_at(std::size_t node) const;  // by the node's machine
  // The time that a shard of the node acts on. That of the first shard is also the time of its services.
  CorrectedTime time_at(std::size_t node, std::size_t shard = 0) const;
  WallMs true_wall() const;
  std::size_t shards(std::size_t node) const { return options_.shards[node]; }
  bool is_skewed(std::size_t node) const;  // by its own judgement

 private:
  struct PeerClock {
    std::uint64_t connection = 0;  // on which it was asked
    PeerWall wall;
  };
  struct Shard {
    std::unique_ptr<Core> core;
    std::vector<Event> inbox;
    bool turn_is_due = false;
    Instant wake_at = kNever;
    int hurried = 0;  // turns in a row after which it had no time to rest
  };
  struct Node {
    std::unique_ptr<storage::MemoryEngine> engine;
    std::vector<Shard> shards;
    std::size_t site = 0;  // in sites_
    bool up = false;
    std::uint64_t incarnation = 0;
    std::uint64_t boot = 1;       // run of the machine: a loss of power starts another
    std::uint64_t directory = 1;  // a restored one is another
    std::uint32_t format = 1;
    std::uint32_t backup_format = 1;
    Instant paused_until;
    Instant given_up_until;
    std::int64_t wall_offset_ms = 0;
    std::int64_t drift_ppm = 0;
    Instant drift_since;
    std::unique_ptr<storage::MemoryEngine> backup;
    std::unique_ptr<storage::MemoryEngine> put_aside;
    std::int64_t max_sync_us = 0;
    Rng rng{0};
    std::uint64_t beats = 0;
    std::uint64_t near_by_version = 0;  // of the topology, by which `near` is right
    std::set<NodeIndex> near;           // peers that share a partition with it, the catalog aside
  };
  struct Link {  // between two nodes, both ways
    bool is_cut = false;
    bool connected = false;
    // Its number; a message arrives only on the connection on which it was sent.
    std::uint64_t connection = 0;
    Instant told[2];  // when the ends were told last; a connection's news arrive in order
  };
  struct Direction {  // from one node to another
    LinkFaults faults;
    bool is_blocked = false;
    bool is_clogged = false;
    std::function<bool(const Message&)> holds;
    Instant arrived;                // when the last message arrives
    std::vector<std::string> held;  // while clogged
    std::vector<std::string> old;   // the latest messages, for replay; kept while faults ask for it
  };
  struct Trunk {  // from one site to another
    std::int64_t delay_us = 0;
    Instant busy_until;
    std::uint64_t bytes = 0;
  };
  // What happens most is plain data; everything else is a function.
  struct Turn {
    std::size_t node;
    std::size_t shard;
    std::uint64_t incarnation;
  };
  struct WakeUp : Turn {};
  struct Arrival {
    std::size_t from;
    std::size_t to;
    std::uint64_t connection;
    std::string bytes;
  };
  using What = std::variant<Turn, WakeUp, Arrival, std::function<void()>>;
  struct Happening {
    Instant at;
    std::uint64_t sequence;
    What* what;  // the heap moves these often
  };

  What& schedule(Instant when);  // what it is to be is the caller's to say
  template <typename It>
  void at(Instant when, It it) {
    schedule(when) = std::move(it);
  }
  void step();
  void arrive_by(Instant latest);  // applies to the messages that are under way between regions
  void happen(const Turn& turn);
  void happen(const WakeUp& wake_up);
  void happen(const Arrival& arrival);
  static void happen(const std::function<void()>& what) { what(); }
  template <typename Kind>
  void deliver(std::size_t node, std::size_t shard, Kind event) {
    if (!nodes_[node].up) return;
    nodes_[node].shards[shard].inbox.emplace_back(std::move(event));
    turn_soon(node, shard);
  }
  void turn_soon(std::size_t node, std::size_t shard);
  void take_turn(std::size_t node, std::size_t shard);
  void carry_out(std::size_t node, std::size_t shard, Effects& effects);
  bool commit(std::size_t node, const storage::WriteBatch& batch);
  bool commit_whole(std::size_t node, const storage::WriteBatch& batch);
  bool commit_halves(std::size_t node, const storage::WriteBatch& batch);  // a planted bug
  void start_sync(std::size_t node, std::size_t shard);
  void wake_later(std::size_t node, std::size_t shard, Instant when);
  void transmit(std::size_t from, const Envelope& envelope);
  void transmit(std::size_t from, std::size_t to, std::string bytes, bool is_tied);
  void arrive_later(std::size_t from, std::size_t to, std::string bytes);
  void arrive_at(Instant when, std::size_t from, std::size_t to, std::string bytes);
  void maybe_replay(std::size_t from, std::size_t to, const std::string& bytes);
  Identity identity(std::size_t node) const;
  void make_cores(std::size_t node, bool keep_actors, bool is_same_disk);
  void answer(ClientReply reply);
  Link& link(std::size_t a, std::size_t b) {
    return links_[std::min(a, b) * nodes_.size() + std::max(a, b)];
  }
  Direction& direction(std::size_t from, std::size_t to) {
    return directions_[from * nodes_.size() + to];
  }
  void set_cut(std::size_t a, std::size_t b, bool is_cut);
  void place_in_sites();
  std::size_t trunk_of(std::size_t from, std::size_t to) const {
    return nodes_[from].site * sites_.size() + nodes_[to].site;
  }
  std::size_t trunk_of(const std::string& from, const std::string& to) const;
  Instant cross(std::size_t from, std::size_t to, std::size_t bytes);  // when it is at the far end
  void set_region_cut(const std::string& a, const std::string& b, bool is_cut);
  void update_link(std::size_t a, std::size_t b);
  void beat(std::size_t node);
  bool is_near(std::size_t node, std::size_t peer);
  void ask_wall(std::size_t node, std::size_t peer);
  void heard_wall(std::size_t node, std::size_t peer, Instant sent, Now time);
  template <typename Then>
  void carry_heartbeat(std::size_t from, std::size_t to, std::uint64_t connection, Then then);
  void tell(std::size_t node, std::size_t peer, bool up);
  bool know_each_other(std::size_t a, std::size_t b) const;
  void greet(std::size_t node);
  void ask_others(std::size_t node);
  void show(std::size_t node, const std::string& topology);
  void note(std::string_view what);

  ClusterOptions options_;
  Ring ring_;
  std::shared_ptr<const Ring> shown_;  // by the last node that got a later version
  std::string shown_document_;
  const Ring election_;  // by the configuration: where a key belongs never changes
  Observer* const observer_;
  Rng network_;
  Rng disks_;
  Rng heartbeats_;
  Instant now_;
  std::uint64_t sequence_ = 0;
  std::uint64_t happened_ = 0;  // events
  std::uint64_t events_limit_ = UINT64_MAX;
  std::vector<Happening> events_;  // a heap: the next to happen in front
  std::deque<What> whats_;         // which stay where they are while others come
  std::vector<What*> free_;        // places in whats_
  std::vector<Node> nodes_;
  std::vector<Link> links_;  // by min * nodes + max
  std::vector<Direction> directions_;
  std::vector<PeerClock> peer_clocks_;  // as `from` knows them of `to`, like directions_
  std::vector<std::string> sites_;
  std::vector<Trunk> trunks_;  // by from * sites + to
  std::int64_t trunk_bytes_per_s_ = 0;
  std::function<bool(std::size_t, const Effects&)> dies_after_commit_;
  std::uint64_t next_request_ = 1;
  std::vector<bool> answered_;                    // by id
  std::map<std::uint64_t, ClientReply> replies_;  // that are kept
  std::uint64_t trace_ = 0;
  std::uint64_t messages_sent_ = 0;
  std::uint64_t bytes_sent_ = 0;
  std::uint64_t heartbeats_sent_ = 0;
  std::vector<std::string> warnings_;
  redis::SizeLimits size_limits_;
};

}  // namespace kv::sim
