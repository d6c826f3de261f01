#include "node/api/peer/links.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <condition_variable>
#include <deque>
#include <future>
#include <limits>
#include <set>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/peer/gate.h"
#include "node/api/peer/limits.h"
#include "node/api/peer/tcp_session.h"
#include "node/base/mutex.h"
#include "node/base/rng.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"

namespace kv {

namespace asio = boost::asio;

struct PeerLinks::Impl {
  struct Link {
    Link(NodeIndex n, std::string i, asio::io_context& io, const LivenessOptions& options)
        : node(n), id(std::move(i)), liveness(options), timer(io) {}

    const NodeIndex node;
    const std::string id;
    std::string address;     // on the links' thread, with the next nine
    bool is_wanted = false;  // it is a member
    Liveness liveness;
    asio::steady_timer timer;  // the liveness machine's, or until the next attempt
    std::uint64_t session_number = 0;
    std::set<std::string>
        reasons;  // why attempts have failed since the last connection: each is logged once
    std::uint64_t known_version = std::numeric_limits<std::uint64_t>::max();  // as it said last
    bool is_closed = true;
    bool is_older = false;  // the peer speaks gRPC only, as the last attempt found
    bool speaks_grpc = false;
    std::atomic<std::uint32_t> protocol{0};  // as it said last
    std::atomic<bool> has_tls{false};        // likewise

    Mutex mutex;
    std::shared_ptr<PeerSession> session ABSL_GUARDED_BY(mutex);  // set while messages may be sent
    std::shared_ptr<PeerSession> opening
        ABSL_GUARDED_BY(mutex);  // the current one, accepted or not
    LinkStatus status ABSL_GUARDED_BY(mutex);
    Instant lost_at ABSL_GUARDED_BY(mutex) = monotonic_now();  // counts while it is not alive
    // Frames that wait for the next connection, and until when. The peer may have reached this
    // node first, and wait for an answer.
    std::string early ABSL_GUARDED_BY(mutex);
    Instant early_until ABSL_GUARDED_BY(mutex){};

    void keep(const std::string& frames) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      const Instant at = monotonic_now();
      if (early_until < at) early.clear();
      if (early.empty()) early_until = after_ms(at, kEarlyMs);
      if (early.size() + frames.size() <= kMaxEarlyBytes) early += frames;
    }
    std::string take_early() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      if (early_until < monotonic_now()) early.clear();
      return std::exchange(early, "");
    }
  };

  using Links = std::vector<std::shared_ptr<Link>>;  // by NodeIndex; none at this node's own place

  Impl(const PeerIdentity& s, const Ring& r, AddressOf a, const LivenessOptions& o, Handlers h,
       PeerSession::Open older, tls::Setup* setup)
      : self(s),
        ring(r),
        address_of(std::move(a)),
        options(o),
        handlers(std::move(h)),
        open_older(std::move(older)),
        open_tcp(open_over_tcp(io, setup)),
        rng(s.incarnation) {}

  const Links& links() const { return *now.load(std::memory_order_acquire); }
  void add_links();
  void follow_ring();
  void open(Link& link);
  void act(Link& link, const LivenessActions& actions);
  void closed(Link& link, std::uint64_t session, const std::string& reason);
  void retry(Link& link);
  void arm(Link& link, Instant at);

  const PeerIdentity self;
  const Ring& ring;
  const AddressOf address_of;
  const LivenessOptions options;
  const Handlers handlers;
  asio::io_context io;
  const PeerSession::Open open_older;
  const PeerSession::Open open_tcp;
  std::optional<asio::executor_work_guard<asio::io_context::executor_type>> work;
  std::thread thread;
  std::deque<Links> kept;  // the latest last: whoever sends may still look at an earlier one
  std::atomic<const Links*> now;
  Rng rng;
  bool is_stopping = false;  // on the links' thread

  Mutex open_mutex;
  std::condition_variable all_closed;
  std::size_t open_sessions ABSL_GUARDED_BY(open_mutex) = 0;
};

void PeerLinks::Impl::add_links() {
  Links all = kept.empty() ? Links() : kept.back();
  const std::vector<RingNode>& nodes = ring.nodes();
  if (!kept.empty() && all.size() == nodes.size()) return;
  for (std::size_t i = all.size(); i < nodes.size(); ++i)
    all.push_back(nodes[i].id == self.node
                      ? nullptr
                      : std::make_shared<Link>(NodeIndex{static_cast<std::uint16_t>(i)},
                                               nodes[i].id, io, options));
  now = &kept.emplace_back(std::move(all));
}

