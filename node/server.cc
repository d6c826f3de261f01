#include "node/server.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <random>
#include <semaphore>
#include <set>
#include <string_view>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cmake/version.h"
#include "node/api/grpc/admin_service.h"
#include "node/api/grpc/key_value_service.h"
#include "node/api/grpc/listener/listener.h"
#include "node/api/grpc/peer/overview.h"
#include "node/api/grpc/peer/service.h"
#include "node/api/grpc/peer/session.h"
#include "node/api/http/monitoring.h"
#include "node/api/peer/address_book.h"
#include "node/api/peer/limits.h"
#include "node/api/peer/links.h"
#include "node/api/peer/listener.h"
#include "node/api/resp/password_file.h"
#include "node/api/resp/server.h"
#include "node/base/check.h"
#include "node/base/limits.h"
#include "node/beginning.h"
#include "node/core/identity.h"
#include "node/messages/frames.h"
#include "node/messages/message_codec.h"
#include "node/ring/plan.h"
#include "node/ring/topology_codec.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/log/log.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/rocksdb/damaged_directory.h"
#include "node/runtime/rocksdb/machine_memory.h"
#include "node/runtime/rocksdb/rocksdb_engine.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/live_ring.h"
#include "node/runtime/shard/shards.h"
#include "node/runtime/shard/standstill.h"
#include "node/runtime/tls/setup.h"
#include "node/service/auth/guard.h"
#include "node/service/overview/cluster_view.h"
#include "node/service/overview/contents.h"
#include "node/service/overview/history.h"
#include "node/service/status.h"
#include "node/service/submit_command.h"
#include "node/storage/collections.h"
#include "node/ticker.h"

namespace kv {
namespace {

constexpr std::int64_t kStopGraceMs = 10'000;
constexpr std::int64_t kHandOverMs = 100;
// For a command that is executed in parts, and for another replica to have what this one has written.
constexpr std::int64_t kFinishMs = 30'000;
constexpr std::int64_t kListBucketsMs = 500;
constexpr std::chrono::milliseconds kTickPeriod{1000};
constexpr std::int64_t kScrubRestMs = 3600 * 1000;  // between two passes through everything
constexpr int kMaxClientMessageBytes =
    16 << 20;  // above every limit of ours, so that ours give the error

std::uint64_t random_bits() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

std::string boot_id() {
  std::ifstream file("/proc/sys/kernel/random/boot_id");
  std::string id;
  std::getline(file, id);
  return id;
}

std::uint64_t resident_bytes() {
  std::ifstream file("/proc/self/statm");
  std::uint64_t total = 0;
  std::uint64_t resident = 0;
  file >> total >> resident;
  return resident * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
}

std::uint64_t free_bytes(const std::string& folder) {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(folder, error);
  return error ? 0 : space.available;
}

std::uint64_t cpu_ms() {
  return static_cast<std::uint64_t>(std::clock()) / (CLOCKS_PER_SEC / 1000);
}

// Where the configuration leaves it open. Half of a request's work is done outside its shard, and several nodes may share the
// machine: with three on two cores, two shards each are up to a fifth slower than one.
std::uint32_t shards_of(const Config& config, const Ring& ring) {
  if (config.server.shards > 0) return std::min(config.server.shards, ring.partitions());
  return std::min(std::clamp(std::thread::hardware_concurrency() / 4, 1U, 8U), ring.partitions());
}

std::uint64_t cache_bytes(const Config& config) {
  const std::uint64_t given = config.storage.block_cache_bytes;
  return given > 0 ? given : storage::default_cache_bytes();
}

// Single objects are found ready to use, at a fraction of what it costs to find them in a block; blocks serve scans as well.
std::uint64_t object_cache_bytes(const Config& config) { return cache_bytes(config) / 4; }

// Where Redis clients' databases are of which all keys are in one partition.
std::set<Partition> partitions_of_databases(const Ring& ring) {
  std::set<Partition> partitions;
  for (int i = 0; i < kRedisDatabases; ++i) {
    storage::Bucket database{PolicyKind::kRedis, redis_database(i)};
    database.is_whole = true;
    const std::string key = storage::leaves_under(database, "k", {}).from;
    partitions.insert(ring.partition_of(storage::placement_of(key), 0));
  }
  return partitions;
}

Shard::Options shard_options(const Config& config, std::uint32_t shard, std::uint32_t shards,
                             PubSub& pubsub) {
  Shard::Options options;
  options.core.shard = shard;
  options.core.shards = shards;
  options.core.object_cache_bytes = object_cache_bytes(config) / shards;
  options.core.orders.bytes =
      std::max<std::uint64_t>(options.core.orders.bytes, cache_bytes(config) / 4 / shards);
  options.core.max_clock_skew_ms = config.clock.max_skew_ms;
  options.core.sync_interval_ms = config.storage.sync_interval_ms;
  const std::int64_t heartbeat_ms = config.replication.heartbeat_interval_ms;
  options.core.standstill_ms = std::min(
      options.core.standstill_ms,
      std::max(config.replication.failure_timeout_ms - 2 * heartbeat_ms, heartbeat_ms * 3 / 2));
  options.core.max_pending = config.limits.max_pending_requests;
  options.core.max_log_entries = config.limits.max_dot_log_entries;
  options.core.replication.probe_interval_ms = config.replication.probe_interval_ms;
  options.core.replication.max_in_flight_bytes = config.limits.max_replication_in_flight_bytes;
  options.core.scrub.bytes_per_s =
      static_cast<std::int64_t>(config.replication.scrub_bytes_per_s / shards);
  options.core.scrub.rest_ms = kScrubRestMs;
  options.core.replication.page.bytes = config.replication.page_bytes;
  options.max_queued_requests = config.limits.max_pending_requests;
  options.max_queued_bytes = config.limits.max_pending_bytes;
  options.seed = random_bits();
  options.core.run_script = scripts::run_redis_script;
  options.core.wants_key_events = [&pubsub] { return pubsub.wants_key_events(); };
  options.on_published = [&pubsub](const std::string& channel, const std::string& payload) {
    pubsub.deliver(channel, payload);
  };
  return options;
}

AddressBook::ById addresses_in(const Config& config) {
  AddressBook::ById all;
  for (const ConfigNode& node : config.nodes) all[node.id] = {node.client, node.peer};
  return all;
}

// What the file has and the cluster may still lack.
std::shared_ptr<const Topology> topology_in(const Config& config) {
  auto ring = make_ring(config);
  KV_CHECK(ring.ok(), "checked when the node started");
  auto topology = std::make_shared<Topology>(ring->topology());
  const AddressBook::ById addresses = addresses_in(config);
  for (Member& member : topology->members) {
    member.client_address = addresses.at(member.id).client;
    member.peer_address = addresses.at(member.id).peer;
  }
  return topology;
}

void describe_tls(tls::Setup& setup, v1::StatusResponse* out) {
  const tls::Connections::Counts counts = setup.connections().count();
  for (const tls::Port port : tls::kPorts) {
    auto* open = out->add_connections();
    open->set_port(tls::name_of(port));
    open->set_plain(counts.at({port, false}));
    open->set_tls(counts.at({port, true}));
  }
  if (!setup.has_certificates()) return;
  out->set_tls(true);
  out->set_tls_required(tls::name_of(setup.connections().required()));
  out->set_certificate_expires_ms(setup.certificates()->ends_ms() - wall_now().ms);
}

}  // namespace

struct Server::Impl {
  explicit Impl(const ServerOptions& o) : options(o), started(monotonic_now()) {}

