// One replica of one partition: the only code that changes objects, the dot log and the replica clock.
//
// Intuition: every change goes load -> join -> resolve -> batch, and puts the object, the log entry and the clock into the
// same batch. So a dot in the clock always has its effect beside it: the object reflects that write, and the log names it as
// long as some replica may lack it. It commits nothing itself; it reads through a view of the batch under construction. What
// watchers are to hear of is announced in the batch (storage/changes.h): each dot that is processed, and each version that goes
// without one.
//
// A failed read of the engine fails the operation and changes nothing: damage is never taken for absence. The first read that
// finds some makes the replica *damaged*: from then on whoever runs it asks it for nothing but what helps others, until it has
// been discarded, and *rebuilding* until it has caught up with one of them (damage.cc).
// Not thread-safe: one shard owns it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "node/base/flat_map.h"
#include "node/base/limits.h"
#include "node/base/rng.h"
#include "node/base/time.h"
#include "node/messages/group_codec.h"
#include "node/messages/message.h"
#include "node/replica/conflicts.h"
#include "node/replica/dot_log.h"
#include "node/replica/ended.h"
#include "node/replica/leaf_watch.h"
#include "node/replica/orphans.h"
#include "node/replica/residents.h"
#include "node/replica/step.h"
#include "node/resolution/policy.h"
#include "node/ring/quorum.h"
#include "node/storage/keys.h"
#include "node/storage/plain_record.h"
#include "node/storage/record_codec.h"

namespace kv {

// What another replica of the partition is known to have.
struct PeerClock {
  Clock applied;
  Clock durable;  // survives the loss of that machine's power

  // What it stated last about all that it holds, until everything in it has been applied here.
  struct Statement {
    Clock applied;
    Clock durable;
  };
  std::optional<Statement> stated;
  // On its disk, and all that it knew then has been applied here: nothing that it wrote before it knew these dots can
  // still arrive.
  Clock settled;
  // When it last stated what it holds, being neither damaged nor under reconstruction; none: it said that it is.
  std::optional<Instant> fit_at;
  // The same, but it may be under reconstruction: it has all that it states.
  std::optional<Instant> sound_at;
  bool is_fit = true;                  // as it last said
  bool knows_provisional_ends = true;  // likewise

  // All that it held after it had heard of this version of the topology is on this node's disk.
  std::uint64_t covered_since = 0;
  struct Held {
    std::uint64_t version = 0;
    Clock clock;
  };
  std::optional<Held> to_be_covered;
};

// A full transfer under way, as far as it has come: a version with a key up to `last` that `clock` names and that is not
// here is superseded, for the sender knew it and did not hold it. The replica clock will say so only at the transfer's end.
struct Transfer {  // of what its session holds
  std::string_view last;
  const Clock* clock;
};
using Transfers = std::vector<Transfer>;

// For how long a write with a request id is known again, by its own time, and how many are; see limits.h.
struct RequestLimits {
  std::int64_t window_ms = kRequestWindowMs;
  std::uint64_t most = kMaxRequestsPerPartition;
  std::uint64_t most_for_absent = kMaxRequestsForAbsent;
};

// Objects of a range of keys, as far as replicas with equal clocks must agree in them.
struct LastingRange {
  std::vector<Item> items;   // with contexts, if any is left
  std::string last;          // the range's end; empty: that of the partition
  bool more = false;         // a limit cut it short
  std::uint64_t digest = 0;  // of keys, dots, times and values; not of contexts
  std::size_t bytes = 0;     // of keys and values that were read
};

struct PageLimits {
  std::size_t bytes = 256 * 1024;  // one object may exceed it
  std::size_t dots = 4096;         // log entries looked at
};

std::size_t item_bytes(const Item& item);  // as those limits count it

// What has happened to replicas since somebody looked, who then need not look at each.
struct ReplicaNews {
  // Their records are to be written (Replica::flush); one may be named twice.
  std::vector<Partition> changed;
  std::size_t logged = 0;  // dots that they have added to their logs
  bool damaged = false;    // some were found to be
  LeafWatch leaves;        // of what is stored

  // Keys of databases whose time is over, as upkeep finds them; while somebody wants to know.
  struct Expired {
    Partition partition;
    std::string expiry;  // the storage key of the time, or of that of a hash field
    bool is_own;  // set by this replica; else whoever has set it should have deleted the key by now
  };
  bool wants_expired = false;
  std::vector<Expired> expired;
  std::uint64_t expired_keys = 0;  // that upkeep has deleted, ever

