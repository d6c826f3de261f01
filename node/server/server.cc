#include "node/server/server.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <semaphore>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cmake/version.h"
#include "node/api/grpc/admin_service.h"
#include "node/api/grpc/backup_service.h"
#include "node/api/grpc/key_value_service.h"
#include "node/api/grpc/listener/listener.h"
#include "node/api/http/monitoring.h"
#include "node/api/http/rest/data_api.h"
#include "node/api/resp/auth/password_file.h"
#include "node/api/resp/server.h"
#include "node/base/check.h"
#include "node/ring/plan.h"
#include "node/ring/topology_codec.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/log/log.h"
#include "node/runtime/lua51/redis_script.h"
#include "node/runtime/lua51/script_log.h"
#include "node/runtime/memory/budget.h"
#include "node/runtime/rocksdb/machine_memory.h"
#include "node/runtime/rocksdb/stall_log.h"
#include "node/runtime/shard/cache_shares.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/outgoing_frames.h"
#include "node/runtime/shard/pause_detector.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/shard/ticker.h"
#include "node/server/bootstrap.h"
#include "node/server/data_directory.h"
#include "node/server/options.h"
#include "node/server/peer_network.h"
#include "node/server/readiness.h"
#include "node/server/spare_memory.h"
#include "node/service/admission/admission.h"
#include "node/service/buckets/declared_databases.h"
#include "node/service/overview/overview_report.h"
#include "node/service/overview/status_report.h"

namespace kv {
namespace {

constexpr std::int64_t kStopGraceMs = 10'000;
constexpr std::int64_t kHandOverMs = 100;
// For a command that is executed in parts, and for another replica to have what this one has written.
constexpr std::int64_t kFinishMs = 30'000;
constexpr std::chrono::milliseconds kTickPeriod{1000};
// Above every limit of ours, so that ours give the error.
constexpr int kMaxClientMessageBytes = 16 << 20;
constexpr std::size_t kMaxGrpcThreads = 16;

MemoryBudget::Options budget_of(const MemoryPlan& plan) {
  return {.client_bytes = plan.clients,
          .reserved = {{"process", plan.process},
                       {"block_cache", plan.block_cache},
                       {"key_cache", plan.key_cache},
                       {"request_filters", plan.request_filters},
                       {"write_buffers", plan.write_buffers},
                       {"replication", plan.replication},
                       {"waiting_commands", plan.waiting_commands},
                       {"peer_queues", plan.peer_queues}},
          .lendable = {"block_cache", plan.lendable}};
}

}  // namespace

struct Server::Impl {
  Impl(const ServerOptions& o, std::optional<PeerIdentity> told_by)
      : options(o), started(monotonic_now()), directory(options, std::move(told_by)) {}

  absl::Status start_tls() { return tls_setup->start(options.config.tls); }
  absl::Status start_monitoring();
  absl::Status start_on_disk();
  absl::Status open_storage();
  absl::Status recover_shards();
  absl::Status start_budget();
  absl::Status start_peers();
  void start_authorizer();
  void make_services();
  void make_status_report();
  absl::Status start_clients();
  absl::Status start_redis();
  absl::Status start_http();
  void start_overview();
  ClusterView::Sources cluster_sources();
  std::map<std::string, ClusterControl::Formats> formats() const;

  void admit_to_page(const tls::Origin& origin, const std::string& authorization,
                     const std::function<void(absl::Status)>& done) const;
  void collect_overview(std::function<void(std::optional<v1::NodeOverview>)> done);
  void handle_topology(const std::string& document);
  void tick();
  void hand_over();

  const ConfigNode& own() const { return own_entry(options); }
  const Ring& ring() const { return rings->latest(); }
  std::string member_before(std::uint32_t protocol) const {
    return network->member_before(protocol);
  }

  const ServerOptions options;
  const Instant started;
  PeerIdentity identity;
  std::unique_ptr<LiveRing> rings;
  NodeIndex self;

