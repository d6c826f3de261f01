#include "client/cli/commands/backup/losses.h"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "client/cli/text/human.h"

namespace kv::cli {
namespace {

bool has_counts(const ListedBackup& backup) {
  return backup.summary.ok() && backup.summary->buckets.has_value();
}

std::uint64_t records_in(const ListedBackup& backup, const std::string& bucket) {
  if (!has_counts(backup)) return 0;
  const auto found = backup.summary->buckets->find(bucket);
  return found == backup.summary->buckets->end() ? 0 : found->second;
}

}  // namespace

std::string BucketLoss::text() const {
  return absl::StrCat("bucket \"", bucket, "\" has ", with_commas(before), " records in ", path,
                      ", but ", with_commas(after), " in the newest backup");
}

void add_missing_counts(std::vector<ListedBackup>& backups) {
  for (ListedBackup& backup : backups) {
    if (!backup.summary.ok() || has_counts(backup)) continue;
    absl::StatusOr<BackupFile> file = BackupFile::open(backup.path);
    if (!file.ok()) continue;
    if (auto counts = file->count_records(); counts.ok())
      backup.summary->buckets = *std::move(counts);
  }
}

std::vector<BucketLoss> find_losses(const std::vector<ListedBackup>& backups) {
  if (backups.empty() || !has_counts(backups.back())) return {};
  BucketCounts peaks;
  for (const ListedBackup& backup : backups) {
    if (!has_counts(backup)) continue;
    for (const auto& [bucket, count] : *backup.summary->buckets)
      peaks[bucket] = std::max(peaks[bucket], count);
  }
  std::vector<BucketLoss> losses;
  for (const auto& [bucket, peak] : peaks) {
    const std::uint64_t after = records_in(backups.back(), bucket);
    bool is_latest = true;
    for (auto backup = backups.rbegin(); backup != backups.rend(); ++backup) {
      const std::uint64_t before = records_in(*backup, bucket);
      if (!has_shrunk(before, after)) continue;
      const bool is_near_peak = !has_shrunk(peak, before);
      if (std::exchange(is_latest, false) || is_near_peak)
        losses.push_back({bucket, backup->path, before, after});
      if (is_near_peak) break;
    }
  }
  return losses;
}

}  // namespace kv::cli
