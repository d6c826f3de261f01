// What clients ask of a shard, and what it answers. Requests arrive checked
// (node/coordinator/validate.h).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "node/base/placement.h"
#include "node/base/time.h"
#include "node/messages/message.h"
#include "node/messages/redis_reply.h"
#include "node/storage/keys.h"

namespace kv {

// `id` is chosen by whoever asks, unique among its requests under way, and comes back with the
// reply.

struct ClientWrite : KeyWrite {
  std::uint64_t id = 0;
  Partition partition{};
  Instant deadline{};
  bool is_first_attempt = false;  // the client says that it has not sent the request before
};

struct ClientGet {
  std::uint64_t id = 0;
  Partition partition;
  std::string key;
  Level level = Level::kQuorum;
  Instant deadline;
  // Of a client with a session: dots of the partition that the replicas asked must have processed.
  std::optional<Clock> session{};
};

// The keys of one partition in [from, end); node/coordinator/scans/scan.h makes an ordered scan of all of
// them from these.
struct ClientScan {
  std::uint64_t id = 0;
  Partition partition;
  std::string from;
  std::string end;  // empty: none
  std::uint32_t max_items = 0;
  std::uint32_t max_bytes = 0;
  Level level = Level::kQuorum;
  Instant deadline;
  SnapshotUse use = SnapshotUse::kNone;
  std::optional<NodeIndex> holder{};  // of the snapshot; of one to take, who should be
  std::uint64_t snapshot = 0;         // its number there
  std::optional<Clock> session{};     // as in ClientGet; not with a snapshot
  // If the replicas' answers differ, do not join them key by key. Use the answer of one replica that
  // has processed the writes of all of them, and wait for one if necessary.
  bool from_one_replica = false;
  bool is_reverse = false;  // Begins at `end`. Not with a snapshot, and not of Redis keys.
};

// A command of a Redis client about one key, or about those of one partition; node/redis/table/commands.h
// executes it.
struct ClientCommand {
  std::uint64_t id = 0;
  Partition partition;
  std::string database;           // the bucket's name; it is of policy redis
  std::vector<std::string> args;  // the command's name first, in capital letters
  Instant deadline;
  // How many replicas must have what it writes before it is answered.
  Level level = Level::kOne;
  Clock after{};  // dots of the partition that are to be there before it is executed
  BucketLayout layout = BucketLayout::kHashed;  // of the database
  std::string grant{};                          // which keys it may use; empty: all
  bool is_strict = false;                       // the database is a bucket of policy strict
  // Commands with the same one take effect in the order in which they came; 0: none. It hands over
  // only so many as may be under way.
  std::uint64_t connection = 0;
  // Any replica may answer a read, even if it lacks acknowledged writes.
  bool may_be_stale = false;
  Durability durability = Durability::kOs;
  bool is_patient = false;  // once it has begun, its answer is waited for however long that takes
  // Whether its client is still there; asked if it begins after `wanted_until`. Valid until it is
  // answered; null: it is.
  const std::function<bool()>* is_wanted = nullptr;
  Instant wanted_until{};
  // Without a `connection`: its client waits for it before it hands over more, so a busy node need
  // not reject it.
  bool is_paced = false;
  // The database does not exist. The command runs in an empty one that is never stored, and the
  // reply names a write if it made one there.
  bool is_trial = false;
  Payer payer{};

  bool is_single_partition() const { return layout == BucketLayout::kSingle; }
};

// What Redis clients and the node itself ask for besides commands. A ClientCommandReply answers.
struct ClientControl {
  // Answers 1 once the key has something, 0 at the deadline, or null if this node cannot know.
  struct AwaitKey {
    storage::Bucket database;
    std::string key;
    bool is_stream;  // only its next change counts
  };
  // Answers the id of the primary that this node sends the database's commands to; "" if there is none.
  struct FindPrimary {
    std::string database{};
  };
  // This node is about to stop. Answers once the commands that have begun here are done and another
  // replica has their writes, or at the deadline.
  struct HandOver {};

  // A Publication goes to the other nodes; the answer is their number.
  using What = std::variant<AwaitKey, Publication, FindPrimary, HandOver>;

  std::uint64_t id = 0;
  Partition partition;
  Instant deadline;
  What what;
};

struct ClientCommandReply {
  std::uint64_t id = 0;
  RedisReply reply;
  Dot wrote{};     // its last write; counter 0: it has made none
  NodeIndex at{};  // who has carried it out
  bool is_elsewhere =
      false;  // not the node that was asked: the client's next commands must come after that write
  std::uint32_t acks = 0;  // replicas known to have its writes; 0: an older node does not say
  Clock
      bases{};  // earlier writes without which its own show nothing (keyspace/layout/segment_layout.h)
  std::uint32_t busy_us = 0;  // CPU time of the shard that executed it, if it has a payer
};

struct ClientWriteReply {
  std::uint64_t id = 0;
  NodeIndex coordinator;  // the replica that issued the dot
  WriteResult result;
};

// A key as a reader sees it: joined over the replicas asked, and resolved.
struct ReadItem {
  std::string key;
  std::vector<Version> versions;  // tombstones included
  Token token;
};

struct ClientReadReply {
  std::uint64_t id = 0;
  absl::StatusCode code = absl::StatusCode::kOk;
  std::string message;          // for people; empty when ok
  std::vector<ReadItem> items;  // a get: exactly one
  bool more = false;            // a scan: there may be keys after the last one looked at
  std::string last;  // a scan with more: the last key looked at; the next page starts after it
  std::vector<NodeIndex> replicas;
  bool agreed = true;
  Clock session{};  // of a get with a session: what that needs of the partition from now on
  std::uint64_t snapshot = 0;  // that was taken, by the only one of `replicas`
  Hlc fence_floor{};           // with it: no strict key of the partition has had a greater fence
};

// What became of a change to the topology.
struct ClientChangeReply {
  std::uint64_t id = 0;
  absl::StatusCode code = absl::StatusCode::kOk;
  std::string message;        // for people; empty when ok
  std::uint64_t version = 0;  // that has it, when ok
};

using ClientReply =
    std::variant<ClientWriteReply, ClientReadReply, ClientCommandReply, ClientChangeReply>;

}  // namespace kv
