// Scans that show a partition as of one moment.
//
// To take a snapshot, as many replicas as the level needs say what they have (reads.h). Then one
// replica, the *holder*, takes it as soon as it has all of that (snapshots.h). So it has every
// write that was acknowledged before, and is a state that one replica really had, which a join of
// several need not be. All later reads go to the holder, from any node. If it has lost the snapshot
// they fail; no other replica stands in.
//
// Every request gets exactly one reply. Not thread-safe: one shard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "node/coordinator/scans/scan.h"
#include "node/coordinator/scans/snapshots.h"

namespace kv {

class SnapshotReads {
 public:
  // What a replica has said in preparation.
  struct Prepared {
    NodeIndex node;
    Clock clock;
    std::optional<Hlc> reserved;  // none: the node knows no snapshots
  };

  SnapshotReads(const PeerStates& peer_states, const Replicas& replicas, Snapshots::Source source,
                std::size_t max_pending, std::uint64_t first_request, MergeStrings merge_strings)
      : peer_states_(peer_states),
        merge_strings_(merge_strings),
        max_pending_(max_pending),
        next_request_(first_request),
        held_(replicas, std::move(source), first_request) {}

  void take(Step& step, ClientScan scan, const std::vector<Prepared>& replicas);
  void start(Step& step, ClientScan scan);  // a read or a release

  void on_request(Step& step, NodeIndex from, Partition partition, const ScanChunkRequest& request);
  bool awaits(std::uint64_t request) const { return pending_.contains(request); }
  void on_reply(Step& step, NodeIndex from, const ScanChunkReply& reply);

  void expire(Step& step);  // asks again, and answers what is past its deadline
  Instant next_deadline() const;
  std::size_t pending() const { return pending_.size(); }

 private:
  struct Pending {
    ClientScan scan;  // with its holder
    Clock needs{};
    Hlc fence_floor{};
    Instant ask_at{};
    std::int64_t patience_ms = 0;
    bool is_put_off = false;  // by the holder's last answer
  };
  using Iterator = std::map<std::uint64_t, Pending>::iterator;

  void begin(Step& step, Pending pending);
  void ask(Step& step, Iterator it);
  std::optional<ScanChunkReply> serve(Step& step, NodeIndex from, Partition partition,
                                      const ScanChunkRequest& request);
  void fail(Step& step, Iterator it, absl::StatusCode code, const std::string& what_holder_does);

  const PeerStates& peer_states_;
  const MergeStrings merge_strings_;
  const std::size_t max_pending_;
  std::uint64_t next_request_;
  Snapshots held_;
  std::map<std::uint64_t, Pending> pending_;
  Instant next_wake_ = kNever;  // none of them is due before
};

}  // namespace kv
