// A directory of backups, named like dunlin-000042-20270131T020000Z.jsonl.gz. The number orders
// them, since a clock may be wrong. Files with other names are left alone.
#pragma once

#include <absl/status/statusor.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/commands/backup/backup_file.h"

namespace kv::cli {

// The default timeout of the requests of backups and restores. They must also work while the nodes
// are busy, for example with deleting flushed keys.
constexpr std::chrono::seconds kBackupTimeout{30};

struct ListedBackup {
  std::string path{};
  std::uint64_t number = 0;
  std::uint64_t bytes = 0;
  absl::StatusOr<BackupSummary> summary{};  // its checksum is not verified
};

// Reads only the seal.
ListedBackup describe_backup(const std::string& path);

// The oldest first.
absl::StatusOr<std::vector<ListedBackup>> list_backups(const std::string& directory);

// Adds one file to a directory, and locks that for as long as it lives. The file is hidden until
// publish(), and is removed without it. Not thread-safe.
class PendingBackup {
 public:
  explicit PendingBackup(std::string directory) : directory_(std::move(directory)) {}
  ~PendingBackup();
  PendingBackup(const PendingBackup&) = delete;
  PendingBackup& operator=(const PendingBackup&) = delete;

  // Also removes what killed backups have left. kAborted: another backup has the lock.
  absl::Status begin();
  absl::Status append(absl::string_view bytes);
  // Syncs the file, reads it back, and names it. Returns its path.
  absl::StatusOr<std::string> publish();

  // The backups that begin() has found.
  const std::vector<ListedBackup>& earlier() const { return earlier_; }

 private:
  absl::Status lock();
  absl::Status check_space(std::size_t bytes) const;
  absl::Status failed_to(absl::string_view verb) const;  // by errno

  const std::string directory_;
  int directory_fd_ = -1;
  int file_fd_ = -1;
  std::string hidden_path_;
  std::vector<ListedBackup> earlier_;
};

}  // namespace kv::cli