void PeerLinks::Impl::follow_ring() {
  if (is_stopping) return;
  add_links();
  const std::optional<NodeIndex> here = ring.find(self.node);
  const std::set<NodeIndex> near =
      here.has_value() ? ring.neighbours(*here) : std::set<NodeIndex>();
  for (const std::shared_ptr<Link>& link : links()) {
    if (link == nullptr) continue;
    link->liveness.set_distant(!near.contains(link->node));
    if (link->is_wanted == ring.is_member(link->node)) continue;
    link->is_wanted = !link->is_wanted;
    link->timer.cancel();
    if (link->is_wanted && link->is_closed) open(*link);
    const MutexLock lock(link->mutex);
    if (!link->is_wanted && link->opening != nullptr) link->opening->close();
  }
}

void PeerLinks::Impl::open(Link& link) {
  if (is_stopping || !link.is_wanted) return;
  link.address = address_of(link.id);
  const std::uint64_t number = ++link.session_number;
  link.is_closed = false;
  {
    const MutexLock lock(open_mutex);
    ++open_sessions;
  }
  PeerSession::Handlers callbacks;
  callbacks.on_accepted = [this, &link, number] {
    asio::post(io, [this, &link, number] {
      if (number == link.session_number && !link.is_closed)
        act(link, link.liveness.on_connected(monotonic_now(), number));
    });
  };
  callbacks.on_heartbeat = [this, &link, number](std::uint64_t sent_us, WallMs peer_wall) {
    asio::post(io, [this, &link, number, sent_us, peer_wall, at = monotonic_now()] {
      act(link, link.liveness.on_heartbeat_reply(at, number, sent_us, peer_wall));
      const std::optional<WallBounds> wall = link.liveness.wall();
      if (wall.has_value() && handlers.on_wall) handlers.on_wall(link.node, *wall);
    });
  };
  callbacks.on_closed = [this, &link, number](const std::string& reason) {
    asio::post(io, [this, &link, number, reason] { closed(link, number, reason); });
    const MutexLock lock(open_mutex);
    --open_sessions;
    all_closed.notify_all();
  };
  callbacks.on_older = [this, &link, number] {
    asio::post(io, [&link, number] { link.is_older |= number == link.session_number; });
  };
  callbacks.on_hello = [this, &link](const PeerIdentity& peer) {
    link.known_version = peer.version;
    link.protocol = peer.protocol;
    link.has_tls = peer.has_tls;
    handlers.on_hello(peer);
  };
  // An older peer may have been upgraded when its connection breaks: the next attempt finds out.
  link.speaks_grpc = std::exchange(link.is_older, false);
  const PeerSession::Open& open = link.speaks_grpc ? open_older : open_tcp;
  auto session = open(link.address, link.id, introduced(self, ring, link.known_version),
                      options.failure_timeout_ms, std::move(callbacks));
  link.timer.expires_after(std::chrono::milliseconds(options.failure_timeout_ms));
  link.timer.async_wait([session](const boost::system::error_code& error) {
    if (!error) session->close();  // nobody said hello
  });
  const MutexLock lock(link.mutex);
  link.opening = std::move(session);
}

void PeerLinks::Impl::act(Link& link, const LivenessActions& actions) {
  std::shared_ptr<PeerSession> current;
  std::string early;
  {
    const MutexLock lock(link.mutex);
    current = link.opening;
  }
  // Before any message on a new connection: the peer answers it again and again while it reads what comes behind.
  if (actions.send_heartbeat_sent_us.has_value() && current != nullptr)
    current->send_heartbeat(*actions.send_heartbeat_sent_us);
  {
    const MutexLock lock(link.mutex);
    if (actions.became_not_alive) link.session.reset();
    if (actions.became_not_alive) link.lost_at = monotonic_now();
    if (actions.became_alive) link.session = link.opening;
    if (actions.became_alive) early = link.take_early();
    link.status = {link.liveness.alive(), link.liveness.wall(),
                   link.speaks_grpc ? 0 : link.protocol.load()};
    link.status.is_tls = link.status.alive && self.has_tls && link.has_tls && !link.speaks_grpc;
  }
  if (!early.empty() && current != nullptr) current->send(early);
  if (actions.became_not_alive) {
    log::warn(absl::StrCat("lost ", link.id));
    handlers.on_down(link.node);
  }
  if (actions.reset_connection && current != nullptr) current->close();
  if (actions.became_alive) {
    log::info(absl::StrCat("connected to ", link.id, " at ", link.address));
    link.reasons.clear();
    handlers.on_up(link.node);
  }
  if (!link.is_closed) arm(link, actions.wake_at);
}

