// Makes the anti-entropy sessions that one partition has with different peers (sessions.h) cooperate,
// so that each missing object is fetched once.
//
// A session that needs another page *stands by* while another one is fetching the same dots. It goes
// on when that session ends, or when that session's page is late. The late request stays valid, so two
// slow peers cannot keep interrupting each other. Sessions between regions neither stand by nor make
// others do so, since far_repair.h already chooses one source.
//
// The progress of a full transfer is kept as a *checkpoint* that outlives its session. Any session of
// the partition continues from there, whichever peer it asks.
// Not thread-safe: one shard owns it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "node/replica/peer_states.h"
#include "node/replica/replica.h"
#include "node/replication/options.h"
#include "node/replication/repair_peer.h"

namespace kv {

class RepairSources {
 public:
  using Session = std::pair<NodeIndex, Partition>;

  // All references outlive this object.
  RepairSources(const ReplicationOptions& options, const PeerStates& peer_states,
                const Replicas& replicas, RepairPeers& peers)
      : options_(options), peer_states_(peer_states), replicas_(replicas), peers_(peers) {}

  // Call this after Sessions::advance() if the session needs another page. Returns true if the
  // session stands by from now on, and must not ask before take_resumed() returns it.
  bool on_unfinished(NodeIndex peer, Partition partition, Instant now);
  // Call this when a full transfer has ended, and the replica clock has its dots.
  void on_transfer_finished(Partition partition);

  // Moves a full transfer forward to the checkpoint, if that serves it. Call it before each request.
  void skip_to_checkpoint(NodeIndex peer, Partition partition);

  // Returns the sessions that have stopped standing by. The caller asks for their next pages.
  std::vector<Session> take_resumed(Instant now);
  // Returns when take_resumed() has to be called again at the latest.
  Instant next_wake() const { return next_wake_; }

  // Returns the partition's incoming full transfers, including an interrupted one.
  Transfers transfers(Partition partition) const;

  // Drops the partition's checkpoint, because the objects that it stands for may be gone.
  void forget(Partition partition) { checkpoints_.erase(partition); }
  // Drops the checkpoints that nobody has continued for long, and those of released replicas.
  void expire(Instant now);

 private:
  struct Checkpoint {
    std::string after;  // As in Sessions::Active.
    Clock target;
    Instant at;
  };

  // Returns until when the session should stand by, if nothing else happens.
  Instant standby_until(NodeIndex peer, const Replica& replica) const;
  // Replaces a full transfer whose dots have all arrived by a session that asks the log. Returns
  // whether it did.
  bool restart_if_served(NodeIndex peer, const Replica& replica);

  const ReplicationOptions& options_;
  const PeerStates& peer_states_;
  const Replicas& replicas_;
  RepairPeers& peers_;
  std::set<Session> standing_by_;
  std::map<Partition, Checkpoint> checkpoints_;
  Instant next_wake_ = kNever;
};

}  // namespace kv
