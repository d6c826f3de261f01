// Sends new writes to the other replicas. The writes of one commit travel together, in groups.
//
// A command is never split: all its writes go into one group, or none is sent. Nothing is queued for
// a near peer or sent twice. What does not fit a peer's window (outbound.h) is left to anti-entropy.
//
// With regions, a command goes to all replicas of its own region and to one in each other region, the
// *relay*, which passes it on unchanged. The catalog is small, and goes to every node directly.
// Not thread-safe: one shard owns it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "node/base/flat_map.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"
#include "node/replication/options.h"
#include "node/replication/outbound.h"
#include "node/replication/regions/relay_queue.h"

namespace kv {

class PushSender {
 public:
  using Push = std::pair<Partition, Delta>;

  // The references outlive the sender. `transfers_of` returns a partition's incoming full transfers.
  PushSender(const ReplicationOptions& options, const PeerStates& peer_states,
             const Replicas& replicas, std::function<Transfers(Partition)> transfers_of)
      : options_(options),
        peer_states_(peer_states),
        replicas_(replicas),
        transfers_of_(std::move(transfers_of)) {}

  // Adapts to a change of the local replicas, of their peers, or of the regions.
  void follow(Instant now);
  void on_peer_up(NodeIndex node);
  void on_peer_down(NodeIndex node);
  // Records whether the peer understands groups. Releases that do not get a message for each write.
  void set_takes_groups(NodeIndex node, bool takes_groups);

  // Sends writes of the local replicas. Delta::has_next ties the writes of a command together.
  void push(Step& step, std::span<const Push> pushes);
  // Sends a group from another region to the other replicas of this region, whether or not the local
  // replica can apply it.
  void pass_on(Step& step, NodeIndex from, Partition partition, const Group& group);

  // Frees the window that `dots` took. `is_prompt` says that the peer has just received them by a
  // push. Returns true if pushing resumes after a pause, so that the peer lacks what was skipped.
  bool acknowledge(NodeIndex node, Partition partition, const Clock& dots, Instant now,
                   bool is_prompt);
  // Stops sending the peer the commands of `actors`, and resumes those of all other actors. The pause
  // ends by itself unless it is renewed.
  void pause(NodeIndex node, Partition partition, std::vector<Actor> actors, Instant now);

  // Returns when the oldest push to the peer becomes overdue, or kNever.
  Instant next_overdue(NodeIndex node) const;
  // Counts the pushes that were overdue at `at` as lost. Returns true if a direct push was.
  bool give_up_overdue(NodeIndex node, Instant at);

  // Sends what has waited for the links to other regions, and closes the commit's groups. Call it
  // after the commit's last push.
  void flush(Step& step);

  // Returns the most bytes that are under way to one peer.
  std::size_t max_window_bytes() const;

 private:
  struct Pause {
    std::vector<Actor> actors;
    Instant until;
  };
  struct Peer {
    Outbound outbound;
    std::vector<Partition> shared{};  // In ascending order.
    bool takes_groups = false;
    std::map<Partition, Pause> pauses{};
    std::unique_ptr<RelayQueue> relayed{};  // Null unless the peer is in another region.
    Instant shunned_until{};                // Until then, other relays are preferred.

    bool is_paused(Partition partition, Actor actor, Instant now) const;
  };
  // The writes of one command.
  struct Command {
    Partition partition;
    std::span<const Push> writes;
    Dot last;
    std::size_t bytes;
    std::optional<Clock> predecessors;
  };
  // A group among the commit's messages to which commands may still be added.
  struct OpenGroup {
    std::size_t message = 0;
    Dot last;
  };

  static Command first_command(std::span<const Push> pushes);
  void reset(Peer& peer) const;
  void push_command(Step& step, const Command& command);
  void send_to_relay(Step& step, NodeIndex node, const Command& command);
  // Returns the open group for the recipients if it has the flags of `form` and can take the command.
  // Otherwise `form`, which has no writes, becomes the open group.
  Group& group_for(Step& step, const Command& command, Envelope::Recipients to, Group form);
  void add_to(Group& group, const Command& command) const;

  const ReplicationOptions& options_;
  const PeerStates& peer_states_;
  const Replicas& replicas_;
  const std::function<Transfers(Partition)> transfers_of_;
  FlatMap<NodeIndex, Peer> peers_;  // The nodes that share a partition with this one, or once did.
  // By partition and relay. This node's index stands for direct pushes.
  FlatMap<std::pair<Partition, NodeIndex>, OpenGroup> open_groups_;
  std::size_t messages_seen_ = 0;  // How many of the commit's messages group_for() has looked at.
};

}  // namespace kv
