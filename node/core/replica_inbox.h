// Routes the messages that peers send to a local replica: pushed writes, acknowledgements, read repairs,
// anti-entropy and scrub. One message often concerns several components. An acknowledgement, for
// example, opens the sender's window and may complete a put or a Redis command.
// Not thread-safe: one shard owns it.
#pragma once

#include "absl/status/status.h"
#include "node/coordinator/writes.h"
#include "node/core/local_replicas.h"
#include "node/core/low_disk_filter.h"
#include "node/redis/redis_layer.h"
#include "node/replication/replication.h"
#include "node/replication/scrub.h"

namespace kv {

class PushReceiver;
class PushSender;

class ReplicaInbox {
 public:
  // The components that messages go to. They must outlive the inbox.
  struct Components {
    LocalReplicas& local;
    HlcClock& hlc;
    Writes& writes;
    RedisLayer& redis;
    PushSender& sender;
    PushReceiver& receiver;
    Replication& replication;
    Scrub& scrub;
    LowDiskFilter& disk_filter;
  };
  explicit ReplicaInbox(const Components& components) : to_(components) {}

  // Handles a message of replication, anti-entropy or scrub. Drops it unless both nodes hold its partition.
  void deliver(Step& step, NodeIndex from, Message& message);
  // Applies a read repair to the local replica.
  void on_repair(Step& step, Partition partition, const Repair& repair);

 private:
  absl::Status route(Step& step, NodeIndex from, Replica& replica, Message& message);
  // Passes a group to the receiver, without the commands that a low disk refuses.
  absl::Status receive(Step& step, NodeIndex from, Replica& replica, Group&& group);
  // Counts the peer's known clocks as acknowledgements, in case a delta or its Ack was lost.
  // `stated` holds the dots that the peer has just reported as applied.
  void confirm_known(Step& step, NodeIndex peer, const Replica& replica, const Clock& stated);

  const Components to_;
};

}  // namespace kv