  // Later ones use earlier ones.
  const MemoryPlan plan = memory_plan(options.config);
  const SpareMemory spare_memory{plan.spare};
  const std::size_t script_bytes = scripts::memory_of_script(plan.max_script_heap_bytes);
  MemoryBudget memory{budget_of(plan)};
  const std::unique_ptr<tls::Setup> tls_setup = std::make_unique<tls::Setup>();
  PauseDetector pause_detector;
  RequestMeter request_meter;
  Ticker ticker;
  DeclaredDatabases declared_databases;
  log::Lasting configuration_troubles;
  storage::StallLog stall_log;
  ClusterView cluster_view{cluster_sources()};
  Monitoring monitoring{[this](const auto& done) { status_report->collect(done); }, request_meter,
                        cluster_view, storage::usable_memory_bytes()};
  DataDirectory directory;
  std::unique_ptr<WatchHub> watch_hub;
  PubSub pubsub;
  OutgoingFrames outgoing{
      [this](NodeIndex to, const std::string& frames) { network->send(to, frames); }};
  std::unique_ptr<Shards> shards;
  std::vector<std::shared_ptr<void>> memory_sources;
  std::unique_ptr<Readiness> readiness;
  std::unique_ptr<PeerNetwork> network;
  std::unique_ptr<auth::Authorizer> authorizer;
  std::unique_ptr<Admission> admission;
  std::unique_ptr<Operations> operations;
  std::atomic<const Operations*> operations_for_shards{nullptr};  // they start before `operations`
  std::unique_ptr<Watching> watching;
  std::unique_ptr<Inspection> inspection;
  std::unique_ptr<Layout> layout;
  std::unique_ptr<ClusterControl> cluster_control;
  std::unique_ptr<RedisServer> redis_server;
  Ticker password_ticker;  // Has its own thread, since reading the file may block.
  std::unique_ptr<StatusReport> status_report;
  std::unique_ptr<OverviewReport> overview_report;
  std::unique_ptr<KeyValueService> key_value_service;
  std::unique_ptr<AdminService> admin_service;
  std::unique_ptr<LastBackup> last_backup;
  std::unique_ptr<BackupService> backup_service;
  Listener client_listener;
  std::unique_ptr<HttpServer> http_server;
  bool is_stopped = false;
};

// First of all, so that whoever watches sees a node that takes long to start. Clients are served
// also without these pages.
absl::Status Server::Impl::start_monitoring() {
  monitoring.set_obstacle([this] { return readiness->obstacle(authorizer->refuses_everybody()); });
  const std::string& address = own().metrics;
  if (address.empty()) return absl::OkStatus();
  monitoring.set_entrance({tls_setup.get(), std::bind_front(&Impl::admit_to_page, this),
                           host_names(options.config, options.config.server.status_page_hosts)});
  monitoring.set_redis(
      [this] { return redis_server == nullptr ? RedisMetrics{} : redis_server->metrics(); });
  monitoring.set_last_backup([this] { return last_backup->wall_ms(); });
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
        tls_setup->has_certificates() || tls_setup->accepts_plain_passwords()
            ? absl::UnavailableError("The node is starting, and does not know the users yet.")
            : absl::OkStatus());
  admission->admit_to_page(origin, authorization, done);
}

// A damaged directory is put aside, and the node starts empty, if others can rebuild it.
absl::Status Server::Impl::start_on_disk() {
  const absl::Status first = open_storage();
  if (!absl::IsDataLoss(first)) return first;
  shards.reset();
  watch_hub.reset();
  const absl::Status left = directory.leave_damaged(first);
  return left.ok() ? open_storage() : left;
}

absl::Status Server::Impl::open_storage() {
  identity = {.cluster = options.config.cluster,
              .node = options.node,
              .incarnation = random_bits(),
              .client_address = own().client,
              .peer_address = own().peer,
              .has_tls = tls_setup->has_certificates(),
              .redis_address = own().redis};
  if (const absl::Status opened = directory.open(identity, *tls_setup); !opened.ok()) return opened;
  const Bootstrap& found = directory.found();
  identity.cluster = found.cluster;
  identity.format = directory.engine().format();
  rings = std::make_unique<LiveRing>(found.ring, shard_count(options.config, found.ring));
  self = *ring().find(options.node);
  return recover_shards();
}

