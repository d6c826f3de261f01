// One replica of one partition: its objects, its dot log and its replica clock.
//
// A change loads an object, joins it, resolves it by its policy, and passes the result to commit().
// The object, the log entry and the clock go into the same batch. So if the clock has a dot, the
// object reflects that write, and the log names it for as long as another replica may lack it. The
// replica never writes to the engine: it fills the caller's batch, and reads through a view of it.
// For watchers, the batch announces each processed dot and each version that a join removes without
// one (storage/changes.h).
//
// A failed read fails the operation and changes nothing, so corruption is never taken for absence.
// The first DATA_LOSS makes the replica *corrupt*: it then only hands over what it can still read.
// After discard() it is *rebuilding* until it has caught up with a peer. Otherwise it is *in sync*.
//
// The replica treats objects as independent. Data types that span several objects are built on top
// of it (replica_owner.h). So are garbage_collection.h, anti_entropy.h, scrub.h and corruption.h.
// Every `key` is a storage key (storage/keys.h). Not thread-safe: one shard owns the replica.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/base/flat_map.h"
#include "node/base/limits.h"
#include "node/base/partition_map.h"
#include "node/base/rng.h"
#include "node/base/time.h"
#include "node/messages/group_codec.h"
#include "node/messages/message.h"
#include "node/replica/conflicts.h"
#include "node/replica/context_index.h"
#include "node/replica/dirty_mark.h"
#include "node/replica/dot_log.h"
#include "node/replica/due_index.h"
#include "node/replica/duplicates.h"
#include "node/replica/empty_ranges.h"
#include "node/replica/peer_clock.h"
#include "node/replica/replica_events.h"
#include "node/replica/replica_owner.h"
#include "node/replica/requests/request_index.h"
#include "node/replica/step.h"
#include "node/replica/transactional_keys.h"
#include "node/resolution/policy.h"
#include "node/storage/journal.h"
#include "node/storage/keys.h"
#include "node/storage/plain_record.h"
#include "node/storage/record_codec.h"

namespace kv {

// The progress of an incoming full transfer. If a version's key is at most `last`, `clock` has its
// dot and it is not stored here, then it is superseded: the sender knew it and did not hold it. The
// replica clock says so only when the transfer ends. Both members point into the transfer's session.
struct Transfer {
  std::string_view last;
  const Clock* clock;
};
using Transfers = std::vector<Transfer>;

class Replica {
 public:
  // `state` is what was recovered from the record and the journal, or a new one. `others` are the partition's other
  // replicas. `events` may be null; otherwise it must outlive the replica.
  Replica(Partition partition, storage::ReplicaState state, const std::vector<NodeIndex>& others,
          ReplicaEvents* events = nullptr);

  // Sets the owner, which observes all changes from now on. Null removes it.
  void set_owner(ReplicaOwner* owner);
  ReplicaOwner* owner() const { return owner_; }
  ReplicaEvents* events() const { return events_; }

  // ---- Clocks and counts --------------------------------------------------------------------------

  Partition partition() const { return partition_; }
  // Returns what the replica record and the journal store: the actor, the clocks, the counts and the acceptor's state.
  const storage::ReplicaState& state() const { return state_; }
  Actor actor() const { return state_.actor; }
  // Returns the dot that the next local write will get.
  Dot next_dot() const { return {state_.actor, state_.clock.base(state_.actor) + 1}; }
  // Returns the replica clock: all dots that have been processed here.
  const Clock& clock() const { return state_.clock; }
  // Returns the part of clock() that is on this node's disk.
  const Clock& durable() const { return durable_; }
  // Return the parts of clock() that the dot log no longer names, and still names.
  const Clock& pruned() const { return state_.pruned; }
  Clock logged() const { return state_.clock.minus(state_.pruned); }
  // A dot is *causally stable* if every replica has it on disk and no concurrent write can still
  // arrive. stable() returns all such dots.
  bool is_stable(Dot dot) const { return state_.pruned.contains(dot) && !state_.cut.contains(dot); }
  Clock stable() const { return state_.pruned.minus(state_.cut); }
  // Returns the number of objects that have a value.
  std::uint64_t live_keys() const { return state_.live_keys; }
  // Returns the total size of the objects that have been read and written, for work_budget.h.
  std::uint64_t object_io_bytes() const { return object_io_bytes_; }