  // Strict keys whose time is over. No replica drops one by itself: a majority has to delete it.
  struct ToExpire {
    Partition partition;
    std::string key;
    WallMs expires;
    bool is_overdue;  // its coordinator should have seen to that by now
    std::size_t bytes;
  };
  std::vector<ToExpire> to_expire;
};

class Replica {
 public:
  // `others`: the partition's other replicas. `state`: as recovered, or fresh with a new actor. `news`: outlives the replica,
  // and is told of it; or null. `residents`: likewise.
  Replica(Partition partition, storage::ReplicaState state, const std::vector<NodeIndex>& others,
          ReplicaNews* news = nullptr, Residents* residents = nullptr);

  Partition partition() const { return partition_; }
  Actor actor() const { return state_.actor; }
  const Clock& clock() const { return state_.clock; }
  const Clock& durable() const { return durable_; }
  const Clock& pruned() const { return state_.pruned; }
  Clock logged() const { return state_.clock.minus(state_.pruned); }  // what the dot log names
  // Every replica has the dot on its disk, and nothing that was written before it is known can
  // still arrive.
  bool is_stable(Dot dot) const { return state_.pruned.contains(dot) && !state_.cut.contains(dot); }
  std::uint64_t live_keys() const { return state_.live_keys; }
  std::uint64_t markers() const { return state_.markers; }
  Hlc floor() const { return state_.floor; }  // see storage::ReplicaState
  const FlatMap<NodeIndex, PeerClock>& peers() const { return peers_; }
  // The partition is held by these others from now on.
  void set_others(const std::vector<NodeIndex>& others);

  // An actor is new on an empty disk, and after a loss. What its replica held before may be known to others only, and so may
  // markers that others have dropped since: until it has caught up with a fit replica, another is the better coordinator. If
  // none is fit, as in a new cluster, it has to have what all of them have.
  bool is_catching_up() const { return !unheard_.empty() && !has_caught_up_; }

  // The node had data and had to put it aside. Empty replicas then no longer show each other that there is nothing: only a fit
  // one can.
  void note_lost_data() { has_lost_data_ = true; }
  bool lost_data() const { return has_lost_data_ && state_.rebuilding; }

  // ---- Writes --------------------------------------------------------------------------------------------------------

  // A new write by a client: issues the next dot and returns the delta to push.
  // One that its policy or its condition refuses has changed nothing (is_refusal). What has expired is to the client as if it were
  // not there; the write supersedes it. Its request is recorded with it, so that whoever processes it knows the request.
  // Precondition: that is not known here.
  // If `observed` is given, the condition and the policy judge that instead of the stored object.
  absl::StatusOr<Delta> write(Transaction& tx, HlcClock& hlc, KeyWrite write,
                              const ObservedKey* observed = nullptr);

  // Completes a write of a hash field's time: which values it is for, and which times it replaces.
  absl::Status bind_field_time(const storage::View& view, KeyWrite& write) const;

  // A delta from the replica that issued it. No-op when its dot has been processed.
  // `transfers`: those of the partition that are under way.
  absl::Status apply(Transaction& tx, const Delta& delta, const Transfers& transfers = {});

  // Stores a write of a group as it is, and returns its record. None: this replica is not in step with
  // the writer, and is to apply the delta (copy.cc). Precondition: no transfer is under way.
  absl::StatusOr<std::optional<storage::PlainRecord>> copy(Transaction& tx, const Group& group,
                                                           const GroupWrite& write);

  // What outdid the delta that was applied last, if the later write wins and something did.
  std::optional<Ack::Lost> take_lost() { return std::exchange(lost_, std::nullopt); }

  // Whether this replica has found that a later version outdid this one, which it had not seen.
  bool has_lost_to(Dot dot, Dot winner) const { return conflicts_.has_lost_to(dot, winner); }

  // The versions that the conflict journal lists as lost to `winner`.
  Clock lost_to(Dot winner) const { return conflicts_.lost_to(winner); }

  // Keeps an ordinary overwrite out of the conflict journal.
  absl::Status retract_conflicts(Transaction& tx, const Retraction& retraction);

  // A version from a read that found this replica behind. No-op when its dot has been processed. Of an ordered policy: what
  // the version superseded is earlier, and need not be named. What those who held it knew becomes the object's context.
  absl::Status apply(Transaction& tx, const Repair& repair, const Transfers& transfers = {});

  // ---- Requests: writes that their clients may send again (requests.cc) --------------------------------------------------

  // The write that this request has made, or none that is known here. Of several, which two sides of a partition may have
  // made, the one with the least dot: it is the one that counts. One with another digest if there is only such a one.
  absl::StatusOr<std::optional<storage::RequestRecord>> find_request(const storage::View& view,
                                                                     const RequestId& id) const;