absl::Status Server::Impl::recover_shards() {
  WatchHub::Options watch;
  watch.max_watchers = options.config.limits.max_watchers;
  watch.should_wait = [this] {
    return memory.should_wait(MemoryKind::kGrpcResponses) ||
           memory.should_wait(MemoryKind::kHttpResponses);
  };
  watch_hub = std::make_unique<WatchHub>(directory.engine(), ring().catalog(), watch);
  std::vector<std::unique_ptr<Shard>> all;
  const std::uint32_t count = shard_count(options.config, ring());
  const auto cache_shares = std::make_shared<CacheShares>(plan.key_cache, count);
  for (std::uint32_t i = 0; i < count; ++i) {
    Shard::Options shard = shard_options(options, ring(), i);
    shard.cache_shares = cache_shares;
    shard.core.format = directory.engine().format();
    shard.core.run_script = scripts::charged_to(memory, script_bytes);
    shard.core.wants_key_events = [this] { return pubsub.wants_key_events(); };
    shard.core.are_replies_full = [this](bool is_for_peer, std::size_t unsent) {
      if (is_for_peer) return network->is_congested(unsent);
      const std::size_t unread = memory.used(MemoryKind::kRedisReplies) +
                                 memory.used(MemoryKind::kGrpcResponses) +
                                 memory.used(MemoryKind::kHttpResponses);
      return unread + unsent > memory.limit() / 4;
    };
    shard.on_published = [this](const std::string& channel, const std::string& payload) {
      pubsub.deliver(channel, payload);
    };
    shard.on_missed = [this](PublicationKind kind) { pubsub.note_missed(kind); };
    shard.on_stored = [this](const auto& batch) { pubsub.tracking().note_commit(batch); };
    shard.on_commit = [this] {
      watch_hub->committed();
      if (readiness->lacks_data()) ticker.poke();
      if (const Operations* const ready = operations_for_shards; ready != nullptr)
        ready->follow_catalog();
    };
    if (i == 0) shard.on_clock_verdict = publish_clock_verdict;
    shard.on_topology = [this](const std::string& document) { handle_topology(document); };
    shard.on_shown = [this, i](std::uint64_t version) {
      if (rings->on_shown(i, version)) network->follow_ring();
    };
    all.push_back(std::make_unique<Shard>(shard, ring(), self, directory.engine(), outgoing));
  }
  shards = std::make_unique<Shards>(std::move(all));
  const Claim& claimed = directory.claimed();
  for (const auto& shard : shards->all()) {
    const absl::Status recovered = shard->recover(claimed.keep_actors, claimed.is_same_directory);
    if (!recovered.ok()) return recovered;
  }
  return record_recovered(directory.engine(), directory.identity());
}

absl::Status Server::Impl::start_budget() {
  for (const auto& shard : shards->all()) {
    Shard* const of = shard.get();
    memory_sources.push_back(
        memory.add_source(MemoryKind::kRequests, [of] { return of->held_bytes(); }));
  }
  memory_sources.push_back(
      memory.set_lender([this](std::size_t bytes) { directory.engine().lend_cache(bytes); }));
  memory_sources.push_back(
      memory.add_source(MemoryKind::kWatchers, [this] { return watch_hub->bytes(); }));
  memory_sources.push_back(memory.add_source(MemoryKind::kLuaStates, scripts::idle_state_bytes,
                                             scripts::drop_idle_state));
  memory.start();
  log::info(absl::StrCat("the memory budget is ", plan.total() / kMiB,
                         " MiB, of which caches have ", (plan.block_cache + plan.key_cache) / kMiB,
                         " and clients ", plan.clients / kMiB, "; a script may hold ",
                         script_bytes / kMiB));
  return absl::OkStatus();
}

absl::Status Server::Impl::start_peers() {
  readiness = std::make_unique<Readiness>(*shards, ring(), self, *tls_setup, client_listener);
  const PeerNetwork::Handlers handlers{
      .on_link_change =
          [this] {
            ticker.poke();
            pubsub.tracking().note_link_change();
          },
      .collect_overview = std::bind_front(&Impl::collect_overview, this),
      .read_changes = std::bind_front(&WatchHub::read_changes, watch_hub.get())};
  network = std::make_unique<PeerNetwork>(options, identity, directory.found().told_by, *rings,
                                          *shards, *tls_setup, handlers);
  publish_clock_verdict({ClockVerdict::Basis::kUnchecked});
  for (const auto& shard : shards->all()) shard->start();
  const absl::Status listening = network->start();
  if (listening.ok()) network->await_clocks();
  watch_hub->start();
  return listening;
}

void Server::Impl::start_authorizer() {
  auth::Authorizer::Options node;
  node.has_tls = tls_setup->has_certificates();
  node.plain_passwords = [this] { return tls_setup->accepts_plain_passwords(); };
  node.accepts_plain_peers = [this] {
    return tls_setup->connections().accepts_plain(tls::Port::kPeer);
  };
  node.older_member = [this] { return member_before(kUsersProtocol); };
  node.voted_format = [this] { return ring().format(); };
  node.address = own().client;
  readiness->set_lacks_users(node.has_tls || node.plain_passwords());  // until it has read them
  node.on_look = [this](bool refuses) { readiness->set_lacks_users(refuses); };
  authorizer = std::make_unique<auth::Authorizer>(*shards, ring(), self, std::move(node));
  admission = std::make_unique<Admission>(
      request_meter, authorizer.get(),
      std::bind_front(&PauseDetector::is_just_over, &pause_detector), options.config.default_level);
}

