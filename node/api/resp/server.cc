#include "node/api/resp/server.h"

#include <algorithm>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <condition_variable>
#include <future>
#include <map>
#include <random>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/peer/listen.h"
#include "node/api/resp/access.h"
#include "node/api/resp/cluster/slot_map.h"
#include "node/api/resp/commands/client_commands.h"
#include "node/api/resp/connection.h"
#include "node/base/mutex.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/tls/sha1.h"

namespace kv {

using boost::asio::ip::tcp;

namespace {

// The connections that are still there, whoever holds on to them.
struct Lives {
  Mutex mutex;
  std::condition_variable ended;
  std::size_t count ABSL_GUARDED_BY(mutex) = 0;
};

std::shared_ptr<void> begin_life(const std::shared_ptr<Lives>& lives) {
  const MutexLock lock(lives->mutex);
  ++lives->count;
  return {lives.get(), [lives](void*) {
            const MutexLock end(lives->mutex);
            --lives->count;
            lives->ended.notify_all();
          }};
}

// CLIENT LIST shows the clients of all nodes, so each counts from a random million. Ids stay below
// kNextConnection (calls.cc).
std::uint64_t first_client_id() {
  return std::uint64_t{std::random_device{}() % 8'000'000} * 1'000'000 + 1;
}

}  // namespace

struct RedisServer::Impl {
  Impl(const Shards& shards, const Ring& ring, const Buckets& buckets, PubSub& pubsub)
      : access{{shards, ring, buckets}, pubsub} {}

  void accept();
  void start_own_requests();
  void tick();
  void follow_topology();
  void follow_slot_owners();
  void measure_rate();
  void handle_accepted(tcp::socket socket);
  void charge_to(MemoryBudget& memory);
  void drop_subscribers(const std::set<std::uint64_t>& ids);

  RedisAccess access;
  std::shared_ptr<void> charge_of_scripts;
  Options options;
  EventLoops loops;
  boost::asio::io_context& io = loops.first().io;
  const std::shared_ptr<Lives> lives = std::make_shared<Lives>();
  // One handler at a time: whoever connects while the server stops is either closed with the others, or not taken.
  tcp::acceptor acceptor{io};
  boost::asio::steady_timer retry{acceptor.get_executor()};
  std::uint64_t next_id = first_client_id();

  std::shared_ptr<RedisCalls> calls;  // of the node itself
  std::shared_ptr<void> charge_of_slow_log;
  std::shared_ptr<void> charge_of_tracking;
  // Of tick().
  std::optional<std::uint64_t> topology_version;
  Instant rate_since;
  std::uint64_t commands_before = 0;
  std::atomic<bool> is_finding_primary{false};

