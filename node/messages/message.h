// What nodes say to each other (proto/kv/v1/peer.proto), as plain data.
//
// Every message is safe to lose, to repeat and to reorder. All but those of is_routed() are also
// safe to deliver on a later connection, long after. Keys are storage keys (node/storage/keys.h).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "node/base/placement.h"
#include "node/base/types.h"
#include "node/causality/clock.h"
#include "node/causality/token_codec.h"
#include "node/messages/election.h"
#include "node/messages/outcome.h"
#include "node/messages/payer.h"
#include "node/messages/redis_reply.h"
#include "node/resolution/condition.h"
#include "node/resolution/object.h"
#include "node/storage/record_codec.h"
#include "node/storage/timeline.h"

namespace kv {

// What a write takes the place of, if it may be copied (Replica::copy).
enum class Replaces : std::uint8_t { kUnknown = 0, kNothing = 1, kValue = 2 };

// When a key of a database is to expire, and who has said so.
struct KeyTime {
  WallMs at{};  // 0: none
  Actor by{};
  bool operator==(const KeyTime&) const = default;
};

// One write, pushed by the replica that issued its dot.
struct Delta {
  std::string key;
  Version version;
  Clock context;                       // what this write supersedes, and its own dot
  bool wants_durable = false;          // sync at once and acknowledge again when done
  std::optional<RequestId> request{};  // if its client named it
  bool answered = false;  // nobody waits for the acknowledgement: it may travel with others
  bool is_bulk = false;   // as in KeyWrite
  bool has_next = false;  // the next one belongs to the same command: both are to be taken together
  // Only a group carries these three.
  Replaces replaces = Replaces::kUnknown;
  std::uint64_t state = 0;  // of its replica before it; one in the same state may copy it
  KeyTime replaced_time{};  // of the version that it replaces
  // Not sent. Its client waits for other regions, so no replica there is to wait for a relay.
  bool goes_to_all = false;
  // Set if the key is transactional: the dots that a replica must have before it applies this write.
  // They travel in the write's group.
  std::optional<Clock> predecessors{};
  Attempt attempt{};  // of `request`
  bool operator==(const Delta&) const = default;
};

// Deltas of one commit, encoded once for all replicas. Older releases get a message for each instead.
struct Group {
  std::string writes;          // group_codec.h
  bool wants_durable = false;  // as in Delta, like the next two
  bool answered = false;
  bool is_bulk = false;
  bool has_next = false;    // of the last one; only releases before 0.4.0 split a command
  bool to_pass_on = false;  // by the receiver, to the other replicas of its region
  // Set if the group consists of whole commands on transactional keys, all of one actor. A replica
  // applies it only once its clock covers these dots (docs/design/command-order.md).
  std::optional<Clock> predecessors{};
  bool operator==(const Group&) const = default;
};

// Flow control for groups that have arrived but were not applied. It counts towards no level.
struct Receipt {
  Clock dots;  // These are no longer under way.
  // The actors for whose commands the sender has no room until it has caught up.
  std::vector<Actor> paused{};
  bool operator==(const Receipt&) const = default;
};

// The sender has applied these dots, or (durable) has them on disk.
struct Ack {
  // A write that came as a delta and was superseded, by time alone, by a version that had not seen
  // it.
  struct Lost {
    Dot dot;
    Dot to;
    Hlc hlc;  // of that version
    bool operator==(const Lost&) const = default;
  };
  // A write that won against versions which the sender held, and which the write had not seen.
  struct Overwrite {
    Dot dot;
    Clock replaced;
    bool operator==(const Overwrite&) const = default;
  };
  Clock dots;
  bool durable = false;
  std::vector<Lost> lost{};
  bool is_repeated = false;  // the dots had come before, or not as deltas: what lost is not named
  std::vector<Overwrite> overwrites{};
  Epoch promised = 0;  // The sender's highest promise (node/primary/promises.h).
  bool operator==(const Ack&) const = default;
};

// From a write's coordinator to the other replicas: the write came after these versions of the key,
// so the conflict journal must not list them as lost (node/replica/conflicts.h).
struct Retraction {
  std::string key;
  Dot by;  // the write
  Hlc hlc;
  Clock replaced;  // may also name dots of other keys
  bool operator==(const Retraction&) const = default;
};

// A key as one replica holds it.
struct Item {
  std::string key;
  Object object;
  // In a SyncPage: the missing dots that this object answers for. In a scan, of a Redis string: its
  // segments, and their bases.
  Clock dots;
  std::vector<storage::RequestRecord> requests{};  // in a SyncPage: of those dots
  bool operator==(const Item&) const = default;
};

struct ReadRequest {
  std::uint64_t request = 0;
  std::string key;
  std::uint64_t withhold_above = 0;  // bytes of values; 0: no limit
  // Replica::state_digest() at the sender, which has read the key itself. A replica with the same
  // digest has the same object, and says only that.
  std::optional<std::uint64_t> state{};
  bool operator==(const ReadRequest&) const = default;
};

struct ReadReply {
  std::uint64_t request = 0;
  Object object;
  Clock clock;                       // the replica clock, read at the same moment
  Hlc floor{};                       // the replica's floor (ReplicaState), read at the same moment
  std::uint64_t withheld_bytes = 0;  // if not 0, it says nothing but the size of the values
  bool is_same = false;  // Object and clock are omitted, because they equal the asker's.
  bool operator==(const ReadReply&) const = default;
};

// A version that the receiver had not processed when a read asked it; from whoever coordinated
// that. Of ordered policies only.
struct Repair {
  std::string key;
  Version version;
  // What the replicas that held it have processed: an earlier version that is among it was
  // superseded, or its loss has been noted.
  Clock known{};
  bool operator==(const Repair&) const = default;
};

struct WriteResult {
  Outcome outcome = Outcome::kNotApplied;
  absl::StatusCode code = absl::StatusCode::kOk;
  std::string message;                // for people; empty when applied
  Dot dot;                            // counter 0: not issued, or not known to have been
  Hlc hlc;                            // of the version written; of a strict key, its fence
  std::uint32_t acks = 0;             // distinct replicas known to have it
  std::optional<std::int64_t> sum{};  // that an addition to a strict key has made
  bool operator==(const WriteResult&) const = default;
};

// What is to be written under one key: from whoever asks for it, over the node that coordinates it,
// to the replica.
struct KeyWrite {
  std::string key{};
  std::optional<std::string> value{};  // none: a delete
  std::optional<Token> token{};        // what its client has seen; none: what the policy says
  Condition condition = Condition::kAlways;
  std::int64_t ttl_ms = 0;  // of a value; 0: it does not expire
  // When the value expires, by the wall clock; goes before ttl_ms; 0: as that says.
  std::int64_t expires_ms = 0;
  Hlc after{};  // what the client's session has seen: the write is ordered after it
  std::optional<RequestId> request{};  // if the client may send it again
  Level level = Level::kQuorum;
  Durability durability = Durability::kOs;
  bool is_bulk = false;  // it came with many others: single requests go before it, at all replicas
  bool adds = false;     // to a strict key: the value is a number to be added to what is there
  WallMs until{};        // as in Version; such a write is never forwarded
  Clock session{};       // dots of the key's partition that the client's session has seen
  // These three are never forwarded. The first two are as in Version.
  Hlc ttl_origin{};
  Preference preference{};
  Hlc expired_before{};  // The writer knows that versions with earlier timestamps have expired.
  Attempt attempt{};     // Of `request`. The coordinator sets it, so it is not forwarded either.
  bool is_restored = false;  // A sibling from a backup, for which kRestoredSiblingLimits hold.
  bool renews = false;  // A touch: `value` is empty, and the key's current value gets the new TTL.
  bool operator==(const KeyWrite&) const = default;
};

// What every forwarded request begins with (node/coordinator/router.h).
struct RequestHeader {
  std::uint64_t request = 0;  // comes back with the reply
  std::uint32_t timeout_ms = 0;
  WallMs until{};  // the deadline, by the receiver's wall clock; 0: an older node does not say
  bool operator==(const RequestHeader&) const = default;
};

// A write, forwarded to the node that is to coordinate it.
struct ForwardRequest : RequestHeader {
  KeyWrite write;
  bool asked = false;  // no replica can know the request, or the sender has found none that does
  bool operator==(const ForwardRequest&) const = default;
};

struct ForwardReply {
  std::uint64_t request = 0;
  bool final = false;  // false: the dot was issued, confirmations are still awaited
  WriteResult result;
  bool operator==(const ForwardReply&) const = default;
};

// Asks about the order of a request that is already known (node/coordinator/retry_order.h).
struct OrderQuestion {
  Dot attempt;    // An attempt that the sender knows.
  Attempt retry;  // The level at which the order is checked.
  bool operator==(const OrderQuestion&) const = default;
};

// One replica's answer to an OrderQuestion.
struct AttemptOrder {
  // An upper limit for the key's timestamp when the replica first heard of the request, or the
  // current one if it has not. Absent if the replica cannot tell.
  std::optional<Hlc> before{};
  Hlc latest{};             // The greatest timestamp among the key's versions.
  bool needs_check = true;  // False if the replica knows an attempt that makes the check needless.
  bool operator==(const AttemptOrder&) const = default;
};

// What a coordinator asks the other replicas before it makes a write.
struct WriteQuery {
  std::uint64_t request = 0;
  std::optional<RequestId> id;  // is it known?
  std::string key;  // in storage; which time must a write of it be after? Empty: it is not asked
  bool wants_state = false;              // the answer is to have a QueriedKey
  std::optional<OrderQuestion> order{};  // from format 4 on; it needs `id` and `key`
  // Of a touch: the coordinator's clock. A version that it lacks is sent as a Repair, before the answer.
  std::optional<Clock> repair_beyond{};
  bool operator==(const WriteQuery&) const = default;
};

// What one replica knows of a key. A version that `clock` names and `object` lacks is deleted.
struct QueriedKey {
  Object object{};  // its values are empty, except the numbers of counter, max and min
  Clock clock{};
  bool is_in_sync = true;  // false while the replica is being rebuilt; `clock` is empty then
  bool operator==(const QueriedKey&) const = default;
};

struct WriteAnswer {
  std::uint64_t request = 0;
  bool known = false;
  Hlc after{};       // of the key's versions, and of the tombstones that were dropped
  Clock versions{};  // dots of the key's versions
  std::optional<QueriedKey> state{};    // if it was asked for; nodes before 0.4.0 send none
  std::optional<AttemptOrder> order{};  // if it was asked for
  bool operator==(const WriteAnswer&) const = default;
};

// What a scan has to do with a snapshot (node/coordinator/scans/snapshot_reads.h).
enum class SnapshotUse : std::uint8_t {
  kNone = 0,
  kPrepare = 1,  // between nodes only: "what must a snapshot have?"
  kTake = 2,
  kRead = 3,
  kRelease = 4,  // not answered between nodes
  kTakeAtPrimary = 5,
};

enum class SnapshotState : std::uint8_t {
  kNone = 0,  // nothing was asked about one, or the sender knows none
  kReady = 1,
  kNotYet = 2,
  kTooMany = 3,
  kLost = 4,
};

struct ScanChunkRequest {
  std::uint64_t request = 0;
  std::string from;  // inclusive
  std::string end;   // exclusive; empty: none
  std::uint32_t max_items = 0;
  std::uint32_t max_bytes = 0;
  SnapshotUse use = SnapshotUse::kNone;
  std::uint64_t snapshot = 0;        // to read or release
  Clock needs{};                     // what the one to take must have
  std::uint64_t withhold_above = 0;  // as in ReadRequest; the last item may exceed max_bytes
  bool is_reverse = false;
  bool operator==(const ScanChunkRequest&) const = default;
};

struct ScanChunkReply {
  std::uint64_t request = 0;
  std::vector<Item> items;
  Clock clock;
  bool more = false;  // cut by a limit: keys after the last item were not looked at
  Hlc floor{};        // as in ReadReply
  SnapshotState state = SnapshotState::kNone;
  std::uint64_t snapshot = 0;        // that was taken
  Hlc reserved{};                    // of the replica (ReplicaState); to kPrepare and kTake
  std::uint64_t withheld_bytes = 0;  // as in ReadReply
  bool operator==(const ScanChunkReply&) const = default;
};

// "This is what I hold": starts an exchange when it differs from what the receiver holds or
// remembers.
struct Probe {
  std::uint64_t applied = 0;           // digest of the replica clock
  std::uint64_t durable = 0;           // digest of its durable part
  bool unfit = false;                  // the sender's replica is damaged, or is being rebuilt
  bool lost_data = false;              // and its node had data that it had to put aside
  bool knows_provisional_ends = true;  // node/keyspace/deletes/lazy_deletes.h
  bool takes_groups = false;
  // From a region's gateway to its other replicas (node/replication/regions/far_repair.cc).
  bool is_fetching = false;             // from another region: the receiver need not
  std::vector<std::int64_t> lags_ms{};  // of each region, as in Ring::regions(); -1: not known
  bool operator==(const Probe&) const = default;
};

// "These are my clocks." Between regions, where digests would differ by what is under way.
struct Statement {
  Clock applied;
  Clock durable;
  bool unfit = false;  // as in SyncRequest, like the next two
  bool rebuilding = false;
  bool lost_data = false;
  bool is_urgent = false;      // a client waits: what is lacking is to be fetched soon
  std::uint64_t question = 0;  // not 0: the receiver is to answer with its own
  std::uint64_t answer = 0;    // to that question
  bool operator==(const Statement&) const = default;
};

// Names one page of a snapshot (node/replication/atomic/snapshot_sender.h).
struct SnapshotPage {
  // Chosen by the snapshot's holder. In a request, 0 asks for a new snapshot.
  std::uint64_t id = 0;
  std::uint64_t number = 0;
  bool operator==(const SnapshotPage&) const = default;
};

// "Send me what I lack."
struct SyncRequest {
  Clock applied;
  Clock durable;
  bool full = false;  // walk the keys after `after` instead of the dot log
  std::string after;
  std::uint64_t request = 0;  // comes back with the page
  bool unfit = false;         // as in Probe
  bool rebuilding = false;    // it is not damaged: it has all that its clocks name
  bool lost_data = false;     // likewise
  Clock only{};  // not empty: send these dots. Such a request states nothing, and is not `full`
  std::uint32_t extra_pages = 0;  // `full`: the page may be larger by so many usual ones
  // Such a request has no `durable`, and has `applied` only if it asks for a new snapshot.
  std::optional<SnapshotPage> snapshot{};
  bool is_incomplete = false;  // See TransactionalKeys::is_incomplete().
  // A new snapshot is to include these objects, even if they are absent.
  std::vector<std::string> keys{};
  bool operator==(const SyncRequest&) const = default;
};

struct SyncPage {
  Clock applied;  // the sender's clocks, as of the same moment as the items
  Clock durable;
  std::vector<Item> items;
  bool more = false;
  bool full = false;  // answers a full request; items cover every key in (after, last]
  Clock unnamed;      // missing dots that the log no longer names: who still lacks one asks
                      // again with `full`
  std::string after;
  std::string last;  // empty in the last page: to the end of the partition
  std::uint64_t request = 0;
  Hlc floor{};             // as in ReadReply
  bool unfit = false;      // as in Probe
  bool lost_data = false;  // likewise
  bool busy = false;       // the sender has clients to serve: the next page can wait
  // Behind the last keys of a full transfer: writes that their clients may send again.
  std::vector<storage::RequestRecord> requests{};
  bool is_part = false;                    // answers SyncRequest::only; `durable` is empty
  std::optional<SnapshotPage> snapshot{};  // It answers SyncRequest::snapshot; `durable` is empty.
  bool needs_snapshot = false;  // No items are sent, because one page cannot hold them all.
  bool is_refused = false;      // The sender cannot share its state now, or has lost the snapshot.
  // Replica::stable(), in every page of a full transfer. A full snapshot has it in its first page.
  Clock stable{};
  Clock skipped{};  // See TransactionalKeys::skipped().
  bool operator==(const SyncPage&) const = default;
};

// "With a clock of this digest, my objects with keys in (after, last] are of this one. Are yours?"
struct ScrubRequest {
  std::uint64_t request = 0;  // comes back with the reply
  std::string after;
  std::string last;  // empty: to the end of the partition
  std::uint64_t clock = 0;
  std::uint64_t objects = 0;  // see Replica::read_lasting
  WallMs
      horizon{};  // Values that expire after this time are compared too. 0: none that expires is.
  bool operator==(const ScrubRequest&) const = default;
};

enum class ScrubVerdict : std::uint8_t {
  kNotComparable = 1,  // another clock, or the replica is not fit
  kEqual = 2,
  kDifferent = 3,
};

struct ScrubReply {
  std::uint64_t request = 0;
  ScrubVerdict verdict = ScrubVerdict::kNotComparable;
  std::vector<Item> items;  // if different: what the sender holds of the range
  std::string last{};       // as far as the items go: the range's, or less if a limit cut it short
  bool operator==(const ScrubReply&) const = default;
};

// A command of a Redis client, forwarded to the replica that is to execute it.
struct CommandRequest : RequestHeader {
  // Of a command that is too large for one message. Each piece but the last is answered at once.
  struct Piece {
    std::uint64_t previous;  // the request of the piece before; 0: none
    bool is_last;
    bool operator==(const Piece&) const = default;
  };
  std::string database{};
  std::vector<std::string> args{};
  Level level = Level::kOne;  // as in ClientCommand, like the next five
  Clock after{};
  BucketLayout layout = BucketLayout::kHashed;
  std::string grant{};
  bool is_patient = false;
  Durability durability = Durability::kOs;
  bool needs_primary = false;  // a read, too: see ClientCommand::may_be_stale
  bool is_passed_on = false;   // by a node that the client did not ask
  std::uint64_t follows = 0;   // the request after which it is to be executed; 0: none
  std::optional<Piece> piece{};
  Payer payer{};