void Server::Impl::make_services() {
  const auto older_node = [this](Buckets::Novelty what) {
    if (what == Buckets::Novelty::kStrict) return member_before(kStrictProtocol);
    if (what == Buckets::Novelty::kLimits || what == Buckets::Novelty::kRejectedCounters)
      return member_before(kLimitsProtocol);
    return member_before(what == Buckets::Novelty::kWhole ? kWholeProtocol : kTopologyProtocol);
  };
  operations = std::make_unique<Operations>(*shards, ring(), older_node,
                                            AskedNode{self, options.config.default_level}, memory);
  operations_for_shards = operations.get();
  inspection = std::make_unique<Inspection>(*shards, ring(), operations->buckets(), self);
  operations->buckets().declare(database_names(options.config.server.redis_databases));
  operations->buckets().declare_slots(database_names(options.config.server.slot_databases));
  const auto client_address_of = [this](const std::string& id) {
    return network->addresses().of(id).client;
  };
  layout = std::make_unique<Layout>(ring(), operations->buckets(), identity.cluster, options.node,
                                    client_address_of);
  ClusterControl::Node node{
      .cluster = identity.cluster,
      .client_address_of = client_address_of,
      .is_reachable = [this](const std::string& id) { return network->link_to(id).alive; },
      .older_member = [this] { return member_before(kTopologyProtocol); },
      .disk_bytes = [this] { return directory.engine().disk_bytes(); },
      .formats = [this] { return formats(); }};
  node.self.set_id(options.node);
  node.self.set_client_address(own().client);
  node.self.set_peer_address(own().peer);
  node.self.set_zone(own().zone);
  node.self.set_region(own().region);
  node.buckets = &operations->buckets();
  cluster_control = std::make_unique<ClusterControl>(*shards, ring(), std::move(node));
  watching.reset(new Watching{*operations, ring(), self, *watch_hub, network->for_watches()});
}

std::map<std::string, ClusterControl::Formats> Server::Impl::formats() const {
  std::map<std::string, ClusterControl::Formats> all;
  all[options.node] = {directory.engine().format(), kLatestFormat};
  for (const auto& [id, link] : network->connected_members())
    all[id] = {link.format, format_known_by(link.protocol)};
  return all;
}

void Server::Impl::make_status_report() {
  StatusReport::Parts parts{
      .cluster = identity.cluster,
      .id = options.node,
      .incarnation = identity.incarnation,
      .data_dir = options.data_dir,
      .started = started,
      .ring = ring(),
      .engine = directory.engine(),
      .shards = *shards,
      .tls = *tls_setup,
      .authorizer = *authorizer,
      .operations = *operations,
      .meter = request_meter,
      .memory = memory,
      .links = [this] { return network->links(); },
      .client_address_of = [this](const auto& id) { return network->addresses().of(id).client; },
      .can_rejoin = [this](const Ring& now) { return member_to_name(options, now) == nullptr; },
      .disk_format = [this] { return directory.engine().format(); },
      .write_stall_ms = [this] { return directory.engine().write_stalls().waited_us / 1000; }};
  if (redis_server != nullptr) {
    parts.redis_address = [this] { return network->redis_address_of(""); };
    parts.redis_commands = [this] { return redis_server->commands(); };
    parts.redis_latencies = [this] {
      const auto times = redis_server->times();
      return std::vector<std::uint64_t>(times.begin(), times.end());
    };
  }
  status_report = std::make_unique<StatusReport>(std::move(parts));
}

