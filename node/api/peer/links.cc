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
#include "node/api/peer/link.h"
#include "node/base/mutex.h"
#include "node/base/rng.h"
#include "node/runtime/log/log.h"
#include "node/runtime/shard/clock.h"
#include "node/runtime/shard/thread_name.h"

namespace kv {

namespace asio = boost::asio;

// From this one on nodes take compressed frames.
constexpr std::uint32_t kCompressionProtocol = 6;

struct PeerLinks::Impl {
  struct Peer {
    Peer(NodeIndex n, std::string i, asio::io_context& io, const LivenessOptions& options)
        : node(n), id(std::move(i)), liveness(options), timer(io) {}

    const NodeIndex node;
    const std::string id;
    std::string address;     // on the links' thread, with the next nine
    bool is_wanted = false;  // it is a member
    Liveness liveness;
    asio::steady_timer timer;  // the liveness machine's, or until the next attempt
    std::uint64_t link_number = 0;
    std::set<std::string>
        reasons;  // why attempts have failed since the last connection: each is logged once
    std::uint64_t known_version = std::numeric_limits<std::uint64_t>::max();  // as it said last
    bool is_closed = true;
    bool is_older = false;  // the peer speaks gRPC only, as the last attempt found
    bool speaks_grpc = false;
    std::atomic<std::uint32_t> protocol{0};  // as it said last
    std::atomic<bool> has_tls{false};        // likewise
    std::atomic<std::uint32_t> format{1};
    std::atomic<bool> is_far{false};
    std::atomic<bool> has_failed{
        false};  // Some attempt to connect has, or a connection has broken.
    std::atomic<std::uint64_t> bytes_sent{0};
    std::atomic<std::uint64_t> bytes_received{0};
    std::string dismissal;  // why this node has closed the connection; on the links' thread

    Mutex mutex;
    std::shared_ptr<PeerLink> link ABSL_GUARDED_BY(mutex);     // set while messages may be sent
    std::shared_ptr<PeerLink> opening ABSL_GUARDED_BY(mutex);  // the current one, accepted or not
    LinkStatus status ABSL_GUARDED_BY(mutex);
    Instant lost_at ABSL_GUARDED_BY(mutex) = monotonic_now();  // counts while it is not alive
    // Frames that wait for the next connection, and until when. The peer may have reached this
    // node first, and wait for an answer.
    std::string early ABSL_GUARDED_BY(mutex);
    Instant early_until ABSL_GUARDED_BY(mutex){};

    void send(PeerLink& on, const std::string& frames) {
      if (is_far.load(std::memory_order_relaxed) && protocol >= kCompressionProtocol)
        bytes_sent += on.send_compressed(frames);
      else
        on.send(frames);
    }
    void keep(const std::string& frames) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      const Instant at = monotonic_now();
      if (early_until < at) early.clear();
      if (early.empty()) early_until = after_ms(at, kEarlyMs);
      if (early.size() + frames.size() <= kMaxEarlyBytes) early += frames;
    }
    std::string pop_early() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex) {
      if (early_until < monotonic_now()) early.clear();
      return std::exchange(early, "");
    }
  };

  using Peers = std::vector<std::shared_ptr<Peer>>;  // by NodeIndex; none at this node's own place

  Impl(const PeerIdentity& s, const Ring& r, AddressOf a, const LivenessOptions& o, Handlers h,
       PeerLink::Open older, tls::Setup* setup, std::shared_ptr<SendQueues> queues)
      : self(s),
        ring(r),
        address_of(std::move(a)),
        options(o),
        handlers(std::move(h)),
        open_older(std::move(older)),
        open_tcp(open_over_tcp(io, setup, std::move(queues))),
        rng(s.incarnation) {}

  const Peers& peers() const { return *now.load(std::memory_order_acquire); }
  void add_peers();
  void follow_ring();
  void open(Peer& peer);
  bool dismiss_if_too_old(Peer& peer);
  void act(Peer& peer, const LivenessActions& actions);
  void closed(Peer& peer, std::uint64_t number, const std::string& reason);
  void retry(Peer& peer);
  bool is_region_answering(const Peer& peer) const;
  void arm(Peer& peer, Instant at);

  const PeerIdentity self;
  const Ring& ring;
  const AddressOf address_of;
  const LivenessOptions options;
  const Handlers handlers;
  asio::io_context io;
  const PeerLink::Open open_older;
  const PeerLink::Open open_tcp;
  std::optional<asio::executor_work_guard<asio::io_context::executor_type>> work;
  std::thread thread;
  std::deque<Peers> kept;  // the latest last: whoever sends may still look at an earlier one
  std::atomic<const Peers*> now;
  Rng rng;
  bool is_stopping = false;  // on the links' thread

  Mutex open_mutex;
  std::condition_variable all_closed;
  std::size_t open_links ABSL_GUARDED_BY(open_mutex) = 0;
};

