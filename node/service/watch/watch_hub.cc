#include "node/service/watch/watch_hub.h"

#include <algorithm>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <map>
#include <thread>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/shard/clock.h"
#include "node/service/watch/watch_window.h"

namespace kv {
namespace {

constexpr std::int64_t kHubTickMs = 250;  // for heartbeats and timeouts
constexpr std::int64_t kCheckpointEveryMs = 500;
constexpr std::int64_t kClusterHeartbeatMs = 1000;
// A message of a cluster-wide watch has a large token, so frequent changes share one.
constexpr std::int64_t kBatchMs = 10;
constexpr std::size_t kReadsPerWatcher = 4;  // other nodes' watchers read here, too
constexpr std::size_t kManyReaders = 16;     // with more, commits share a pass over them
// How long a page counts in the window: until the budget has seen it, or a peer has taken it.
constexpr std::int64_t kUntilChargedMs = 500;
constexpr std::int64_t kUntilPeerTookMs = 50;

std::size_t bytes_of_states(const ChangesReply& reply) {
  std::size_t sum = 0;
  for (const KeyState& state : reply.states) sum += state.bytes();
  return sum;
}

absl::Status stopping(bool is_cluster_wide) {
  return absl::UnavailableError(
      absl::StrCat("the node is stopping; continue from the last token at ",
                   is_cluster_wide ? "another node" : "this node"));
}

}  // namespace

struct WatchHub::Impl {
  struct OfCluster {
    std::shared_ptr<ClusterWatch> watch;
    const Watching* watching;
    Instant plan_at{};
    Instant pause_until{};
  };
  struct Watcher {
    std::variant<Watch, OfCluster> kind;
    std::shared_ptr<const std::atomic<bool>> gone;
    DeliverWatch waiting;         // for the next message; empty while one is under way
    std::optional<Instant> told;  // when the last was given out

    bool is_due(std::int64_t heartbeat_ms) const {
      return !told.has_value() || monotonic_now() >= after_ms(*told, heartbeat_ms);
    }
    void answer(absl::StatusOr<v1::WatchResponse> response) {
      told = monotonic_now();
      std::exchange(waiting, {})(std::move(response));
    }
  };

  Impl(const storage::Engine& engine, Partition hidden, const Options& o)
      : options(o),
        feed(engine, hidden, o.limits),
        sources(feed, kReadsPerWatcher * o.max_watchers) {}

  absl::Status check_room(bool is_cluster_wide) const;
  void open(std::uint64_t id, storage::KeyRange range, const std::optional<std::string>& token,
            std::shared_ptr<const std::atomic<bool>> gone, const DeliverWatch& done);
  void read_changes(ChangesRequest request, ChangesDone done);
  void wake();
  void wake_soon();
  void serve();
  void serve(std::uint64_t id, Watcher& watcher);
  void serve(std::uint64_t id, Watcher& watcher, Watch& watch);
  void serve(std::uint64_t id, Watcher& watcher, OfCluster& cluster);
  absl::Status ask_sources(std::uint64_t id, OfCluster& cluster);
  void handle_reply(std::uint64_t id, std::uint64_t ask, ChangesReply reply);
  bool rests();
  void tick();
  std::size_t max_page_bytes() const {
    return window.is_open(is_memory_short) ? SIZE_MAX : WatchWindow::kSmallBytes;
  }

  const Options options;
  std::atomic<bool> is_watched{false};
  std::atomic<bool> is_woken{false};
  std::atomic<bool> has_commits{false};  // since the last pass
  std::atomic<std::size_t> bytes{0};

  // On the hub's thread only.
  Feed feed;
  WatchSources sources;
  log::Lasting troubles;
  std::map<std::uint64_t, Watcher> watchers;
  WatchWindow window;
  std::uint64_t last_large = 0;  // the watcher that got such a page; a pass begins after it
  bool is_memory_short = false;
  Instant checkpoint_at{};
  bool is_stopping = false;
  bool wakes_soon = false;

  boost::asio::io_context io;
  boost::asio::steady_timer tick_timer{io};
  boost::asio::steady_timer soon_timer{io};
  std::thread thread;
};

absl::Status WatchHub::Impl::check_room(bool is_cluster_wide) const {
  if (is_stopping) return stopping(is_cluster_wide);
  if (watchers.size() < options.max_watchers) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("this node has ", watchers.size(),
                   " watchers, which is the limit (limits.max_watchers); watch at another node, or "
                   "try again later"));
}

void WatchHub::Impl::open(std::uint64_t id, storage::KeyRange range,
                          const std::optional<std::string>& token,
                          std::shared_ptr<const std::atomic<bool>> gone, const DeliverWatch& done) {
  if (const absl::Status room = check_room(false); !room.ok()) return done(room);
  is_watched = true;  // before the feed is looked at: what is committed from now on wakes
  auto watch = feed.open(std::move(range), token);
  if (!watch.ok()) return done(watch.status());
  v1::WatchResponse first;
  first.set_token(watch->token_at(watch->next()));
  watchers.emplace(id, Watcher{*std::move(watch), std::move(gone), {}, monotonic_now()});
  done(std::move(first));
}