absl::Status Server::Impl::start_clients() {
  start_authorizer();
  make_services();
  if (!own().redis.empty())  // before others can ask for its figures
    redis_server = std::make_unique<RedisServer>(*shards, ring(), operations->buckets(), pubsub);
  make_status_report();
  key_value_service = std::make_unique<KeyValueService>(*admission, *operations, *watching);
  admin_service = std::make_unique<AdminService>(
      *admission,
      [this](const std::function<void(v1::StatusResponse)>& done) {
        status_report->collect([done](const StatusReport::MakeStatus& make) { done(make()); });
      },
      operations->buckets(), operations->deleter(), *inspection, *layout, *cluster_control);
  last_backup = std::make_unique<LastBackup>(*shards, ring());
  backup_service = std::make_unique<BackupService>(*admission, *last_backup);
  tick();
  ticker.start({.period = kTickPeriod}, [this] { tick(); });
  const ClientConnections::Options clients{
      .memory = &memory, .requires_login = [this] { return authorizer->is_login_required(); }};
  const std::size_t threads = std::max(
      shards->all().size(), std::min<std::size_t>(storage::usable_cores() / 2, kMaxGrpcThreads));
  return client_listener.start(
      {own().listen_client.empty() ? own().client : own().listen_client, options.client_netns,
       kMaxClientMessageBytes, true, storage::lowest_client_socket(), clients, tls_setup.get(),
       threads},
      {key_value_service.get(), admin_service.get(), backup_service.get()});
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
  redis.authorizer = authorizer.get();
  redis.tls = tls_setup.get();
  redis.threads = shards->all().size();
  redis.is_member = [this] { return ring().is_member(self); };
  redis.mode = options.config.server.redis_mode;
  redis.failover = {
      .self = options.node,
      .master_name = options.config.server.redis_master_name,
      .address_of = [this](const std::string& id) { return network->redis_address_of(id); },
      .is_reachable = [this](const std::string& id) { return network->link_to(id).alive; }};
  redis.max_commands = options.config.limits.max_pending_requests / 2;
  redis.memory = &memory;
  redis.was_paused = [this] { return pause_detector.is_just_over(monotonic_now()); };
  const std::string& path = options.config.server.redis_password_file;
  if (path.empty()) return redis_server->start(std::move(redis));
  const absl::StatusOr<std::string> password = read_password(path);
  if (!password.ok()) return password.status();
  redis.password = *password;
  if (absl::Status listening = redis_server->start(std::move(redis)); !listening.ok())
    return listening;
  const auto watcher = std::make_shared<PasswordFileWatcher>(
      path, *password, std::bind_front(&RedisServer::set_password, redis_server.get()));
  password_ticker.start({.period = kTickPeriod}, [watcher] { watcher->poll(); });
  return absl::OkStatus();
}

absl::Status Server::Impl::start_http() {
  if (own().http.empty()) return absl::OkStatus();
  http_server = rest::make_server(
      {*admission, *operations, *watching, memory, [this] { return monitoring.ready(); }},
      storage::lowest_client_socket());
  http_server->set_entrance({.tls = tls_setup.get(),
                             .names = host_names(options.config, options.config.server.http_hosts),
                             .requires_login = [this] { return authorizer->is_login_required(); }});
  absl::Status listening = http_server->start(own().http, options.client_netns);
  if (listening.ok()) log::info("the HTTP API is at " + own().http);
  return listening;
}

void Server::Impl::start_overview() {
  overview_report = std::make_unique<OverviewReport>(
      *status_report, ring(), self, directory.engine(),
      std::bind_front(&storage::RocksdbEngine::sample, &directory.engine()),
      [this] { return network->redis_address_of(""); });
}

void Server::Impl::collect_overview(std::function<void(std::optional<v1::NodeOverview>)> done) {
  if (monitoring.stage() != Monitoring::Stage::kServing) return done(std::nullopt);
  overview_report->collect(std::move(done));
}

// Nothing of this is asked before the node serves.
ClusterView::Sources Server::Impl::cluster_sources() {
  const auto ask = [this](const std::string& id, std::function<void(ClusterView::Answer)> done) {
    if (id != options.node) return network->ask_for_overview(id, std::move(done));
    collect_overview([done = std::move(done)](std::optional<v1::NodeOverview> overview) {
      if (!overview.has_value()) return done({"silent"});
      done({"up", *std::move(overview)});
    });
  };
  return {
      .self = options.node,
      .cluster = [this] { return cluster_control->look(); },
      .peers = [this] { return network->peers(); },
      .ask = ask,
      .list_buckets = [this](const auto& done) { list_for_overview(operations->buckets(), done); }};
}