void PeerLinks::Impl::closed(Link& link, std::uint64_t session, const std::string& reason) {
  if (session != link.session_number) return;
  link.is_closed = true;
  act(link, link.liveness.on_disconnected(monotonic_now(), session));
  {
    const MutexLock lock(link.mutex);
    link.opening.reset();
  }
  if (link.is_older) return open(link);
  const std::string what =
      absl::StrCat("no connection to ", link.id, " at ", link.address, ": ", reason);
  if (!is_stopping && link.is_wanted && link.reasons.insert(what).second) log::warn(what);
  retry(link);
}

void PeerLinks::Impl::retry(Link& link) {
  if (is_stopping || !link.is_wanted) return;
  const std::int64_t pause_ms = kReconnectMs + rng.between(0, kReconnectMs);
  link.timer.expires_after(std::chrono::milliseconds(pause_ms));
  link.timer.async_wait([this, &link](const boost::system::error_code& error) {
    if (!error) open(link);
  });
}

void PeerLinks::Impl::arm(Link& link, Instant at) {
  if (at == kNever || is_stopping) return;
  const std::int64_t wait_us = std::max<std::int64_t>(elapsed_us(monotonic_now(), at), 0);
  link.timer.expires_after(std::chrono::microseconds(wait_us));
  link.timer.async_wait([this, &link](const boost::system::error_code& error) {
    if (!error) act(link, link.liveness.tick(monotonic_now()));
  });
}

PeerLinks::PeerLinks(const PeerIdentity& self, const Ring& ring, AddressOf address_of,
                     const LivenessOptions& liveness, Handlers handlers,
                     PeerSession::Open open_older, tls::Setup* setup)
    : impl_(std::make_unique<Impl>(self, ring, std::move(address_of), liveness, std::move(handlers),
                                   std::move(open_older), setup)) {
  impl_->add_links();
}

PeerLinks::~PeerLinks() { stop(); }

void PeerLinks::start() {
  impl_->work.emplace(asio::make_work_guard(impl_->io));
  follow_ring();
  impl_->thread = std::thread([impl = impl_.get()] { impl->io.run(); });
}

void PeerLinks::follow_ring() {
  asio::post(impl_->io, [impl = impl_.get()] { impl->follow_ring(); });
}

void PeerLinks::stop() {
  if (!impl_->thread.joinable()) return;
  std::promise<void> stopping;  // from then on no session is opened
  asio::post(impl_->io, [impl = impl_.get(), &stopping] {
    impl->is_stopping = true;
    for (const auto& link : impl->links()) {
      if (link == nullptr) continue;
      link->timer.cancel();
      const MutexLock lock(link->mutex);
      if (link->opening != nullptr) link->opening->close();
    }
    impl->work.reset();
    stopping.set_value();
  });
  stopping.get_future().wait();
  {
    MutexLock lock(impl_->open_mutex);
    while (impl_->open_sessions > 0) impl_->all_closed.wait(lock.native());
  }
  impl_->thread.join();
}

void PeerLinks::send(NodeIndex to, const std::string& frames) {
  const Impl::Links& links = impl_->links();
  if (to.value >= links.size()) return;
  std::shared_ptr<PeerSession> session;
  {
    Impl::Link& link = *links[to.value];
    const MutexLock lock(link.mutex);
    session = link.session;
    if (session == nullptr) link.keep(frames);
  }
  if (session != nullptr) session->send(frames);
}

std::vector<LinkStatus> PeerLinks::status() const {
  std::vector<LinkStatus> all;
  for (const auto& link : impl_->links()) {
    if (link == nullptr) {
      all.push_back({true, own_wall(now())});
      continue;
    }
    const MutexLock lock(link->mutex);
    all.push_back(link->status);
    if (!link->status.alive)
      all.back().unreachable_ms = elapsed_us(link->lost_at, monotonic_now()) / 1000;
  }
  return all;
}

}  // namespace kv
