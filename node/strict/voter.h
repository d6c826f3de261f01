// A replica's part in the votes about strict keys: it promises, votes, and says what it holds.
//
// Votes are stored, and told only once they are on the disk. Promises are kept in memory. What the
// disk has instead is one *reserved* ballot for each partition, a while ahead of all promises.
// After a restart the replica refuses everything up to that, which keeps every promise. So a
// promise seldom waits for a sync.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "node/replica/replica.h"

namespace kv::strict {

class Voter {
 public:
  void on_prepare(Step& step, NodeIndex from, Replica& replica, const StrictPrepare& ask);
  void on_accept(Step& step, NodeIndex from, Replica& replica, const StrictAccept& take);

  // The same for a replica that may vote, and has just read the key. False: it has refused.
  bool promise(Step& step, NodeIndex from, Replica& replica, const StrictPrepare& ask,
               Object object);
  bool vote(Step& step, NodeIndex from, Replica& replica, const StrictAccept& take,
            const Object& object);

  // A vote for the ballot would break a promise.
  bool is_barred(const Replica& replica, const std::string& key, Hlc ballot);

  struct Answer {
    NodeIndex to;
    Partition partition;
    StrictAnswer answer;
  };
  // Those that need not wait for the disk any more.
  std::vector<Answer> take_answers() { return std::exchange(ready_, {}); }

  // The greatest ballot that has been heard of in the replica's partition.
  Hlc latest(const Replica& replica) { return std::max(of(replica).latest, replica.state().floor); }
  void hear(const Replica& replica, Hlc ballot);
  void refuse_up_to(Replica& replica, Hlc ballot);

  void set_low_on_disk(bool is_short, Instant full_until) {
    is_low_on_disk_ = is_short;
    full_until_ = full_until;
  }
  bool is_full(Instant now) const { return now < full_until_; }  // not even a promise can be kept
  bool is_low_on_disk() const { return is_low_on_disk_; }

  bool awaits_sync() const { return syncs_wanted_ > syncs_begun_; }
  void on_sync_begun() { ++syncs_begun_; }
  void on_synced();

  void forget_old(Instant now);

 private:
  struct OfKey {
    Hlc promised;
    Instant kept_until;
    std::uint64_t sync = 0;  // the one that has its last vote
  };
  struct OfPartition {
    Actor actor;  // of the replica that all this is about
    Hlc floor;    // promised for every key
    Hlc latest;
    Hlc on_disk;             // reserved
    std::uint64_t sync = 0;  // the one that has what was reserved last
    std::map<std::string, OfKey> keys{};
  };

  OfPartition& of(const Replica& replica);
  // What the replica holds, if it may vote and can read that. Otherwise it has said so.
  std::optional<Object> held_by(Step& step, NodeIndex from, const Replica& replica,
                                std::uint64_t round, const std::string& key);
  Hlc floor_of(const Replica& replica);
  std::uint64_t reserve(Replica& replica, Hlc ballot);  // the sync that has it
  std::uint64_t next_sync() { return syncs_wanted_ = syncs_begun_ + 1; }
  bool refuse(NodeIndex to, const Replica& replica, std::uint64_t round, StrictVerdict why);
  void answer_after(std::uint64_t sync, Answer answer);

  std::map<Partition, OfPartition> partitions_;
  std::vector<Answer> ready_;
  std::map<std::uint64_t, std::vector<Answer>> waiting_;  // by sync
  std::uint64_t syncs_wanted_ = 0;
  std::uint64_t syncs_begun_ = 0;
  std::uint64_t syncs_ended_ = 0;
  bool is_low_on_disk_ = false;
  Instant full_until_{};
};

}  // namespace kv::strict
