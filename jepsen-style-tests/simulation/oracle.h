// What is really so: every commit of every node, seen from inside, and checked as it happens.
//
// Replicas: the clocks as committed and as synced, and a digest of the objects of each. Writes: every version that any disk
// ever held, and whom of its holders an acknowledgement named. Client-side promises are judged against this.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "jepsen-style-tests/simulation/conflicts/conflict_model.h"
#include "jepsen-style-tests/simulation/judges/additions.h"
#include "jepsen-style-tests/simulation/judges/skew.h"
#include "jepsen-style-tests/simulation/judges/survivors.h"
#include "jepsen-style-tests/simulation/judges/tables.h"
#include "jepsen-style-tests/simulation/judges/true_time.h"
#include "jepsen-style-tests/simulation/violations.h"
#include "node/core/testing/cluster.h"
#include "node/storage/keys.h"

namespace kv::sim {

// The partition that a key of the families objects and log belongs to.
inline Partition partition_at_start(std::string_view key) {
  return Partition{static_cast<std::uint16_t>(static_cast<unsigned char>(key[0]) << 8 |
                                              static_cast<unsigned char>(key[1]))};
}

inline bool is_redis_key(std::string_view key) {
  const std::string_view bucket = storage::bucket_of(key);
  return bucket == "redis0" || bucket == "flushed databases";
}

inline bool changes_objects(const storage::WriteBatch& batch) {
  const auto first =
      batch.changes().lower_bound(storage::WriteBatch::Key{storage::Family::kObjects, ""});
  return first != batch.changes().end() && first->first.first == storage::Family::kObjects;
}

// A request's level, and the node that was asked: LOCAL is local to that.
struct Reach {
  Level level = Level::kQuorum;
  std::size_t node = 0;
};

class Oracle {
 public:
  Oracle(Violations& violations, const CoreOptions& options);
  ~Oracle();
  Oracle(const Oracle&) = delete;  // the core tells it of writes
  Oracle& operator=(const Oracle&) = delete;

  void attach(const Cluster& cluster);  // before anything happens but the first starts

  // ---- Told by whoever sends requests --------------------------------------------------------------------------------

  // A value that is about to be put once only, and what its write was told to supersede (null: no token).
  void sent(const std::string& value, const Clock* token = nullptr);
  // One of its attempts has time until then.
  void has_until(const std::string& value, Instant deadline);
  // A number that is about to be put to a key whose values are numbers.
  void sent_number(const std::string& storage_key, std::int64_t number);
  // What was put or added before is sent once more, under the same request id.
  void sent_again(const std::string& storage_key, const std::string& value);
  void not_applied(const std::string& value);
  // Or it will expire.
  void deleted(const std::string& storage_key) { of(storage_key).deleted = true; }
  // The write that wins over all others so far. Dots break ties between equal times.
  std::pair<Hlc, Dot> greatest_of(const std::string& storage_key) {
    return of(storage_key).greatest;
  }
  bool was_deleted(const std::string& storage_key) { return of(storage_key).deleted; }
  // Every replica of the key holds a value, and nobody has ever deleted it, nor was anything lost.
  bool exists_for_sure(const std::string& storage_key);
  // An acknowledged write: checks that enough replicas really have it.
  // `before`: how many of the key had been acknowledged when it was sent. `asked`: the node, which matters at LOCAL.
  void acknowledged(const std::string& storage_key, const WriteResult& result, Level level,
                    Durability durability, std::size_t before = 0, std::size_t asked = 0);
  void acknowledged_number(const std::string& storage_key, std::int64_t number);
  // `wall`: least_time_at() of the node that was asked, not later than the answer.
  void read(const ReadItem& item, WallMs wall);
  // A write is about to be sent that must be after this time.
  void carried(Hlc hlc) { greatest_carried_ = std::max(greatest_carried_, hlc); }

  // How many writes of the key have been acknowledged so far.
  std::size_t acknowledged_count(const std::string& storage_key) const;
  // Of the first `count` of them, those that a read of that reach must have taken notice of: the greatest, and one that is not in
  // `noticed`, if there is.
  struct MustSee {
    std::optional<std::pair<Hlc, Dot>> greatest;
    std::optional<Dot> missed;
  };
  MustSee must_see(const std::string& storage_key, std::size_t count, Reach reach,
                   const Clock& noticed) const;

