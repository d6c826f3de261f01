// What a coordinator asks the other replicas before it makes a write. The replica here may lag
// behind them, so some writes cannot rely on it alone:
//
// - A retry asks whether any replica knows its request id. Above ONE it needs the answers of a quorum,
//   and where the latest write wins, it also asks which timestamp it must exceed.
// - A write that depends on the key's current state asks for that state, from as many replicas as
//   a read at its level would. These are conditional writes, and writes that remove or replace
//   "whatever is there" in a bucket of a causal policy.
// - While the replica here is catching up, a write of an ordered policy asks which timestamp it
//   must exceed.
//
// Other writes, such as plain puts and deletes in an lww bucket, ask nothing.
// See docs/design/write-path.md. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/replica/peer_states.h"
#include "node/replica/step.h"

namespace kv {

// The answer of `replica` to another node's query.
absl::StatusOr<WriteAnswer> answer_query(const Replica& replica, const storage::View& view,
                                         const WriteQuery& query);

// Returns the version that the coordinator of a touch lacks, if the `answer` to its query names one.
// A touch copies only what its own replica holds, so that it cannot outlive a delete's tombstone.
std::optional<Repair> repair_for(const Replica& replica, const storage::View& view,
                                 const WriteQuery& query, const WriteAnswer& answer);

// The query for one write: whom it asks, when the answers suffice, and what they say together.
// In all methods, `here` is the coordinator's own replica of the write's partition.
class PreWriteQuery {
 public:
  // `peer_states` outlives the query.
  PreWriteQuery(const PeerStates& peer_states, const Replica& here, const ClientWrite& write,
                Instant now);

  // Asks the reachable replicas that have not given a usable answer. Their answers carry `number`.
  // Returns when to call verdict() again if no answer arrives.
  Instant send(Step& step, std::uint64_t number);

  void on_answer(const Replica& here, NodeIndex from, const WriteAnswer& answer);
  void on_peer_down(NodeIndex peer) { std::erase(silent_, peer); }

  enum class Verdict : std::uint8_t {
    kWait,     // for more answers
    kWrite,    // the answers suffice
    kCatchUp,  // fetch the writes of peer_ahead(), and then begin a new query
    kTooFew,   // reject: fewer replicas answered in time than the level needs
    kStale,    // reject: the replicas that answered lack writes that the session has seen
  };
  Verdict verdict(const Replica& here, Instant now) const;
  // False if the verdict is kWrite only because the time to wait for further answers has run out.
  bool has_wanted_answers(const Replica& here) const;

  // A node that holds versions which are not here. Either it is too old to describe them, or a touch
  // needs their values.
  NodeIndex peer_ahead() const { return peer_ahead_.value(); }

  // The greatest timestamp in the answers. The write must get a greater one.
  Hlc latest() const { return latest_; }

  // True if latest() includes every write of the key that was acknowledged at the write's level.
  bool has_read_time() const {
    return required_ > 0 || (answered_.has_value() && !message_.key.empty());
  }
  // True if observe() also sees the versions of those writes, and not only their timestamps.
  bool has_read_at_level() const { return required_ > 0; }

  // Joins the answers with what `here` holds now. None if the write relies on `here` alone.
  absl::StatusOr<std::optional<ObservedKey>> observe(const Replica& here, const Transaction& tx,
                                                     const KeyWrite& write) const;

 private:
  std::vector<NodeIndex> peers_to_ask() const;
  // Whether `count` replicas of those that the level counts have described the key.
  bool has_states(const Replica& here, std::size_t count) const;
  // Whether `here` and the replicas that answered have, together, processed all of `dots`.
  bool have_processed(const Replica& here, const Clock& dots) const;

  const PeerStates* peer_states_;
  Partition partition_;
  Level level_;
  WriteQuery message_;

  // The write is rejected unless these are met by `reject_at_`.
  std::size_t required_ = 0;        // replicas that describe the key, this one included
  Clock required_dots_;             // of the client's session
  std::optional<Quorum> answered_;  // of a retry: the replicas that do not know its request
  Instant reject_at_;

  // The write waits for these until `proceed_at_`, and then goes on without them.
  bool wants_all_ = false;  // an answer of every reachable replica
  std::size_t wanted_ = 0;
  Clock wanted_dots_;  // of the client's token and session
  Instant proceed_at_;

  std::int64_t interval_us_ = 0;  // between two attempts to ask a silent replica
  std::vector<NodeIndex> silent_;
  std::map<NodeIndex, QueriedKey> states_;
  std::optional<NodeIndex> peer_ahead_;
  Hlc latest_;
};

}  // namespace kv