  log::Lasting refused;
  log::Lasting missed;
  Mutex mutex;
  std::map<std::uint64_t, std::weak_ptr<RedisConnection>> open ABSL_GUARDED_BY(mutex);
};

void RedisServer::Impl::accept() {
  acceptor.async_accept(loops.initial_for(next_id).io,
                        [this](const boost::system::error_code& error, tcp::socket socket) {
                          if (!acceptor.is_open()) return;
                          if (!error) {
                            handle_accepted(std::move(socket));
                            return accept();
                          }
                          // Out of descriptors, most likely: some will be free again.
                          retry.expires_after(std::chrono::milliseconds(100));
                          retry.async_wait([this](const boost::system::error_code& ended) {
                            if (!ended) accept();
                          });
                        });
}

void RedisServer::Impl::handle_accepted(tcp::socket socket) {
  const bool is_full = access.clients >= options.max_clients;
  if (is_full || !move_up(socket, options.lowest_socket)) {
    ++access.rejected_clients;
    refused.met("", is_full ? absl::StrCat("new clients are rejected: ", options.max_clients,
                                           " Redis clients are connected, and a node takes no more")
                            : refused_without_files(options.lowest_socket));
    boost::system::error_code ignored;
    boost::asio::write(socket,
                       boost::asio::buffer(std::string("-ERR max number of clients reached\r\n")),
                       ignored);
    return;
  }
  const std::uint64_t id = next_id++;
  ++access.clients;
  const auto on_end = [this, id] {
    --access.clients;
    const MutexLock lock(mutex);
    open.erase(id);
  };
  const auto connection = std::make_shared<RedisConnection>(std::move(socket), loops, access, id,
                                                            on_end, begin_life(lives));
  {
    const MutexLock lock(mutex);
    open.emplace(id, connection);
  }
  boost::asio::dispatch(loops.initial_for(id).io,
                        [this, connection] { connection->start(options.tls); });
}

void RedisServer::Impl::charge_to(MemoryBudget& memory) {
  access.memory = &memory;
  Tracking& tracking = access.pubsub.tracking();
  tracking.set_limit(memory.limit() / 8);
  charge_of_tracking =
      memory.add_source(MemoryKind::kTracking, [&tracking] { return tracking.bytes(); });
  charge_of_slow_log =
      memory.add_source(MemoryKind::kSlowLog, [this] { return access.slow_log.bytes(); });
  access.scripts.set_limit(memory.limit() / 8);
  charge_of_scripts = memory.add_source(
      MemoryKind::kScripts, [this] { return access.scripts.bytes() + access.functions.bytes(); },
      [this] { access.scripts.shrink(); });
}

// So that they do not take silence for the absence of messages.
void RedisServer::Impl::drop_subscribers(const std::set<std::uint64_t>& ids) {
  missed.met("", "disconnecting subscribers: messages of another node were lost on their way here");
  boost::asio::post(io, [this, ids] {
    for (const auto& client : access.client_list.all())
      if (ids.contains(client->id)) client->close();
  });
}

void RedisServer::Impl::start_own_requests() {
  calls = std::make_shared<RedisCalls>(access.nodes, Level::kOne, access.is_stopping);
  serve_client_queries(access);
  access.subscribers.start(
      [this](const std::string& text, const Subscribers::Told& told) {
        calls->publish(PubSub::kAmongNodes, text, [told](const RedisReply& nodes) {
          told(static_cast<std::size_t>(nodes.number));
        });
      },
      access.after);
  access.subscribers.ask_for_listeners([this] {
    const bool is_member = access.is_member == nullptr || access.is_member();
    return access.nodes.ring.topology().members.size() - (is_member ? 1 : 0);
  });
  access.recent_counts.start(
      [this](const RecentCounts::Done& done) {
        calls->count_all(true).start([life = begin_life(lives), done](RedisCalls::Counts counts) {
          done(std::move(counts));
        });
      },
      access.after);
  tick();
  if (access.mode != RedisMode::kCluster) return;
  calls->set_slot_owners(&access.slot_owners);
  access.pubsub.set_event_filter(std::bind_front(&SlotOwners::announces, &access.slot_owners));
}

void RedisServer::Impl::tick() {
  constexpr std::chrono::milliseconds kTick{200};
  const std::shared_ptr<void> life = begin_life(lives);  // stop() waits for what begins here
  if (access.is_stopping) return;
  follow_topology();
  if (access.mode == RedisMode::kCluster) follow_slot_owners();
  measure_rate();
  if (access.primaries.is_watched() && !is_finding_primary.exchange(true))
    access.primaries.find(*calls, 0,
                          [this, life](const PrimaryFinder::Node&) { is_finding_primary = false; });
  access.after(kTick, [this] { tick(); });
}

void RedisServer::Impl::follow_topology() {
  if (topology_version == access.nodes.ring.version()) return;
  const Ring ring(access.nodes.ring);  // one version
  topology_version = ring.version();
  const std::optional<NodeIndex> self = ring.find(access.node);
  bool holds_all = self.has_value();
  for (std::uint32_t place = 0; holds_all && place < ring.partitions(); ++place) {
    const Partition partition{static_cast<std::uint16_t>(ring.first_partition(0).value + place)};
    holds_all = std::ranges::count(ring.replicas(partition), *self) > 0;
  }
  Tracking& tracking = access.pubsub.tracking();
  if (holds_all || tracking.clients() == 0) return tracking.note_topology(holds_all);
  // Caches are dropped once the other nodes send the events that this one needs from now on.
  access.subscribers.expect_listener(redis::key_events::Wanted::kEverything,
                                     [&tracking] { tracking.note_topology(false); });
}

void RedisServer::Impl::follow_slot_owners() {
  access.slot_owners.update(SlotMap(Ring(access.nodes.ring), access.primaries.masters()),
                            monotonic_now());
  access.slot_owners.read_catalog().start([life = begin_life(lives)](bool) {});
}

void RedisServer::Impl::measure_rate() {
  constexpr std::uint64_t kSecondUs = 1'000'000;
  const Instant now = monotonic_now();
  const auto us = static_cast<std::uint64_t>(elapsed_us(rate_since, now));
  if (us < kSecondUs) return;
  const std::uint64_t commands = access.commands;  // CONFIG RESETSTAT lowers it
  access.commands_per_s = (commands - std::min(commands, commands_before)) * kSecondUs / us;
  commands_before = commands;
  rate_since = now;
}

RedisServer::RedisServer(const Shards& shards, const Ring& ring, const Buckets& buckets,
                         PubSub& pubsub)
    : impl_(std::make_unique<Impl>(shards, ring, buckets, pubsub)) {}

RedisServer::~RedisServer() { stop(); }

absl::Status RedisServer::start(Options options) {
  tcp::acceptor& acceptor = impl_->acceptor;
  const absl::Status listening = listen_at(options.address, options.netns, acceptor);
  if (!listening.ok()) return listening;
  const bool has_users = options.authorizer != nullptr && options.authorizer->expects_users();
  if (!acceptor.local_endpoint().address().is_loopback() && options.password.empty() &&
      !has_users) {
    acceptor.close();
    return absl::InvalidArgumentError(absl::StrCat(
        "redis = \"", options.address,
        "\" can be reached from other machines, and there is no password: set redis_password_file, "
        "or [tls] for users, or take an address of this machine alone, such as 127.0.0.1"));
  }
  impl_->access.nodes.strict_databases = options.strict_databases;
  set_password(options.password);
  impl_->access.authorizer = options.authorizer;
  if (options.authorizer != nullptr)
    options.authorizer->on_change([pubsub = &impl_->access.pubsub] { pubsub->review_all(); });
  impl_->access.version = options.version;
  impl_->access.max_clients = options.max_clients;
  impl_->access.max_commands = options.max_commands;
  impl_->access.level = options.level;
  impl_->access.durability = options.durability;
  impl_->access.is_member = options.is_member;
  impl_->access.primaries.start(options.failover);
  impl_->access.mode = options.mode;
  impl_->access.node = options.failover.self;
  impl_->access.run_id = sha1_of(absl::StrCat(impl_->next_id, " ", wall_now().ms));
  impl_->access.login_time = options.login_time;
  impl_->charge_to(*options.memory);
  impl_->access.pubsub.on_missed(std::bind_front(&Impl::drop_subscribers, impl_.get()));
  impl_->access.was_paused = options.was_paused;
  impl_->access.started = monotonic_now();
  impl_->loops.grow_to(options.threads);
  impl_->options = std::move(options);
  impl_->access.after = [io = &impl_->io](std::chrono::milliseconds time,
                                          std::function<void()> call) {
    const auto timer = std::make_shared<boost::asio::steady_timer>(*io, time);
    timer->async_wait(
        [timer, call = std::move(call)](const boost::system::error_code&) { call(); });
  };
  impl_->start_own_requests();
  impl_->accept();
  impl_->loops.start();
  return absl::OkStatus();
}

void RedisServer::stop() {
  if (!impl_->loops.is_running()) return;
  impl_->access.is_stopping = true;
  impl_->access.pubsub.on_missed(nullptr);
  impl_->access.pubsub.set_event_filter(nullptr);
  impl_->access.subscribers.stop();
  if (impl_->access.authorizer != nullptr) impl_->access.authorizer->on_change(nullptr);
  std::promise<void> closed;
  const std::future<void> is_closed = closed.get_future();
  boost::asio::post(impl_->acceptor.get_executor(),
                    [impl = impl_.get(), done = std::move(closed)]() mutable {
                      boost::system::error_code ignored;
                      impl->acceptor.close(ignored);
                      impl->retry.cancel();
                      const MutexLock lock(impl->mutex);
                      for (const auto& [id, connection] : impl->open)
                        if (const auto found = connection.lock(); found != nullptr) found->close();
                      done.set_value();
                    });
  is_closed.wait();
  {
    Lives& lives = *impl_->lives;
    MutexLock lock(lives.mutex);
    while (lives.count > 0) lives.ended.wait(lock.native());
  }
  // Only the timers of clients that have gone are left.
  impl_->loops.stop();
}

std::uint64_t RedisServer::commands() const { return impl_->access.commands; }
std::uint64_t RedisServer::empty_tries() const { return impl_->access.empty_tries; }
CommandCounts::Times RedisServer::times() const { return impl_->access.counts.times(); }

// Most commands are never sent. The two most usual are always there, so that graphs begin at 0.
RedisMetrics RedisServer::metrics() const {
  RedisMetrics metrics{.errors = impl_->access.errors.since_start()};
  for (const RedisMetrics::Command& each : impl_->access.counts.since_start())
    if (each.calls > 0 || each.name == "get" || each.name == "set")
      metrics.commands.push_back(each);
  return metrics;
}

void RedisServer::set_password(const std::string& password) {
  impl_->access.password.set(password);
}

int RedisServer::port() const { return impl_->acceptor.local_endpoint().port(); }

}  // namespace kv
