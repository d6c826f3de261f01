// The sending side of atomic repair: answers all pages of a transfer from one snapshot of the replica.
//
// The receiver (snapshot_receiver.h) asks for pages by number, several at a time, and may ask for one
// again. A page always has the same content. There is at most one snapshot for each partition and
// peer. It survives reconnects, and is released when the peer has caught up or stops asking.
//
// Pages from the dot log repeat a key that was written many times. If a full transfer turns out to be
// smaller, the sender answers with a refusal that has `full` set, and the receiver asks for one.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/base/rng.h"
#include "node/replica/anti_entropy.h"
#include "node/replica/frozen_replica.h"

namespace kv {

// A receiver asks for at most this many pages, counted from the first one that it lacks.
constexpr std::uint64_t kMaxPagesAhead = 64;
// Both sides give up a transfer that has made no progress for this long.
constexpr std::int64_t kMaxTransferIdleMs = 600'000;
// A snapshot's page is this many times smaller than an ordinary one, since it is installed in one turn.
constexpr std::size_t kSnapshotPagesPerPage = 4;

// Returns the limits of a snapshot's pages, given those of ordinary ones.
PageLimits snapshot_page_limits(const PageLimits& ordinary);

class SnapshotSender {
 public:
  // The engine outlives this object.
  SnapshotSender(const PageLimits& ordinary, const storage::Engine& engine, Rng rng)
      : limits_(snapshot_page_limits(ordinary)), engine_(engine), rng_(rng) {}

  // Answers a request that has `snapshot` set. The answer is a refusal if the snapshot is gone, or if
  // a new one is needed and `may_open` is false. Returns OUT_OF_RANGE for a page beyond the last.
  absl::StatusOr<SyncPage> answer(Step& step, NodeIndex from, Replica& replica,
                                  const SyncRequest& request, bool may_open);

  // True if a snapshot is held for the peer, and has dots that its clock `applied` lacks.
  bool is_sending(NodeIndex peer, Partition partition, const Clock& applied) const;

  // Releases the snapshots of the partition.
  void forget(Partition partition);
  // Releases the snapshots that are no longer needed. On a low disk, idle ones go sooner.
  void expire(const Replicas& replicas, Instant now, bool is_low_on_disk);

 private:
  // Where a page begins.
  struct Cursor {
    std::size_t key = 0;  // The next of Snapshot::keys, which come first.
    Clock sent{};         // The receiver's clock, and the dots that earlier pages have named.
    std::string after{};  // In a full transfer, the last key of the previous page.
  };
  // Compares the pages from the dot log with the partition, of which it reads as much as was sent.
  struct Sizes {
    std::uint64_t sent_bytes = 0;
    std::uint64_t sent_dots = 0;
    std::uint64_t measured_bytes = 0;
    std::string measured_until{};  // An engine key.
    bool is_full_smaller = false;
  };
  struct Snapshot {
    std::uint64_t request;  // The number that all requests of the transfer carry.
    std::uint64_t id;
    FrozenReplica frozen;
    bool is_full;
    bool has_lost_data;
    std::vector<std::string> keys{};
    std::map<std::uint64_t, Cursor> cursors{};  // By page: the latest ones, and the next.
    bool has_ended = false;                     // The last cursor is that of the last page.
    Instant asked_at{};
    Sizes sizes{};
  };

  Snapshot open(Step& step, const Replica& replica, const SyncRequest& request);
  absl::StatusOr<SyncPage> read_page(Snapshot& snapshot, std::uint64_t number) const;
  // Builds a page whose cursor is known, and records the cursor of the next one.
  absl::StatusOr<SyncPage> build_page(Snapshot& snapshot, std::uint64_t number) const;
  // Updates Snapshot::sizes for a new page from the log, after which `dots_left` are still to be sent.
  static void compare_sizes(Snapshot& snapshot, const SyncPage& page, std::uint64_t dots_left);
  absl::StatusOr<SyncPage> read_named_keys(const Snapshot& snapshot, Cursor& cursor) const;

  const PageLimits limits_;
  const storage::Engine& engine_;
  Rng rng_;
  std::map<std::pair<Partition, NodeIndex>, Snapshot> snapshots_;
};

}  // namespace kv