  absl::Status start_tls() { return tls_setup->start(options.config.tls); }
  absl::Status start_monitoring();
  void admit_to_page(const tls::Origin& origin, const std::string& authorization,
                     const std::function<void(absl::Status)>& done) const;
  absl::Status start_on_disk();
  absl::Status open_storage();
  absl::Status start_shards();
  absl::Status check_rebuildable(const std::string& what) const;
  absl::Status leave_damaged(const absl::Status& damage);
  absl::Status start_peers();
  void start_guard();
  absl::Status start_clients();
  std::string redis_address_of(const std::string& id) const;
  absl::Status start_redis();
  void send(NodeIndex to, const std::string& frames);
  void receive(NodeIndex from, std::string_view bytes);
  void meet(const PeerIdentity& peer);
  void take_topology(const std::string& document);
  void on_shown(std::uint32_t shard, std::uint64_t version);
  void tick();
  bool finds_data_lacking() const;
  Monitoring::Obstacle obstacle(bool lacks_users) const;
  void tell_readiness();
  void create_strict_databases();
  const Member* unnamed_member(const Ring& now) const;
  void hand_over();
  LinkStatus link_to(const std::string& id) const;
  void ask_peer(const std::string& id, std::function<void(ClusterView::Answer)> done) const;
  std::string member_before(std::uint32_t protocol) const;
  void inspect_shards(std::function<void(const std::vector<CoreStatus>&)> done);
  v1::StatusResponse combine(const std::vector<CoreStatus>& shards) const;
  v1::Activity activity() const;
  ClusterView::Sources cluster_sources();
  std::vector<ClusterView::Peer> peers() const;
  void start_overview();
  void look_at_self(std::function<void(std::optional<v1::NodeOverview>)> done);
  BucketContents::Counts counted_here() const;

  const ConfigNode& own() const {
    return *std::find_if(options.config.nodes.begin(), options.config.nodes.end(),
                         [&](const ConfigNode& node) { return node.id == options.node; });
  }
  const Ring& ring() const { return rings->latest(); }

  const ServerOptions options;
  const Instant started;
  std::string cluster;
  std::unique_ptr<LiveRing> rings;
  std::unique_ptr<AddressBook> addresses;
  NodeIndex self;
  PeerIdentity peer_identity;
  Identity identity;
  Claim claimed;
  std::optional<PeerIdentity> told_by;   // before the start: where to take the topology from
  std::atomic<bool> is_found = false;    // by the cluster that it belongs to, while it serves alone
  std::optional<PeerIdentity> found_by;  // written by who sets is_found