  std::uint64_t requests() const { return state_.requests; }

  // Whether a counter here has been corrected since the last call. Others get that by anti-entropy alone: so nobody has it who
  // does not also have the write that counts.
  bool take_corrected() { return std::exchange(corrected_, false); }

  // ---- Strict keys (votes.cc) ------------------------------------------------------------------------------------------

  Dot next_dot() const { return {state_.actor, state_.clock.base(state_.actor) + 1}; }

  // Stores the version in place of what is `held`, as one that this replica has voted for. Precondition: nothing later is held.
  void vote(Transaction& tx, const std::string& key, Object held, const Version& version);

  // A value that was to expire (ReplicaNews) has so long to live by the clocks of a majority: it comes to mind again then.
  void expire_after(Transaction& tx, const std::string& key, std::int64_t ms);

  // Of a copy on which commands run: the true time may be so much earlier than the one that they are given.
  std::int64_t doubt_ms() const { return doubt_ms_; }
  void set_doubt_ms(std::int64_t ms) { doubt_ms_ = ms; }

  // See storage::ReplicaState.
  Hlc reserved() const { return state_.reserved; }
  void reserve(Hlc ballot);
  bool forgot() const { return state_.forgot; }
  void set_forgot(bool forgot);
  bool may_vote() const { return is_fit() && !forgot(); }

  // ---- Reads ---------------------------------------------------------------------------------------------------------

  // The object as stored, or an empty one. Read together with clock() it is filled.
  absl::StatusOr<Object> read(const storage::View& view, std::string_view key) const;

  // As Residents has them, of the key of a database with this prefix.
  absl::StatusOr<std::string_view> record(const storage::View& view, std::string_view prefix,
                                          std::string_view leaf) const;
  absl::Status visit_records(const storage::View& view, std::string_view prefix,
                             std::string_view from, std::string_view end,
                             ResidentKey::Visitor visit) const;
  absl::StatusOr<std::uint64_t> digest(const storage::View& view, std::string_view prefix) const;
  Residents& residents() const;  // for the indexes of keys
  // Of such a record.
  absl::StatusOr<Object> decode(std::string_view record) const;

  // From the engine: objects with keys in [from, end), ascending, up to the limits but at least one; `more` when a limit cut it short.
  // `items` is empty before.
  absl::Status read_range(const storage::View& view, std::string_view from, std::string_view end,
                          std::size_t max_items, std::size_t max_bytes, std::vector<Item>& items,
                          bool& more) const;

  // ---- Keys of Redis clients that are ended as a whole (ended.h) ----------------------------------------------------------

  struct KeyEnd {
    Hidden hidden;                // as long as its leaves are still there: that is not to be shown
    bool is_provisional = false;  // some of it may be shown again
    bool is_of_key = false;       // some of it by an end of the key itself
    const Hidden* flushed =
        nullptr;                 // what a flush hides of it; valid until the next flush or upkeep
    bool is_everything = false;  // so no leaf needs to be read
  };
  absl::StatusOr<KeyEnd> ended(const storage::View& view, const storage::Bucket& database,
                               const std::string& name) const;
  // Takes that, and times that do not count, out of what is shown to others than Redis clients.
  absl::Status hide_ended(const storage::View& view, std::vector<Item>& items) const;
  // read_range() for such readers. They find the time of a string in its leaf e, wherever it is stored.
  // A string includes its segments, whose dots are in Item::dots: so no replica may store these items.
  absl::Status read_shown_range(const storage::View& view, std::string_view from,
                                std::string_view end, std::size_t max_items, std::size_t max_bytes,
                                std::vector<Item>& items, bool& more) const;
  // Deletes the key, with all that is known of it here.
  absl::StatusOr<Delta> end(Transaction& tx, HlcClock& hlc, const storage::Bucket& database,
                            const std::string& name);

  // Whether the database has more than `few` leaves here, and may be flushed by one write (flushes.cc).
  absl::StatusOr<bool> is_worth_flush(const storage::View& view, const storage::Bucket& database,
                                      std::size_t few) const;
  // Deletes all that is known of it here. `flush_key`: the same at all replicas (storage/database.h).
  absl::StatusOr<Delta> end_database(Transaction& tx, HlcClock& hlc, const std::string& flush_key);
  // The one that hides leaves of the storage key's database; or null.
  absl::StatusOr<const Ended::Flush*> flush_of(const storage::View& view,
                                               std::string_view storage_key) const;
  std::uint64_t flush_generation(std::string_view storage_key) const {
    return ended_.generation(storage_key);
  }