  // ---- Reads --------------------------------------------------------------------------------------

  // Returns the stored object, or an empty one. Its context omits what clock() covers.
  absl::StatusOr<Object> read(const storage::View& view, std::string_view key) const;
  // Like read(), but bypasses the owner's cache.
  absl::StatusOr<Object> read_uncached(const storage::View& view, std::string_view key) const;

  // Fills the empty `items` with the objects in [from, end), in key order, from the engine. An empty
  // `end` means the end of the partition. Sets `more` if a limit cut the range short; the first
  // object is returned whatever its size.
  absl::Status read_range(const storage::View& view, std::string_view from, std::string_view end,
                          std::size_t max_items, std::size_t max_bytes, std::vector<Item>& items,
                          bool& more) const;
  // Like read_range(), for clients' scans: it skips ranges that it has found empty before. So `view`
  // must show the present, and not a snapshot. `end` must not be empty.
  absl::Status scan(const storage::View& view, std::string_view from, std::string_view end,
                    std::size_t max_items, std::size_t max_bytes, std::vector<Item>& items,
                    bool& more, bool is_reverse) const;

  // Returns a digest that is equal on two replicas only if they store the same object under `key`,
  // or nullopt if the clock does not determine what is stored. It says nothing during a full transfer.
  std::optional<std::uint64_t> state_digest(std::string_view key, const Policy& policy) const;

  // For an owner that reads records itself. checked() passes on the result of such a read, and
  // decode() parses a record, where empty means absent. Both mark the replica corrupt on DATA_LOSS.
  absl::StatusOr<std::string_view> checked(absl::StatusOr<std::string_view> record) const;
  absl::StatusOr<Object> decode(std::string_view record) const;

  // ---- Changes of objects -------------------------------------------------------------------------

  // Makes a local write with the next dot, and returns the delta for the other replicas. A write that
  // its condition or policy refuses changes nothing. Both judge `observed` if it is given, else the
  // stored object. Expired versions count as absent and are superseded. The write's request id, if
  // any, is recorded, and must not be known here yet.
  // `observed` is the key as several replicas know it together, from the pre-write query.
  absl::StatusOr<Delta> write(Transaction& tx, HlcClock& hlc, KeyWrite write,
                              const ObservedKey* observed = nullptr);

  // Like write(), for garbage collection. Writes of transactional keys must be pushed, so their
  // deltas are kept until TransactionalKeys::take_clean_ups().
  absl::Status clean_up(Transaction& tx, HlcClock& hlc, KeyWrite change);

  // Joins another replica's write, unless its dot has been processed. `transfers` are the partition's
  // incoming full transfers.
  absl::Status apply(Transaction& tx, const Delta& delta, const Transfers& transfers = {});

  // Joins a version from read repair, unless its dot has been processed or its key is transactional.
  // The key's policy must be ordered. What the version's holders knew becomes the object's context.
  absl::Status apply(Transaction& tx, const Repair& repair, const Transfers& transfers = {});

  // Joins an anti-entropy page. In a full transfer, a local object that lies in the page's range but
  // is not in the page loses the versions that the sender had seen. The dots of versions that are
  // stable at the sender enter the clock only with finish_full_transfer(): they arrive in key order,
  // so the clock would get a gap for nearly every key. Until then the objects' contexts name them.
  // All other dots are deferred too if the clock already has more than `max_clock_runs` runs.
  absl::Status apply_page(Transaction& tx, const SyncPage& page, const Transfers& transfers = {},
                          std::size_t max_clock_runs = SIZE_MAX);