  bool is_single_partition() const { return layout == BucketLayout::kSingle; }
  bool operator==(const CommandRequest&) const = default;
};

// Asks whether a forwarded command is still in progress. A CommandReply to that command answers.
struct ProgressQuery {
  std::uint64_t request = 0;
  std::uint64_t about = 0;
  bool is_patient = false;  // else only a loss is reported
  bool operator==(const ProgressQuery&) const = default;
};

// What nodes say to each other is a message on this channel, which no client hears.
constexpr char kChannelOfNodes[] = "\1nodes";

// Subscribers of one kind lose nothing when publications of the other are lost.
enum class PublicationKind : std::uint8_t { kMessage, kKeyEvent };

// A message for the subscribers of a channel.
struct Publication {
  std::string channel;
  std::string payload;
  bool operator==(const Publication&) const = default;
};

struct Published {
  std::uint64_t request = 0;
  Publication publication;
  // The `request` of the sender's last publication of this kind in this partition; 0: there was
  // none, or the sender's version does not say. It shows the receiver what it has missed.
  std::uint64_t previous = 0;
  std::string origin{};  // the node of another region for which the sender passes it on; or empty
  bool operator==(const Published&) const = default;
};

struct CommandReply {
  std::uint64_t request = 0;
  RedisReply reply;
  Dot wrote{};  // as in ClientCommandReply, like the next
  std::uint32_t acks = 0;
  // The replica clock, if that was asked for or a read's answer is too large to be sent. Of a
  // write: ClientCommandReply::bases.
  Clock has{};
  std::uint32_t busy_us = 0;  // as in ClientCommandReply
  bool operator==(const CommandReply&) const = default;
};

// A proposal in the vote about a version of the topology (node/core/topology/voting.h): asks for a promise,
// or for a vote for the document.
struct VoteRequest {
  std::uint64_t version = 0;
  Ballot ballot;
  std::string document;
  bool is_recovery = false;  // a voter that lost its disk asks what it may have said before
  bool operator==(const VoteRequest&) const = default;
};

struct VoteReply {
  std::uint64_t version = 0;
  Ballot ballot;  // of the request
  bool is_granted = false;
  bool is_new = false;  // the sender does not know what it has said before
  Ballot promised;      // the greatest that the sender has heard of
  Ballot accepted;
  std::string document{};  // that was accepted; in answer to a question for a promise
  // By place among the voters: the ballot with which one that lost its disk asked what it may have
  // said. Its earlier answers do not count. Those behind the last have lost none.
  std::vector<Ballot> lives{};
  bool operator==(const VoteReply&) const = default;
};

// A version of the topology (node/ring/topology_codec.h). Empty: whichever of the two is behind, by
// the messages' versions, is to be told.
struct TopologyNews {
  std::string document;
  bool operator==(const TopologyNews&) const = default;
};

// How far the sender's replicas are that moving partitions go to.
struct MoveReport {
  struct Entry {
    Partition partition;
    std::uint64_t since = 0;  // Move::since, as the sender knows it
    bool is_fit = false;
    // Places in the topology: what these nodes held after they had heard of that version is on the
    // sender's disk.
    std::vector<std::uint16_t> covered{};
    bool operator==(const Entry&) const = default;
  };
  std::vector<Entry> entries;
  bool operator==(const MoveReport&) const = default;
};

// Names the disk format of the sender's data directory, which is newer than the voted one. On the
// wire it is a MoveReport without entries.
struct FormatReport {
  std::uint32_t format = 2;
  bool operator==(const FormatReport&) const = default;
};

// ---- Strict keys (docs/design/strict-keys.md) ---------------------------------------------------

// "What do you hold of this key? And promise to refuse all ballots before this one."
struct StrictPrepare {
  std::uint64_t round = 0;  // comes back with the answer
  std::string key;
  Hlc ballot;  // 0: it only looks, and wants no promise
  Hlc has;     // the time of the sender's version: only a later one is to be sent
  // The names of the request ids that the receiver is to look up in its archive. From format 3 on.
  std::vector<std::uint64_t> request_names{};
  bool operator==(const StrictPrepare&) const = default;
};

// "Vote for this version." Its time is the ballot.
struct StrictAccept {
  std::uint64_t round = 0;
  std::string key;
  Version version;
  bool operator==(const StrictAccept&) const = default;
};

enum class StrictVerdict : std::uint8_t {
  kGranted = 1,
  kSuperseded = 2,  // by a later ballot
  kUnable = 3,      // the replica may not vote, or has no disk space
};

struct StrictAnswer {
  std::uint64_t round = 0;
  StrictVerdict verdict = StrictVerdict::kUnable;
  Hlc latest{};            // the greatest ballot that the sender has heard of in the partition
  Hlc held{};              // the time of its version; 0: it has none
  bool has_voted = false;  // for that; or it has none
  std::optional<Version> version{};
  bool knows_follow_ups = false;  // the sender keeps request ids long enough for them
  std::vector<storage::RequestRecord> requests{};  // Answers StrictPrepare::request_names.
  bool operator==(const StrictAnswer&) const = default;
};

// "I have lost my disk: count on nothing that I have said."
struct RecoveryRequest {
  std::uint64_t request = 0;
  bool operator==(const RecoveryRequest&) const = default;
};

struct RecoveryReply {
  std::uint64_t request = 0;
  Hlc latest;   // as in StrictAnswer
  Clock clock;  // the replica clock
  bool operator==(const RecoveryReply&) const = default;
};

// What a client wants of a strict key.
struct StrictOperation {
  enum class Kind : std::uint8_t { kGet = 1, kWrite = 2, kCommand = 3 };
  Kind kind = Kind::kGet;
  KeyWrite write;                   // of the other kinds only the key
  bool is_first_attempt = false;    // as in ClientWrite
  std::vector<std::string> args{};  // as in ClientCommand, like the next
  std::string grant{};
  Payer payer{};
  bool operator==(const StrictOperation&) const = default;
};

struct StrictResult {
  WriteResult write;                    // of the other kinds: whether it was executed, or why not
  std::optional<Version> shown{};       // to a get
  RedisReply reply{};                   // to a command
  std::vector<std::string> replicas{};  // of a get: ids of those that agreed
  std::uint32_t busy_us = 0;            // as in ClientCommandReply
  bool operator==(const StrictResult&) const = default;
};

// An operation, forwarded to the replica that is to coordinate it.
struct StrictRequest : RequestHeader {
  StrictOperation operation;
  bool operator==(const StrictRequest&) const = default;
};

struct StrictReply {
  std::uint64_t request = 0;
  StrictResult result;
  bool operator==(const StrictReply&) const = default;
};

// A replica's state in the protocol of node/primary/failover/replica_timeline.h.
struct TimelineStatus {
  // A replica on a low disk refuses most writes. An incomplete or corrupt one has no whole state.
  enum class Health : std::uint8_t { kFit = 1, kLowOnDisk = 2, kIncomplete = 3 };
  storage::TimelineState state{};
  Clock clock{};                   // The replica clock, including a repair that is being installed.
  std::uint64_t sequence = 0;      // Rises with each change of the status, apart from the clock.
  std::uint64_t acknowledges = 0;  // The sequence of the receiver's last status that has arrived.
  bool wants_answer = false;
  bool is_offering = false;  // The partner of `state.proposed` is asked to enter that timeline.
  Health health = Health::kFit;
  Clock withheld{};  // The dots that the sender cannot share until it has finished a rollback.
  bool operator==(const TimelineStatus&) const = default;
};

using MessageVariant =
    std::variant<Delta, Ack, ReadRequest, ReadReply, ForwardRequest, ForwardReply, ScanChunkRequest,
                 ScanChunkReply, Probe, SyncRequest, SyncPage, Repair, WriteQuery, WriteAnswer,
                 ScrubRequest, ScrubReply, CommandRequest, CommandReply, VoteRequest, VoteReply,
                 TopologyNews, MoveReport, StrictPrepare, StrictAccept, StrictAnswer,
                 RecoveryRequest, RecoveryReply, StrictRequest, StrictReply, ProgressQuery,
                 Published, ElectionMessage, Group, Statement, Retraction, FormatReport, Receipt,
                 TimelineStatus>;

// A MessageVariant whose special members are defined in message.cc. They are slow to compile, and
// every part of the node uses them.
struct MessageBody : MessageVariant {
  using MessageVariant::MessageVariant;
  using MessageVariant::operator=;
  MessageBody() = default;
  MessageBody(const MessageBody& other);
  MessageBody(MessageBody&& other) noexcept;
  MessageBody& operator=(const MessageBody& other);
  MessageBody& operator=(MessageBody&& other) noexcept;
  ~MessageBody();

