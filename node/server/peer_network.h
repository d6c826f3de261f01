// All connections between this node and the others: carries messages between them and the shards,
// and tells the shards who is up and which topology others know.
//
// Thread-safe, but for start() and stop().
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/api/grpc/legacy/peer_service.h"
#include "node/api/grpc/listener/listener.h"
#include "node/api/grpc/peer/changes.h"
#include "node/api/grpc/peer/overview.h"
#include "node/api/peer/address_book.h"
#include "node/api/peer/links.h"
#include "node/api/peer/listener.h"
#include "node/runtime/log/lasting.h"
#include "node/runtime/shard/live_ring.h"
#include "node/runtime/shard/shard.h"
#include "node/runtime/tls/setup.h"
#include "node/server/server.h"
#include "node/service/overview/status_report.h"
#include "node/service/watch/watch_hub.h"

namespace kv {

class PeerNetwork {
 public:
  struct Handlers {
    std::function<void()> on_link_change;  // a peer is up or down
    OverviewService::Collect collect_overview;
    ChangesService::Answer read_changes;
  };

  // What is given by reference outlives it, but for `identity` and `told_by`. `told_by`: the node
  // that has just told this one of the cluster, or one without a name.
  PeerNetwork(const ServerOptions& options, const PeerIdentity& identity,
              const PeerIdentity& told_by, const LiveRing& rings, const Shards& shards,
              tls::Setup& setup, const Handlers& handlers);

  absl::Status start();  // after the shards
  void stop();           // before them
  // Blocks until two peers' clocks are known or all first connections have been tried, for at most a
  // second. A node that starts with a wrong clock can then correct it before it serves.
  void await_clocks() const;

  void send(NodeIndex to, const std::string& frames);  // also to this node itself
  void follow_ring();                                  // all shards show a new version
  // With `unsent` more bytes, what can wait should not be sent.
  bool is_congested(std::size_t unsent) const;

  const AddressBook& addresses() const { return addresses_; }
  // Where clients of other nodes reach a node's Redis port; "" means this node. Empty for a node
  // that this node's configuration does not name.
  std::string redis_address_of(const std::string& id) const;

  std::vector<StatusReport::Link> links() const;  // by NodeIndex
  LinkStatus link_to(const std::string& id) const;
  std::vector<ClusterView::Peer> peers() const;                 // all other members
  std::map<std::string, LinkStatus> connected_members() const;  // the others, by id
  // A member that is connected and runs an older protocol; empty: there is none.
  std::string member_before(std::uint32_t protocol) const;
  void ask_for_overview(const std::string& id, std::function<void(ClusterView::Answer)> done) const;
  Watching::Peers for_watches();

  // After ServerOptions::on_found: the member of the cluster that this node belongs to.
  const PeerIdentity& found_by() const { return found_by_.value(); }

 private:
  PeerLinks::Handlers link_handlers(const std::function<void()>& on_change);
  void receive(NodeIndex from, std::string_view bytes);
  void handle_hello(const PeerIdentity& peer);
  std::shared_ptr<grpc::Channel> channel_to(const std::string& id) const;
  const Ring& ring() const { return rings_.latest(); }

  const ServerOptions& options_;
  const std::string cluster_;
  const LiveRing& rings_;
  const NodeIndex self_;
  const Shards& shards_;
  tls::Setup& tls_;
  AddressBook addresses_;
  std::atomic<bool> is_found_ = false;
  std::optional<PeerIdentity> found_by_;  // written by the thread that sets is_found_
  log::Lasting refused_messages_;         // by the node that sends them

  ChangesClient changes_client_{cluster_, std::bind_front(&PeerNetwork::channel_to, this)};
  const std::shared_ptr<SendQueues> queues_;
  PeerLinks links_;
  PeerGate gate_;
  PeerService older_peers_;
  OverviewService overview_service_;
  ChangesService changes_service_;
  Listener grpc_listener_;  // gets its connections from listener_
  PeerListener listener_;
};

}  // namespace kv