  // Hides all that is known of a key whose `time` is over. The others need ended() to have been called for the key.
  bool may_end_provisionally(const storage::Bucket& database, const std::string& name) const;
  absl::StatusOr<Delta> end_provisionally(Transaction& tx, HlcClock& hlc,
                                          const storage::Bucket& database, const std::string& name,
                                          Dot time, WallMs expired);
  // Comes before a new time of the key: says that this replica knows of its provisional end, unless it has said so.
  absl::Status second_end(Transaction& tx, HlcClock& hlc, const storage::Bucket& database,
                          const std::string& name, std::vector<Delta>& deltas);
  void note_knows_provisional_ends(NodeIndex peer, bool knows) {
    peers_.at(peer).knows_provisional_ends = knows;
  }

  // ---- Anti-entropy ----------------------------------------------------------------------------------------------------

  // One page of what the requester lacks.
  absl::StatusOr<SyncPage> answer(const storage::View& view, const SyncRequest& request,
                                  const PageLimits& limits) const;

  // Joins a page of another replica. The keys of a full page that are here but not in it are joined with nothing.
  absl::Status apply_page(Transaction& tx, const SyncPage& page, const Transfers& transfers = {});

  // After the last page of a full transfer: every dot of `theirs`, which the sender's clock held at every page, has been
  // reflected here. The log cannot name those that no page named.
  void finish_full_transfer(const Clock& theirs);

  // What a peer says that it holds, all of it: replaces what was known, for it may have lost its disk since. `is_fit`: as it
  // says. `version`: of the topology, that it knew when it said so. `has_lost_data`: as lost_data() of its replica.
  void note_peer(NodeIndex peer, const Clock& applied, const Clock& durable, bool is_fit = true,
                 std::uint64_t version = 1, bool has_lost_data = false);

  // All that a peer has stated is here now.
  void note_caught_up(NodeIndex peer, bool is_fit, bool has_lost_data);

  // What a peer says that it has of these dots.
  void note_acknowledged(NodeIndex peer, const Clock& dots, bool durable);

  // Dots that are here and that the peer is not known to have.
  Clock debt(NodeIndex peer) const;

  // Some of these were cut from the log (cut_log): the peer will need a full transfer.
  bool owes_transfer(NodeIndex peer) const;

  // ---- Upkeep: forgets what nobody needs any more ----------------------------------------------------------------------

  // Each looks at up to `limit` entries at once, and returns how many it was; fewer than that: none are left that could go now.
  // After a failed read the rest is left for the next time.

  // Log entries whose dots are settled everywhere, and with them the markers and expired versions that they name: *causally
  // stable* ones, which nothing that is still to come could lose against.
  absl::StatusOr<std::size_t> prune_log(Transaction& tx, WallMs wall, std::size_t limit);

  // Cuts a log of more than `max_entries`, which only replicas that lack something can make so long. It gives up on them one
  // after another, those first that are away (`up`: by NodeIndex), of these the one that lacks most: entries that nobody else
  // lacks go, the oldest of each actor first. That replica will get a full transfer. One that is connected is given up only
  // at twice the bound. An entry whose version is a marker or will expire stays as long as that version is stored, to bring
  // it to mind once it is stable; it answers no request any more, and is not counted.
  absl::StatusOr<std::size_t> cut_log(Transaction& tx, const std::vector<bool>& up,
                                      std::uint64_t max_entries, std::size_t limit);

  // Stable versions whose time had not come when their log entry was pruned; and the bytes of others
  // that have expired by `agreed`, the time of a majority's clocks, if that is known.
  absl::StatusOr<std::size_t> drop_due(Transaction& tx, WallMs wall, std::size_t limit,
                                       std::optional<WallMs> agreed = {});

  // What has expired by this time waits for a majority only.
  struct Grace {
    WallMs over;
    Quorum majority;
    NodeIndex self;
  };
  // Keys of databases that have expired, once every replica knows of it: or of those that the log is kept for (cut_log), so no more
  // of them wait than it has entries. Precondition: this node's clock is right (expired_keys.cc).
  absl::StatusOr<std::size_t> delete_expired(Transaction& tx, HlcClock& hlc, WallMs wall,
                                             std::size_t limit,
                                             const std::optional<Grace>& grace = {});

  // Whether upkeep has yet to find that this time of a key of a database is over.
  bool is_to_expire(const storage::View& view, const std::string& expiry, WallMs at) const;

  // Leaves of keys that were ended as a whole; before that, provisional ends are made final or taken back.
  absl::StatusOr<std::size_t> delete_ended(Transaction& tx, HlcClock& hlc, std::size_t limit);

