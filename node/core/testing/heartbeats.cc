#include "node/core/testing/heartbeats.h"

#include <algorithm>
#include <utility>

#include "node/base/check.h"

namespace kv::sim {

void Heartbeats::beat(std::size_t node) {
  if (options_.core.votes) network_.greet(node);
  const bool asks_all = senders_[node].beats++ % options_.distant_heartbeats == 0;
  for (std::size_t peer = 0; peer < nodes_.size(); ++peer)
    if (peer != node && network_.is_connected(node, peer) && (asks_all || is_near(node, peer)))
      ask_wall(node, peer);
  queue_.at(after_us(queue_.now(), rng_.between(1, 2 * options_.heartbeat_interval_ms * 1000)),
            [this, node, incarnation = nodes_.incarnation(node)] {
              if (nodes_.incarnation(node) == incarnation) beat(node);
            });
}

void Heartbeats::on_connected(std::size_t node, std::size_t peer) {
  if (options_.hears_clock_on_connect)
    heard_wall(node, peer, after_us(queue_.now(), -2 * regions_.distance_us(node, peer)),
               nodes_.time_at(peer).now);
}

bool Heartbeats::is_near(std::size_t node, std::size_t peer) {
  Sender& sender = senders_[node];
  const Ring& ring = nodes_.shown_by(node);
  if (std::exchange(sender.near_by_version, ring.version()) != ring.version())
    sender.near = ring.neighbours(index_of(node));
  return sender.near.contains(index_of(peer));
}

// Calls `then` when it has arrived, and been looked at: not while the receiver is paused.
template <typename Then>
void Heartbeats::carry_heartbeat(std::size_t from, std::size_t to, std::uint64_t connection,
                                 Then then) {
  ++sent_;
  const LinkFaults& faults = network_.faults(from, to);
  if (network_.is_blocked_or_clogged(from, to) || rng_.below(1000) < faults.lost_permille) return;
  const Instant arrives =
      after_us(queue_.now(), regions_.distance_us(from, to) +
                                 rng_.between(faults.min_delay_us, faults.max_delay_us));
  queue_.at(arrives, [this, from, to, connection, then] {
    queue_.at(std::max(queue_.now(), nodes_.paused_until(to)), [this, from, to, connection, then] {
      if (network_.is_connected(from, to) && network_.connection(from, to) == connection) then();
    });
  });
}

void Heartbeats::ask_wall(std::size_t node, std::size_t peer) {
  const std::uint64_t connection = network_.connection(node, peer);
  carry_heartbeat(node, peer, connection, [this, node, peer, connection, sent = queue_.now()] {
    const Now time = nodes_.time_at(peer).now;
    carry_heartbeat(peer, node, connection,
                    [this, node, peer, sent, time] { heard_wall(node, peer, sent, time); });
  });
}

void Heartbeats::heard_wall(std::size_t node, std::size_t peer, Instant sent, Now time) {
  PeerClock& clock = peer_clocks_[node * nodes_.size() + peer];
  if (std::exchange(clock.connection, network_.connection(node, peer)) !=
      network_.connection(node, peer))
    clock.wall.clear();
  clock.wall.add(sent, queue_.now(), time.machine);
  const WallBounds bounds = *clock.wall.bounds();
  KV_CHECK(bounds.high_us - bounds.low_us <= elapsed_us(sent, queue_.now()) + 999,
           "a clock is known at least as well as the latest answer tells");
  nodes_.deliver_to_all_cores(node,
                              WallHeard{index_of(peer), bounds, time.wall.ms - time.machine.ms});
}

}  // namespace kv::sim