  bool operator==(const MessageBody& other) const;
};

struct Message {
  Partition partition;
  MessageBody body;
  // Of the topology, as the sender knew it when it spoke: a receiver that is behind gets there
  // first (TopologyFence).
  std::uint64_t version = 1;
  // The sender's timeline, in a group of commands and in a page. Any other timeline drops them.
  Timeline timeline = 0;
  bool operator==(const Message&) const = default;
};

inline bool is_push(const Message& message) {
  return std::holds_alternative<Group>(message.body) || std::holds_alternative<Delta>(message.body);
}

// These keep their order among each other, and behind the writes that were sent before them.
inline bool is_about_commands(const Message& message) {
  return std::holds_alternative<CommandRequest>(message.body) ||
         std::holds_alternative<ProgressQuery>(message.body) ||
         std::holds_alternative<Published>(message.body) ||
         std::holds_alternative<ElectionMessage>(message.body);
}

// The receiver's router recognises a repeat of these, but not across a restart. The sequence of a
// TimelineStatus has the same limit.
inline bool is_routed(const Message& message) {
  return std::holds_alternative<TimelineStatus>(message.body) || is_about_commands(message) ||
         std::holds_alternative<ForwardRequest>(message.body) ||
         std::holds_alternative<StrictRequest>(message.body);
}

inline bool is_anti_entropy(const Message& message) {
  return std::holds_alternative<Probe>(message.body) ||
         std::holds_alternative<Statement>(message.body) ||
         std::holds_alternative<SyncRequest>(message.body) ||
         std::holds_alternative<SyncPage>(message.body);
}

}  // namespace kv