  // Ends a full transfer by adding `theirs`, the dots that the sender had at every page, to the
  // clock. The new dots have no log entries here. Those outside `stable` are marked as cut, because
  // a peer may still need them.
  void finish_full_transfer(const Clock& theirs, const Clock& stable);

  // Stores another replica's write without reading the old object, and returns its version. Returns
  // nullopt unless this replica is in the state that the writer was in; the caller must then apply()
  // the delta. Precondition: no full transfer is coming in.
  absl::StatusOr<std::optional<storage::PlainRecord>> copy(Transaction& tx, const Group& group,
                                                           const GroupWrite& write);

  // Replaces `held`, the stored object of a strict key, by a version that this replica votes for.
  // It also stores the request ids that the version archives. Precondition: `held` has no later version.
  absl::Status vote(Transaction& tx, const std::string& key, const Object& held,
                    const Version& version);

  // Replaces the key's versions that outlast `horizon` (scrub.h) by `lasting`, and tells watchers. It
  // issues no dot, because the replica clocks were right.
  absl::Status mend(Transaction& tx, const std::string& key, const std::vector<Version>& lasting,
                    WallMs horizon);

  // Replaces the stored object `before` by `after` on this replica only. It issues no dot and tells
  // no watcher, so the change must make no difference to readers.
  void rewrite(Transaction& tx, std::string_view key, const Object& before, Object after);

  // Returns and clears the version that beat the last applied delta under last-writer-wins, if any.
  std::optional<Ack::Lost> take_lost() { return std::exchange(lost_, std::nullopt); }
  // True if a page or read repair has brought the delta's effect ahead of it. take_lost() cannot tell then
  // whether the write has lost, or was replaced by one that saw it. Call it before applying the delta.
  bool has_inherited_effect(const storage::View& view, const Delta& delta,
                            const Transfers& transfers) const;

  // Returns whether a duplicate request was undone since the last call (duplicates.h). The caller
  // must spread the correction by anti-entropy, so that no peer gets it without the original write.
  bool take_corrected() { return std::exchange(corrected_, false); }

  // Removes an ordinary overwrite from the conflict journal, or keeps it from entering.
  absl::Status retract_conflicts(Transaction& tx, const Retraction& retraction);

  // Returns the write that the request has made, as RequestIndex::find() does.
  absl::StatusOr<std::optional<storage::RequestRecord>> find_request(const storage::View& view,
                                                                     const RequestId& id) const;
  // Returns all attempts of the request that this replica knows.
  absl::StatusOr<std::vector<StoredRequest>> find_attempts(const storage::View& view,
                                                           const RequestId& id) const;

  // ---- Transactional keys and atomic repair ---------------------------------------------------------

  // Returns the state of the keys that change only by whole commands, as those of Redis do.
  const TransactionalKeys& transactional() const { return transactional_; }
  TransactionalKeys& transactional() { return transactional_; }

  // Joins the installation's next page, and ends the installation after the last one. A page of a full
  // transfer takes several calls if more than `max_bytes` of local objects lie in its range. The
  // caller may split any other page, and sets `is_part` in all parts but the last.
  absl::Status install(Transaction& tx, SyncPage page, std::size_t max_bytes);

  // ---- Logs and indexes, which garbage collection trims ---------------------------------------------

  const DotLog& log() const { return log_; }
  DotLog& log() { return log_; }
  const Conflicts& conflicts() const { return conflicts_; }
  Conflicts& conflicts() { return conflicts_; }
  const RequestIndex& requests() const { return requests_; }
  RequestIndex& requests() { return requests_; }
  const ContextIndex& contexts() const { return contexts_; }
  ContextIndex& contexts() { return contexts_; }
  // The objects with versions that expire or can be dropped later. The owner may add its own entries.
  DueIndex& due_index() { return due_; }
  const DueIndex& due_index() const { return due_; }