// On the first shard's thread: the document is on the disk.
void Server::Impl::handle_topology(const std::string& document) {
  const auto topology = decode_topology(document);
  KV_CHECK(topology.ok(), "the first shard has read it");
  const bool was_member = ring().is_member(self);
  const Plan::State was = ring().topology().plan.state;
  const std::uint32_t format_before = ring().format();
  const auto next = rings->accept(*topology);
  if (next == nullptr) return;
  for (const auto& shard : shards->all()) shard->post(NewTopology{next});
  readiness->publish();
  const std::string version = absl::StrCat("version ", next->version(), " of the cluster");
  if (was_member && !next->is_member(self))
    log::warn(absl::StrCat(options.node, " is no longer a member, by ", version,
                           ": it serves nothing and can be stopped"));
  if (!was_member && next->is_member(self))
    log::info(absl::StrCat(options.node, " is a member, by ", version));
  if (format_before != next->format())
    log::info(absl::StrCat(version, ": all members write disk format ", next->format()));
  if (was != topology->plan.state)
    log::info(absl::StrCat(version, ": the plan to change it is ",
                           std::string(to_string(topology->plan.state))));
}

void Server::Impl::tick() {
  scripts::ScriptLog::of_node().tick();
  stall_log.note(directory.engine().write_stalls(), monotonic_now());
  const std::vector<ClusterView::Peer> peers = network->peers();
  readiness->check_data(
      std::any_of(peers.begin(), peers.end(), [](const auto& peer) { return peer.is_connected; }));
  operations->follow_catalog();
  last_backup->refresh();
  const Ring now(ring());  // one version
  if (!readiness->lacks_data() && now.is_member(self))
    declared_databases.create(operations->buckets(),
                              database_names(options.config.server.redis_databases),
                              database_names(options.config.server.strict_databases),
                              database_names(options.config.server.slot_databases));
  if (const Member* const other = member_to_name(options, now); other != nullptr)
    configuration_troubles.met(
        "members",
        absl::StrCat("if this node lost its disk, it would not find its cluster again: its "
                     "configuration names no other member. Start it with --join ",
                     network->addresses().of(other->id).peer,
                     ", or add expect_data = true under [storage]"));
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

Server::Server(ServerOptions options)
    : options_(std::move(options)), impl_(std::make_unique<Impl>(options_, std::nullopt)) {}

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
  await_names(options_);
  for (const auto step :
       {&Impl::start_tls, &Impl::start_monitoring, &Impl::start_on_disk, &Impl::start_budget,
        &Impl::start_peers, &Impl::start_clients, &Impl::start_redis, &Impl::start_http}) {
    const absl::Status status = ((*impl_).*step)();
    if (!status.ok()) return status;
  }
  impl_->start_overview();
  impl_->monitoring.enter(Monitoring::Stage::kServing);
  log::info(absl::StrCat("node ", options_.node, " of cluster ", impl_->identity.cluster,
                         " serves clients at ", impl_->own().client));
  return absl::OkStatus();
}

// If the process dies on the way, the next one is alone again, and is found again.
absl::Status Server::rejoin() {
  stop();
  const PeerIdentity member = impl_->network->found_by();
  impl_ = std::make_unique<Impl>(options_, member);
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
    for (const ClusterView::Peer& peer : impl_->network->peers())
      if (const LinkStatus link = impl_->network->link_to(peer.id); link.alive && !link.is_tls)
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
  impl.password_ticker.stop();
  if (impl.operations != nullptr) impl.monitoring.enter(Monitoring::Stage::kStopping);
  if (impl.operations != nullptr) impl.operations->deleter().stop();
  if (impl.watch_hub != nullptr) impl.watch_hub->stop();  // or watches would go on for ever
  if (impl.authorizer != nullptr) impl.authorizer->passwords().stop();  // a queue may take a minute
  if (impl.redis_server != nullptr) impl.redis_server->stop();
  // First: requests under way may still need the peers and the disk.
  if (impl.http_server != nullptr) impl.http_server->stop();
  impl.client_listener.stop(kStopGraceMs);
  if (impl.operations != nullptr) impl.hand_over();
  impl.monitoring.stop();
  impl.cluster_view.stop();
  if (impl.authorizer != nullptr) impl.authorizer->stop();
  if (impl.network != nullptr) impl.network->stop();
  if (impl.shards != nullptr)
    for (const auto& shard : impl.shards->all()) shard->stop();
  impl.outgoing.stop();
  if (impl.operations == nullptr) return;
  const absl::Status recorded =
      record_clean_stop(impl.directory.engine(), impl.directory.identity());
  if (recorded.ok())
    log::info("stopped cleanly");
  else
    log::error(
        absl::StrCat("the clean stop could not be recorded: ", std::string(recorded.message())));
}

}  // namespace kv
