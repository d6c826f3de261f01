// Keys of Redis clients that were ended as a whole. One write says what had been seen (ending.h), and from then on that is not shown. It
// is deleted leaf by leaf meanwhile, as if somebody had deleted each.
//
// A delete of a large key does so. So does a write to a key that has expired, but *provisionally*: another replica may have given the
// key more time unseen. Nothing is deleted, and later writes leave the hidden versions alone, the time among them. The end *holds* while
// that time is there, and no later one that was set without knowledge of the end. Otherwise the key was alive, and all is shown. Once
// every replica has the end, nothing of that kind can still come: it is made final, or taken back.
// Not thread-safe: part of one replica.
#pragma once

#include <functional>
#include <map>
#include <optional>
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

    std::string next{};  // where deleting its leaves goes on; empty: at the first one
    // What the replica had processed when all were made.
    std::optional<Clock> after{};

    // Finds what is hidden. `times`: all that the key has, if it is provisional. `clock`: of the replica.
    void judge(const Object& times, const Clock& clock);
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

  void clear() { *this = Ended(partition_); }

 private:
  void add(const std::string& end_key, const Object& object);

  Partition partition_;
  bool is_ready_ = false;
  std::map<std::string, Delete, std::less<>> deletes_;
};

}  // namespace kv