  // In the order in which they are made; later ones use earlier ones.
  const std::unique_ptr<tls::Setup> tls_setup = std::make_unique<tls::Setup>();
  Standstill standstill;
  RequestMeter request_meter;
  Ticker ticker;
  std::mutex telling;  // whether this node is ready
  std::atomic<bool> refuses_everybody = false;
  std::atomic<bool> lacks_data = true;
  std::atomic<std::size_t> databases_in_creation = 0;
  log::Lasting configuration_troubles;
  ClusterView cluster_view{cluster_sources()};
  Monitoring monitoring{[this](const std::function<void(Monitoring::MakeStatus)>& done) {
                          inspect_shards([this, done](const std::vector<CoreStatus>& statuses) {
                            done([this, statuses] { return combine(statuses); });
                          });
                        },
                        request_meter, cluster_view, storage::usable_memory_bytes()};
  std::unique_ptr<storage::RocksdbEngine> engine;
  std::unique_ptr<WatchHub> watch_hub;
  PubSub pubsub;
  std::unique_ptr<Shards> shards;
  std::unique_ptr<PeerLinks> links;
  std::optional<PeerGate> peer_gate;
  std::unique_ptr<PeerService> older_peers;
  OverviewService overview_service{[this](const auto& done) { look_at_self(done); }};
  std::unique_ptr<auth::Guard> guard;
  std::unique_ptr<Operations> operations;
  std::unique_ptr<Watching> watching;
  std::unique_ptr<Inspection> inspection;
  std::unique_ptr<Layout> layout;
  std::unique_ptr<ClusterControl> cluster_control;
  std::unique_ptr<KeyValueService> key_value_service;
  std::unique_ptr<AdminService> admin_service;
  std::unique_ptr<RedisServer> redis_server;
  std::unique_ptr<RequestHistory> request_history;
  std::unique_ptr<BucketContents> bucket_contents;
  log::Lasting refused_messages;  // by the node that sends them
  Listener older_peers_listener;
  std::unique_ptr<PeerListener> peer_listener;
  Listener client_listener;
  bool is_stopped = false;
};

// First of all, so that whoever watches sees a node that takes long to start. Clients are served also without these pages.
absl::Status Server::Impl::start_monitoring() {
  const std::string& address = own().metrics;
  if (address.empty()) return absl::OkStatus();
  monitoring.set_entrance({tls_setup.get(), std::bind_front(&Impl::admit_to_page, this)});
  monitoring.set_obstacle([this] { return obstacle(guard->refuses_everybody()); });
  const absl::Status listening = monitoring.start(address, options.client_netns);
  if (!listening.ok())
    log::error(absl::StrCat("no metrics page: ", std::string(listening.message()),
                            ". The node runs without it until its next start"));
  return absl::OkStatus();
}

void Server::Impl::admit_to_page(const tls::Origin& origin, const std::string& authorization,
                                 const std::function<void(absl::Status)>& done) const {
  if (monitoring.stage() == Monitoring::Stage::kStarting)
    return done(
        tls_setup->has_certificates() || tls_setup->takes_plain_passwords()
            ? absl::UnavailableError("The node is starting, and does not know the users yet.")
            : absl::OkStatus());
  // A password may be meant for a proxy on the way.
  if (guard->is_ready() && !guard->is_login_required()) return done(absl::OkStatus());
  guard->admit(
      origin, authorization, {auth::Need::Kind::kAnyUser},
      [done, is_private = guard->check_private(origin).ok()](const auth::Caller&,
                                                             const v1::Failure& failure) {
        const absl::Status verdict(static_cast<absl::StatusCode>(failure.code()),
                                   failure.message());
        // Or a browser would ask for the password, and send it for all to read.
        done(is_private || !absl::IsUnauthenticated(verdict)
                 ? verdict
                 : absl::PermissionDeniedError("This page requires authentication: use https://"));
      });
}

absl::Status Server::Impl::open_storage() {
  identity.boot_id = boot_id();
  storage::RocksdbOptions rocksdb;
  rocksdb.data_dir = options.data_dir;
  rocksdb.block_cache_bytes = cache_bytes(options.config) - object_cache_bytes(options.config);
  rocksdb.write_buffer_bytes = options.config.storage.write_buffer_bytes;
  rocksdb.change_log_bytes = options.config.storage.change_log_bytes;
  rocksdb.boot_id = identity.boot_id;
  rocksdb.expects_data = options.config.storage.expect_data && !told_by.has_value();
  auto opened = storage::RocksdbEngine::open(rocksdb);
  const bool asks_nobody = options.join.empty() && options.config.nodes.size() == 1;
  if (absl::IsFailedPrecondition(opened.status()) && rocksdb.expects_data && asks_nobody &&
      !storage::has_data(options.data_dir))
    return absl::FailedPreconditionError(absl::StrCat(
        opened.status().message(),
        ". The configuration names no other node: if the cluster has others, also pass --join with "
        "the peer address of one, or this node starts a new cluster"));
  if (!opened.ok()) return opened.status();
  engine = *std::move(opened);
  if (!engine->recovery_note().empty()) log::warn(engine->recovery_note());

  peer_identity = {.cluster = options.config.cluster,
                   .node = options.node,
                   .incarnation = random_bits(),
                   .client_address = own().client,
                   .peer_address = own().peer,
                   .has_tls = tls_setup->has_certificates()};
  const auto found =
      find_cluster(*engine, options.config, peer_identity, options.join, told_by, *tls_setup);
  if (!found.ok()) return found.status();
  cluster = peer_identity.cluster = found->cluster;
  rings = std::make_unique<LiveRing>(found->ring, shards_of(options.config, found->ring));
  addresses = std::make_unique<AddressBook>(addresses_in(options.config), rings->latest());
  if (!found->told_by.node.empty()) addresses->note(found->told_by);
  self = *ring().find(options.node);

  // A file that has other members may be followed, one that has another number of partitions may not.
  const std::uint32_t partitions =
      options.join.empty() ? options.config.partitions : ring().partitions();
  identity = {cluster,
              options.node,
              partitions,
              identity.boot_id,
              engine->directory_found(),
              engine->directory()};
  const auto in_folder = [this](const absl::Status& status) {
    if (status.message().find(options.data_dir) == 0) return status;
    return absl::Status(status.code(),
                        absl::StrCat(options.data_dir, ": ", std::string(status.message())));
  };
  const auto claim_made = claim(*engine, identity);
  if (!claim_made.ok()) return in_folder(claim_made.status());
  claimed = *claim_made;
  const absl::Status placed =
      found->is_configured ? check_placement(*engine, ring(), self) : absl::OkStatus();
  if (!placed.ok()) return in_folder(placed);
  if (claimed.is_new && options.join.empty() && !told_by.has_value() &&
      storage::put_aside(options.data_dir).empty())
    log::warn(
        absl::StrCat(options.data_dir,
                     ": there is no data here, so the node begins empty. If it had some, stop "
                     "it now and look whether its disk is mounted"));
  if (!claimed.is_new && !claimed.keep_actors)
    log::warn(
        "what this node last wrote may not be here (an unclean stop and a restart of the machine, "
        "a failed sync, or a directory that was restored or copied): taking new actors");
  if (options.join.empty() && options.config.replicas != ring().topology().replicas_wished)
    log::warn(absl::StrCat("the configuration says replicas = ", options.config.replicas,
                           " and the cluster has ", ring().topology().replicas_wished,
                           ", which counts: `kv cluster plan --replicas` changes it"));
  return absl::OkStatus();
}

absl::Status Server::Impl::start_shards() {
  WatchHub::Options watch;
  watch.max_watchers = options.config.limits.max_watchers;
  watch_hub = std::make_unique<WatchHub>(*engine, ring().catalog(), watch);
  std::vector<std::unique_ptr<Shard>> all;
  const std::uint32_t count = shards_of(options.config, ring());
  const std::string put_aside = storage::put_aside(options.data_dir);
  for (std::uint32_t i = 0; i < count; ++i) {
    Shard::Options shard = shard_options(options.config, i, count, pubsub);
    shard.on_commit = [this] {
      watch_hub->committed();
      if (lacks_data) ticker.poke();
    };
    shard.core.of_databases = partitions_of_databases(ring());
    shard.core.votes = true;
    shard.core.recalls = true;
    shard.core.put_aside = put_aside;
    if (i == 0 && options.join.empty()) shard.core.configured = topology_in(options.config);
    shard.on_topology = [this](const std::string& document) { take_topology(document); };
    shard.on_shown = [this, i](std::uint64_t version) { on_shown(i, version); };
    all.push_back(std::make_unique<Shard>(
        shard, ring(), self, *engine,
        [this](NodeIndex to, const std::string& frames) { send(to, frames); }));
  }
  shards = std::make_unique<Shards>(std::move(all));
  for (const auto& shard : shards->all()) {
    const absl::Status recovered = shard->recover(claimed.keep_actors, claimed.is_same_directory);
    if (!recovered.ok()) return recovered;
  }
  return record_recovered(*engine, identity);
}

// A directory that is damaged as a whole is put aside, and the node starts empty, if there are others to rebuild it from.
absl::Status Server::Impl::start_on_disk() {
  const auto start = [this] {
    const absl::Status opened = open_storage();
    return opened.ok() ? start_shards() : opened;
  };
  const absl::Status first = start();
  if (!absl::IsDataLoss(first)) return first;
  const absl::Status left = leave_damaged(first);
  return left.ok() ? start() : left;
}

// Whether others have what this node had.
absl::Status Server::Impl::check_rebuildable(const std::string& what) const {
  if (rings == nullptr && !options.join.empty()) return absl::OkStatus();  // they say so
  const auto configured = make_ring(options.config);
  const Ring& known = rings != nullptr ? rings->latest() : *configured;
  if (*known.offered().begin() < 2)  // n() is among them
    return absl::DataLossError(
        absl::StrCat(what,
                     ". This cluster keeps one replica of its keys, or of those of some buckets, "
                     "so there is nothing to "
                     "rebuild them from, and the directory is left as it is: restore a backup"));
  return absl::OkStatus();
}

absl::Status Server::Impl::leave_damaged(const absl::Status& damage) {
  const std::string what(damage.message());
  if (const absl::Status rebuildable = check_rebuildable(what); !rebuildable.ok())
    return rebuildable;
  shards.reset();
  watch_hub.reset();
  engine.reset();
  const auto kept = storage::move_aside(options.data_dir);
  if (absl::IsFailedPrecondition(kept.status())) return kept.status();  // another process has it
  if (!kept.ok())
    return absl::DataLossError(
        absl::StrCat(what, ". It could not be put aside: ", std::string(kept.status().message())));
  log::error(absl::StrCat("DAMAGE: ", what, ". It has been moved to ", *kept,
                          " as it is. The node starts empty and takes everything from an in-sync "
                          "replica. Once `kv converged` succeeds, remove what was moved"));
  return absl::OkStatus();
}

absl::Status Server::Impl::start_peers() {
  PeerLinks::Handlers handlers;
  handlers.on_up = [this](NodeIndex peer) {
    for (const auto& shard : shards->all()) shard->post(PeerUp{peer});
    ticker.poke();
  };
  handlers.on_down = [this](NodeIndex peer) {
    for (const auto& shard : shards->all()) shard->post(PeerDown{peer});
    ticker.poke();
  };
  handlers.on_wall = [this](NodeIndex peer, const WallBounds& wall) {
    for (const auto& shard : shards->all()) shard->post(WallHeard{peer, wall});
  };
  handlers.on_hello = [this](const PeerIdentity& peer) { meet(peer); };
  links = std::make_unique<PeerLinks>(
      peer_identity, rings->shown(),
      [this](const std::string& id) { return addresses->peer_to_try(id); },
      LivenessOptions{options.config.replication.heartbeat_interval_ms,
                      options.config.replication.failure_timeout_ms},
      std::move(handlers), open_over_grpc, tls_setup.get());
  peer_gate.emplace(peer_identity, rings->shown());
  for (const auto& shard : shards->all()) shard->start();
  const auto receive_message = [this](NodeIndex from, std::string_view bytes) {
    receive(from, bytes);
  };
  older_peers = std::make_unique<PeerService>(*peer_gate, receive_message);
  const absl::Status taking = older_peers_listener.start({"", "", kMaxFrameBytes, false},
                                                         {older_peers.get(), &overview_service});
  if (!taking.ok()) return taking;
  peer_listener = std::make_unique<PeerListener>(
      *peer_gate,
      PeerListener::Handlers{receive_message,
                             [this](int socket) { older_peers_listener.take(socket); },
                             [this](const PeerIdentity& peer) { meet(peer); }},
      tls_setup.get());
  const absl::Status listening = peer_listener->start(
      own().listen_peer.empty() ? own().peer : own().listen_peer, storage::lowest_client_socket());
  if (!listening.ok()) return listening;
  links->start();
  return absl::OkStatus();
}

void Server::Impl::start_guard() {
  auth::Guard::Options node;
  node.has_tls = tls_setup->has_certificates();
  node.plain_passwords = [this] { return tls_setup->takes_plain_passwords(); };
  node.takes_plain_peers = [this] {
    return tls_setup->connections().takes_plain(tls::Port::kPeer);
  };
  node.older_member = [this] { return member_before(kUsersProtocol); };
  node.address = own().client;
  refuses_everybody = node.has_tls || node.plain_passwords();  // until it has read the users
  node.on_look = [this](bool refuses) {
    if (refuses_everybody.exchange(refuses) != refuses) tell_readiness();
  };
  guard = std::make_unique<auth::Guard>(*shards, ring(), self, std::move(node));
}

absl::Status Server::Impl::start_clients() {
  start_guard();
  operations = std::make_unique<Operations>(*shards, ring(), [this](Buckets::Novelty what) {
    if (what == Buckets::Novelty::kStrict) return member_before(kStrictProtocol);
    return member_before(what == Buckets::Novelty::kWhole ? kWholeProtocol : kTopologyProtocol);
  });
  inspection = std::make_unique<Inspection>(*shards, ring(), operations->buckets(), self);
  const auto client_address_of = [this](const std::string& id) { return addresses->of(id).client; };
  layout = std::make_unique<Layout>(ring(), operations->buckets(), cluster, options.node,
                                    client_address_of);
  ClusterControl::Node node{
      .cluster = cluster,
      .client_address_of = client_address_of,
      .is_reachable = [this](const std::string& id) { return link_to(id).alive; },
      .older_member = [this] { return member_before(kTopologyProtocol); },
      .disk_bytes = [this] { return engine->disk_bytes(); }};
  node.self.set_id(options.node);
  node.self.set_client_address(own().client);
  node.self.set_peer_address(own().peer);
  node.self.set_zone(own().zone);
  cluster_control = std::make_unique<ClusterControl>(*shards, ring(), std::move(node));
  watching.reset(new Watching{operations->buckets(), ring(), self, *watch_hub});
  key_value_service = std::make_unique<KeyValueService>(*operations, *watching, request_meter,
                                                        &standstill, guard.get());
  admin_service = std::make_unique<AdminService>(
      [this](const std::function<void(v1::StatusResponse)>& done) {
        inspect_shards(
            [this, done](const std::vector<CoreStatus>& statuses) { done(combine(statuses)); });
      },
      operations->buckets(), *inspection, *layout, *cluster_control, guard.get());
  if (!own().redis.empty())  // before others can ask for its figures
    redis_server = std::make_unique<RedisServer>(*shards, ring(), operations->buckets(), pubsub);
  ticker.start(kTickPeriod, [this] { tick(); });
  return client_listener.start(
      {own().listen_client.empty() ? own().client : own().listen_client, options.client_netns,
       kMaxClientMessageBytes, true, storage::lowest_client_socket(),
       4 * options.config.limits.max_pending_bytes, tls_setup.get()},
      {key_value_service.get(), admin_service.get()});
}

// As others reach it. Nodes that joined later name themselves alone in their files: empty.
std::string Server::Impl::redis_address_of(const std::string& id) const {
  for (const ConfigNode& node : options.config.nodes) {
    if (node.id != (id.empty() ? options.node : id) || node.redis.empty()) continue;
    const std::string port = node.redis.substr(node.redis.rfind(':'));
    const std::string host = node.redis.substr(0, node.redis.size() - port.size());
    if (host != "0.0.0.0" && host != "[::]") return node.redis;
    const std::string peer = addresses->of(node.id).peer;
    return peer.substr(0, peer.rfind(':')) + port;
  }
  return "";
}

absl::Status Server::Impl::start_redis() {
  if (redis_server == nullptr) return absl::OkStatus();
  RedisServer::Options redis{
      .address = own().redis, .netns = options.client_netns, .version = program_version()};
  redis.level = options.config.server.redis_level;
  redis.durability = options.config.server.redis_durability;
  for (const std::uint32_t number : options.config.server.strict_databases)
    redis.strict_databases.set(number);
  redis.lowest_socket = storage::lowest_client_socket();
  redis.guard = guard.get();
  redis.tls = tls_setup.get();
  redis.threads = shards->all().size();
  redis.is_member = [this] { return ring().is_member(self); };
  redis.address_of = [this](const std::string& id) { return redis_address_of(id); };
  redis.max_commands = options.config.limits.max_pending_requests / 2;
  redis.max_held_bytes = options.config.limits.max_pending_bytes;
  redis.stood_still = [this] { return standstill.is_just_over(monotonic_now()); };
  if (const std::string& path = options.config.server.redis_password_file; !path.empty()) {
    absl::StatusOr<std::string> password = read_password(path);
    if (!password.ok()) return password.status();
    redis.password = *std::move(password);
  }
  return redis_server->start(std::move(redis));
}

void Server::Impl::send(NodeIndex to, const std::string& frames) {
  if (to != self) return links->send(to, frames);
  std::string_view left(frames);
  while (const std::optional<Frame> frame = take_frame(left)) receive(self, frame->bytes);
}

// Some node answers, or wants to be let in.
void Server::Impl::meet(const PeerIdentity& peer) {
  if (peer.cluster != cluster || peer.node == options.node) return;
  if (peer.protocol >= kTopologyProtocol) addresses->note(peer);
  const Ring now(ring());  // one version
  const bool may_be_news = peer.version > now.version() || now.topology().members.size() == 1;
  if (!may_be_news || peer.topology.empty()) return;
  const auto topology = decode_topology(peer.topology);
  if (!topology.ok()) return;
  const Kinship kind = kinship(now.topology(), *topology, options.node);
  if (kind == Kinship::kLater) shards->all().front()->post(TopologyHeard{peer.topology});
  if (kind != Kinship::kTrueCluster || is_found.exchange(true)) return;
  // With that setting it has not begun alone by accident: the other may be left over from a cluster that was given up.
  if (options.config.storage.expect_data)
    return log::error(
        absl::StrCat(peer.node, " is of another cluster with this name, of which ", options.node,
                     " was a member. Nothing is merged. Stop ", peer.node,
                     ", or start this node with an empty directory to rejoin that cluster"));
  found_by = peer;
  options.on_found();
}

// On the first shard's thread: it is on the disk.
void Server::Impl::take_topology(const std::string& document) {
  const auto topology = decode_topology(document);
  KV_CHECK(topology.ok(), "the first shard has read it");
  const bool was_member = ring().is_member(self);
  const Plan::State was = ring().topology().plan.state;
  const auto next = rings->take(*topology);
  if (next == nullptr) return;
  for (const auto& shard : shards->all()) shard->post(NewTopology{next});
  tell_readiness();
  const std::string version = absl::StrCat("version ", next->version(), " of the cluster");
  if (was_member && !next->is_member(self))
    log::warn(absl::StrCat(options.node, " is no longer a member, by ", version,
                           ": it serves nothing and can be stopped"));
  if (!was_member && next->is_member(self))
    log::info(absl::StrCat(options.node, " is a member, by ", version));
  if (was != topology->plan.state)
    log::info(absl::StrCat(version, ": the plan to change it is ",
                           std::string(to_string(topology->plan.state))));
}

void Server::Impl::tick() {
  lacks_data = finds_data_lacking();
  tell_readiness();
  const Ring now(ring());  // one version
  if (!lacks_data && now.is_member(self)) create_strict_databases();
  if (const Member* const other = unnamed_member(now); other != nullptr)
    configuration_troubles.met(
        "members",
        absl::StrCat("if this node lost its disk, it would not find its cluster again: its "
                     "configuration names no other member. Start it with --join ",
                     addresses->of(other->id).peer, ", or add expect_data = true under [storage]"));
}

// While its replicas are rebuilt, the node serves through others. The catalog is small: it is filled as soon as one of them has data.
bool Server::Impl::finds_data_lacking() const {
  const std::vector<ClusterView::Peer> others = peers();
  const bool has_peer =
      std::any_of(others.begin(), others.end(), [](const auto& peer) { return peer.is_connected; });
  const auto count = static_cast<std::uint32_t>(shards->all().size());
  for (std::uint32_t shard = 0; shard < count; ++shard) {
    const auto lacks = std::make_shared<std::promise<bool>>();
    std::future<bool> answer = lacks->get_future();
    shards->all()[shard]->look([=, this](const Core& core) {
      const Ring& shown = core.ring();
      bool is_lacking = false;
      for (std::uint32_t p = shard; p < shown.all_partitions(); p += count) {
        const Partition partition{static_cast<std::uint16_t>(p)};
        is_lacking |= (!has_peer || partition == shown.catalog()) &&
                      shown.is_replica(partition, self) && shown.replicas(partition).size() > 1 &&
                      !core.is_fit(partition);
      }
      lacks->set_value(is_lacking);
    });
    if (answer.get()) return true;
  }
  return false;
}

Monitoring::Obstacle Server::Impl::obstacle(bool lacks_users) const {
  using Obstacle = Monitoring::Obstacle;
  if (!ring().is_member(self)) return Obstacle::kNoMember;
  if (tls_setup->has_certificates() && tls_setup->certificates()->ends_ms() <= wall_now().ms)
    return Obstacle::kCertificateExpired;
  if (lacks_users) return Obstacle::kUsersUnknown;
  return lacks_data ? Obstacle::kNoData : Obstacle::kNone;
}

// To load balancers that ask by gRPC.
void Server::Impl::tell_readiness() {
  const std::lock_guard lock(telling);  // a tick and a new version may want to at once
  client_listener.set_serving(obstacle(refuses_everybody) == Monitoring::Obstacle::kNone);
}

// Before a write does it at a node whose configuration does not name them. One that exists costs a look into a cache.
void Server::Impl::create_strict_databases() {
  const std::set<std::uint32_t>& numbers = options.config.server.strict_databases;
  if (databases_in_creation > 0) return;
  databases_in_creation = numbers.size();
  for (const std::uint32_t number : numbers) {
    v1::Bucket wanted;
    wanted.set_name(redis_database(static_cast<int>(number)));
    wanted.set_policy("strict");
    operations->buckets().create(
        wanted, after_ms(monotonic_now(), kDefaultDeadlineMs),
        [this, name = wanted.name()](const storage::Bucket&, const v1::Failure& failure) {
          if (failure.code() == 0)
            configuration_troubles.ended(name,
                                         absl::StrCat("strict_databases: ", name, " is strict"));
          else
            configuration_troubles.met(name,
                                       absl::StrCat("strict_databases: ", name,
                                                    " cannot be created: ", failure.message()));
          --databases_in_creation;
        });
  }
}

// Null: with an empty directory the node would find its cluster, or would not start.
const Member* Server::Impl::unnamed_member(const Ring& now) const {
  if (!options.join.empty() || options.config.storage.expect_data) return nullptr;
  return member_to_name(options.config, options.node, now);
}

void Server::Impl::on_shown(std::uint32_t shard, std::uint64_t version) {
  if (!rings->on_shown(shard, version)) return;
  links->follow_ring();
  peer_gate->follow_ring();
}

LinkStatus Server::Impl::link_to(const std::string& id) const {
  const auto node = ring().find(id);
  const std::vector<LinkStatus> all = links->status();
  return node.has_value() && node->value < all.size() ? all[node->value] : LinkStatus();
}

// One that is connected and runs an older version; empty: there is none.
std::string Server::Impl::member_before(std::uint32_t protocol) const {
  const std::vector<LinkStatus> all = links->status();
  for (std::size_t i = 0; i < all.size(); ++i)
    if (i != self.value && all[i].alive && all[i].protocol < protocol) return ring().nodes()[i].id;
  return "";
}

void Server::Impl::receive(NodeIndex from, std::string_view bytes) {
  auto message = decode_message(bytes);
  if (!message.ok()) {
    refused_messages.met(ring().node_id(from),
                         absl::StrCat("messages of ", ring().node_id(from),
                                      " are rejected: ", std::string(message.status().message())));
    return;
  }
  if (message->partition.value >= ring().all_partitions()) return;
  Shard& shard = shards->of(message->partition);
  shard.post(FromPeer{from, *std::move(message)}, bytes.size());
}

// Others go on with what this node has decided, and know it.
void Server::Impl::hand_over() {
  const std::size_t count = shards->all().size();
  const auto left = std::make_shared<std::counting_semaphore<>>(0);
  for (std::size_t i = 0; i < count; ++i)
    submit_command(*shards,
                   ClientControl{0, Partition{static_cast<std::uint16_t>(i)},
                                 after_ms(monotonic_now(), kFinishMs), ClientControl::HandOver{}},
                   [left](const ClientCommandReply&) { left->release(); });
  for (std::size_t i = 0; i < count; ++i)
    if (!left->try_acquire_for(std::chrono::milliseconds(kFinishMs + kHandOverMs))) return;
  // For what others have sent here before they hear of it.
  std::this_thread::sleep_for(std::chrono::milliseconds(kHandOverMs));
}

void Server::Impl::inspect_shards(std::function<void(const std::vector<CoreStatus>&)> done) {
  struct Gather {
    std::mutex mutex;
    std::vector<CoreStatus> statuses;
  };
  const auto gather = std::make_shared<Gather>();
  for (const auto& shard : shards->all()) {
    shard->inspect([this, gather, done](const CoreStatus& status) {
      const std::lock_guard lock(gather->mutex);
      gather->statuses.push_back(status);
      if (gather->statuses.size() == shards->all().size()) done(gather->statuses);
    });
  }
}

v1::StatusResponse Server::Impl::combine(const std::vector<CoreStatus>& statuses) const {
  v1::StatusResponse out;
  out.set_cluster(cluster);
  out.set_id(options.node);
  out.set_version(program_version());
  out.set_commit(program_commit());
  out.set_incarnation(peer_identity.incarnation);
  out.set_uptime_ms(static_cast<std::uint64_t>(elapsed_us(started, monotonic_now()) / 1000));
  const Ring now(ring());  // one version
  out.set_partitions_total(now.held_partitions());
  out.set_n(now.n());
  out.set_cluster_version(now.version());
  out.set_partitions_moving(now.topology().moves.size());
  out.set_cannot_rejoin(unnamed_member(now) == nullptr ? 0 : 1);
  out.set_disk_bytes(engine->disk_bytes());
  out.set_disk_free_bytes(free_bytes(options.data_dir));
  out.set_memory_bytes(resident_bytes());
  out.set_cpu_ms(cpu_ms());
  guard->fill(&out);
  describe_tls(*tls_setup, &out);
  const CoreStatus core = sum_of(statuses);
  to_proto(core, &out);
  to_proto(operations->merge_counters(), out.mutable_merges());
  to_proto(request_meter, out.mutable_requests());
  for (const std::uint64_t count : operations->batched())
    out.mutable_requests()->add_batched(count);
  if (redis_server != nullptr) out.mutable_requests()->add_redis(redis_server->commands());
  const std::vector<LinkStatus> all_links = links->status();
  for (std::size_t i = 0; i < all_links.size(); ++i) {
    const Member* const known = now.member(NodeIndex{static_cast<std::uint16_t>(i)});
    if (known == nullptr) continue;
    auto* member = out.add_members();
    member->set_id(known->id);
    member->set_client_address(addresses->of(known->id).client);
    member->set_zone(known->zone);
    if (i == self.value) continue;
    auto* peer = out.add_peers();
    peer->set_id(known->id);
    peer->set_alive(all_links[i].alive);
    peer->set_tls(all_links[i].is_tls);
    peer->set_unreachable_ms(static_cast<std::uint64_t>(all_links[i].unreachable_ms));
    if (all_links[i].wall.has_value())
      peer->set_clock_skew_ms(offset_ms(*all_links[i].wall, kv::now()));
    if (i < core.peers.size()) to_proto(core.peers[i], peer);
  }
  return out;
}

// ---- For the page that shows the cluster --------------------------------------------------------------------------------

// Totals since the start.
v1::Activity Server::Impl::activity() const {
  v1::StatusResponse::Requests requests;
  to_proto(request_meter, &requests);
  v1::Activity out;
  out.mutable_reads()->Swap(requests.mutable_reads());
  out.mutable_writes()->Swap(requests.mutable_writes());
  for (const std::uint64_t count : operations->batched()) out.add_batched(count);
  if (redis_server != nullptr)
    for (const std::uint64_t count : redis_server->times()) out.add_redis(count);
  return out;
}

void Server::Impl::start_overview() {
  request_history = std::make_unique<RequestHistory>([this] { return activity(); });
  bucket_contents = std::make_unique<BucketContents>(
      *engine, ring(),
      [this](const auto& from, const auto& to, const auto& visit) {
        return engine->sample(from, to, visit);
      },
      [this] { return counted_here(); });
}

// Of the nodes that hold a partition and can be reached the first counts what is in it.
BucketContents::Counts Server::Impl::counted_here() const {
  return [this, all = links->status()](Partition partition) {
    for (const NodeIndex node : ring().holders(partition)) {
      if (node == self) return true;
      if (node.value < all.size() && all[node.value].alive) return false;
    }
    return false;
  };
}

void Server::Impl::look_at_self(std::function<void(std::optional<v1::NodeOverview>)> done) {
  if (monitoring.stage() != Monitoring::Stage::kServing) return done(std::nullopt);
  inspect_shards([this, done = std::move(done)](const std::vector<CoreStatus>& statuses) {
    v1::NodeOverview out;
    *out.mutable_status() = combine(statuses);
    out.mutable_status()->clear_members();
    auto& all = *out.mutable_status()->mutable_peers();
    all.erase(std::remove_if(all.begin(), all.end(),
                             [](const auto& peer) {
                               return peer.alive() && peer.debt_dots() == 0 &&
                                      peer.transfers_owed() == 0;
                             }),
              all.end());
    request_history->fill(out.mutable_activity());
    bucket_contents->fill(&out);
    out.set_redis_address(redis_address_of(""));
    done(std::move(out));
  });
}

std::vector<ClusterView::Peer> Server::Impl::peers() const {
  const std::vector<LinkStatus> all = links->status();
  const Ring now(ring());  // one version
  std::vector<ClusterView::Peer> peers;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (i != self.value && now.is_member(NodeIndex{static_cast<std::uint16_t>(i)}))
      peers.push_back({now.nodes()[i].id, all[i].alive});
  return peers;
}

void Server::Impl::ask_peer(const std::string& id,
                            std::function<void(ClusterView::Answer)> done) const {
  const bool is_plain =
      !link_to(id).is_tls && tls_setup->connections().takes_plain(tls::Port::kPeer);
  const auto certificates = tls_setup->certificates();
  ask_overview(addresses->of(id).peer, is_plain ? nullptr : &certificates->files(),
               std::move(done));
}

// Nothing of this is asked before the node serves.
ClusterView::Sources Server::Impl::cluster_sources() {
  return {
      .self = options.node,
      .cluster = [this] { return cluster_control->look(); },
      .peers = [this] { return peers(); },
      .ask =
          [this](const std::string& id, std::function<void(ClusterView::Answer)> done) {
            if (id != options.node) return ask_peer(id, std::move(done));
            look_at_self([done = std::move(done)](std::optional<v1::NodeOverview> overview) {
              if (!overview.has_value()) return done({"silent"});
              done({"up", *std::move(overview)});
            });
          },
      .list_buckets =
          [this](std::function<void(std::vector<v1::Bucket>)> done) {
            operations->buckets().list(
                after_ms(monotonic_now(), kListBucketsMs),
                [done = std::move(done)](const std::vector<storage::Bucket>& found, const auto&) {
                  std::vector<v1::Bucket> buckets;
                  for (const storage::Bucket& bucket : found) {
                    buckets.push_back(to_proto(bucket));
                    buckets.back().clear_merge();
                  }
                  done(std::move(buckets));
                },
                Level::kOne);
          }};
}

Server::Server(ServerOptions options)
    : options_(std::move(options)), impl_(std::make_unique<Impl>(options_)) {}

Server::~Server() { stop(); }

absl::StatusOr<std::unique_ptr<Server>> Server::start(const ServerOptions& options) {
  if (const auto ring = make_ring(options.config); !ring.ok()) return ring.status();
  const std::vector<ConfigNode>& nodes = options.config.nodes;
  if (std::none_of(nodes.begin(), nodes.end(),
                   [&](const ConfigNode& node) { return node.id == options.node; }))
    return absl::InvalidArgumentError(
        absl::StrCat("the configuration names no node \"", options.node, "\""));
  std::unique_ptr<Server> server(new Server(options));
  if (const absl::Status opened = server->open(); !opened.ok()) return opened;
  return server;
}

absl::Status Server::open() {
  for (const auto step : {&Impl::start_tls, &Impl::start_monitoring, &Impl::start_on_disk,
                          &Impl::start_peers, &Impl::start_clients, &Impl::start_redis}) {
    const absl::Status status = ((*impl_).*step)();
    if (!status.ok()) return status;
  }
  impl_->start_overview();
  impl_->monitoring.enter(Monitoring::Stage::kServing);
  log::info(absl::StrCat("node ", options_.node, " of cluster ", impl_->cluster,
                         " serves clients at ", impl_->own().client));
  return absl::OkStatus();
}

// If the process dies on the way, the next one is alone again, and is found again.
absl::Status Server::rejoin() {
  stop();
  const PeerIdentity member = impl_->found_by.value();
  impl_ = std::make_unique<Impl>(options_);
  impl_->told_by = member;
  const std::string what = absl::StrCat(options_.node, " has served as a cluster of its own, but ",
                                        member.node, " knows it as a member of a larger one");
  const auto kept = put_away_own_data(options_.data_dir);
  if (!kept.ok())
    return absl::Status(
        kept.status().code(),
        absl::StrCat(what, ". Its data cannot be put away: ", kept.status().message()));
  log::error(absl::StrCat(what, ". What it took meanwhile is not merged, and has been moved to ",
                          *kept,
                          ". Locks and numbers that it gave out may have been given out twice. It "
                          "starts empty and takes everything from the other members"));
  return open();
}

absl::Status Server::change_tls(const Config::Tls& settings) {
  if (settings.required != TlsRequired::kNothing && impl_->tls_setup->has_certificates())
    for (const ClusterView::Peer& peer : impl_->peers())
      if (const LinkStatus link = impl_->link_to(peer.id); link.alive && !link.is_tls)
        return absl::FailedPreconditionError(
            absl::StrCat("required = \"", tls::name_of(settings.required), "\" would cut off ",
                         peer.id, ", which speaks no TLS: restart that node with [tls] first"));
  absl::Status changed = impl_->tls_setup->change(settings);
  if (changed.ok()) options_.config.tls = settings;
  return changed;
}

void Server::stop() {
  Impl& impl = *impl_;
  if (impl.is_stopped) return;
  impl.is_stopped = true;
  impl.ticker.stop();
  if (impl.operations != nullptr) impl.monitoring.enter(Monitoring::Stage::kStopping);
  if (impl.watch_hub != nullptr) impl.watch_hub->stop();  // or watches would go on for ever
  if (impl.redis_server != nullptr) impl.redis_server->stop();
  impl.client_listener.stop(
      kStopGraceMs);  // first: what is under way may still need peers and disk
  if (impl.links != nullptr && impl.operations != nullptr) impl.hand_over();
  impl.monitoring.stop();
  impl.cluster_view.stop();
  if (impl.guard != nullptr) impl.guard->stop();
  if (impl.links != nullptr) impl.links->stop();
  if (impl.peer_listener != nullptr) impl.peer_listener->stop();
  impl.older_peers_listener.stop(0);
  if (impl.shards != nullptr)
    for (const auto& shard : impl.shards->all()) shard->stop();
  if (impl.engine == nullptr || impl.operations == nullptr) return;
  const absl::Status recorded = record_clean_stop(*impl.engine, impl.identity);
  if (recorded.ok())
    log::info("stopped cleanly");
  else
    log::error(
        absl::StrCat("the clean stop could not be recorded: ", std::string(recorded.message())));
}

}  // namespace kv
