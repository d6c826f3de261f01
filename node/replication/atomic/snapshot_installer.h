// Keeps the pages of incoming snapshots on disk, and joins them once all have arrived.
//
// A small snapshot is installed in one batch. A larger one takes a batch for each page, and meanwhile
// the replica's transactional keys are paused (TransactionalKeys::is_installing). Each page is erased in the batch
// that joins it. After a restart, a begun installation resumes, and all other pages are erased.
// Not thread-safe: one shard owns it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "node/replica/replica.h"

namespace kv {

class SnapshotInstaller {
 public:
  // `replicas` are already loaded, and outlive this object. A turn reads about `turn_bytes` of their objects.
  SnapshotInstaller(Replicas& replicas, std::size_t turn_bytes);

  // Stores a page of the transfer `page.request`.
  void stage(Step& step, Replica& replica, SyncPage page);
  // Schedules the transfer's pages, if it has any, to be erased without being installed.
  void drop(Partition partition, std::uint64_t transfer);
  // Begins to install a transfer of which all pages are staged. Call run() in the same step.
  void begin(Step& step, Replica& replica, storage::Installation installation);

  // Installs and erases some pages, if that is due. Returns the partitions whose installation has
  // ended. `has_clients` slows down replicas that are rebuilding, since nobody waits for those.
  std::vector<Partition> run(Step& step, bool has_clients);
  Instant next_wake() const { return next_turn_; }

 private:
  absl::Status install_some(Step& step, Replica& replica);
  absl::Status install_page(Step& step, Replica& replica);
  // Erases some unused pages from the key `from` on, and advances it. It is cleared at the end.
  absl::Status erase_some(Step& step, const Replica& replica, std::string& from) const;

  Replicas& replicas_;
  const std::size_t turn_bytes_;
  std::map<Partition, std::set<std::uint64_t>> staging_;  // The transfers that are still arriving.
  std::set<Partition> installing_;
  // How many items of the current page have been joined, if it takes several turns. After a restart
  // they are joined again, which changes nothing.
  std::map<Partition, std::size_t> joined_items_;
  std::map<Partition, std::string> erasing_;  // Where the search for unused pages continues.
  Instant next_turn_ = kNever;
};

}  // namespace kv