void WatchHub::Impl::read_changes(ChangesRequest request, ChangesDone done) {
  if (is_stopping) return done({});
  is_watched = true;
  sources.add(std::move(request), std::move(done));
  wake();
}

// From any thread.
void WatchHub::Impl::wake() {
  if (is_woken.exchange(true)) return;
  boost::asio::post(io, [this] {
    is_woken = false;
    serve();
  });
}

void WatchHub::Impl::wake_soon() {
  if (std::exchange(wakes_soon, true)) return;
  soon_timer.expires_after(std::chrono::milliseconds(kBatchMs));
  soon_timer.async_wait([this](const boost::system::error_code&) {
    wakes_soon = false;
    serve();
  });
}

void WatchHub::Impl::serve() {
  has_commits = false;
  if (rests()) return;
  is_memory_short = options.should_wait();
  window.expire(monotonic_now());
  const absl::Status advanced = feed.advance();
  if (!advanced.ok())
    troubles.met("log",
                 absl::StrCat("the log of changes cannot be followed: ", advanced.ToString()));
  else
    troubles.ended("log", "the log of changes can be followed again");
  const auto pass = sources.serve(is_memory_short, [this] { return max_page_bytes(); });
  if (pass.has_more) wake();
  if (pass.is_held) wake_soon();
  std::size_t held = feed.tail_bytes() + sources.bytes();
  auto it = watchers.upper_bound(last_large);
  for (std::size_t left = watchers.size(); left > 0; --left, ++it) {
    if (it == watchers.end()) it = watchers.begin();
    if (it->second.waiting) serve(it->first, it->second);
    if (const auto* cluster = std::get_if<OfCluster>(&it->second.kind))
      held += cluster->watch->bytes() + cluster->watch->own_bytes();
  }
  bytes = held;
}

void WatchHub::Impl::serve(std::uint64_t id, Watcher& watcher) {
  auto* const cluster = std::get_if<OfCluster>(&watcher.kind);
  if (*watcher.gone) return watcher.answer(absl::CancelledError("the client is gone"));
  if (is_stopping) return watcher.answer(stopping(cluster != nullptr));
  if (cluster != nullptr) return serve(id, watcher, *cluster);
  serve(id, watcher, std::get<Watch>(watcher.kind));
}

void WatchHub::Impl::serve(std::uint64_t id, Watcher& watcher, Watch& watch) {
  const bool is_due = watcher.is_due(options.heartbeat_ms);
  if (!is_due && is_memory_short) return wake_soon();
  const auto page = feed.read(watch, corrected_now().earliest(), max_page_bytes());
  if (!page.ok()) return watcher.answer(page.status());
  window.add(id, page->bytes, after_ms(monotonic_now(), kUntilChargedMs));
  if (page->bytes > WatchWindow::kSmallBytes) last_large = id;
  if (!page->events.empty() || is_due) return watcher.answer(to_response(watch, *page));
  if (page->is_held) return wake_soon();
  if (page->more) wake();
}

void WatchHub::Impl::serve(std::uint64_t id, Watcher& watcher, OfCluster& cluster) {
  ClusterWatch& watch = *cluster.watch;
  const bool is_due = watcher.is_due(std::min(options.heartbeat_ms, kClusterHeartbeatMs));
  if (const Instant at = monotonic_now(); !watch.has_states() && at >= cluster.plan_at) {
    if (!is_due && (at < cluster.pause_until || is_memory_short)) return wake_soon();
    if (absl::Status asked = ask_sources(id, cluster); !asked.ok()) return watcher.answer(asked);
  }
  if (!watch.has_states() && !(is_due && watch.has_begun())) return;
  const bool is_behind = watch.bytes() >= options.limits.bytes / 2;
  const auto page = watch.take();
  if (!page.ok()) return watcher.answer(page.status());
  if (!is_behind && !page->states.empty() && page->states.size() < options.limits.events)
    cluster.pause_until = after_ms(monotonic_now(), kBatchMs);
  watcher.answer(to_response(*page));
}

absl::Status WatchHub::Impl::ask_sources(std::uint64_t id, OfCluster& cluster) {
  const Watching& watching = *cluster.watching;
  const Ring ring(watching.ring);  // one version
  const std::set<NodeIndex> up = watching.peers.up();
  auto asks = cluster.watch->plan({ring, watching.self, up, monotonic_now()});
  if (!asks.ok()) return asks.status();
  cluster.plan_at = after_ms(monotonic_now(), kHubTickMs);
  for (ClusterWatch::Ask& ask : *asks) {
    const auto done = [this, id, ask_id = ask.id](ChangesReply reply) {
      boost::asio::dispatch(io, [this, id, ask_id, reply = std::move(reply)]() mutable {
        handle_reply(id, ask_id, std::move(reply));
      });
    };
    if (ask.node == watching.self) {
      read_changes(std::move(ask.request), done);
      continue;
    }
    ask.request.max_bytes = max_page_bytes();
    watching.peers.read_changes(ask.node, ask.request, done);
  }
  return absl::OkStatus();
}

