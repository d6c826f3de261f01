#include "node/api/resp/server.h"

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/write.hpp>
#include <chrono>
#include <condition_variable>
#include <future>
#include <map>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "node/api/peer/listen.h"
#include "node/api/resp/connection.h"
#include "node/base/mutex.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"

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

}  // namespace

struct RedisServer::Impl {
  Impl(const Shards& shards, const Ring& ring, const Buckets& buckets, PubSub& pubsub)
      : access{{shards, ring, buckets}, pubsub} {}

  void serve();
  void accept();
  void handle_accepted(tcp::socket socket);
  void charge_to(MemoryBudget& memory);
  void drop_subscribers(const std::set<std::uint64_t>& ids);

  RedisAccess access;
  std::shared_ptr<void> charge_of_scripts;
  Options options;
  boost::asio::io_context io;
  const boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{
      io.get_executor()};
  const std::shared_ptr<Lives> lives = std::make_shared<Lives>();
  // One handler at a time: whoever connects while the server stops is either closed with the others, or not taken.
  tcp::acceptor acceptor{boost::asio::make_strand(io)};
  boost::asio::steady_timer retry{acceptor.get_executor()};
  std::vector<std::thread> threads;
  std::uint64_t next_id = 1;

  log::Lasting refused;
  log::Lasting missed;
  Mutex mutex;
  std::map<std::uint64_t, std::weak_ptr<RedisConnection>> open ABSL_GUARDED_BY(mutex);
};

// What all clients have sent by now is executed together, and shares a commit.
void RedisServer::Impl::serve() {
  constexpr int kMostAtOnce = 256;
  for (bool is_open = true; is_open;) {
    const Shard::Turn turn;
    is_open = io.run_one() > 0;
    for (int i = 0; i < kMostAtOnce && io.poll_one() > 0;) ++i;
  }
}

void RedisServer::Impl::accept() {
  acceptor.async_accept(boost::asio::make_strand(io),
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
  const auto connection =
      std::make_shared<RedisConnection>(std::move(socket), access, id, on_end, begin_life(lives));
  {
    const MutexLock lock(mutex);
    open.emplace(id, connection);
  }
  connection->start(options.tls);
}

void RedisServer::Impl::charge_to(MemoryBudget& memory) {
  access.memory = &memory;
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
  impl_->access.password = options.password;
  impl_->access.authorizer = options.authorizer;
  if (options.authorizer != nullptr)
    options.authorizer->on_change([pubsub = &impl_->access.pubsub] { pubsub->review_all(); });
  impl_->access.version = options.version;
  impl_->access.max_clients = options.max_clients;
  impl_->access.max_commands = options.max_commands;
  impl_->access.level = options.level;
  impl_->access.durability = options.durability;
  impl_->access.is_member = options.is_member;
  impl_->access.address_of = options.address_of;
  impl_->access.login_time = options.login_time;
  impl_->charge_to(*options.memory);
  impl_->access.pubsub.on_missed(std::bind_front(&Impl::drop_subscribers, impl_.get()));
  impl_->access.was_paused = options.was_paused;
  impl_->access.started = monotonic_now();
  const std::size_t threads = options.threads;
  impl_->options = std::move(options);
  impl_->access.after = [io = &impl_->io](std::chrono::milliseconds time,
                                          std::function<void()> call) {
    const auto timer = std::make_shared<boost::asio::steady_timer>(*io, time);
    timer->async_wait(
        [timer, call = std::move(call)](const boost::system::error_code&) { call(); });
  };
  const auto calls =
      std::make_shared<RedisCalls>(impl_->access.nodes, Level::kOne, impl_->access.is_stopping);
  impl_->access.subscribers.start(
      [calls](const std::string& text, const Subscribers::Told& told) {
        calls->publish(PubSub::kAmongNodes, text, [calls, told](const RedisReply& nodes) {
          told(static_cast<std::size_t>(nodes.number));
        });
      },
      impl_->access.after);
  impl_->access.subscribers.ask_for_listeners([access = &impl_->access] {
    const bool is_member = access->is_member == nullptr || access->is_member();
    return access->nodes.ring.topology().members.size() - (is_member ? 1 : 0);
  });
  impl_->accept();
  for (std::size_t i = 0; i < threads; ++i)
    impl_->threads.emplace_back([impl = impl_.get()] { impl->serve(); });
  return absl::OkStatus();
}

void RedisServer::stop() {
  if (impl_->threads.empty()) return;
  impl_->access.is_stopping = true;
  impl_->access.pubsub.on_missed(nullptr);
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
  impl_->io.stop();  // what is left are timers, of clients that have gone
  for (std::thread& thread : impl_->threads) thread.join();
  impl_->threads.clear();
}

std::uint64_t RedisServer::commands() const { return impl_->access.commands; }
std::uint64_t RedisServer::empty_tries() const { return impl_->access.empty_tries; }
CommandCounts::Times RedisServer::times() const { return impl_->access.counts.times(); }

int RedisServer::port() const { return impl_->acceptor.local_endpoint().port(); }

}  // namespace kv