void PeerLinks::Impl::add_peers() {
  Peers all = kept.empty() ? Peers() : kept.back();
  const std::vector<RingNode>& nodes = ring.nodes();
  if (!kept.empty() && all.size() == nodes.size()) return;
  for (std::size_t i = all.size(); i < nodes.size(); ++i)
    all.push_back(nodes[i].id == self.node
                      ? nullptr
                      : std::make_shared<Peer>(NodeIndex{static_cast<std::uint16_t>(i)},
                                               nodes[i].id, io, options));
  now = &kept.emplace_back(std::move(all));
}

void PeerLinks::Impl::follow_ring() {
  if (is_stopping) return;
  add_peers();
  const std::optional<NodeIndex> here = ring.find(self.node);
  const std::set<NodeIndex> near =
      here.has_value() ? ring.neighbours(*here) : std::set<NodeIndex>();
  for (const std::shared_ptr<Peer>& peer : peers()) {
    if (peer == nullptr) continue;
    peer->is_far = here.has_value() && !ring.is_near(peer->node, *here);
    peer->liveness.set_distant(!near.contains(peer->node));
    if (!peer->is_closed && (peer->protocol != 0 || peer->speaks_grpc)) dismiss_if_too_old(*peer);
    if (peer->is_wanted == ring.is_member(peer->node)) continue;
    peer->is_wanted = !peer->is_wanted;
    peer->timer.cancel();
    if (peer->is_wanted && peer->is_closed) open(*peer);
    const MutexLock lock(peer->mutex);
    if (!peer->is_wanted && peer->opening != nullptr) peer->opening->close();
  }
}

// An older node lets this one in, but cannot read the topology, and so would answer no request.
bool PeerLinks::Impl::dismiss_if_too_old(Peer& peer) {
  peer.dismissal = why_too_old(peer.id, peer.speaks_grpc ? 0 : peer.protocol.load(), ring);
  if (peer.dismissal.empty()) return false;
  const MutexLock lock(peer.mutex);
  if (peer.opening != nullptr) peer.opening->close();
  return true;
}