  // Segments of Redis strings whose base is gone (orphans.h).
  absl::StatusOr<std::size_t> delete_orphans(Transaction& tx, HlcClock& hlc, std::size_t limit);

  // What that has written since the last call, for the other replicas.
  std::vector<Delta> take_deletes();

  // Contexts that the replica clock has come to cover. One that names a write which no replica has any more (a loss of power or
  // damage took it after its effect was handed on) keeps its object *ahead* of the clock for good: others may show what it
  // superseded, and equal clocks would hide that. So once all replicas are level, the object is written again as it is, by a
  // delete of what is not in it.
  absl::Status strip_contexts(Transaction& tx, HlcClock& hlc, std::size_t limit);

  // Notes of conflicts beyond their bounds.
  absl::Status trim_conflicts(Transaction& tx, std::size_t limit);
  // Requests whose window has passed; not while a replica may lack their write, for it may make them, too, as long as there is
  // room for others.
  absl::StatusOr<std::size_t> drop_requests(Transaction& tx, WallMs wall,
                                            const RequestLimits& limits, std::size_t limit);

  // ---- Damage --------------------------------------------------------------------------------------------------------------

  bool is_damaged() const { return !damage_.empty(); }
  const std::string& damage() const { return damage_; }  // what was found first
  bool is_fit() const { return !is_damaged() && !state_.rebuilding; }

  // The peer has just stated what it holds. `is_rebuilding`: it is not fit, but not damaged either.
  void note_fit(NodeIndex peer, bool is_fit, Instant now, bool is_rebuilding = false);

  // True if the peer is known to have everything that can still be read here. Then discarding this replica loses nothing but
  // what the damage has taken.
  bool is_backed_by(const storage::View& view, NodeIndex peer) const;

  // Erases everything of the partition, unread, and takes a new actor.
  void start_anew(storage::WriteBatch& batch, Rng& rng);

  // ---- Scrub: replicas whose clocks are equal compare what they hold (scrub.cc) ---------------------------------------------

  // What is here of the keys in (after, last], without markers and without what expires: one replica may drop those before
  // another. At least one object, else up to `max_bytes`.
  absl::StatusOr<LastingRange> read_lasting(const storage::View& view, const std::string& after,
                                            const std::string& last, std::size_t max_bytes) const;

  // Puts `lasting` in the place of what read_lasting shows of the key. No dot is issued: the clocks were right. Watchers are
  // told.
  absl::Status mend(Transaction& tx, const std::string& key, const std::vector<Version>& lasting);

  // ---- Durability ------------------------------------------------------------------------------------------------------

  // Everything in `clock` is on this node's disk.
  void note_durable(const Clock& clock);

  // Writes the replica record into the batch if it changed since the last call, and says so. Every step ends with it.
  bool flush(storage::WriteBatch& batch) {
    const bool changed = std::exchange(changed_, false);
    if (changed) put_record(batch);
    log_.flush(batch);
    return changed;
  }

  // From now on it may store the forms of the directory's format, and send those of the voted one.
  void use_format(std::uint32_t of_directory, std::uint32_t voted) {
    if (of_directory >= 2) log_.allow_groups();
    voted_format_ = voted;
    expects_format_vote_ = voted < of_directory;
  }
  // Every member reads the forms of this format.
  std::uint32_t voted_format() const { return voted_format_; }
  // As in a new cluster, whose members vote once all have met.
  bool expects_format_vote() const { return expects_format_vote_; }

  // Takes a new actor, the first or another: nothing that an old one may have issued can be issued again.
  void renew_actor(Rng& rng);

  // True if `clock`, which a peer holds, names writes of this replica's actor that this replica does not know: its disk
  // has gone back in time, and its actor must be renewed before the next write, or one dot would name two writes.
  bool is_behind_itself(const Clock& clock) const;