  // Some write of the key at that time or later was a delete, or may have expired: nothing is what a read may return.
  bool gone_at_or_after(const std::string& storage_key, Hlc hlc) const;
  // Whether a read may show `dot` instead of a later write at `hlc`: every replica had lost the dot,
  // and the later write is gone (docs/promises.md, "Deletes against a disk that returns").
  bool may_have_returned(const std::string& storage_key, Dot dot, Hlc hlc) const;
  // Returns the dots of the key's stored values that may have expired.
  Clock expired_dots(const std::string& storage_key) const;
  Hlc greatest() const;  // time of any write

  void note_walls();  // before and after every change of a wall clock
  void check_skew();  // that no node takes its clock for off without a reason

  // From now on only this node's clock is ever wrong, so expiry is judged by the true time. Otherwise
  // a value may be gone once any node can have taken it for expired.
  void judge_by_true_time(std::size_t wrong_node);
  void stop_judging_by_true_time() { true_time_.reset(); }
  TrueTime* true_time() { return true_time_.has_value() ? &*true_time_ : nullptr; }
  // The least time by which the node may judge expiry now.
  WallMs least_time_at(std::size_t node) const;
  // The greatest time by which any node may have judged expiry so far.
  std::int64_t greatest_wall_ms() const;
  // The most by which two readings of wall clocks have differed, apart from the time between them.
  std::int64_t clock_spread_ms() const;

  // ---- At the end ----------------------------------------------------------------------------------------------------

  void check_winners();
  void check_numbers();
  void check_counters();
  void check_repeated_puts();
  void check_key_counts();
  void check_conflicts();
  bool lost_something() const { return lost_something_; }
  bool lost_a_disk() const { return lost_a_disk_; }

  // ---- Told by whoever observes the cluster --------------------------------------------------------------------------

  // True: something that was damaged has been discarded.
  bool on_commit(std::size_t node, const storage::WriteBatch& batch);
  void on_synced(std::size_t node);
  void on_event(std::size_t node, std::size_t shard, const Event& event) {
    if (skew_.has_value()) skew_->on_event(node, shard, event);
    if (true_time_.has_value()) true_time_->on_event(node, shard, event);
    note_delta(node, event);
  }
  // A full transfer may store versions before their dots enter the clock: the stable ones, and from
  // kStableDotsFormat on, any.
  void on_page(Partition partition, const SyncPage& page) {
    if (!page.full) return;
    const bool defers_any = cluster_->ring().format() >= kStableDotsFormat;
    deferrable_[partition].join(defers_any ? page.applied : page.stable);
  }
  // True if the key's context at the node names the dot, as the last commit has left it.
  bool is_in_context(std::size_t node, Partition partition, const std::string& key, Dot dot) {
    const auto& contexts = mirror(node, partition).contexts;
    const auto it = contexts.find(key);
    return it != contexts.end() && it->second.contains(dot);
  }
  const Clock& deferrable(Partition partition) { return deferrable_[partition]; }
  void on_disk_changed(std::size_t node);
  void disk_replaced() { lost_a_disk_ = true; }  // wiped, or gone back
  // What the key of the family objects or log names is damaged on the node's disk.
  void rots(std::size_t node, storage::Family family, const std::string& key,
            std::string_view value);
  // As the last commit has left it.
  const Clock& clock_of(std::size_t node, Partition partition) {
    return mirror(node, partition).clock;
  }
  // The replica had some of these dots once, lost them, and has not got them back.
  bool has_lost_some(std::size_t node, Partition partition, const Clock& dots) {
    const Mirror& there = mirror(node, partition);
    return !dots.intersect(there.lost).minus(there.clock).empty();
  }
  // Some other replica of the partition is damaged; of any partition that the node has.
  bool is_rotten_beside(std::size_t node, Partition partition) const;
  bool is_rotten_beside(std::size_t node) const;
  bool is_rotten_on(std::size_t node) const;  // some replica there
  bool is_rotten(Partition partition) const;  // some replica of it