void PeerLinks::Impl::open(Peer& peer) {
  if (is_stopping || !peer.is_wanted) return;
  peer.address = address_of(peer.id);
  const std::uint64_t number = ++peer.link_number;
  peer.is_closed = false;
  peer.dismissal.clear();
  {
    const MutexLock lock(open_mutex);
    ++open_links;
  }
  PeerLink::Handlers callbacks;
  callbacks.on_accepted = [this, &peer, number] {
    asio::post(io, [this, &peer, number] {
      if (number == peer.link_number && !peer.is_closed && !dismiss_if_too_old(peer))
        act(peer, peer.liveness.on_connected(monotonic_now(), number));
    });
  };
  callbacks.on_heartbeat = [this, &peer, number](std::uint64_t sent_us, WallMs peer_wall,
                                                 std::int64_t correction_ms) {
    asio::post(io, [this, &peer, number, sent_us, peer_wall, correction_ms, at = monotonic_now()] {
      act(peer, peer.liveness.on_heartbeat_reply(at, number, sent_us, peer_wall));
      const std::optional<WallBounds> wall = peer.liveness.wall();
      if (wall.has_value() && handlers.on_wall) handlers.on_wall(peer.node, *wall, correction_ms);
    });
  };
  callbacks.on_closed = [this, &peer, number](const std::string& reason) {
    asio::post(io, [this, &peer, number, reason] { closed(peer, number, reason); });
    const MutexLock lock(open_mutex);
    --open_links;
    all_closed.notify_all();
  };
  callbacks.on_older = [this, &peer, number] {
    asio::post(io, [&peer, number] { peer.is_older |= number == peer.link_number; });
  };
  callbacks.on_hello = [this, &peer](const PeerIdentity& hello) {
    peer.known_version = hello.version;
    peer.protocol = hello.protocol;
    peer.has_tls = hello.has_tls;
    peer.format = hello.format;
    handlers.on_hello(hello);
  };
  // An older peer may have been upgraded when its connection breaks: the next attempt finds out.
  peer.speaks_grpc = std::exchange(peer.is_older, false);
  const PeerLink::Open& open = peer.speaks_grpc ? open_older : open_tcp;
  auto link = open(peer.address, peer.id, introduced(self, ring, peer.known_version),
                   options.failure_timeout_ms * (peer.is_far ? Liveness::kMostTimeouts : 1),
                   std::move(callbacks));
  peer.timer.expires_after(std::chrono::milliseconds(options.failure_timeout_ms));
  peer.timer.async_wait([link](const boost::system::error_code& error) {
    if (!error) link->close();  // nobody said hello
  });
  const MutexLock lock(peer.mutex);
  peer.opening = std::move(link);
}

void PeerLinks::Impl::act(Peer& peer, const LivenessActions& actions) {
  std::shared_ptr<PeerLink> current;
  std::string early;
  {
    const MutexLock lock(peer.mutex);
    current = peer.opening;
  }
  // Before any message on a new connection: the peer answers it again and again while it reads what comes behind.
  if (actions.send_heartbeat_sent_us.has_value() && current != nullptr)
    current->send_heartbeat(*actions.send_heartbeat_sent_us);
  {
    const MutexLock lock(peer.mutex);
    if (actions.became_not_alive) peer.link.reset();
    if (actions.became_not_alive) peer.lost_at = monotonic_now();
    if (actions.became_alive) peer.link = peer.opening;
    if (actions.became_alive) early = peer.pop_early();
    peer.status = {peer.liveness.alive(), peer.liveness.wall(),
                   peer.speaks_grpc ? 0 : peer.protocol.load()};
    peer.status.is_tls = peer.status.alive && self.has_tls && peer.has_tls && !peer.speaks_grpc;
    peer.status.format = peer.speaks_grpc ? 1 : peer.format.load();
    peer.status.round_trip_us = peer.liveness.smoothed_rtt_us().value_or(0);
  }
  if (!early.empty() && current != nullptr) peer.send(*current, early);
  if (actions.became_not_alive) {
    log::warn(absl::StrCat("lost ", peer.id));
    handlers.on_down(peer.node);
  }
  if (actions.reset_connection && current != nullptr) current->close();
  if (actions.became_alive) {
    log::info(absl::StrCat("connected to ", peer.id, " at ", peer.address));
    peer.reasons.clear();
    handlers.on_up(peer.node);
  }
  if (!peer.is_closed) arm(peer, actions.wake_at);
}

void PeerLinks::Impl::closed(Peer& peer, std::uint64_t number, const std::string& reason) {
  if (number != peer.link_number) return;
  peer.is_closed = true;
  act(peer, peer.liveness.on_disconnected(monotonic_now(), number));
  {
    const MutexLock lock(peer.mutex);
    peer.opening.reset();
  }
  if (peer.is_older) return open(peer);
  peer.has_failed = true;
  const std::string what = absl::StrCat("no connection to ", peer.id, " at ", peer.address, ": ",
                                        peer.dismissal.empty() ? reason : peer.dismissal);
  if (!is_stopping && peer.is_wanted && peer.reasons.insert(what).second) log::warn(what);
  retry(peer);
}

void PeerLinks::Impl::retry(Peer& peer) {
  if (is_stopping || !peer.is_wanted) return;
  const std::int64_t pause_ms = kReconnectMs + rng.between(0, kReconnectMs);
  peer.timer.expires_after(std::chrono::milliseconds(pause_ms));
  peer.timer.async_wait([this, &peer](const boost::system::error_code& error) {
    if (!error) open(peer);
  });
}