  // Records that the log no longer names `dots`. They become stable, unless `is_cut` says that they
  // were removed only to bound the log (cut_log), so some replica may still lack them.
  void mark_pruned(const Clock& dots, bool is_cut);
  // Orders all future local writes after `hlc`, the timestamp of a dropped version.
  void raise_floor(Hlc hlc);
  // Forgets old request ids and rebuilds their filters, as RequestIndex::maintain() does.
  absl::StatusOr<std::size_t> maintain_requests(Transaction& tx, const RequestClocks& clocks,
                                                const RequestLimits& limits, std::size_t limit);

  // ---- The other replicas ---------------------------------------------------------------------------

  const FlatMap<NodeIndex, PeerClock>& peers() const { return peers_; }
  // Replaces the list of the partition's other replicas.
  void set_others(const std::vector<NodeIndex>& others);

  // Records a peer's report of its clock() and durable(). They replace the known ones, since the peer
  // may have lost its disk. The report also has its is_in_sync(), topology version and lost_data().
  void note_peer(NodeIndex peer, const Clock& applied, const Clock& durable, bool is_in_sync = true,
                 std::uint64_t version = 1, bool has_lost_data = false);
  // Records the health that a peer reported at `now`. If both flags are false, it is corrupt.
  void note_peer_health(NodeIndex peer, bool is_in_sync, Instant now, bool is_rebuilding = false);
  // Records that this replica now has every dot that the peer reported. The flags are the peer's.
  void note_caught_up(NodeIndex peer, bool is_in_sync, bool has_lost_data);
  // Records that the peer has applied `dots`, and whether they are on its disk.
  void note_acknowledged(NodeIndex peer, const Clock& dots, bool durable);
  // Advances PeerClock::settled for each peer whose last report this replica has caught up with.
  void settle_peers();

  // Returns the dots that this replica has and the peer is not known to have.
  Clock debt(NodeIndex peer) const;
  // True if the peer lacks dots that were cut from the log, so that it needs a full transfer.
  bool owes_transfer(NodeIndex peer) const;
  // True if this replica is in sync, has peers, and all of them are known to have exactly its clock.
  bool is_converged() const;

  // ---- Health -------------------------------------------------------------------------------------

  // Marks the replica corrupt on DATA_LOSS. Returns `status` unchanged.
  absl::Status record_if_corrupt(absl::Status status) const;
  bool is_corrupt() const { return !corruption_.empty(); }
  // Returns the message of the first DATA_LOSS, or "".
  const std::string& corruption() const { return corruption_; }
  bool is_in_sync() const { return !is_corrupt() && !state_.rebuilding; }

  // True from renew_actor() until this replica has caught up with one in-sync peer, or with all peers
  // if none is in sync, as in a new cluster. Meanwhile it may lack its own earlier writes and the
  // timestamps of dropped tombstones, so another replica is the better coordinator.
  bool is_catching_up() const { return !awaited_peers_.empty() && !has_caught_up_; }

  // Records that the node had to set its data aside. An empty peer then no longer proves that the
  // partition is empty; only an in-sync peer does. lost_data() is true until the rebuild ends.
  void note_lost_data() { has_lost_data_ = true; }
  bool lost_data() const { return has_lost_data_ && state_.rebuilding; }

  // True if a peer's `clock` has dots of this replica's actor that this replica lacks. The disk was
  // then rolled back, and the actor must be renewed, or one dot would name two writes.
  bool is_behind_itself(const Clock& clock) const;
  // Takes a new random actor, so that no dot of an earlier one can be issued twice.
  void renew_actor(Rng& rng);
  // Erases the whole partition without reading it, takes a new actor, and starts rebuilding.
  void discard(storage::WriteBatch& batch, Rng& rng);

  // ---- The acceptor of strict keys ------------------------------------------------------------------

  // Raises state().reserved, the stored upper bound of all promises, to `ballot`.
  void reserve(Hlc ballot);
  // Sets state().forgot, which says that promises or votes may have been lost.
  void set_forgot(bool forgot);
  bool may_vote() const { return is_in_sync() && !state_.forgot; }

