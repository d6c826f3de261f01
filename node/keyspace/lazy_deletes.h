// Keys of Redis clients that were ended as a whole. One write says what had been seen (ending.h), and from then on that is not shown. It
// is deleted leaf by leaf meanwhile, as if somebody had deleted each.
//
// A delete of a large key does so. So does a write to a key that has expired, but *provisionally*: another replica may have given the
// key more time unseen. Nothing is deleted, and later writes leave the hidden versions alone, the time among them. The end *holds* while
// that time is there, and no later one that was set without knowledge of the end. Otherwise the key was alive, and all is shown. Once
// every replica has the end, nothing of that kind can still come: it is made final, or taken back.
//
// A *flush* ends all keys that a database has in the partition in the same way (flushes.cc).
// Not thread-safe: part of one replica.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/base/types.h"
#include "node/replica/ending.h"
#include "node/storage/view.h"

namespace kv {

class Ended {
 public:
  struct Delete {
    std::string end_key;  // storage key of the writes
    std::vector<Ending> endings{};
    Clock writes{};
    WallMs at{};
    bool is_provisional = false;  // one of them

    // As last judged.
    Hidden hidden{};
    std::optional<Ending> holding{};  // the latest provisional one that holds
    bool is_unclear = false;          // that depends on writes which have yet to arrive

    // What its final writes hide has been deleted, while provisional ones wait.
    bool has_swept_final = false;
    std::string next{};  // where deleting its leaves goes on; empty: at the first one
    // What the replica had processed when all were made.
    std::optional<Clock> after{};

    // Finds what is hidden. `times`: all that the key has, if it is provisional. `clock`: of the replica.
    void judge(const Object& times, const Clock& clock);
    bool is_by(Actor actor) const;       // one of the writes
    Hidden final_by(Actor actor) const;  // what its writes that are not provisional hide
  };

  // Each replica *sweeps* the database in the order of its keys: it deletes what is hidden, or waits
  // until another has. Behind the sweep the flush costs nothing, however long it is stored.
  struct Flush {
    Delete end{};         // `next`: where the sweep goes on
    std::string first{};  // the prefix of the key that it has come to
    bool is_swept = false;
    bool is_judged = false;               // what is in memory of the database has been told
    std::optional<WallMs> waits_since{};  // for another replica to delete the next leaf
    bool is_taken_over = false;           // that took too long

    // The prefixes of the keys from `first` on that have been written since: no other of those shows
    // anything. None: they are too many, or not known.
    std::optional<std::set<std::string, std::less<>>> written{};
    std::size_t written_bytes = 0;
  };

  explicit Ended(Partition partition) : partition_(partition) {}

  // Reads what there is, the first time; comes before everything else.
  absl::Status ready(const storage::View& view);

  // The write is stored like this now. Returns what was hidden, if there is no write any more.
  std::optional<Hidden> note(storage::WriteBatch& batch, const std::string& end_key,
                             const Object& object);

  bool empty() const { return deletes_.empty(); }
  // By what the storage keys of the key's leaves begin with; or null.
  Delete* find(std::string_view prefix);
  std::map<std::string, Delete, std::less<>>& all() { return deletes_; }

  // Whether some flush has yet to be swept.
  bool is_flushing() const { return is_flushing_; }
  // That of the database which the storage key is in, likewise; or null.
  Flush* flush_of(std::string_view storage_key);
  // The same, if the key may have leaves that it hides.
  Flush* flush_over(std::string_view storage_key);
  std::map<std::string, Flush, std::less<>>& flushes() { return flushes_; }  // by what they hide
  // Returns whether all other leaves of its key were known to be hidden until now.
  bool note_written(std::string_view storage_key);
  void note_swept(Flush& flush, bool is_all);  // up to `end.next`, or all
  // Of the storage key's database. Changes when keys may have gone, or have become dear to list,
  // without a change of their leaves.
  std::uint64_t generation(std::string_view storage_key) const;

  // A hidden sum that its actor has added to before it heard of the end. The new sum holds the hidden
  // one, and is shown; so the writer of the end owes it a reset (node/resolution/sums.h).
  struct Overtaken {
    std::string key;
    Version sum;
  };
  // A write of another replica changes the leaf. `own`: the actor of this one.
  void note_overtaken(const std::string& key, const Object& before, const Object& after, Actor own);
  std::vector<Overtaken>& overtaken() { return overtaken_; }

  void clear() { *this = Ended(partition_); }

 private:
  void add(const std::string& end_key, const Object& object);
  void add_flush(Delete end);
  void note_flushes();

  Partition partition_;
  bool is_ready_ = false;
  std::map<std::string, Delete, std::less<>> deletes_;
  std::map<std::string, Flush, std::less<>> flushes_;
  bool is_flushing_ = false;
  std::vector<Overtaken> overtaken_;
  std::map<std::string, std::uint64_t, std::less<>> generations_;  // they outlast the flushes
};

}  // namespace kv