void WatchHub::Impl::handle_reply(std::uint64_t id, std::uint64_t ask, ChangesReply reply) {
  const auto watcher = watchers.find(id);
  if (watcher == watchers.end()) return;
  auto& cluster = std::get<OfCluster>(watcher->second.kind);
  if (const std::size_t size = bytes_of_states(reply); size <= max_page_bytes()) {
    window.add(id, size, after_ms(monotonic_now(), kUntilChargedMs));
    cluster.watch->handle_reply(ask, std::move(reply), monotonic_now());
  } else {
    cluster.watch->forget(ask);
  }
  cluster.plan_at = {};
  wake();
}

// While nobody reads the log, commits wake nobody.
bool WatchHub::Impl::rests() {
  if (!watchers.empty() || sources.is_in_use()) return false;
  is_watched = false;
  feed.forget_tail();
  bytes = 0;
  return true;
}

void WatchHub::Impl::tick() {
  if (!is_stopping && monotonic_now() >= checkpoint_at) {
    checkpoint_at = after_ms(monotonic_now(), kCheckpointEveryMs);
    sources.take_checkpoint();
    feed.close_parked();
  }
  serve();
  tick_timer.expires_after(
      std::chrono::milliseconds(std::clamp<std::int64_t>(options.heartbeat_ms, 1, kHubTickMs)));
  tick_timer.async_wait([this](const boost::system::error_code&) { tick(); });
}

WatchHub::WatchHub(const storage::Engine& engine, Partition hidden, const Options& options)
    : impl_(std::make_unique<Impl>(engine, hidden, options)) {}

WatchHub::~WatchHub() {
  impl_->io.stop();
  if (impl_->thread.joinable()) impl_->thread.join();
}

void WatchHub::start() {
  impl_->tick();
  impl_->thread = std::thread([impl = impl_.get()] { impl->io.run(); });
}

std::size_t WatchHub::bytes() const { return impl_->bytes; }

void WatchHub::committed() {
  if (!impl_->is_watched || impl_->has_commits.exchange(true)) return;
  boost::asio::post(impl_->io, [impl = impl_.get()] {
    impl->watchers.size() + impl->sources.size() > kManyReaders ? impl->wake_soon() : impl->serve();
  });
}

void WatchHub::open(std::uint64_t id, storage::KeyRange range, std::optional<std::string> token,
                    std::shared_ptr<const std::atomic<bool>> gone, DeliverWatch done) {
  boost::asio::post(impl_->io,
                    [impl = impl_.get(), id, range = std::move(range), token = std::move(token),
                     gone = std::move(gone), done = std::move(done)]() mutable {
                      impl->open(id, std::move(range), token, std::move(gone), done);
                    });
}

void WatchHub::open(std::uint64_t id, ClusterWatch watch, const Watching& watching,
                    std::shared_ptr<const std::atomic<bool>> gone, DeliverWatch done) {
  const Impl::OfCluster cluster{std::make_shared<ClusterWatch>(std::move(watch)), &watching};
  boost::asio::post(
      impl_->io, [impl = impl_.get(), id, cluster, gone = std::move(gone), done = std::move(done)] {
        if (const absl::Status room = impl->check_room(true); !room.ok()) return done(room);
        impl->watchers.emplace(id, Impl::Watcher{cluster, gone, done, std::nullopt});
        impl->wake();
      });
}

void WatchHub::next(std::uint64_t id, DeliverWatch done) {
  boost::asio::post(impl_->io, [impl = impl_.get(), id, done = std::move(done)]() mutable {
    impl->watchers.at(id).waiting = std::move(done);
    impl->window.release(id);
    impl->wake();
  });
}

void WatchHub::read_changes(ChangesRequest request, ChangesDone done) {
  const auto answer = [impl = impl_.get(), id = new_id(),
                       done = std::move(done)](ChangesReply reply) {
    impl->window.add(id, bytes_of_states(reply), after_ms(monotonic_now(), kUntilPeerTookMs));
    done(std::move(reply));
  };
  boost::asio::post(impl_->io,
                    [impl = impl_.get(), request = std::move(request), answer]() mutable {
                      impl->read_changes(std::move(request), answer);
                    });
}

void WatchHub::look_for_gone() { impl_->wake(); }

void WatchHub::close(std::uint64_t id) {
  boost::asio::post(impl_->io, [impl = impl_.get(), id] {
    impl->watchers.erase(id);
    impl->rests();
  });
}

void WatchHub::stop() {
  boost::asio::post(impl_->io, [impl = impl_.get()] {
    impl->is_stopping = true;
    impl->sources.fail_all();
    impl->serve();
  });
}

}  // namespace kv
