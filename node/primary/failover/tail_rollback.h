// Decides whether a former primary rolls its tail back or keeps it, once a peer has opened a later
// timeline (replica_timeline.h). It asks anti-entropy for the rollback through set_rollback() in
// replica/transactional_keys.h.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <optional>

#include "node/primary/failover/tail_scan.h"
#include "node/primary/failover/timeline_context.h"
#include "node/primary/failover/timeline_peer.h"

namespace kv {

class TailRollback {
 public:
  // All arguments outlive this object.
  TailRollback(TimelineContext& context, Replica& replica, const TimelinePeers& peers,
               const storage::TimelineRecord& record)
      : context_(context), replica_(replica), peers_(peers), record_(record) {}

  enum class Verdict : std::uint8_t {
    kWait,      // There is nothing to decide, or the rollback is being fetched.
    kScanning,  // More of the log has to be read, so advance() should be called again soon.
    kKeep,      // The tail is empty or must merge. The caller records that.
  };
  Verdict advance(Step& step);
  // Gives up a rollback whose installation has not begun.
  void cancel();

  // While this is true, the replica must accept only the pages that the rollback expects.
  bool is_under_way() const { return attempt_.has_value(); }
  bool expects_page(NodeIndex from, Timeline stamp) const;

  struct Done {
    Timeline timeline;  // The replica must enter it in the same batch.
    Clock ranges;       // They enclose the dots of the tail.
  };
  // Reports a rollback once, when its installation has begun.
  std::optional<Done> take_done(Step& step);

 private:
  // The rollback that is being prepared or fetched.
  struct Attempt {
    NodeIndex source;
    Timeline timeline;  // The source's, which this replica enters afterwards.
    Instant since;
    TailScan scan;
  };

  const storage::TimelineState& state() const { return record_.state; }
  // Returns the dots that this replica rolled back before its disk was restored from an older copy.
  Clock rolled_back_before() const;
  Verdict prepare(Step& step, const TimelinePeer& source);

  TimelineContext& context_;
  Replica& replica_;
  const TimelinePeers& peers_;
  const storage::TimelineRecord& record_;
  std::optional<Attempt> attempt_;
};

}  // namespace kv