 private:
  struct Mirror {  // one replica
    Clock clock;
    Clock synced;
    Clock lost;  // was in `clock` at some time, and may be no more
    Clock lost_synced;
    bool awaits_sync = false;
    Actor actor;
    std::uint64_t digest = 0;               // of its objects: all their digests together
    std::map<std::string, Clock> contexts;  // objects with a context of their own
    // While it installs a repair, its Redis objects are ahead of its clock and are not served. They are
    // checked when the installation ends.
    bool is_installing = false;
    std::set<std::string> unchecked;
  };
  struct Acknowledged {
    Dot dot;
    Hlc hlc;
    Reach reach;
    Durability durability;
    std::uint32_t holders = 0;  // one bit for each node whose disk has kept it since
    bool degraded = false;      // one of them has lost it
    std::size_t before = 0;     // how many had been acknowledged when it was sent
    Hlc latest;                 // of this one and those before it
  };
  struct OfKey {
    const std::string* name = nullptr;  // the storage key
    Partition partition;
    // What some replica stored last, as bytes and what they say. Its versions have been taken.
    std::string stored;
    Object object;
    std::vector<std::uint64_t> digests;        // by node: of the versions that it holds
    std::vector<std::pair<Hlc, Dot>> by_time;  // what was ever stored, ascending
    std::pair<Hlc, Dot> greatest;              // of what was issued
    std::vector<Hlc> issued;                   // all of that; a commit may hold none of it
    // When what was issued is gone; 0: a delete, at once. Also of what no commit holds, since the same one superseded it: a
    // read may have come between.
    std::multimap<Hlc, WallMs> going;
    bool deleted = false;                    // somebody asked for that
    std::vector<Acknowledged> acknowledged;  // in the order of their answers
    Clock acknowledged_dots;

    std::uint64_t digest(std::size_t node) const {
      return node < digests.size() ? digests[node] : 0;
    }
  };
  struct Written {
    const OfKey* key;
    Hlc hlc;
    std::optional<std::string> value;
    WallMs expires;
    std::size_t order;  // how many were seen before it
  };
  struct Fate {                               // of a value
    std::vector<Dot> dots;                    // as stored
    std::vector<std::pair<Dot, Hlc>> issued;  // all; a commit may not hold them any more
    bool again = false;                       // several attempts of one request may have made it
    bool refused = false;
    Instant until;  // of the attempt that has the most time; 0: nobody said
    std::optional<Clock> token;
  };
  struct Numbers {              // of a key; all are positive
    std::int64_t sent_sum = 0;  // each request once
    std::int64_t attempted_sum = 0;
    std::int64_t sent_max = 0;
    std::int64_t acknowledged_sum = 0;
    std::int64_t acknowledged_max = 0;
  };
  std::int64_t now_ms() const { return cluster_ == nullptr ? 0 : cluster_->now().us / 1000; }
  Mirror& mirror(std::size_t node, Partition partition) {
    if (mirrors_.size() <= partition.value) mirrors_.resize(partition.value + 1U);
    std::deque<Mirror>& of_partition = mirrors_[partition.value];
    if (of_partition.size() <= node) of_partition.resize(node + 1);
    return of_partition[node];
  }
  void take_clock(std::size_t node, Partition partition, std::string_view bytes);
  void take_object(std::size_t node, std::string_view key, std::optional<std::string_view> bytes);
  void check_installed(std::size_t node, Partition partition);
  void check_object(std::size_t node, const OfKey& known, const Object& object);
  void issued(const Delta& delta);
  void rolled_back(const Clock& dots);
  void take_emptied(OfKey& key, const Version& version);
  void take_version(OfKey& key, const Version& version);
  void note_delta(std::size_t node, const Event& event);
  void take_conflict(std::size_t node, std::string_view key, std::optional<std::string_view> bytes);
  void check_taken_back(std::size_t node);
  static void put_object(std::size_t node, Mirror& replica, OfKey& known, const Object& object);
  // The replica goes on with this clock and without objects, for now. The clock that it had.
  Clock replace(std::size_t node, Partition partition, Clock clock);
  void await_sync(std::size_t node, Partition partition) {
    if (!std::exchange(mirror(node, partition).awaits_sync, true))
      unsynced_[node].push_back(partition);
  }
  void take_stored(OfKey& known, std::string_view bytes);
  void check_greatest(std::size_t node, const OfKey& key, const Clock& clock, const Object& object);
  OfKey& of(const std::string& storage_key);
  const OfKey* find(const std::string& storage_key) const;  // null: not known yet
  // Those with versions that some replica stored, by name.
  std::vector<const OfKey*> stored_keys() const;
  // Whether its values are stored as they were put, each once.
  static bool keeps_values(std::string_view storage_key);
  void note_offsets();
  // The least and the greatest offset of any wall clock from virtual time, so far.
  std::pair<std::int64_t, std::int64_t> offsets_ms() const;
  // True if some node may act on another's clock instead of its own.
  bool may_correct_clocks() const { return clock_spread_ms() >= max_skew_ms_; }
  // True if stored timestamps and the ages of request ids and conflicts follow the true time.
  bool has_true_timestamps() const {
    return true_time_.has_value() && !true_time_->was_wrong_clock_used();
  }
  // Whether some node may have taken the version for expired.
  bool may_be_expired(WallMs expires) const {
    return expires.ms > 0 && expires.ms <= greatest_wall_ms();
  }
  bool may_be_gone(Dot dot) const;  // a delete, or expired
  Partition partition_of(const std::string& storage_key) const {
    return cluster_->keys().home_of(storage_key);
  }
  void check_not_above_sent(const ReadItem& item);  // also while replicas differ
  void check_time(const OfKey& key, const Version& version);
  bool discarded(std::size_t node, Partition partition);
  std::uint32_t holders_of(
      Partition partition) const;  // one bit for each node, as Acknowledged has it
  void left(std::size_t node, Partition partition);
  // Whether each write at one level is seen by every read at the other, wherever the partition is moving.
  bool overlap(Partition partition, Reach written, Reach read) const;
  // How many of these replicas a request needs.
  std::size_t needed_of(const std::vector<NodeIndex>& replicas, Reach reach) const;
  bool is_counted(std::size_t node, Reach reach) const {
    return reach.level != Level::kLocal ||
           cluster_->regions().site(node) == cluster_->regions().site(reach.node);
  }
  void drop_holders(std::size_t node);
  void check_request(const Delta& delta);
  std::size_t first_replica(Partition partition) const;
  FixedPoint number_shown(const std::string& storage_key, std::size_t node) const;
  void check_value(const OfKey& key, const Delta& delta);
  void check_later(const OfKey& key, Dot winner);
  // Whether a request may have been forgotten by now: the window is short, or some clock has gone far.
  bool may_forget_requests() const;
  bool may_have_transferred() const;
  // Whether a request on the key may count twice for good, as docs/design/request-ids.md allows.
  bool may_keep_duplicate(const std::string& storage_key);
  void compare(std::size_t node, Partition partition);
  [[gnu::cold]] void violate(Check check, std::string text) {
    violations_.add(check, now_ms(), std::move(text));
  }

