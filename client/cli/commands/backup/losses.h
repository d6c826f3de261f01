// Compares the backups of one cluster, to find data that may have been deleted by mistake.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/commands/backup/directory.h"

namespace kv::cli {

// True if more than half of the records are gone.
inline bool has_shrunk(std::uint64_t before, std::uint64_t after) { return before > 2 * after; }

// A bucket that has shrunk, or has been dropped.
struct BucketLoss {
  std::string bucket;
  std::string path;          // The newest backup from before the loss.
  std::uint64_t before = 0;  // The bucket's records in that backup.
  std::uint64_t after = 0;   // Its records in the newest backup of all.

  // Returns a sentence that states all of the above.
  std::string text() const;
};

// Counts the records of the backups whose seals lack BackupSummary::buckets, by reading them.
// A corrupt backup stays without counts.
void add_missing_counts(std::vector<ListedBackup>& backups);

// Returns the latest loss of each bucket. If a bucket had already shrunk before that, the loss from
// its greatest size follows. Otherwise a second flush, of the few keys that were written after a
// wrong one, would hide the first.
//
// `backups` lists the oldest first. Those without counts are ignored.
std::vector<BucketLoss> find_losses(const std::vector<ListedBackup>& backups);

}  // namespace kv::cli
