// What the families' values look like as bytes: the messages of proto/kv/v1/record.proto under the
// header of node/base/sealed.h. Decoders accept any bytes: DATA_LOSS with the reason for what no
// encoder here made. Thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "node/base/types.h"
#include "node/causality/clock.h"
#include "node/resolution/object.h"
#include "node/storage/attempt.h"

namespace kv {
namespace v1 {
class ObjectRecord;
class RequestRecord;
class VersionRecord;
}  // namespace v1

namespace storage {

// The progress of a replica that is joining the staged pages of a peer's snapshot.
struct Installation {
  std::uint64_t transfer = 0;  // Names the pages: see staged_key().
  std::uint64_t pages = 0;
  std::uint64_t next_page = 0;
  Clock clock{};        // The snapshot's clock.
  Clock before{};       // The replica clock when the installation began.
  std::string after{};  // In a full transfer, the last key that has been joined.
  Clock stable{};       // In a full transfer, the dots that were causally stable at the peer.
  bool is_full = false;
  // If set, the peer's transactional objects replace the local ones, which undoes these writes.
  std::optional<Clock> rolled_back{};
  bool operator==(const Installation&) const = default;
};

struct ReplicaState {
  Actor actor;
  Clock clock;                  // every dot this replica has processed
  Clock pruned;                 // those that the dot log no longer names
  std::uint64_t live_keys = 0;  // keys that have a value
  std::uint64_t markers = 0;    // keys that a marker holds
  // The latest time of a marker that was dropped, here or where this replica's objects came from. A write is ordered after
  // every marker that its replica knew; once the marker is gone, this is what remembers.
  Hlc floor{};
  std::uint64_t requests = 0;  // how many writes with a request id are known
  // Of `pruned`: what some replica may still lack, for the log had outgrown its bound.
  Clock cut = {};
  bool rebuilding = false;  // it began empty, and has not caught up with another replica since
  Hlc reserved{};           // it has promised no later ballot, for any strict key
  bool forgot = false;      // it may have promised or voted on a disk that is gone
  // A digest of the dots of all versions that are to be dropped some day. None: an older release has
  // stored some, which were not counted.
  std::optional<std::uint64_t> perishables{};
  bool is_transactional = false;  // The partition holds or held transactional keys.
  std::optional<Installation> installation{};
  Clock skipped{};  // The missing predecessors of deletes that were applied on a low disk.
  bool operator==(const ReplicaState&) const = default;
};

// One write that its client may send again.
struct RequestRecord {
  RequestId id;
  Dot dot;
  Hlc hlc{};
  // What it added to a counter and its actor has not taken back. Of no interest to other replicas.
  std::int64_t amount = 0;
  // Set if the key is strict. Then `hlc` is the write's fence, and `dot` names the version that
  // archived the request (node/replica/requests/strict_archive.h).
  bool is_strict = false;
  std::int64_t sum = 0;        // The result of an addition to a strict key.
  std::uint64_t previous = 0;  // The name of the preceding record of that version, or 0.
  Attempt attempt{};
  // Of a described attempt: the later timestamp that the key had at this replica when the attempt
  // arrived, or 0 if it had none. Absent if the record came after its write. It is never sent.
  std::optional<Hlc> lost_to{};
  bool operator==(const RequestRecord&) const = default;
};

struct NodeState {
  std::string cluster;
  std::string id;
  std::uint32_t partitions = 0;
  std::string boot_id;
  bool clean_shutdown = false;
  std::string directory;
  bool operator==(const NodeState&) const = default;
};

// What the node has said in the vote about a version of the topology.
struct VoteState {
  std::uint64_t version = 0;
  Ballot promised;
  Ballot accepted;
  std::string document;
  bool is_new = false;          // it may have said more, on a disk that is gone
  std::vector<Ballot> lives{};  // as in VoteReply
  bool is_new_to_next = false;  // it may have spoken about a later version, too
  bool operator==(const VoteState&) const = default;
};

// A version that lost against another whose writer had not seen it.
struct Conflict {
  std::string key;  // storage key
  Version lost;
  std::uint64_t left_out = 0;  // the size of its value, if that was too large to be kept
  Dot winner;
  Hlc winner_hlc;
  bool operator==(const Conflict&) const = default;
};

std::string encode_object(const Object& object);
void append_object(std::string& out, const Object& object);
absl::StatusOr<Object> decode_object(std::string_view bytes);

std::string encode_replica(const ReplicaState& state);
absl::StatusOr<ReplicaState> decode_replica(std::string_view bytes);
// Its actor and its clock alone.
absl::StatusOr<std::pair<Actor, Clock>> decode_replica_clock(std::string_view bytes);

std::string encode_request(const RequestRecord& request);
absl::StatusOr<RequestRecord> decode_request(std::string_view bytes);

// Precondition: a value that is left out is not there.
std::string encode_conflict(const Conflict& conflict);
absl::StatusOr<Conflict> decode_conflict(std::string_view bytes);

std::string encode_node(const NodeState& state);
absl::StatusOr<NodeState> decode_node(std::string_view bytes);

std::string encode_vote(const VoteState& state);
absl::StatusOr<VoteState> decode_vote(std::string_view bytes);

// The unsealed pieces, for messages that embed them. Decoding checks what the types promise:
// versions by ascending dot, no dot twice, counters of 1 to kMaxCounter, actors other than 0, times
// below kMaxHlc, values within their limit, and either a value or a marker. INVALID_ARGUMENT
// otherwise: whoever sent it is wrong, nothing here is damaged.
void object_to_record(const Object& object, v1::ObjectRecord* out);
absl::StatusOr<Object> object_from_record(const v1::ObjectRecord& record);
void version_to_record(const Version& version, v1::VersionRecord* out);
absl::StatusOr<Version> version_from_record(const v1::VersionRecord& record);
void request_to_record(const RequestRecord& request, v1::RequestRecord* out);
absl::StatusOr<RequestRecord> request_from_record(const v1::RequestRecord& record);

}  // namespace storage
}  // namespace kv