  Violations& violations_;
  const std::int64_t max_skew_ms_;
  const std::int64_t window_ms_;  // of requests
  const Cluster* cluster_ = nullptr;
  std::vector<std::deque<Mirror>> mirrors_;  // by partition and node; where they are they stay
  // By node: replicas with commits since its last sync.
  std::map<std::size_t, std::vector<Partition>> unsynced_;
  struct Rotten {  // of one replica
    std::set<std::string> keys;
    Clock log;
  };
  std::map<std::pair<Partition, std::size_t>, Rotten> rotten_;
  ByDot<Written> writes_;
  ByKey<OfKey> keys_;
  std::map<Actor, std::size_t> issuers_;
  std::map<Partition, Hlc> greatest_marker_;
  Hlc greatest_carried_;  // by sessions
  Survivors survivors_;
  Additions additions_;
  ConflictModel conflicts_;
  std::optional<SkewModel> skew_;  // once attached
  std::optional<TrueTime> true_time_;
  ByKey<Fate> values_;
  std::map<std::string, Numbers> numbers_;
  std::int64_t greatest_offset_ms_ = INT64_MIN;  // of a wall clock from virtual time, ever
  std::int64_t least_offset_ms_ = INT64_MAX;
  std::map<std::uint64_t, std::vector<Dot>> dots_of_request_;  // by RequestId::name
  struct MadeAttempt {
    std::uint64_t request;  // its name
    std::string key;
    std::tuple<Attempt::Kind, Hlc, Dot> rank;  // the least one of a request is to count
  };
  std::map<Dot, MadeAttempt> attempts_;
  std::set<Dot> made_again_;  // by replicas themselves: their values had been written before
  bool has_redis_keys_ = false;
  bool renewed_an_actor_ = false;
  std::map<Partition, Clock> deferrable_;   // See on_page().
  std::uint64_t cuts_before_ = 0;           // of logs, before this run
  std::uint64_t announced_ = 0;             // deletes that were lost, so far
  std::int64_t least_wall_ms_ = INT64_MAX;  // of any node, ever
  bool lost_something_ = false;             // of what was committed somewhere
  bool lost_a_disk_ = false;
  std::map<Partition, Clock> forgotten_;  // dots that at some time no replica knew any more
};

}  // namespace kv::sim