  // ---- Durability and disk formats ------------------------------------------------------------------

  // Records that all dots of `clock` are on this node's disk.
  void note_durable(const Clock& clock);

  // Stores what has changed, and returns whether anything has. Must be called before the batch is
  // committed. If there is a `journal` row and it can take the changes, they go there. Otherwise the
  // replica record and the log entries go into the batch.
  bool flush(storage::WriteBatch& batch, storage::JournalRow* journal = nullptr);
  // Stores the record and the log entries if the journal has some of them, so that the replica no
  // longer depends on the journal.
  void checkpoint(storage::WriteBatch& batch);
  // Asks the shard for a flush(), and makes that write the replica record.
  void mark_dirty() { dirty_.set(); }
  // Asks the shard for a flush(). That may write only to the journal.
  void request_flush() { dirty_.set(DirtyMark::Level::kJournal); }

  // Allows the replica to store records in the directory's format, and to send peers records in the
  // format that the cluster has voted for.
  void use_format(std::uint32_t directory_format, std::uint32_t voted);
  // Returns the newest format that every member of the cluster can read.
  std::uint32_t voted_format() const { return voted_format_; }
  // True if the directory's format is newer than the voted one, as in a cluster that is just forming.
  bool expects_format_vote() const { return expects_format_vote_; }

 private:
  // What a write's condition and policy have allowed.
  struct Decision {
    const Policy& policy;
    Dot dot;
    Change change;                     // Its context has all that the write supersedes.
    std::int64_t amount;               // What the write adds to a counter, or 0.
    std::optional<Version> renewed{};  // Of a touch: the version that it copies, without its value.
  };
  // The three steps of write(). `stored` is the key's object here. decide() takes the value out of
  // `write`, and make_version() the key. Only store() changes the replica. It adds to `delta` what the
  // other replicas need in order to apply or copy it.
  absl::StatusOr<Decision> decide(const Transaction& tx, KeyWrite& write, const Object& stored,
                                  const ObservedKey* observed);
  Delta make_version(const Transaction& tx, HlcClock& hlc, KeyWrite& write, const Object& stored,
                     Decision& decision) const;
  void store(Transaction& tx, const KeyWrite& write, const Object& stored,
             const ObservedKey* observed, const Decision& decision, Delta& delta);

  // The only function that changes an object. It updates the counts and indexes, notifies the
  // observer, and puts the record into the batch. Returns the observer's hint.
  // Only erase_partition(), which drops all objects at once, bypasses it.
  CopyHint commit(Transaction& tx, const ObjectChange& change);
  // Strips the context of `after`, encodes the object, and commits it.
  CopyHint encode_and_commit(Transaction& tx, ChangeCause cause, std::string_view key,
                             const Object& before, Object& after);
  // Updates the tombstone count, the digest of perishable versions, and the indexes for commit().
  void reindex(storage::WriteBatch& batch, std::string_view key, const Object& before,
               const Object& after);

  // Adds the new ones of `dots` to the clock and the log. The log flags those in `perishable`, whose
  // versions garbage collection will drop, and names the request ids of those in `requests`,
  // which must be ordered by dot.
  void mark_processed(storage::WriteBatch& batch, const std::string& key, const Clock& dots,
                      const Clock& perishable,
                      std::span<const storage::RequestRecord> requests = {});
  // Like mark_processed(), for dots that are all new and that the caller adds to the clock.
  void log_processed(storage::WriteBatch& batch, const std::string& key, const Clock& fresh,
                     const Clock& perishable, std::span<const storage::RequestRecord> requests);
  void add_to_log(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry);

