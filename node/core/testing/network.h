// Network carries messages between the simulated nodes, over connections that misbehave on demand.
//
// Each message passes through the codec, and is lost if its connection breaks while it is under way.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "node/core/testing/cluster_options.h"
#include "node/core/testing/event_queue.h"
#include "node/core/testing/nodes.h"
#include "node/core/testing/region_links.h"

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

class Network {
 public:
  // Called when `node` has noticed a new connection to `peer`.
  using OnConnected = std::function<void(std::size_t node, std::size_t peer)>;

  Network(const ClusterOptions& options, EventQueue& queue, RegionLinks& regions, Nodes& nodes,
          OnConnected on_connected);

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
  // All peers close their connections to the node now, as they do after the failure timeout. The
  // node notices that only after `ms`, and then they connect again.
  void give_up(std::size_t node, std::int64_t ms);

  // Regions are named as in ClusterOptions::regions. heal_all() ends these cuts too.
  void cut_regions(const std::string& a, const std::string& b) { set_region_cut(a, b, true); }
  void heal_regions(const std::string& a, const std::string& b) { set_region_cut(a, b, false); }
  void isolate_region(const std::string& region);
  // Of each direction between two regions, shared by their nodes. Messages queue for it, heartbeats do not. 0: no limit.
  void set_region_bandwidth(std::int64_t bytes_per_s);

  std::uint64_t messages_sent() const { return messages_sent_; }
  std::uint64_t bytes_sent() const { return bytes_sent_; }  // of these, encoded

  // ---- For the other parts of the cluster ----

  void transmit(std::size_t from, const Envelope& envelope);
  // Makes or breaks the node's connections, according to who is up, cut off and a member now.
  void update_links(std::size_t node);
  void on_crash(std::size_t node);
  // Lets the node try to connect to each peer that it can reach.
  void greet(std::size_t node);

  bool is_cut(std::size_t a, std::size_t b) const { return links_[link_index(a, b)].is_cut; }
  bool is_connected(std::size_t a, std::size_t b) const {
    return links_[link_index(a, b)].connected;
  }
  // Returns the number of the latest connection between the two nodes.
  std::uint64_t connection(std::size_t a, std::size_t b) const {
    return links_[link_index(a, b)].connection;
  }
  bool is_blocked_or_clogged(std::size_t from, std::size_t to) const {
    const Direction& way = directions_[from * nodes_.size() + to];
    return way.is_blocked || way.is_clogged;
  }
  const LinkFaults& faults(std::size_t from, std::size_t to) const {
    return directions_[from * nodes_.size() + to].faults;
  }

 private:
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
  // The task of a message that is under way. It has a type, so that arrive_by() can find it in the queue.
  struct Arrival {
    Network* network;
    std::size_t from;
    std::size_t to;
    std::uint64_t connection;
    std::string bytes;

    void operator()() const { network->arrive(*this); }
  };

  void transmit(std::size_t from, std::size_t to, std::string bytes, bool is_tied);
  void arrive_later(std::size_t from, std::size_t to, std::string bytes);
  void arrive_at(Instant when, std::size_t from, std::size_t to, std::string bytes);
  void maybe_replay(std::size_t from, std::size_t to, const std::string& bytes);
  void arrive(const Arrival& arrival);
  void arrive_by(Instant latest);  // applies to the messages that are under way between regions
  std::size_t link_index(std::size_t a, std::size_t b) const {
    return std::min(a, b) * nodes_.size() + std::max(a, b);
  }
  Link& link(std::size_t a, std::size_t b) { return links_[link_index(a, b)]; }
  Direction& direction(std::size_t from, std::size_t to) {
    return directions_[from * nodes_.size() + to];
  }
  void set_cut(std::size_t a, std::size_t b, bool is_cut);
  void set_region_cut(const std::string& a, const std::string& b, bool is_cut);
  void update_link(std::size_t a, std::size_t b);
  void tell(std::size_t node, std::size_t peer, bool up);
  bool know_each_other(std::size_t a, std::size_t b) const;

  const ClusterOptions& options_;
  EventQueue& queue_;
  RegionLinks& regions_;
  Nodes& nodes_;
  const OnConnected on_connected_;
  Rng rng_;
  std::vector<Link> links_;  // by min * nodes + max
  std::vector<Direction> directions_;
  std::vector<Instant> given_up_until_;  // For each node: until when its peers refuse to connect.
  std::uint64_t messages_sent_ = 0;
  std::uint64_t bytes_sent_ = 0;
};

}  // namespace kv::sim