 private:
  // What the counts and indexes say of an object.
  struct Traits {
    bool value = false;
    bool marker = false;
    bool context = false;
    std::vector<WallMs> drop_times;  // of those that are in the index: see traits_of()
    Clock kept;                      // dots of versions whose log entries outlived a cut
    std::uint64_t perishables = 0;   // as in storage::ReplicaState
    std::vector<KeyTime> times{};    // of a key of a database: they are in the index, too
    std::size_t bytes = 0;           // as in LeafWatch::Resize
  };
  Traits traits_of(std::string_view key, const Object& object) const;
  // Stores the object, stripped; keeps the counts and indexes. `before`: of what is stored. `is_shown`: whoever watches is told.
  void save(storage::WriteBatch& batch, const std::string& key, Object object, const Traits& before,
            bool is_shown = true);
  // An empty record: there is no object any more.
  void store(storage::WriteBatch& batch, std::string_view key, std::string_view record,
             bool is_shown = true);
  void announce(storage::WriteBatch& batch, std::string_view key, const Clock& dots);
  std::string_view object_key(std::string_view key);  // valid until the next call
  void count(std::uint64_t& counter, bool had, bool has);
  std::optional<std::uint64_t> state_of(std::string_view key, const Policy& policy) const;
  void offer_copy(Delta& delta, const Policy& policy, const Object& before) const;
  // Nothing of it is shown, for a delete of the whole key had seen it.
  bool is_hidden(const std::string& key, const Object& object) const;
  // Adds the dots to the clock and the log. `perishable`: those of them whose versions are to be dropped some day.
  // `requests`: those of them that were written with a request id.
  void mark_processed(storage::WriteBatch& batch, const std::string& key, const Clock& dots,
                      const Clock& perishable,
                      const std::vector<storage::RequestRecord>& requests = {});
  // Resolves by policy; of an ordered one, notes what is dropped.
  void resolve(Transaction& tx, const std::string& key, std::vector<Version>& versions);
  // What a write supersedes of several values of which readers were shown one.
  void note_unshown(Transaction& tx, const Delta& write, const std::vector<Version>& versions,
                    const ObservedKey* observed);
  absl::Status apply_items(Transaction& tx, const std::vector<Item>& items,
                           const Transfers& transfers, const Clock& their_clock);
  // What an item's requests mean here.
  struct Requested {
    std::vector<storage::RequestRecord> fresh;  // not known before
    // This actor's own, made by an earlier dot, too.
    std::vector<storage::RequestRecord> superfluous;
    // Dots of requests that this actor has made, too, and of which no earlier one was known: its own, and the one that comes now.
    std::vector<std::pair<Dot, Dot>> also_own;
    // In an ordered bucket: the dots that come now of requests that were made before, and when.
    std::vector<std::pair<Dot, Hlc>> late;
  };
  void compare(const Policy& policy, const storage::RequestRecord& request,
               const std::vector<storage::RequestRecord>& known, Requested& requested) const;
  absl::StatusOr<Requested> look_up(const storage::View& view, const Item& item) const;
  absl::StatusOr<std::vector<storage::RequestRecord>> requests_named(const storage::View& view,
                                                                     std::uint64_t name) const;
  absl::Status add_request(const storage::View& view, Dot dot, std::optional<std::uint64_t> name,
                           std::vector<storage::RequestRecord>& out) const;
  void remember(storage::WriteBatch& batch, const storage::RequestRecord& request);
  void take_back(storage::WriteBatch& batch, const std::string& key, Object& object,
                 storage::RequestRecord own, const Requested& requested, Clock& fresh);
  void drop_deleted(storage::WriteBatch& batch, const std::string& key, const Clock& before,
                    Object& object, const Requested& requested, Clock& fresh);
  void correct(storage::WriteBatch& batch, const std::string& key, Object& object, Change change,
               Clock& fresh, WallMs expires = {});
  void join_item(Transaction& tx, const Item& item, const Clock& their_clock, const Clock& known,
                 const Transfers& transfers, Object mine, const Requested& requested);
  void note_lost(const Item& item, const Clock& gone, const std::vector<Version>& left);
  // Passes the status on, and remembers that it told of damage.
  absl::Status noted(absl::Status status) const;
  // From the engine, whatever is resident.
  absl::StatusOr<Object> read_stored(const storage::View& view,
                                     const std::string& object_key) const;
  bool is_unreadable(const storage::View& view, const Clock::Run& run) const;
  void add_to_log(storage::WriteBatch& batch, Dot dot, const storage::LogEntry& entry);
  absl::StatusOr<std::string_view> checked(absl::StatusOr<std::string_view> record) const;
  void put_record(storage::WriteBatch& batch) const;
  void note_covered(PeerClock& peer) const;
  void end_rebuilding();  // if it has caught up
  void touch() {          // the replica record is to be written
    if (!std::exchange(changed_, true) && news_ != nullptr) news_->changed.push_back(partition_);
  }
  void settle();
  void drop_later(storage::WriteBatch& batch, std::string_view key, WallMs at);
  void drop_perished(Transaction& tx, WallMs wall, const std::string& key, Object object);
  void ask_to_expire(storage::WriteBatch& batch, const std::string& key, const Version& version,
                     WallMs now);
  void empty_expired(Transaction& tx, WallMs wall, std::optional<WallMs> agreed,
                     const std::string& key, Object& object);
  absl::Status drop_due_since(Transaction& tx, WallMs wall, std::optional<WallMs> agreed,
                              WallMs from, std::size_t& left);
  // A version of the leaf `key` has this time from now on, or no more.
  void file_time(storage::WriteBatch& batch, std::string_view key, KeyTime time);
  void unfile_time(storage::WriteBatch& batch, std::string_view key, KeyTime time) const;
  WallMs filed_at(KeyTime time) const;
  void delete_later(storage::WriteBatch& batch, const std::string& expiry, WallMs at);
  void note_expired(const storage::View& view, const std::string& leaf, WallMs at) const;
  struct Notices;
  absl::Status give_notice(Transaction& tx, HlcClock& hlc, Notices& notices, WallMs at);
  bool is_settled_at_majority(const Grace& grace, const Clock& dots) const;
  struct Expiring {
    WallMs wall;
    WallMs until;  // what has expired by then may go
    const std::optional<Grace>& grace;
  };
  absl::Status delete_expired_since(Transaction& tx, HlcClock& hlc, const Expiring& expiring,
                                    WallMs from, std::size_t& left);
  absl::Status forget_times(Transaction& tx, HlcClock& hlc, const std::string& expiry);
  // Of the key that a leaf belongs to (storage/database.h), without what is hidden.
  struct Times {
    Object all;
    std::optional<Version> counts;
    bool are_over(WallMs by) const;
  };
  absl::StatusOr<Times> times_of(const storage::View& view, std::string_view leaf) const;
  // Its leaf v, perhaps without the values; with what is hidden.
  absl::StatusOr<Object> read_strings(const storage::View& view, std::string_view leaf) const;
  absl::Status delete_key(Transaction& tx, HlcClock& hlc, const Expiring& expiring,
                          const std::string& expiry, std::size_t& left);
  // A hash field by the storage key of its time, without what is hidden (expired_fields.cc).
  struct TimedField {
    Object times;
    Object values;     // that were set
    Dot counts{};      // of the times
    WallMs expires{};  // 0: none counts
  };
  absl::StatusOr<TimedField> timed_field(const storage::View& view, const std::string& time) const;
  // Leaves only the time that counts, as a number.
  absl::Status show_field_times(const storage::View& view, std::vector<Item>& items) const;
  void note_expired_field(const storage::View& view, const std::string& time, WallMs at) const;
  absl::Status delete_field(Transaction& tx, HlcClock& hlc, const Expiring& expiring,
                            const std::string& time, std::size_t& left);
  // Of the leaves whose storage keys begin with `prefix`.
  absl::Status delete_some(Transaction& tx, HlcClock& hlc, Ended::Delete& ended,
                           const std::string& prefix, std::size_t& left);
  bool awaits_writes(const Ended::Delete& ended) const;
  // The storage keys with that prefix of the writes that it had not seen. None: not known.
  std::optional<LeafWatch::Keys> unseen_by(const storage::View& view, const Ended::Delete& ended,
                                           std::string_view prefix) const;
  void judge_flush(const storage::View& view, std::string_view flush_key) const;
  // `leaves`: the names of all that the key may show.
  void cut_flushed(std::string_view prefix, const std::vector<std::string_view>& leaves) const;
  void hide_flushed(std::string_view leaf, Object& object) const;
  absl::Status sweep(Transaction& tx, HlcClock& hlc, Ended::Flush& flush, const std::string& prefix,
                     std::size_t& left);
  absl::Status follow_sweep(const Transaction& tx, Ended::Flush& flush, const std::string& prefix,
                            std::size_t& left);
  // Of the key that the leaf belongs to, judged as things are now; or null.
  absl::StatusOr<Ended::Delete*> end_of(const storage::View& view, std::string_view leaf) const;
  absl::Status reset_overtaken(Transaction& tx, HlcClock& hlc, std::size_t& left);
  absl::Status sweep_final(Transaction& tx, HlcClock& hlc, Ended::Delete& ended,
                           const std::string& prefix, std::size_t& left);
  absl::Status settle_end(Transaction& tx, HlcClock& hlc, const std::string& end_key);
  // The leaf without what is hidden.
  absl::StatusOr<Object> read_shown(const storage::View& view, const std::string& leaf) const;
  // Hidden versions that the write leaves alone.
  Clock spared_by(const std::string& key, const KeyWrite& write, const Object& object) const;
  void cut_watched(const storage::View& view, const Ended::Delete& ended) const;
  void drop_watched(const std::string& end_key) const;
  void unwatch_ended(const std::string& end_key, const Hidden& was) const;
  // Moves the bytes of segments into their strings. What then exceeds `max_bytes` is cut off.
  absl::Status fold_segments(const storage::View& view, std::size_t max_bytes,
                             std::vector<Item>& items, bool& more) const;
  // Adds the dots of a base and of its segments to the item, if it has any. `value` may be null.
  absl::Status fold_into(const storage::View& view, Item& item, Dot base, std::string* value) const;
  // The same for bases that have yet to arrive, in the strings of a page of [from, end).
  absl::Status name_early_segments(const storage::View& view, std::string_view from,
                                   std::string_view end, std::vector<Item>& items, bool more) const;
  absl::Status name_early_segments_of(const storage::View& view, Item& item) const;
  // Comes before a change of the object. Whether that may leave orphans.
  bool file_orphans(Transaction& tx, const std::string& key, const Object& before, bool is_own);
  absl::Status check_next_filed(Transaction& tx, std::size_t& left);
  absl::Status delete_found(Transaction& tx, HlcClock& hlc, std::size_t& left);
  bool is_level() const;
  // An object with this context is stored.
  bool is_full_of_holes() const;
  void note_ahead(const std::string& key, const Clock& context);
  absl::Status strip_some(Transaction& tx, HlcClock& hlc, std::size_t limit);
  absl::Status announce_ahead(Transaction& tx, HlcClock& hlc, const std::string& key,
                              const Object& object);
  absl::Status prune_run(Transaction& tx, WallMs wall, Clock::Run run, std::size_t& left);
  absl::Status cut_run(Transaction& tx, const Clock::Run& run);
  absl::Status apply_absent(Transaction& tx, const SyncPage& page);
  absl::Status answer_from_log(const storage::View& view, const Clock& missing,
                               const PageLimits& limits, SyncPage& page) const;
  absl::Status name_all(const storage::View& view, const Clock& missing, Item& item) const;
  absl::Status answer_full(const storage::View& view, const SyncRequest& request,
                           const PageLimits& limits, SyncPage& page) const;
  absl::Status answer_requests(const storage::View& view, std::string_view after,
                               const PageLimits& limits, SyncPage& page) const;
  absl::Status take_requests(Transaction& tx, const SyncPage& page);