bool PeerLinks::Impl::is_region_answering(const Peer& peer) const {
  return std::ranges::any_of(peers(), [&](const std::shared_ptr<Peer>& other) {
    return other != nullptr && other->liveness.has_answered_lately() &&
           ring.is_near(other->node, peer.node);
  });
}

void PeerLinks::Impl::arm(Peer& peer, Instant at) {
  if (at == kNever || is_stopping) return;
  const std::int64_t wait_us = std::max<std::int64_t>(elapsed_us(monotonic_now(), at), 0);
  peer.timer.expires_after(std::chrono::microseconds(wait_us));
  peer.timer.async_wait([this, &peer](const boost::system::error_code& error) {
    if (error) return;
    peer.liveness.set_may_be_congested(peer.is_far && is_region_answering(peer));
    act(peer, peer.liveness.tick(monotonic_now()));
  });
}

PeerLinks::PeerLinks(const PeerIdentity& self, const Ring& ring, AddressOf address_of,
                     const LivenessOptions& liveness, Handlers handlers, PeerLink::Open open_older,
                     tls::Setup* setup, std::shared_ptr<SendQueues> queues)
    : impl_(std::make_unique<Impl>(self, ring, std::move(address_of), liveness, std::move(handlers),
                                   std::move(open_older), setup, std::move(queues))) {
  impl_->add_peers();
}

PeerLinks::~PeerLinks() { stop(); }

void PeerLinks::start() {
  impl_->work.emplace(asio::make_work_guard(impl_->io));
  follow_ring();
  impl_->thread = std::thread([impl = impl_.get()] {
    name_this_thread("peer-out");
    impl->io.run();
  });
}

void PeerLinks::follow_ring() {
  asio::post(impl_->io, [impl = impl_.get()] { impl->follow_ring(); });
}

void PeerLinks::stop() {
  if (!impl_->thread.joinable()) return;
  std::promise<void> stopping;  // from then on no link is opened
  asio::post(impl_->io, [impl = impl_.get(), &stopping] {
    impl->is_stopping = true;
    for (const auto& peer : impl->peers()) {
      if (peer == nullptr) continue;
      peer->timer.cancel();
      const MutexLock lock(peer->mutex);
      if (peer->opening != nullptr) peer->opening->close();
    }
    impl->work.reset();
    stopping.set_value();
  });
  stopping.get_future().wait();
  {
    MutexLock lock(impl_->open_mutex);
    while (impl_->open_links > 0) impl_->all_closed.wait(lock.native());
  }
  impl_->thread.join();
}

void PeerLinks::send(NodeIndex to, const std::string& frames) {
  const Impl::Peers& peers = impl_->peers();
  if (to.value >= peers.size()) return;
  std::shared_ptr<PeerLink> link;
  Impl::Peer& peer = *peers[to.value];
  {
    const MutexLock lock(peer.mutex);
    link = peer.link;
    if (link == nullptr) peer.keep(frames);
  }
  if (link != nullptr) peer.send(*link, frames);
}

void PeerLinks::note_received(NodeIndex from, std::size_t compressed_bytes) {
  const Impl::Peers& peers = impl_->peers();
  if (from.value < peers.size() && peers[from.value] != nullptr)
    peers[from.value]->bytes_received += compressed_bytes;
}

std::vector<LinkStatus> PeerLinks::status() const {
  std::vector<LinkStatus> all;
  for (const auto& peer : impl_->peers()) {
    if (peer == nullptr) {
      all.push_back({true, own_wall(machine_now())});
      continue;
    }
    const MutexLock lock(peer->mutex);
    all.push_back(peer->status);
    all.back().is_pending =
        !peer->has_failed && !peer->status.wall.has_value() && impl_->ring.is_member(peer->node);
    all.back().bytes_sent = peer->bytes_sent;
    all.back().bytes_received = peer->bytes_received;
    if (!peer->status.alive)
      all.back().unreachable_ms = elapsed_us(peer->lost_at, monotonic_now()) / 1000;
  }
  return all;
}

}  // namespace kv