  // Joins all items, or none if a read fails. `their_clock` completes the items' contexts.
  // Dots in `deferred` do not enter the clock.
  absl::Status apply_items(Transaction& tx, const std::vector<Item>& items,
                           const Transfers& transfers, const Clock& their_clock,
                           const Clock& deferred = {});
  void inherit(const Clock& context);  // Adds to `inherited_`.
  // Joins one item with the stored object `before`. `known` is the replica clock without the dots
  // that have just arrived.
  void join_item(Transaction& tx, const Item& item, const Clock& their_clock, const Clock& known,
                 const Transfers& transfers, const Object& before,
                 const IncomingRequests& requests);
  // True if the item belongs to an installation, and nothing can see its key before that ends. Its
  // object then needs no context, and the dots of its versions need not enter the clock yet.
  bool is_hidden(const Item& item) const {
    return item.requests.empty() && transactional_.is_paused(item.key);
  }
  // The log will never name the hidden versions of a full transfer. This gives the perishable ones
  // among them the entries by which garbage collection finds them, as if the log had been cut.
  void keep_perishables(storage::WriteBatch& batch, std::string_view key, const Object& object);
  // Like join_item(), but stores the item's object in place of `before`, as a rollback does.
  void replace_item(Transaction& tx, const Item& item, const Clock& known, const Object& before);
  // Returns the dots that watchers are to hear of with the item.
  Clock dots_to_announce(const Item& item, const Clock& known) const;
  // Joins what a page has besides its items.
  absl::Status apply_metadata(Transaction& tx, const SyncPage& page);
  void end_installation();
  // Joins each local object that a page of a full transfer omits with an empty one.
  absl::Status apply_absent(Transaction& tx, const SyncPage& page);

  // Returns the engine's key for an object. It is valid until the next call.
  std::string_view object_key(std::string_view key);
  // True if there is no request id, or no record has its name, so that the write cannot be a duplicate.
  absl::StatusOr<bool> is_new_request(const storage::View& view,
                                      const std::optional<RequestId>& id) const;
  void add_requests(Transaction& tx, std::span<const storage::RequestRecord> requests);
  // Copies the size of the request index into the state.
  void update_request_count();
  // Ends the rebuild if the replica has caught up.
  void end_rebuilding();
  // Puts the log's open groups and the replica record into the batch.
  void store_record(storage::WriteBatch& batch);

  Partition partition_;
  ReplicaEvents* events_;
  ReplicaOwner* owner_ = nullptr;

  storage::ReplicaState state_;
  DirtyMark dirty_;
  Clock durable_;
  mutable std::string corruption_;  // Reads set it, although they change nothing else.
  mutable std::uint64_t object_io_bytes_ = 0;
  std::uint32_t voted_format_ = 1;
  bool expects_format_vote_ = false;

  FlatMap<NodeIndex, PeerClock> peers_;  // A peer's clocks are empty until it has reported.
  std::set<NodeIndex> awaited_peers_;    // The peers that a new actor has not caught up with.
  bool has_caught_up_ = false;           // The new actor has caught up with an in-sync peer.
  bool has_lost_data_ = false;

  DotLog log_;
  DueIndex due_;
  ContextIndex contexts_;
  RequestIndex requests_;
  Conflicts conflicts_;
  TransactionalKeys transactional_;
  mutable EmptyRanges empty_ranges_;

  std::optional<Ack::Lost> lost_;  // See take_lost().
  Clock inherited_;  // Dots beyond the clock that pages and read repairs have put into contexts.
  bool corrected_ = false;  // See take_corrected().

  // Buffers that keep their memory from one write to the next.
  std::string object_key_;
  std::vector<Version> spare_versions_;
};

// The replicas of a shard. Their addresses are stable, so an owner can keep a reference.
using Replicas = PartitionMap<Replica>;

// Returns a random actor other than 0.
Actor fresh_actor(Rng& rng);

// Returns the size of an item as the limits of ranges and pages count it, in bytes.
std::size_t item_bytes(const Item& item);

// Erases all that is stored for the partition, without reading it. The batch's own puts survive.
void erase_partition(storage::WriteBatch& batch, Partition partition);

}  // namespace kv