  Partition partition_;
  ReplicaNews* news_;
  mutable Residents* residents_;
  mutable std::unique_ptr<Residents> own_residents_;  // if it was given none
  bool changed_ = false;                              // since the record was last written
  bool corrected_ = false;
  std::int64_t doubt_ms_ = 0;
  std::uint32_t voted_format_ = 1;
  bool expects_format_vote_ = false;
  std::optional<Ack::Lost> lost_;
  mutable std::string damage_;  // found by reads, which change nothing else

  storage::ReplicaState state_;
  Clock durable_;  // part of state_.clock; starts as all of it, since it was read from disk
  // Every other replica of the partition; empty clocks until heard from.
  FlatMap<NodeIndex, PeerClock> peers_;
  std::set<NodeIndex> unheard_;  // peers with which a new actor has not caught up yet
  bool has_caught_up_ = false;   // with a fit one; of interest only while some are unheard
  bool has_lost_data_ = false;
  std::string context_cursor_;  // where strip_contexts goes on
  std::optional<Clock> ahead_;  // what contexts name beyond the clock; none: found out by looking
  bool unannounced_ = false;    // some of them are of causal policies, and not in announced_
  std::set<std::string> announced_;  // keys of objects that are ahead for good: once is enough
  WallMs next_due_{};                // no stable version is due before; found out by looking
  WallMs next_expiry_{};             // the same of keys of databases that are to be deleted
  // A notice is a write of this replica. Whoever has heard of it hides what expired by its time, and
  // what it had written before is here.
  struct Notices {
    std::optional<std::pair<Dot, WallMs>> pending;
    WallMs heard{};  // the time of the last one that was
  };
  Notices to_all_;
  Notices to_majority_;
  // Expired keys that are being deleted, by the storage key of their time.
  struct HalfDeleted {
    Dot time;          // by which it has expired
    std::string next;  // where to go on
  };
  std::map<std::string, HalfDeleted> half_deleted_;
  DotLog log_;
  std::string object_key_;  // see object_key()
  mutable Ended ended_;
  Orphans orphans_;
  std::vector<Delta> deletes_;
  Conflicts conflicts_;
};

Actor fresh_actor(Rng& rng);

// Everything that a replica of the partition has stored goes, unread; but for what the batch itself puts there.
void erase_partition(storage::WriteBatch& batch, Partition partition);

}  // namespace kv
